//! The flags with which its service starts dockerd, read from the unit and the files with its variables.

use super::service::{detect_service, environment_files, unit_files};
use crate::host::files;
use std::path::Path;

/// The files in which init scripts look for flags.
const SCRIPT_SETTINGS: [&str; 3] = [
    "etc/default/docker",
    "etc/sysconfig/docker",
    "etc/conf.d/docker",
];
/// Source: `dockerd --help`.
const SHORT_FLAGS: [(&str, &str); 7] = [
    ("-b", "bridge"),
    ("-D", "debug"),
    ("-G", "group"),
    ("-H", "host"),
    ("-l", "log-level"),
    ("-p", "pidfile"),
    ("-s", "storage-driver"),
];

/// Each flag as its long name and its value. It may list a flag that a later line overrides.
pub fn configured_flags(root: &Path) -> Vec<(String, String)> {
    let mut paths = unit_files(root, &detect_service(root, None));
    paths.extend(environment_files(root, &paths));
    paths.extend(SCRIPT_SETTINGS.map(|path| root.join(path)));

    let mut flags = Vec::new();
    for file in paths.iter().filter_map(|path| files::read(path).ok()?) {
        for flag in flags_in(&String::from_utf8_lossy(&file.content)) {
            if !flags.contains(&flag) {
                flags.push(flag);
            }
        }
    }
    flags
}

fn flags_in(text: &str) -> Vec<(String, String)> {
    let lines = text.lines().map(str::trim);
    let without_comments = Vec::from_iter(lines.filter(|line| !line.starts_with(['#', ';'])));

    let mut flags = Vec::new();
    for line in without_comments.join("\n").replace("\\\n", " ").lines() {
        let Some((key, value)) = line.split_once('=') else {
            continue;
        };
        let key = key.trim_start_matches("export ").trim();
        let is_variable = !key.contains(char::is_lowercase);
        if !is_variable && !matches!(key, "ExecStart" | "Environment") {
            continue;
        }

        let words = value.split(|letter: char| letter.is_whitespace() || "\"'=".contains(letter));
        let mut words = words.filter(|word| !word.is_empty()).peekable();
        while let Some(word) = words.next() {
            let short = SHORT_FLAGS
                .iter()
                .find_map(|(short, long)| Some((*long, word.strip_prefix(short)?)));
            let Some((name, attached)) = word.strip_prefix("--").map(|long| (long, "")).or(short)
            else {
                continue;
            };
            let value = words.next_if(|next| attached.is_empty() && !next.starts_with(['-', '$']));
            flags.push((name.to_owned(), value.unwrap_or(attached).to_owned()));
        }
    }
    flags
}

#[cfg(test)]
mod tests {
    use super::flags_in;

    #[test]
    fn flags_are_found_in_commands_and_variables() {
        for (text, expected) in [
            (
                "[Service]\nExecStart=dockerd -H fd:// \\\n# -D\n  --iptables=false --debug $OPTS\n",
                "host fd://, iptables false, debug ",
            ),
            (
                "ExecReload=/bin/kill -s HUP $MAINPID\nEnvironmentFile=-/etc/default/docker",
                "",
            ),
            (
                "Environment=\"OPTS=-Htcp://0.0.0.0:2375\"",
                "host tcp://0.0.0.0:2375",
            ),
            (
                "#DOCKER_OPTS=--dns 8.8.8.8\r\nexport DOCKER_OPTS='-H=:2375'\r\n",
                "host :2375",
            ),
        ] {
            let found = flags_in(text)
                .into_iter()
                .map(|(name, value)| format!("{name} {value}"));
            assert_eq!(Vec::from_iter(found).join(", "), expected);
        }
    }
}
