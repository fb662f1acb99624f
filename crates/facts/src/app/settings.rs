//! The settings of a program, from its environment, its arguments and its files.

use super::config_files;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::fmt;

/// The settings of a program.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Settings {
    /// The settings about addresses, in their order.
    #[serde(rename = "said")]
    pub entries: Vec<Setting>,
    /// The files that were read.
    pub files: Vec<String>,
}

/// One setting.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Setting {
    /// Its name.
    pub name: String,
    /// Its value.
    pub value: String,
    /// Where it is set.
    pub origin: Origin,
}

impl Setting {
    /// A placeholder for a setting that is not set.
    pub fn unset(name: &str) -> Self {
        Self {
            name: name.to_owned(),
            value: String::new(),
            origin: Origin::Unset,
        }
    }

    fn file(&self) -> Option<&str> {
        match &self.origin {
            Origin::File { path, .. } => Some(path),
            _ => None,
        }
    }
}

/// Where a setting is set.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(tag = "kind", rename_all = "kebab-case")]
pub enum Origin {
    /// In the environment.
    #[default]
    Environment,
    /// In a variable that holds other settings, such as `JAVA_OPTS` or a piece of JSON.
    #[serde(rename = "within")]
    Nested {
        /// The variable.
        variable: String,
    },
    /// In the arguments.
    Argument,
    /// In a file.
    File {
        /// The file.
        path: String,
        /// The line, from 1.
        line: u32,
    },
    /// Nowhere: it is the default of the program.
    #[serde(rename = "unsaid")]
    Unset,
}

impl fmt::Display for Setting {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { name, value, .. } = self;
        match &self.origin {
            Origin::Environment => write!(f, "{name}={value}"),
            Origin::Nested { variable } => write!(f, "{name}={value} in {variable}"),
            // A positional argument, such as a URL, has no name.
            Origin::Argument if name.is_empty() => write!(f, "{value}"),
            Origin::Argument => write!(f, "--{name}={value}"),
            Origin::File { path, line } => write!(f, "{name}={value} on line {line} of {path}"),
            Origin::Unset => write!(f, "{name} is not set"),
        }
    }
}

