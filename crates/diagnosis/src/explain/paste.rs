//! Splits a pasted text into its messages, without prompts, prefixes and markup.
//!
//! [`Paste::read`] masks secrets, strips the markup of each line, joins wrapped lines, and then groups the lines into one
//! [`Entry`] for each distinct message.

use super::lines::MAX_LINE_BYTES;
use super::log_text::{KeptLine, LogText};
use super::time_order::TimedLog;
use regex::Regex;
use std::cmp::Reverse;
use std::collections::{HashMap, HashSet};
use std::sync::LazyLock;
use swarm_facts::Timestamp;
use swarm_facts::log::{Level, Line};
use swarm_facts::parse::log::{Reading, line_timestamp, read};

/// The name of the paste in evidence.
pub(super) const ORIGIN: &str = "the text";

/// The most lines that are taken for one wrapped message.
const MAX_WRAPPED_LINES: usize = 6;
/// A terminal or an editor wraps no line that is shorter.
const MIN_WRAPPED_LENGTH: usize = 40;
/// A part of a message needs this many words to count as an error of its own.
const MIN_ERROR_WORDS: usize = 4;
const MAX_INNER_ERRORS: usize = 8;
/// What the docker command writes before an error of the engine.
const DAEMON_ERROR_PREFIX: &str = "Error response from daemon: ";

/// How dockerd begins the reason for which it does not start.
const EXIT_MESSAGES: [&str; 3] = [
    "failed to start daemon",
    "failed to start cluster component",
    "unable to configure the Docker daemon",
];
/// Reads a line whose time does not matter.
pub(super) const UNZONED: Reading = Reading {
    written: Timestamp::UNIX_EPOCH,
    offset_seconds: 0,
    since: None,
};

/// The ellipsis of a cut column, as it looks in other encodings.
const GARBLED_ELLIPSES: [&str; 5] = ["â€¦", "â\u{80}¦", "â¦", "ΓÇª", "\u{fffd}"];

const HTML_ESCAPES: [(&str, &str); 8] = [
    ("&QUOT;", "\""),
    ("&quot;", "\""),
    ("&#34;", "\""),
    ("&#39;", "'"),
    ("&#x27;", "'"),
    ("&lt;", "<"),
    ("&gt;", ">"),
    ("&amp;", "&"),
];

/// The lines of a paste.
pub(super) struct Paste {
    pub(super) log: TimedLog,
    /// Its different messages, in the order in which they first occur.
    pub(super) entries: Vec<Entry>,
    /// The last time that the engine wrote, which has a year and a zone.
    pub(super) end: Option<Timestamp>,
}

/// One message.
#[derive(Clone, Debug, Default)]
pub(super) struct Entry {
    /// The numbers of the lines with this message, from 1.
    pub(super) numbers: Vec<u32>,
    /// How often the text has it, also in lines that were not kept.
    pub(super) times: usize,
    /// When it was last written, as a position in the log.
    pub(super) last_turn: Option<usize>,
    /// The message with its error, without stamp and columns.
    pub(super) text: String,
    /// The message including what a client library or a CI job has put around it.
    pub(super) quote: String,
    /// The command after the last prompt.
    pub(super) command: String,
    /// Its first line, if it is one of the engine, of systemd or of the kernel.
    pub(super) logged: Option<Line>,
    /// The time of its last line that has one.
    pub(super) last_logged: Option<Timestamp>,
    /// The command after the last prompt, as `$ docker ps`, and below it the whole line.
    pub(super) context: String,
    /// The service, in the output of `docker service ps` and `docker service logs`.
    pub(super) service: Option<String>,
    /// The level that a program other than the engine names at the beginning of its line.
    pub(super) program_level: Option<Level>,
    /// Whether a program other than the engine wrote the line, judging by its format or by the line that it continues.
    pub(super) is_foreign: bool,
    /// Whether it is the whole error of a task, in `docker service ps` or in the progress of a deployment.
    pub(super) is_task_error: bool,
    /// Whether this is a row of `docker node ls` whose node name is also listed as Ready.
    pub(super) is_listed_twice: bool,
}

