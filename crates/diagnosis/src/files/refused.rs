//! The reasons to judge a block neither way. A sign never gives a block a finding, and only keeps its text from passing.

use super::kind::{FileKind, first_other_key, has_time, is_nifi_property, record};
use regex::Regex;
use serde::Deserialize;
use serde_json::{Deserializer, Map, Value};
use std::sync::LazyLock;
use swarm_checks::engine::is_daemon_option;
use swarm_facts::parse::{redact_compose, stack_error};

type Pattern = LazyLock<Result<Regex, regex::Error>>;

/// `services:`, `deploy:`, `image: web`, or `- 8080:80`.
static STACK_LINE: Pattern = LazyLock::new(|| {
    Regex::new(
        r#"^["']?(?:(?:services|deploy|environment|healthcheck|depends_on)["']? *: *(?:$|[{#])|image["']? *:)|^- ["']?[0-9]+:[0-9:]+["']?$"#,
    )
});
/// `10.0.0.5 db`, or `10.0.0.5 db.lan db`, but not `10.0.0.5 is alive`.
static HOSTS_LINE: Pattern = LazyLock::new(|| {
    Regex::new(
        r"(?i-u)^\d+(?:\.\d+){3}\s+(?:[a-z]\w*|(?:localhost|[a-z]\w*[.\d-][\w.-]*)(?:\s+[\w.-]+)*)\s*(?:#|$)",
    )
});
/// `"debug":` in any quotes, even escaped ones, or `log-driver:` at the start of a line.
static KEY: Pattern =
    LazyLock::new(|| Regex::new(r#"["'“]([a-z0-9-]+)\\?["'”] *:|^([a-z0-9]+-[a-z0-9-]+):"#));
/// Three dots for lines that were left out, a second document of YAML, `# cat`, which may be a prompt or a comment, or a
/// prompt in the last line of a file.
static NOT_ONE_FILE: Pattern = LazyLock::new(|| {
    Regex::new(
        r"(?m)^[ #\[-]*\.\.\.|: \.\.\.$|^ .*\n+---\n+[a-z]|^# cat |[^ \n] +[^ \n]+@[A-Za-z0-9.-]+(?::[~/][^ \n]*| [^ \n]+\])[$#](?: |$)",
    )
});
/// `grep mtu daemon.json`, `jq .dns daemon.json`, `cat a.yml b.yml`, `cat *.yml`, or a loop.
static PRINTS_NO_SINGLE_FILE: Pattern = LazyLock::new(|| {
    Regex::new(
        r#"(?-u)(?:grep|head|tail|getent|inspect|sed -n) |jq '?\.["a-z\[]|cat [\w./~-]*\*|cat [\w./~][\w./~-]* [a-zA-Z./~]|; do "#,
    )
});

fn matches(pattern: &Pattern, text: &str) -> bool {
    pattern.as_ref().is_ok_and(|it| it.is_match(text))
}

impl FileKind {
    /// The kind of settings that have such a line.
    pub(super) fn marked_by(line: &str) -> Option<Self> {
        // Markdown quotes with `>`, a diff marks new lines with `+`, and `cat -n` and `grep -n` number theirs.
        let line = line.trim_start_matches(['>', '+', ' ', '\t']);
        let line = match line.split_once(['\t', ':']) {
            Some((number, rest)) if number.parse::<u32>().is_ok() => rest.trim(),
            _ => line.trim_end(),
        };

        if matches(&STACK_LINE, line) {
            Some(Self::Stack)
        } else if is_nifi_property(line) {
            Some(Self::NifiProperties)
        } else if has_option(line) {
            Some(Self::DaemonJson)
        } else {
            matches(&HOSTS_LINE, line).then_some(Self::Hosts)
        }
    }

    /// Where the parser of this kind fails, counted from the start of the block, and why.
    pub(super) fn refusal(self, block: &str) -> (u32, String) {
        match self {
            // The parser's error may quote a value.
            Self::Stack => stack_error(&redact_compose(block))
                .map_or((1, "it is no valid YAML".into()), |it| (it.line, it.what)),
            Self::DaemonJson => refusal_of_json(block),
            Self::NifiProperties | Self::Hosts => (
                self.first_other_line(block).unwrap_or(1),
                "it is no entry".into(),
            ),
        }
    }
}

fn refusal_of_json(block: &str) -> (u32, String) {
    let mut parser = Deserializer::from_str(block);
    let object = Map::<String, Value>::deserialize(&mut parser);
    let (line, why) = match object.and_then(|object| parser.end().map(|()| object)) {
        Ok(object) => {
            let key = first_other_key(&object).unwrap_or_default();
            let index = block
                .lines()
                .position(|line| line.contains(&format!("{key:?}")));
            (index.unwrap_or(0) + 1, "dockerd has no such option".into())
        }
        // The message for a value of the wrong type quotes it.
        Err(error) if error.is_data() => (error.line(), "it is no object".into()),
        Err(error) => {
            let message = error.to_string();
            let why = message.split(" at line ").next().unwrap_or_default();
            (error.line(), why.to_owned())
        }
    };
    (line as u32, why)
}

/// Whether a key of JSON in the line is an option of dockerd. A line with a time may be of any log, so it needs a whole object of them.
pub(super) fn has_option(line: &str) -> bool {
    if has_time(line) {
        let parse = |at| Map::deserialize(&mut Deserializer::from_str(&line[at..])).ok();
        let object = line.find('{').and_then(parse);
        return object
            .is_some_and(|it| !it.is_empty() && it.keys().all(|key| is_daemon_option(key)));
    }
    match record(line) {
        Some(object) => object.keys().any(|key| is_daemon_option(key)),
        None => KEY
            .iter()
            .flat_map(|key| key.captures_iter(line))
            .any(|found| is_daemon_option(found.extract::<1>().1[0])),
    }
}

/// Whether a block is only a part of a file, or more than one, although a parser may accept it.
pub(super) fn is_not_one_file(command: &str, block: &str) -> bool {
    matches(&PRINTS_NO_SINGLE_FILE, command) || matches(&NOT_ONE_FILE, block)
}
