//! Points to the line of a config or mounted file that a program's error names.

use swarm_facts::service::Service;
use swarm_model::remedy::shell_quote;
use swarm_model::tasks::exit_output::is_error;
use swarm_model::tasks::mounted_files::print_lines;
use swarm_model::{Claim, Remedy, Step, Target};

/// Returns a remedy if one of the last errors names a config or a bind-mounted file.
pub(in crate::service) fn correct_file(
    lines: &[String],
    service: &Service,
    node: &Target,
) -> Option<Remedy> {
    let mut places = lines
        .iter()
        .rev()
        .filter(|line| is_error(line))
        .flat_map(|line| parse_file_locations(line));
    places.find_map(|(path, line)| correct_location(Claim::new(path), line, service, node))
}

/// Finds absolute paths, each with the line number that follows it or follows the word `line`.
fn parse_file_locations(text: &str) -> Vec<(&str, Option<u32>)> {
    let words = text.split(|char: char| char.is_whitespace() || "\"'`,;:=()[]".contains(char));
    let words: Vec<&str> = words.filter(|word| !word.is_empty()).collect();
    let number_after = |index: usize| words.get(index + 1)?.parse().ok();
    let named_line = words
        .iter()
        .position(|word| *word == "line")
        .and_then(number_after);

    let paths = words
        .iter()
        .enumerate()
        .filter(|(_, word)| word.starts_with('/'));
    paths
        .map(|(index, path)| (*path, number_after(index).or(named_line)))
        .collect()
}

fn correct_location(
    path: Claim<'_>,
    line: Option<u32>,
    service: &Service,
    node: &Target,
) -> Option<Remedy> {
    match service
        .configs
        .iter()
        .find(|config| config.path == path.unconfirmed())
    {
        Some(config) => Some(correct_config(&config.name, line, service)),
        // Without a line number, a mounted file may be any data that the program works on.
        None => correct_mounted_file(path, line?, service, node),
    }
}

fn correct_config(config: &str, line: Option<u32>, service: &Service) -> Remedy {
    let file = format!("the config {config}");
    let read = format!(
        "docker config inspect -f '{{{{printf \"%s\" .Spec.Data}}}}' {}",
        shell_quote(config)
    );
    let (place, command) = match line {
        Some(line) => (
            format!("line {line} of {file}"),
            format!("{read} | sed {}", sed_excerpt(line)),
        ),
        None => (file.clone(), read),
    };

    let step = step!("service/correct-config-source", Target::AnyManager, place);
    remedy_with_step(&file, service, step.with_commands([command]))
}

fn correct_mounted_file(
    path: Claim<'_>,
    line: u32,
    service: &Service,
    node: &Target,
) -> Option<Remedy> {
    let path = path
        .in_mount(service)
        .filter(|path| path.mount.kind == "bind")?;
    let file = path.under(&path.mount.source);
    let command = print_lines(&path, &sed_excerpt(line), service)?;

    let place = format!("line {line} of {file}");
    let step = step!("service/correct-mounted-file", node.clone(), place)
        .with_commands([command])
        .using([path.path]);
    Some(remedy_with_step(&file, service, step))
}

/// The arguments that make sed print a line and the three before it.
fn sed_excerpt(line: u32) -> String {
    format!("-n {},{line}p", line.saturating_sub(3).max(1))
}

fn remedy_with_step(file: &str, service: &Service, step: Step) -> Remedy {
    let name = &service.name;
    remedy!(
        "service/correct-refused-file",
        Target::AnyManager,
        file,
        name
    )
    .then([step])
}

#[cfg(test)]
mod tests {
    use super::parse_file_locations;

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
            assert_eq!(parse_file_locations(text), [(path, line)], "{text}");
        }
    }
}
