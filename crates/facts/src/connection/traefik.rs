//! Traefik's static configuration, in the form of command-line options.
//!
//! Traefik uses only one source: a configuration file, or else its flags, or else its variables.

use crate::parse::yaml_paths;
use std::collections::{BTreeMap, BTreeSet};

/// The options whose value is kept, after `providers.docker.` or `providers.swarm.`.
const WITH_VALUE: [&str; 5] = [
    "allowemptyservices",
    "endpoint",
    "exposedbydefault",
    "network",
    "swarmmode",
];

/// Rewrites each `--name value` as `--name=value`. `true` and `false` are not joined, because a switch takes no separate value.
pub fn with_joined_values<'a>(words: impl IntoIterator<Item = &'a String>) -> Vec<String> {
    let mut words = words.into_iter().peekable();
    let mut joined = Vec::new();
    while let Some(word) = words.next() {
        let lacks_value = strip_dashes(word).is_some_and(|flag| !flag.contains('='));
        match words.next_if(|next| lacks_value && !next.starts_with('-') && !is_truth_value(next)) {
            Some(value) => joined.push(format!("{word}={value}")),
            None => joined.push(word.clone()),
        }
    }
    joined
}

/// The options on a command line, each with its name in lower case and its value.
///
/// In `--switch false --api`, Traefik turns the switch on and stops reading at `false`, so it never sees `--api`.
pub fn traefik_arguments<'a>(words: impl IntoIterator<Item = &'a String>) -> Vec<(String, String)> {
    let mut options = Vec::new();
    for word in with_joined_values(words) {
        if is_truth_value(&word) && !options.is_empty() {
            break;
        }
        if let Some(flag) = strip_dashes(&word) {
            let (name, value) = flag.split_once('=').unwrap_or((flag, "true"));
            options.push((name.to_ascii_lowercase(), value.to_owned()));
        }
    }
    options
}

/// Strips the dashes from a flag. Flags shorter than `api` are ignored, because they belong to a wrapper such as `sh -c`.
fn strip_dashes(word: &str) -> Option<&str> {
    let flag = word.strip_prefix("--").or(word.strip_prefix('-'))?;
    (flag.len() >= "api".len()).then_some(flag)
}

fn is_truth_value(word: &str) -> bool {
    word.eq_ignore_ascii_case("true") || word.eq_ignore_ascii_case("false")
}

/// The paths at which Traefik looks for its configuration file. It uses the first that exists.
pub fn traefik_files(args: &[String], variable: impl Fn(&str) -> Option<String>) -> Vec<String> {
    let named = traefik_arguments(args)
        .into_iter()
        .rfind(|(name, _)| name == "configfile");
    let mut paths = Vec::new();
    paths.extend(named.map(|(_, path)| path));

    // The runtime sets HOME if the container does not, and the image runs as root in `/`.
    let home = variable("HOME").unwrap_or_else(|| "/root".to_owned());
    let xdg = variable("XDG_CONFIG_HOME").unwrap_or_default();
    // The last, empty entry stands for the working directory `/`.
    for folder in ["/etc/traefik", &xdg, &format!("{home}/.config"), ""] {
        let folder = folder.trim_end_matches('/');
        for extension in ["toml", "yaml", "yml"] {
            paths.push(format!("{folder}/traefik.{extension}"));
        }
    }
    paths
}

/// The providers and entry points of a file. All other settings, which may be secrets, are left out.
pub fn traefik_options(path: &str, text: &str) -> Vec<String> {
    let settings = if path.ends_with(".toml") {
        toml_paths(text)
    } else {
        yaml_paths(text)
    };
    settings
        .iter()
        .filter_map(|(name, value)| harmless_option(name, value))
        .collect()
}

/// Like [`traefik_options`], for a Traefik without a configuration file. Its variables count only if it has no flags.
pub fn traefik_flags(args: &[String], variables: &[String]) -> Vec<String> {
    // If an option is given twice, the last one wins.
    let mut settings = BTreeMap::from_iter(traefik_arguments(args));
    if settings.is_empty() {
        let traefik_variables = variables
            .iter()
            .filter_map(|variable| variable.strip_prefix("TRAEFIK_")?.split_once('='));
        settings.extend(
            traefik_variables.map(|(name, value)| (name.replace('_', "."), value.to_owned())),
        );
    }

    let mut options = BTreeSet::new();
    for (name, value) in settings {
        // An option turns on each section above it: `providers.file.directory` implies `providers.file`.
        options.extend(
            name.match_indices('.')
                .filter_map(|(end, _)| harmless_option(&name[..end], "")),
        );
        options.extend(harmless_option(&name, &value));
    }
    options.into_iter().collect()
}