impl Settings {
    /// The wanted settings of an environment and a command line.
    pub fn from_env_and_args<'a>(
        env: impl IntoIterator<Item = (&'a str, &'a str)>,
        args: &[String],
        wanted: &dyn Fn(&str) -> bool,
    ) -> Self {
        let mut entries = Vec::new();
        let mut push = |name: &str, value: &str, origin: Origin| {
            if wanted(name) {
                entries.push(Setting {
                    name: name.to_owned(),
                    value: value.to_owned(),
                    origin,
                });
            }
        };

        for (variable, value) in env {
            push(variable, value, Origin::Environment);
            let nested_origin = || Origin::Nested {
                variable: variable.to_owned(),
            };
            for (name, value) in parse_options(value) {
                push(name, value, nested_origin());
            }
            for (name, value) in config_files::inline_json_settings(value) {
                push(&name, &value, nested_origin());
            }
        }
        for (name, value) in parse_options(&args.join(" ")) {
            push(name, value, Origin::Argument);
        }

        Self {
            entries,
            files: Vec::new(),
        }
    }

    /// Adds the wanted settings of a file. The extension selects JSON, YAML or XML. Any other file is read as lines of
    /// `name=value`, `name: value` or `name value`.
    pub fn add_file(&mut self, path: &str, text: &str, wanted: &dyn Fn(&str) -> bool) {
        self.files.push(path.to_owned());

        let file_name = path.rsplit('/').next().unwrap_or_default();
        let leaves = match path.rsplit_once('.') {
            Some((_, "json")) => config_files::json_leaves(text),
            Some((_, "yml" | "yaml")) => config_files::yaml_leaves(text),
            Some((_, "xml")) => config_files::xml_leaves(text),
            _ => config_files::property_leaves(text, file_name, wanted),
        };

        for leaf in leaves {
            // Some programs, such as Elasticsearch, know a setting by its dotted path. Others know it by its last key.
            let dotted_path = leaf.path.join(".");
            let name = match leaf.path.last() {
                Some(last_key) if !wanted(&dotted_path) => last_key.clone(),
                _ => dotted_path,
            };
            if wanted(&name) {
                self.entries.push(Setting {
                    name,
                    value: leaf.value,
                    origin: Origin::File {
                        path: path.to_owned(),
                        line: leaf.line,
                    },
                });
            }
        }
    }

    /// The first of these names that is set, even if blank. If a name is set twice, the later entry wins.
    pub fn first(&self, names: &[&str]) -> Option<&Setting> {
        names.iter().find_map(|name| {
            self.entries
                .iter()
                .rev()
                .find(|setting| setting.name == *name)
        })
    }

    /// The first of these names that has a value.
    pub fn value(&self, names: &[&str]) -> Option<&Setting> {
        names.iter().find_map(|name| {
            self.first(&[name])
                .filter(|setting| !setting.value.is_empty())
        })
    }

    /// Like [`Self::value`], for a list. A file has one entry for each item, so these are joined with commas.
    pub(super) fn list(&self, names: &[&str]) -> Option<Setting> {
        let last = self.value(names)?;
        // A variable or an argument has the whole list in one value.
        let Some(file) = last.file() else {
            return Some(last.clone());
        };

        let mut items: Vec<&Setting> = Vec::new();
        for setting in &self.entries {
            let is_in_list = setting.name == last.name && setting.file() == Some(file);
            // The same file may have been added twice, which repeats its items.
            if is_in_list && !items.contains(&setting) {
                items.push(setting);
            }
        }
        let values: Vec<&str> = items.iter().map(|item| item.value.as_str()).collect();
        Some(Setting {
            name: last.name.clone(),
            value: values.join(","),
            origin: items.first()?.origin.clone(),
        })
    }

    /// The port of the first of these names.
    pub fn port(&self, names: &[&str]) -> Option<u16> {
        self.value(names)?.value.parse().ok()
    }

    /// Whether the first of these names is true.
    pub fn is_true(&self, names: &[&str]) -> bool {
        self.first(names)
            .is_some_and(|setting| setting.value.eq_ignore_ascii_case("true"))
    }

    /// The settings whose names start with `prefix`, each with the rest of its name.
    pub fn beginning<'a>(
        &'a self,
        prefix: &'a str,
    ) -> impl Iterator<Item = (&'a str, &'a Setting)> {
        self.entries
            .iter()
            .filter_map(move |setting| Some((setting.name.strip_prefix(prefix)?, setting)))
    }
}

/// The names of the variables of an environment, and of the properties that they and the arguments set.
pub fn setting_names<'a>(
    env: impl IntoIterator<Item = (&'a str, &'a str)>,
    args: &[String],
) -> Vec<String> {
    let mut names = Vec::new();
    for (variable, value) in env {
        names.push(variable.to_owned());
        names.extend(property_names(value));
    }
    names.extend(property_names(&args.join(" ")));
    names
}

/// The names of the options that are dotted properties, such as in `-Dakka.cluster.seed-nodes.0=...`.
fn property_names(text: &str) -> impl Iterator<Item = String> {
    parse_options(text)
        .into_iter()
        .filter(|(name, _)| name.contains('.'))
        .map(|(name, _)| name.to_owned())
}

/// The options in a command line or in a variable such as `JAVA_OPTS`: `-name=value`, `--name value`, `-Dname=value`. A URL
/// that belongs to no option has no name, and a Java class has no value.
fn parse_options(line: &str) -> Vec<(&str, &str)> {
    let words: Vec<&str> = line
        .split_whitespace()
        .map(|word| word.trim_matches(['"', '\'']))
        .collect();

    let mut options = Vec::new();
    let mut follows_option_name = false;
    for (index, word) in words.iter().enumerate() {
        if let Some(option) = word.strip_prefix("--").or(word.strip_prefix('-')) {
            let next_word = words.get(index + 1).filter(|next| !next.starts_with('-'));
            options.extend(parse_option(option, next_word.copied()));
        } else if word.contains("://") && !follows_option_name {
            options.push(("", *word));
        } else if is_class_name(word) {
            options.push((*word, ""));
        }
        follows_option_name = word.starts_with('-') && !word.contains('=');
    }
    options
}

