//! What an image and its settings show about the program: whether it keeps data, and how much memory it takes.

use swarm_catalogue::programs::{PROGRAMS, contains_word};
pub use swarm_facts::service::base_name;

/// Whether the image is of a program that keeps data.
pub fn is_stateful(image: &str) -> bool {
    contains_word(&PROGRAMS.stateful, base_name(image))
}

/// Whether clients of the image hold idle connections.
pub fn holds_idle_connections(image: &str) -> bool {
    contains_word(&PROGRAMS.pooled, base_name(image))
}

/// The maximum Java heap in bytes, with the variable that sets it.
pub fn java_heap<'a>(env: impl Iterator<Item = (&'a str, &'a str)>) -> Option<(&'a str, i64)> {
    env.filter(|(name, _)| contains_word(&PROGRAMS.heap_variables, name))
        .filter_map(|(name, value)| Some((name, parse_heap_variable(name, value)?)))
        .max_by_key(|(_, bytes)| *bytes)
}

fn parse_heap_variable(name: &str, value: &str) -> Option<i64> {
    if matches!(name, "NIFI_JVM_HEAP_MAX" | "MAX_HEAP_SIZE") {
        return parse_java_size(value);
    }

    // The other variables hold JVM options, and the last `-Xmx` wins.
    let size = value
        .split_whitespace()
        .rev()
        .find_map(|word| word.strip_prefix("-Xmx"))?;
    parse_java_size(size)
}

/// Parses a size such as `512m`, `2G` or `1073741824` into bytes.
fn parse_java_size(text: &str) -> Option<i64> {
    let text = text.trim();
    let digits = text.trim_end_matches(|char: char| char.is_ascii_alphabetic());
    let shift = match text[digits.len()..].to_ascii_lowercase().as_str() {
        "" => 0,
        "k" => 10,
        "m" => 20,
        "g" => 30,
        "t" => 40,
        _ => return None,
    };
    digits.parse::<i64>().ok()?.checked_mul(1 << shift)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reads_heaps() {
        assert_eq!(
            java_heap([("ES_JAVA_OPTS", "-Xms1g -Xmx2g")].into_iter()),
            Some(("ES_JAVA_OPTS", 2 << 30))
        );
        assert_eq!(
            java_heap([("NIFI_JVM_HEAP_MAX", "512m")].into_iter()),
            Some(("NIFI_JVM_HEAP_MAX", 512 << 20))
        );
        assert_eq!(
            java_heap([("JAVA_OPTS", "-XX:MaxRAMPercentage=75")].into_iter()),
            None
        );
        assert_eq!(java_heap([("PATH", "-Xmx1g")].into_iter()), None);
    }

    #[test]
    fn an_image_is_known_by_its_own_name() {
        assert!(is_stateful(
            "registry.example.com:5000/team/postgres:16@sha256:00"
        ));
        assert!(!is_stateful("prom/postgres-exporter:1") && !is_stateful(""));
    }
}