impl Entry {
    /// The lines of a run as one message.
    pub(super) fn joined(run: &[Self]) -> Option<Self> {
        let first = run.first()?;
        let text = Vec::from_iter(run.iter().map(|entry| entry.text.as_str())).join(" ");
        Some(Self {
            context: format!("{} {text}", first.context),
            quote: text.clone(),
            text,
            ..first.clone()
        })
    }

    /// The message as a log line. Any other text is treated as an error of the engine.
    pub(super) fn to_log_line(&self) -> Option<Line> {
        if let Some(line) = &self.logged {
            return Some(line.clone());
        }
        Some(Line {
            message: self.text.clone(),
            ..parse_log_line("level=error msg=error")?
        })
    }

    /// The error in the message, without what the engine and the docker command put around it.
    pub(super) fn error(&self) -> &str {
        let field = self
            .logged
            .as_ref()
            .map(Line::error)
            .filter(|error| !error.is_empty());
        let text = field.unwrap_or(&self.text);
        let daemon_error = text
            .split_once(DAEMON_ERROR_PREFIX)
            .map(|(_, error)| error.trim_end_matches('.'));
        daemon_error.unwrap_or(text).trim_start_matches("Error: ")
    }

    /// The parts that may be a known error inside an unknown message, the longest first: text after a separator, and text in quotes.
    pub(super) fn inner_errors(&self) -> impl Iterator<Item = Self> {
        let text = self.text.replace('\\', "");
        let separators = [": ", "] ", " - "]
            .iter()
            .flat_map(|mark| text.match_indices(mark).take(MAX_INNER_ERRORS));
        let after_separators = separators.map(|(start, mark)| &text[start + mark.len()..]);
        let in_quotes = text.split('"').skip(1).step_by(2);
        let parts = after_separators.chain(in_quotes);
        let mut parts: Vec<String> = parts
            .map(|part| part.trim_matches([' ', '.', ',', '"', '\'']).to_owned())
            // A lone number or word must not be mistaken for an exit code or an HTTP status.
            .filter(|part| part.split(' ').count() >= MIN_ERROR_WORDS)
            .collect();
        parts.sort_by_key(|part| Reverse(part.len()));
        parts.into_iter().take(MAX_INNER_ERRORS).map(|text| Self {
            text,
            logged: None,
            ..self.clone()
        })
    }

    /// Whether the docker command relays an error of the engine in this message.
    pub(super) fn is_daemon_response(&self) -> bool {
        self.text.contains(DAEMON_ERROR_PREFIX)
    }

    /// The level that its line names, in whatever format.
    pub(super) fn named_level(&self) -> Option<Level> {
        self.logged
            .as_ref()
            .map(|line| line.level)
            .filter(|level| *level != Level::Unknown)
            .or(self.program_level)
    }

    /// The log level. A text without one counts as an error.
    pub(super) fn level(&self) -> Level {
        self.logged
            .as_ref()
            .map(|line| line.level)
            .filter(|level| *level != Level::Unknown)
            .unwrap_or(Level::Error)
    }
}

/// Patterns for the text that surrounds messages.
struct Patterns {
    colour: Regex,
    prompt: Regex,
    /// A command that was copied without its prompt.
    bare_command: Regex,
    /// `journalctl -o short-monotonic`, which looks like `dmesg`.
    monotonic: Regex,
    /// The start of a line in the format of dockerd, `time="…" level=error msg=`, after any prefix.
    logrus: Regex,
    /// A row of `docker service ps` with an error.
    task: Regex,
    /// A line of the progress of a deployment that has no bar.
    progress: Regex,
    /// What `docker service logs`, Compose and the progress of `docker service create` put before a line.
    task_prefix: Regex,
    /// What CI jobs, Portainer, Markdown, an error page and the log of a Go program put before or after a line.
    frame: Regex,
    /// An error of the engine as its API, or a client library other than that of Go, passes it on.
    relayed: Regex,
    /// The local address in an error of Go, as in `dial tcp 10.0.0.1:0->10.0.0.2:2377`.
    local_address: Regex,
    /// The error of a task in the output of `docker inspect`.
    status: Regex,
    /// The field `err="…"`, which programs such as Prometheus write where the engine writes `error="…"`.
    err_field: Regex,
    /// A level in the first words of a line, in a group for each of fatal, error, warning and information.
    level: Regex,
    /// What differs between repetitions of a message: times, IDs and long numbers.
    varying: Regex,
}

