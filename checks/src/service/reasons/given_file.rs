//! The mounted file or config that an unknown error of a program names.

use swarm_facts::service::Service;
use swarm_model::remedy::shell_quote;
use swarm_model::tasks::exit_output::is_error;
use swarm_model::tasks::mounted_files::print_lines;
use swarm_model::{Claim, Remedy, Target};

/// Sends the operator to the place that the last errors name, where the file comes from the node or from the swarm.
pub(in crate::service) fn correct_file(
    lines: &[String],
    service: &Service,
    node: &Target,
) -> Option<Remedy> {
    let mut places = lines
        .iter()
        .rev()
        .filter(|line| is_error(line))
        .flat_map(|line| places(line));
    places.find_map(|(path, line)| correct(Claim::new(path), line, service, node))
}

/// The absolute paths in a line, each with the number behind it or behind the word `line`.
fn places(text: &str) -> Vec<(&str, Option<u32>)> {
    let words = text.split(|char: char| char.is_whitespace() || "\"'`,;:=()[]".contains(char));
    let words: Vec<&str> = words.filter(|word| !word.is_empty()).collect();
    let number = |at: usize| words.get(at + 1)?.parse().ok();
    let of_line = words
        .iter()
        .position(|word| *word == "line")
        .and_then(number);
    let paths = words
        .iter()
        .enumerate()
        .filter(|(_, word)| word.starts_with('/'));
    paths
        .map(|(at, path)| (*path, number(at).or(of_line)))
        .collect()
}

fn correct(path: Claim<'_>, line: Option<u32>, service: &Service, node: &Target) -> Option<Remedy> {
    let name = &service.name;
    let place =
        |file: &str| line.map_or_else(|| file.to_owned(), |line| format!("line {line} of {file}"));
    let excerpt = line.map(|line| format!("-n {},{line}p", line.saturating_sub(3).max(1)));
    let (file, step) = match service
        .configs
        .iter()
        .find(|config| config.path == path.unconfirmed())
    {
        Some(config) => {
            let file = format!("the config {}", config.name);
            let read = format!(
                "docker config inspect -f '{{{{printf \"%s\" .Spec.Data}}}}' {}",
                shell_quote(&config.name)
            );
            let command =
                excerpt.map_or_else(|| read.clone(), |excerpt| format!("{read} | sed {excerpt}"));
            let step = step!(
                "service/correct-config-source",
                Target::AnyManager,
                place = place(&file)
            );
            (file, step.running([command]))
        }
        None => {
            // Without a line it may be any data that the program works on.
            let excerpt = excerpt?;
            let path = path
                .in_mount(service)
                .filter(|path| path.mount.kind == "bind")?;
            let file = path.under(&path.mount.source);
            let command = print_lines(&path, &excerpt, service)?;
            let step = step!(
                "service/correct-mounted-file",
                node.clone(),
                place = place(&file)
            );
            (file, step.running([command]).using([path.path]))
        }
    };
    Some(
        remedy!(
            "service/correct-refused-file",
            Target::AnyManager,
            file,
            name
        )
        .then([step]),
    )
}

#[cfg(test)]
mod tests {
    use super::places;

    #[test]
    fn programs_name_a_file_and_its_line() {
        for (text, path, line) in [
            (
                "nginx: [emerg] unexpected end of file in /etc/nginx/conf.d/a.conf:7",
                "/etc/nginx/conf.d/a.conf",
                Some(7),
            ),
            (
                "[ALERT] (1) : config : parsing [/etc/haproxy.cfg:12] : unknown keyword",
                "/etc/haproxy.cfg",
                Some(12),
            ),
            (
                "LOG:  syntax error in file \"/etc/postgresql.conf\" line 3, near end",
                "/etc/postgresql.conf",
                Some(3),
            ),
            (
                "Error loading config (--config.file=/etc/p.yml): yaml: line 9: no key",
                "/etc/p.yml",
                Some(9),
            ),
            (
                "Error: invalid settings in /app/settings.json",
                "/app/settings.json",
                None,
            ),
        ] {
            assert_eq!(places(text), [(path, line)], "{text}");
        }
    }
}