/// Whether a word has the form of `org.example.Main`.
fn is_class_name(word: &str) -> bool {
    let class = word.rsplit('.').next().unwrap_or_default();
    word.starts_with("org.") && class.starts_with(char::is_uppercase)
}

/// Splits an option, given without its dashes, into name and value.
fn parse_option<'a>(option: &'a str, next_word: Option<&'a str>) -> Option<(&'a str, &'a str)> {
    // Java's `-Dname`, Elasticsearch's `-Ename` and CrateDB's `-Cname` set the property `name`.
    let option = option
        .strip_prefix(['C', 'D', 'E'])
        .filter(|name| name.contains('.'))
        .unwrap_or(option);

    match option.split_once('=') {
        Some(pair) => Some(pair),
        // `-E name=value` and Kafka's `--override name=value` have the setting in the next word.
        None if matches!(option, "E" | "override") => next_word?.split_once('='),
        None => Some((option, next_word.unwrap_or_default())),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reads_options_however_they_are_written() {
        let line = "agent -bind=10.0.0.1 --advertise 10.0.0.2 -Dhazelcast.local.publicAddress=x -E node.name=y -ui";
        let options = parse_options(line);
        for pair in [
            ("bind", "10.0.0.1"),
            ("advertise", "10.0.0.2"),
            ("hazelcast.local.publicAddress", "x"),
            ("node.name", "y"),
        ] {
            assert!(options.contains(&pair), "{pair:?} {options:?}");
        }
    }

    #[test]
    fn reads_only_what_is_asked_for_and_the_last_of_two() {
        let mut settings = Settings::default();
        let text = "# a=1\nnifi.security.keystorePasswd=hunter2\na=1\na = 2\nb==3\nnetwork.host: 0.0.0.0\n";
        settings.add_file("/c", text, &|name| {
            ["a", "b", "network.host"].contains(&name)
        });
        assert_eq!(settings.first(&["a"]).unwrap().value, "2");
        assert_eq!(settings.first(&["b"]).unwrap().value, "=3");
        assert_eq!(settings.first(&["network.host"]).unwrap().value, "0.0.0.0");
        assert!(!format!("{settings:?}").contains("hunter2"));
        settings.add_file("/etc/redis.conf", "a 127.0.0.1 -::1\n", &|name| name == "a");
        assert_eq!(settings.first(&["a"]).unwrap().value, "127.0.0.1 -::1");
        settings.add_file("/data/myid", "7\n", &|name| name == "myid");
        assert_eq!(settings.first(&["myid"]).unwrap().value, "7");
    }

    #[test]
    fn fuzz_app_settings() {
        let seeds = [
            "nifi.cluster.node.address=a\nb: c\nd e\n# f=g\n",
            "{\"a\":{\"b\":[1,\"x\",{\"c\":null}]},\"bind_addr\":\"{{ GetInterfaceIP \\\"eth0\\\" }}\"}",
            "network:\n  host: 0.0.0.0\n  list: [a, b]\ncluster.name: x\n",
            "<config><property name=\"a\">b</property><hz:join xmlns:hz=\"x\"><multicast enabled=\"false\"/></hz:join></config>",
            "--advertise 10.0.0.2 -Dhazelcast.local.publicAddress=x -E node.name=y -ui 'a b' \"c\"",
        ];
        swarm_fuzz::fuzz("app_settings", 2_000, &seeds, |bytes| {
            let text = String::from_utf8_lossy(bytes);
            let mut settings =
                Settings::from_env_and_args([("A", &*text)], &[text.to_string()], &|_| true);
            for path in ["/a.json", "/a.yml", "/a.xml", "/a.properties"] {
                settings.add_file(path, &text, &|_| true);
            }
        });
    }
}