impl Patterns {
    fn new() -> Result<Self, regex::Error> {
        Ok(Self {
            colour: Regex::new(r"\x1b\[[0-9;]*[A-Za-z]")?,
            prompt: Regex::new(
                r"^(?:\[?[\w.-]+@[\w.-]+[^$#|]*[$#]|PS [^>]+>|[A-Z]:\\[^>]*>|[~/]?[\w/.-]* ?[$#%❯➜]) *(?:sudo +)?((?i-u:dockerd?|journalctl|systemctl|service|cat|tail|grep|dmesg|curl|ping|telnet|nc|mysql)\b.*)?$",
            )?,
            bare_command: Regex::new(
                r"^(?:\+ |sudo )?(docker (?:swarm (?:init|join|leave) -|stack deploy -|service (?:create|update) -)[^:]*(?::\S[^:]*)*|(?i-u:telnet) [\w.-]+ \d+)$",
            )?,
            monotonic: Regex::new(
                r"^\[[ \d.<>*]+\] \S+ (?:kernel: |((?:dockerd|containerd|systemd)\[\d+\]: ))",
            )?,
            logrus: Regex::new(r#"(?:time="[^"]+" )?level=\w+ msg="#)?,
            task: Regex::new(
                r#"(?:^|\s)([\w-]+)\.\w+(?:\.\w+)?\s.*\b[A-Za-z]+ [\w ]+ (?:ago|AGO) +"(.*?)"?(?: +\S+->\S+)?$"#,
            )?,
            progress: Regex::new(r"^\d+/\d+: [a-zA-Z][^\[]+$")?,
            task_prefix: Regex::new(
                r"^(?:(?:\d{4}-[\dTt:.-]+[Zz] )?(?:([\w-]+)\.[\w.]+@[\w.-]+|[\w.-]+) +\| ?|\d+/\d+: )",
            )?,
            frame: Regex::new(
                r"^(?:\d{4}-\d\d-\d\dT[\d:.]+Z +|\d{4}/\d\d/\d\d [\d:.]+ +|(?:err|out|stderr|remote): +|##\[error\]|Deployment error:? +|\*\* ?|<(?:head|title|center|h1)>)+|(?:\*\*|,|(?:</\w+>)+)$",
            )?,
            relayed: Regex::new(
                r#"\(HTTP code \d+\) [a-z ]+ - (.+)|\d{3} (?:Client|Server) Error.*?\("(?:b')?(.+?)'?"\)|API error \(\d+\): (.+)|^\{?"message": ?"(rpc error: .+?)"\}?$|^\{"message": ?"(.+)"\}$"#,
            )?,
            local_address: Regex::new(r"(dial (?:tcp|udp)[46]? )\S+?->")?,
            status: Regex::new(r#"^"Err(?:or)?": "(.+)"$"#)?,
            err_field: Regex::new(r#" err="((?:[^"\\]|\\.)+)""#)?,
            level: Regex::new(
                r#"^.{0,60}?(?:(\b(?:FATAL|FTL|PANIC|CRITICAL)\b|\[emerg\]|Caused by: |root cause: |^panic: |^fatal error: |^Exception in thread )|(\b(?:ERROR|ERR)\b|\[error\]|"level": ?"error")|(\b(?:WARN|WARNING|WRN)\b|\[(?:warn|Warning)\]|"level": ?"warn)|(\b(?:INFO|INF|DEBUG|DBG|NOTICE)\b|\[(?:info|notice|Note)\]|"level": ?"(?:info|debug)))"#,
            )?,
            varying: Regex::new(r"\d\d:\d\d:\d\d[.,\d]*|[0-9a-f]{12,}|[0-9a-z]{25}|\d{5,}")?,
        })
    }

    /// A line without colours, quote marks and table borders of Markdown, and the framing of JSON streams.
    fn strip_markup(&self, line: &str) -> String {
        let line = self.colour.replace_all(line, "");
        let line = line
            .trim_start_matches(['>', ' ', '\x1e', '\u{feff}'])
            .trim_matches('`');
        let line = line
            .strip_prefix("data: ")
            .unwrap_or(line)
            .replace(['“', '”'], "\"")
            .replace('\u{a0}', " ");
        let line = HTML_ESCAPES
            .iter()
            .fold(line, |line, (escape, char)| line.replace(escape, char));

        // `docker service logs --timestamps` puts a time before the name of the task.
        if let Some((time, rest)) = line.split_once(' ')
            && self.task_prefix.is_match(&line)
            && time.parse::<Timestamp>().is_ok()
        {
            return rest.to_owned();
        }

        // A row of a Markdown table becomes columns with spaces between them, as docker prints them.
        let cells = line
            .trim_end()
            .strip_prefix("| ")
            .and_then(|row| row.strip_suffix(" |"));
        let mut line = cells.map_or_else(|| line.clone(), |cells| cells.replace(" | ", "  "));

        for garbled in GARBLED_ELLIPSES {
            line = line.replace(&format!("{garbled}\""), "…\"");
        }
        self.replace_monotonic_prefix(line)
    }

    /// Reduces the prefix of `journalctl -o short-monotonic` to one that the log parser knows: the program's tag, or for the
    /// kernel a stamp as in `dmesg`.
    fn replace_monotonic_prefix(&self, line: String) -> String {
        let Some(found) = self.monotonic.captures(&line) else {
            return line;
        };
        format!(
            "{}{}",
            found.get(1).map_or("[0.0] ", |tag| tag.as_str()),
            &line[found[0].len()..]
        )
    }

    /// A message as the docker command would have written it.
    fn strip_framing(&self, text: &str) -> String {
        let text = self.frame.replace_all(text, "");
        let text = self.local_address.replace(&text, "$1");
        let relayed = self
            .relayed
            .captures(&text)
            .and_then(|found| found.iter().skip(1).flatten().next());
        match (relayed, self.status.captures(&text)) {
            (Some(error), _) => format!("{DAEMON_ERROR_PREFIX}{}", error.as_str().trim()),
            (None, Some(status)) => status[1].to_owned(),
            (None, None) => text.trim().to_owned(),
        }
    }

    fn program_level(&self, text: &str) -> Option<Level> {
        let found = self.level.captures(text)?;
        let levels = [Level::Fatal, Level::Error, Level::Warning, Level::Info];
        found
            .iter()
            .skip(1)
            .zip(levels)
            .find_map(|(group, level)| group.and(Some(level)))
    }

    /// Parses a log line. If it has an unknown prefix, that prefix is removed from `text`.
    fn parse_prefixed_log_line(&self, text: &mut String) -> Option<Line> {
        if let Some(line) = parse_log_line(text) {
            return Some(line);
        }
        let known = match text.split_once("kernel: ") {
            // The log parser recognises a kernel message by a stamp as in `dmesg`.
            Some((_, message)) => format!("[0.0] {message}"),
            // The prefix names the container that wrote the line, so it must stay.
            None if self.task_prefix.is_match(text) => return None,
            None => text[self.logrus.find(text)?.start()..].to_owned(),
        };
        let line = parse_log_line(&known)?;
        *text = known;
        Some(line)
    }

    /// Returns the command, if the line is a prompt or a typed command.
    fn parse_command(&self, line: &str) -> Option<String> {
        if let Some(prompt) = self.prompt.captures(line.trim_end()) {
            return Some(prompt.get(1).map_or("", |command| command.as_str()).into());
        }
        // The output of `systemctl status` begins with the unit, and is often copied without the command.
        if line.contains("docker.service - Docker Application Container Engine")
            && parse_log_line(line).is_none()
        {
            return Some("systemctl status docker".into());
        }
        Some(self.bare_command.captures(line)?[1].into())
    }

    /// Parses a line of the output of `command`, and advances `end` to the line's timestamp.
    fn parse_entry(&self, line: &mut String, command: &str, end: &mut Option<Timestamp>) -> Entry {
        let mut entry = Entry {
            context: format!("$ {command}\n{line}"),
            command: command.to_owned(),
            ..Entry::default()
        };
        if let Some(logged) = self.parse_prefixed_log_line(line) {
            *end = (*end).max(logged.at);
            entry.text = if logged.message.is_empty() {
                line.clone()
            } else {
                logged.text()
            };
            entry.logged = Some(logged);
        } else if let Some(row) = self.task.captures(line.trim_end()) {
            entry.service = Some(row[1].to_owned());
            let error = unescape_quotes(&row[2]);
            entry.text = match error.strip_suffix("...") {
                Some(cut) => format!("{cut}…"),
                None => error,
            };
        } else {
            self.read_program_output(line, &mut entry);
        }

        // Add the reason in an `err="…"` field to the message, unless the log parser has already done so.
        if entry.logged.is_some()
            && let Some(error) = self.err_field.captures(line)
            && !entry.text.contains(&error[1])
        {
            entry.text = format!("{}: {}", entry.text, unescape_quotes(&error[1]));
        }

        entry.is_task_error = self.is_whole_task_error(line, &entry.text);
        entry.program_level = self
            .program_level(&entry.text)
            .filter(|level| is_program_level(*level, &entry));
        entry.quote = std::mem::take(&mut entry.text);
        entry.text = self.strip_framing(&entry.quote);
        entry
    }

    fn read_program_output(&self, line: &str, entry: &mut Entry) {
        entry.service = self
            .task_prefix
            .captures(line)
            .and_then(|task_prefix| Some(task_prefix.get(1)?.as_str().to_owned()));
        let text = self.task_prefix.replace(line, "");

        // A container may log in the same format as the engine.
        entry.logged = self
            .logrus
            .find(&text)
            .and_then(|found| parse_log_line(&text[found.start()..]));
        entry.text = match &entry.logged {
            Some(logged) => logged.text(),
            None => unescape_quotes(unquoted(text.trim())),
        };
    }

    fn is_whole_task_error(&self, line: &str, message: &str) -> bool {
        let is_task_line = self.task.is_match(line.trim_end()) || self.progress.is_match(line);
        is_task_line
            && message.split_whitespace().count() >= MIN_ERROR_WORDS
            && !message.ends_with('…')
    }
}

/// Whether a level found in the message's text is that of a program other than the engine.
fn is_program_level(level: Level, entry: &Entry) -> bool {
    // A lone `"level": "error"` is one field of pretty-printed JSON, and not a message.
    if entry.text.starts_with("\"level\"") {
        return false;
    }
    match &entry.logged {
        // The log parser recognises a panic, but gives it no level.
        Some(line) => line.level == Level::Unknown && level == Level::Fatal,
        None => true,
    }
}

fn unescape_quotes(text: &str) -> String {
    text.replace("\\\"", "\"")
}

/// Parses one log line. A timestamp without a year ends up near 1970, and is dropped.
fn parse_log_line(text: &str) -> Option<Line> {
    let mut line = read(ORIGIN, text, &UNZONED).lines.pop()?;
    const SECONDS_PER_LEAP_YEAR: i64 = 366 * 86_400;
    line.at = line.at.filter(|at| at.as_second() > SECONDS_PER_LEAP_YEAR);
    Some(line)
}

impl Paste {
    pub(super) fn read(text: &LogText) -> Result<Self, &'static regex::Error> {
        static PATTERNS: LazyLock<Result<Patterns, regex::Error>> = LazyLock::new(Patterns::new);
        let patterns = PATTERNS.as_ref()?;
        // A secret may be named in one line, and repeated in another.
        let whole = Vec::from_iter(text.lines.iter().map(|line| line.text.as_str())).join("\n")
            + &text.secrets;
        let masked = swarm_redaction::redact_output(&whole);

        let is_setting = |number| text.settings.iter().any(|range| range.contains(&number));
        let lines = text.lines.iter().zip(masked.split('\n'));
        let lines = lines.filter(|(line, _)| !is_setting(line.number));
        let mut lines = Vec::from_iter(lines.map(|(line, masked)| KeptLine {
            text: patterns.strip_markup(masked),
            ..*line
        }));
        join_wrapped(&mut lines, patterns);

        let (mut entries, end) = parse_entries(&mut lines, patterns);
        mark_nodes_listed_twice(&mut entries, &lines);
        let log = TimedLog::of(lines, end);
        for entry in &mut entries {
            entry.last_turn = entry.numbers.iter().filter_map(|it| log.turn_of(*it)).max();
        }
        Ok(Self { log, entries, end })
    }

    /// The runs of plain lines that a terminal may have wrapped. A longer run gives each three of its lines.
    pub(super) fn runs(&self) -> impl Iterator<Item = &[Entry]> {
        const LINES_OF_LONGER_RUN: usize = 3;
        let is_plain = |entry: &Entry| entry.logged.is_none() && entry.service.is_none();
        let runs = self.entries.chunk_by(move |before, entry| {
            // Some editors put an empty line between the parts.
            let is_next = entry.numbers.first().copied() <= before.numbers.first().map(|it| it + 2);
            is_plain(before) && is_plain(entry) && is_next
        });
        runs.filter(|run| run.len() > 1).flat_map(|run| {
            let is_short = run.len() <= MAX_WRAPPED_LINES;
            run.windows(if is_short {
                run.len()
            } else {
                LINES_OF_LONGER_RUN
            })
        })
    }
}

/// Groups the lines into distinct messages, and blanks the prompts. Also returns the engine's last timestamp.
fn parse_entries(lines: &mut [KeptLine], patterns: &Patterns) -> (Vec<Entry>, Option<Timestamp>) {
    let mut entries: Vec<Entry> = Vec::new();
    let mut index_by_shape: HashMap<String, usize> = HashMap::new();
    let mut end = None;
    let mut command = String::new();
    let mut in_foreign_message = false;
    let mut in_journalctl_note = false;

    for KeptLine {
        number,
        times,
        text: line,
    } in lines
    {
        if let Some(typed) = patterns.parse_command(line) {
            command = typed;
            line.clear();
        }

        // journalctl adds notes such as `-- Logs begin at …`. A wrapped command may also start a line with `-- `, but not
        // with a sentence after it.
        in_journalctl_note = line
            .strip_prefix("-- ")
            .is_some_and(|rest| in_journalctl_note || is_sentence(rest));
        let is_service_ps_header = line.contains("  CURRENT STATE  ");
        if line.trim().is_empty() || in_journalctl_note || is_service_ps_header {
            continue;
        }

        let mut entry = patterns.parse_entry(line, &command, &mut end);
        let is_continuation = in_foreign_message && line.starts_with(['\t', '*']);
        entry.is_foreign =
            entry.logged.is_none() && (entry.program_level.is_some() || is_continuation);
        in_foreign_message = entry.is_foreign;

        // Lines that differ only in times, IDs and long numbers share one entry.
        let shape = patterns.varying.replace_all(&entry.text, "").into_owned();
        let index = *index_by_shape.entry(shape).or_insert(entries.len());
        let logged = entry.logged.as_ref().and_then(|line| line.at);
        if index == entries.len() {
            entries.push(entry);
        }
        entries[index].last_logged = entries[index].last_logged.max(logged);
        entries[index].numbers.push(*number);
        entries[index].times += *times as usize;
    }
    (entries, end)
}

fn is_sentence(text: &str) -> bool {
    !text.starts_with(char::is_lowercase) && text.contains(char::is_lowercase)
}

fn mark_nodes_listed_twice(entries: &mut [Entry], lines: &[KeptLine]) {
    let ready: HashSet<&str> = lines
        .iter()
        .filter_map(|line| parse_node_row(&line.text))
        .filter(|(_, status)| *status == "Ready")
        .map(|(name, _)| name)
        .collect();
    for entry in entries {
        entry.is_listed_twice =
            parse_node_row(&entry.text).is_some_and(|(name, _)| ready.contains(name));
    }
}

/// The name and the status, if the line is a row of `docker node ls`.
fn parse_node_row(line: &str) -> Option<(&str, &str)> {
    // The first cell is the node's ID, and a `*` after it marks the local node.
    let mut cells = line.split_whitespace().skip(1).filter(|cell| *cell != "*");
    cells.next().zip(cells.next())
}

/// A text without the quotes around it. A key of JSON with its value keeps them.
fn unquoted(text: &str) -> &str {
    let inner = text
        .strip_prefix('"')
        .and_then(|text| text.strip_suffix('"'));
    let is_pair = |inner: &&str| {
        inner
            .split_once("\": \"")
            .is_some_and(|(key, _)| !key.contains(' '))
    };
    inner.filter(|inner| !is_pair(inner)).unwrap_or(text)
}

/// Joins log lines that a terminal has wrapped. The continuation lines become empty.
fn join_wrapped(lines: &mut [KeptLine], patterns: &Patterns) {
    let mut first = 0;
    for index in 1..lines.len() {
        let is_next = lines[index].number == lines[index - 1].number + 1;
        let (before, line) = (&lines[first].text, &lines[index].text);
        let space = if !is_next {
            None
        } else if continues(before, line, patterns) {
            Some(if starts_with_field(line) { " " } else { "" })
        } else {
            continues_exit_message(before, line, patterns).then_some(" ")
        };
        match space {
            Some(space) => {
                let rest = std::mem::take(&mut lines[index].text);
                if !space.is_empty() {
                    let length = lines[first].text.trim_end().len();
                    lines[first].text.truncate(length);
                }
                lines[first].text.extend([space, &rest]);
            }
            None => first = index,
        }
    }
}

/// dockerd ends with a single line, in which each cause follows a colon.
fn continues_exit_message(before: &str, line: &str, patterns: &Patterns) -> bool {
    let is_open = before.trim_end().ends_with(':')
        || before.matches('(').count() > before.matches(')').count();
    let begins_sentence = line.starts_with(char::is_uppercase) && !is_open;
    (MIN_WRAPPED_LENGTH..MAX_LINE_BYTES).contains(&before.len())
        && !line.is_empty()
        && !begins_sentence
        && EXIT_MESSAGES.iter().any(|words| before.contains(words))
        && !EXIT_MESSAGES.iter().any(|words| line.starts_with(words))
        && !starts_new_message(line, patterns)
        && line_timestamp(line, &UNZONED).is_none()
}

fn continues(before: &str, line: &str, patterns: &Patterns) -> bool {
    if line.is_empty() || before.len() >= MAX_LINE_BYTES {
        return false;
    }
    starts_with_field(line)
        || completes_nginx_error(before, line)
        || (is_unfinished_engine_line(before) && !starts_new_message(line, patterns))
}

fn starts_with_field(line: &str) -> bool {
    line.starts_with("error=\"") || line.starts_with("msg=\"")
}

/// An nginx error about a request has a connection number near its start (`29#29: *5`) and `, client: ` near its end.
/// It was wrapped if `before` has only the first of these, and `line` only the second.
fn completes_nginx_error(before: &str, line: &str) -> bool {
    let has_client = |line: &str| line.to_ascii_lowercase().contains(", client: ");
    before.contains(": *") && !has_client(before) && has_client(line) && !line.contains(": *")
}

/// A wrapped line of the engine ends inside quotes, or before its message.
fn is_unfinished_engine_line(line: &str) -> bool {
    let is_engine_line = line.contains("time=\"") || line.contains("level=");
    // A pager or an editor marks a line that it has cut off, and the rest of that line never follows.
    let is_cut = line.ends_with(['>', '$', '…']) || line.ends_with("...");
    let quotes = line.matches('"').count() - line.matches("\\\"").count();
    let after_level = line.rsplit_once("level=").map_or("", |(_, rest)| rest);
    let lacks_message = !line.contains("msg=") && !after_level.contains('=');
    is_engine_line && !is_cut && (quotes % 2 == 1 || lacks_message)
}

fn starts_new_message(line: &str, patterns: &Patterns) -> bool {
    patterns.prompt.is_match(line)
        || line.contains("time=\"")
        || parse_log_line(line).is_some_and(|logged| logged.pid.is_some())
}