/// Formats a setting as an option, if it is one of those that are needed and hold no secret.
fn harmless_option(name: &str, value: &str) -> Option<String> {
    let name = name.to_ascii_lowercase();
    match name.split('.').collect::<Vec<_>>()[..] {
        ["providers", "docker" | "swarm", key] if WITH_VALUE.contains(&key) => {
            Some(format!("--{name}={value}"))
        }
        ["providers", "file", "directory" | "filename"]
        | ["entrypoints", _, "address"]
        | ["core", "defaultrulesyntax"]
        | ["api", "insecure"] => Some(format!("--{name}={value}")),
        // The remaining options are kept without their value, so one that is turned off must be left out.
        _ if value == "false" => None,
        ["providers" | "entrypoints" | "core", _]
        | ["providers", _, "constraints"]
        | ["entrypoints", _, "http", "tls" | "middlewares"]
        | ["entrypoints", _, "proxyprotocol" | "forwardedheaders"] => Some(format!("--{name}")),
        _ => None,
    }
}

/// The file, or the files of a folder, with the routes of a Traefik that has these options.
pub fn traefik_routes(options: &[String]) -> Option<String> {
    options
        .iter()
        .filter_map(|option| option.split_once('='))
        .find_map(|(name, path)| match name.to_ascii_lowercase().as_str() {
            // The pattern matches `.toml`, `.yaml` and `.yml`.
            "--providers.file.directory" => {
                Some(format!("{}/*.[ty]*ml", path.trim_end_matches('/')))
            }
            "--providers.file.filename" => Some(path.to_owned()),
            _ => None,
        })
}

/// The dotted path of each key, with its value if that is a string or a boolean.
fn toml_paths(text: &str) -> Vec<(String, String)> {
    let mut settings = Vec::new();
    collect_toml_paths(
        "",
        &toml::Value::Table(text.parse().unwrap_or_default()),
        &mut settings,
    );
    settings
}

fn collect_toml_paths(path: &str, value: &toml::Value, settings: &mut Vec<(String, String)>) {
    for (key, value) in value.as_table().into_iter().flatten() {
        let path = if path.is_empty() {
            key.clone()
        } else {
            format!("{path}.{key}")
        };
        let text = match value {
            toml::Value::Boolean(is_on) => is_on.to_string(),
            toml::Value::String(text) => text.clone(),
            _ => String::new(),
        };
        settings.push((path.clone(), text));
        collect_toml_paths(&path, value, settings);
    }
}

#[cfg(test)]
mod tests {
    fn words(line: &str) -> Vec<String> {
        line.split(' ').map(str::to_owned).collect()
    }

    #[test]
    fn a_value_may_follow_its_flag_after_a_blank() {
        for line in [
            "--configFile /conf/a.yml",
            "traefik --api -configfile /conf/a.yml",
            "--configFile=/conf/a.yml",
        ] {
            assert_eq!(
                super::traefik_files(&words(line), |_| None)[0],
                "/conf/a.yml",
                "{line}"
            );
        }
        let line = "--providers.file.directory /old --providers.file.directory /routes";
        let options = super::traefik_flags(&words(line), &[]);
        assert_eq!(
            options,
            ["--providers.file", "--providers.file.directory=/routes"]
        );
    }

    #[test]
    fn a_value_after_a_switch_ends_the_options() {
        let options =
            super::traefik_arguments(&words("--providers.swarm.exposedByDefault false --api"));
        assert_eq!(
            options,
            [(
                "providers.swarm.exposedbydefault".to_owned(),
                "true".to_owned()
            )]
        );
    }

    #[test]
    fn the_folders_of_the_user_come_between_etc_and_the_working_directory() {
        let mut files = super::traefik_files(&[], |name| {
            (name == "XDG_CONFIG_HOME").then(|| "/config/".into())
        });
        files.retain(|path| path.ends_with(".yml"));
        assert_eq!(
            files,
            [
                "/etc/traefik/traefik.yml",
                "/config/traefik.yml",
                "/root/.config/traefik.yml",
                "/traefik.yml"
            ]
        );
    }

    #[test]
    fn an_entry_point_keeps_its_tls() {
        for (path, text) in [
            (
                "/traefik.yml",
                "entryPoints:\n  secure:\n    http:\n      tls: {}\n",
            ),
            (
                "/traefik.toml",
                "[entryPoints.secure.http.tls]\noptions = 'clients@file'\n",
            ),
        ] {
            assert_eq!(
                super::traefik_options(path, text),
                ["--entrypoints.secure", "--entrypoints.secure.http.tls"]
            );
        }
    }

    #[test]
    fn both_formats_give_the_options_without_secrets() {
        let wanted = [
            "--entrypoints.web",
            "--entrypoints.web.address=:80",
            "--providers.docker",
            "--providers.docker.swarmmode=true",
        ];
        let yaml = "entryPoints:\n  web: {address: ':80'}\nproviders:\n  docker:\n    swarmMode: true\n    password: x\n";
        assert_eq!(super::traefik_options("/traefik.yml", yaml), wanted);
        let toml = "[entryPoints.web]\naddress = ':80'\n[providers.docker]\nswarmMode = true\npassword = 'x'\n";
        assert_eq!(super::traefik_options("/traefik.toml", toml), wanted);
    }
}
