//! A text as people bring it, read into its messages.

use super::journal::join_records;
use regex::Regex;
use std::cmp::Reverse;
use std::collections::{HashMap, HashSet};
use std::sync::LazyLock;
use swarm_facts::Timestamp;
use swarm_facts::log::{Level, Line};
use swarm_facts::parse::log::{Reading, read};

/// The name of the paste in evidence.
pub(super) const ORIGIN: &str = "the text";
/// The most bytes of a line that are read, also after its wrapped parts are joined.
const LONGEST: usize = 16 << 10;
/// The most lines that are read, from the end.
const MAX_LINES: usize = 200_000;

/// The most lines that are taken for one wrapped message.
const WRAPPED: usize = 6;
/// The fewest words of an error inside a message, and the most such parts that are looked up.
const INNER: (usize, usize) = (4, 8);
/// What the docker command writes before an error of the engine.
const ANSWER: &str = "Error response from daemon: ";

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
    /// The lines in the forms that the reader of logs knows, without the unread ones.
    pub(super) log: String,
    /// Its different messages, in the order in which they first occur.
    pub(super) entries: Vec<Entry>,
    /// The last time that the engine wrote, which has a year and a zone.
    pub(super) end: Option<Timestamp>,
    /// How many lines at its start were not read.
    pub(super) unread_lines: usize,
}

/// One message.
#[derive(Clone, Debug, Default)]
pub(super) struct Entry {
    /// The numbers of the lines that have it, from 1.
    pub(super) numbers: Vec<u32>,
    /// The message with its error, without stamp and columns.
    pub(super) text: String,
    /// The same, with what a client library or a CI job has put around it.
    pub(super) quote: String,
    /// The command after the last prompt.
    pub(super) command: String,
    /// Its first line, if it is one of the engine, of systemd or of the kernel.
    pub(super) logged: Option<Line>,
    /// The command after the last prompt, as `$ docker ps`, and below it the whole line.
    pub(super) context: String,
    /// The service, in the output of `docker service ps` and `docker service logs`.
    pub(super) service: Option<String>,
    /// The level that a program other than the engine names at the beginning of its line.
    pub(super) own_level: Option<Level>,
    /// Whether a program other than the engine wrote it, by its form or by that of the line that it continues.
    pub(super) is_foreign: bool,
    /// Whether it is the whole error of a task, in `docker service ps` or in the progress of a deployment.
    pub(super) is_of_task: bool,
    /// Whether it is a row of a table whose name another row has as Ready.
    pub(super) is_listed_twice: bool,
}

impl Entry {
    /// The error in the message, without what the engine and the docker command put around it.
    pub(super) fn error(&self) -> &str {
        let field = self
            .logged
            .as_ref()
            .map(Line::error)
            .filter(|error| !error.is_empty());
        let text = field.unwrap_or(&self.text);
        let answer = text
            .split_once(ANSWER)
            .map(|(_, it)| it.trim_end_matches('.'));
        answer.unwrap_or(text).trim_start_matches("Error: ")
    }

    /// What may be the error inside words that nothing knows, the longest first: the ends of the message after a colon or a bracket,
    /// and what it has in quotes.
    pub(super) fn inner_errors(&self) -> impl Iterator<Item = Self> {
        let text = self.text.replace('\\', "");
        let starts = [": ", "] ", " - "]
            .iter()
            .flat_map(|mark| text.match_indices(mark).take(INNER.1));
        let ends = starts.map(|(at, mark)| &text[at + mark.len()..]);
        let parts = ends.chain(text.split('"').skip(1).step_by(2));
        let mut parts: Vec<String> = parts
            .map(|part| part.trim_matches([' ', '.', ',', '"', '\'']).to_owned())
            // A number or a word at the end of a line is no exit code and no HTTP status.
            .filter(|part| part.split(' ').count() >= INNER.0)
            .collect();
        parts.sort_by_key(|part| Reverse(part.len()));
        parts.into_iter().take(INNER.1).map(|text| Self {
            text,
            logged: None,
            ..self.clone()
        })
    }

    /// Whether the docker command passes on an error of the engine with it.
    pub(super) fn is_answer(&self) -> bool {
        self.text.contains(ANSWER)
    }

    /// The level that its line names, in whatever format.
    pub(super) fn named_level(&self) -> Option<Level> {
        self.logged
            .as_ref()
            .map(|line| line.level)
            .filter(|it| *it != Level::Unknown)
            .or(self.own_level)
    }

    /// Its level; a text without one may be an error.
    pub(super) fn level(&self) -> Level {
        self.logged
            .as_ref()
            .map(|line| line.level)
            .filter(|it| *it != Level::Unknown)
            .unwrap_or(Level::Error)
    }
}

/// What surrounds messages.
struct Shapes {
    colour: Regex,
    prompt: Regex,
    /// A command that was copied without its prompt.
    typed: Regex,
    /// `journalctl -o short-monotonic`, which looks like `dmesg`.
    monotonic: Regex,
    /// A line of logrus behind something unknown.
    logrus: Regex,
    /// A row of `docker service ps` with an error.
    task: Regex,
    /// A line of the progress of a deployment that has no bar.
    progress: Regex,
    /// What `docker service logs`, Compose and the progress of `docker service create` put before a line.
    lead: Regex,
    /// What CI jobs, Portainer, Markdown, an error page and the log of a Go program put before or after a line.
    frame: Regex,
    /// An error of the engine as its API, or a client library other than that of Go, passes it on.
    relayed: Regex,
    /// The own address of a program, which Go writes before the one that it dials.
    source: Regex,
    /// The error of a task in the output of `docker inspect`.
    status: Regex,
    /// The error of a program that logs as the engine does, but names the field as Prometheus does.
    err: Regex,
    /// A level in the first words of a line, in a group for each of fatal, error, warning and information.
    level: Regex,
    /// What differs between repetitions of a message: times, IDs and long numbers.
    varying: Regex,
}

impl Shapes {
    fn new() -> Result<Self, regex::Error> {
        Ok(Self {
            colour: Regex::new(r"\x1b\[[0-9;]*[A-Za-z]")?,
            prompt: Regex::new(
                r"^(?:\[?[\w.-]+@[\w.-]+[^$#|]*[$#]|PS [^>]+>|[A-Z]:\\[^>]*>|[~/]?[\w/.-]* ?[$#%❯➜]) *(?:sudo +)?((?i-u:dockerd?|journalctl|systemctl|service|cat|tail|grep|dmesg|curl|ping|telnet|nc|mysql)\b.*)?$",
            )?,
            typed: Regex::new(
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
            lead: Regex::new(
                r"^(?:(?:\d{4}-[\dTt:.-]+[Zz] )?(?:([\w-]+)\.[\w.]+@[\w.-]+|[\w.-]+) +\| ?|\d+/\d+: )",
            )?,
            frame: Regex::new(
                r"^(?:\d{4}-\d\d-\d\dT[\d:.]+Z +|\d{4}/\d\d/\d\d [\d:.]+ +|(?:err|out|stderr|remote): +|##\[error\]|Deployment error:? +|\*\* ?|<(?:head|title|center|h1)>)+|(?:\*\*|,|(?:</\w+>)+)$",
            )?,
            relayed: Regex::new(
                r#"\(HTTP code \d+\) [a-z ]+ - (.+)|\d{3} (?:Client|Server) Error.*?\("(?:b')?(.+?)'?"\)|API error \(\d+\): (.+)|^\{?"message": ?"(rpc error: .+?)"\}?$|^\{"message": ?"(.+)"\}$"#,
            )?,
            source: Regex::new(r"(dial (?:tcp|udp)[46]? )\S+?->")?,
            status: Regex::new(r#"^"Err(?:or)?": "(.+)"$"#)?,
            err: Regex::new(r#" err="((?:[^"\\]|\\.)+)""#)?,
            level: Regex::new(
                r#"^.{0,60}?(?:(\b(?:FATAL|FTL|PANIC|CRITICAL)\b|\[emerg\]|Caused by: |root cause: |^panic: |^fatal error: |^Exception in thread )|(\b(?:ERROR|ERR)\b|\[error\]|"level": ?"error")|(\b(?:WARN|WARNING|WRN)\b|\[(?:warn|Warning)\]|"level": ?"warn)|(\b(?:INFO|INF|DEBUG|DBG|NOTICE)\b|\[(?:info|notice|Note)\]|"level": ?"(?:info|debug)))"#,
            )?,
            varying: Regex::new(r"\d\d:\d\d:\d\d[.,\d]*|[0-9a-f]{12,}|[0-9a-z]{25}|\d{5,}")?,
        })
    }

    /// A line without colours, quote marks and table borders of Markdown, and the framing of JSON streams.
    fn bare(&self, line: &str) -> String {
        let end = (0..=LONGEST.min(line.len()))
            .rfind(|at| line.is_char_boundary(*at))
            .unwrap_or(0);
        let line = self.colour.replace_all(&line[..end], "");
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
        // `docker service logs --timestamps`
        if let Some((time, rest)) = line.split_once(' ')
            && self.lead.is_match(&line)
            && time.parse::<Timestamp>().is_ok()
        {
            return rest.to_owned();
        }
        let cells = line
            .trim_end()
            .strip_prefix("| ")
            .and_then(|row| row.strip_suffix(" |"));
        let line = cells.map_or_else(|| line.clone(), |cells| cells.replace(" | ", "  "));
        // The ellipsis of a cut column, read in another encoding.
        let line = ["â€¦", "â\u{80}¦", "â¦", "ΓÇª", "\u{fffd}"]
            .iter()
            .fold(line, |line, it| line.replace(&format!("{it}\""), "…\""));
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
    fn unframed(&self, text: &str) -> String {
        let text = self.frame.replace_all(text, "");
        let text = self.source.replace(&text, "$1");
        let relayed = self
            .relayed
            .captures(&text)
            .and_then(|found| found.iter().skip(1).flatten().next());
        match (relayed, self.status.captures(&text)) {
            (Some(error), _) => format!("{ANSWER}{}", error.as_str().trim()),
            (None, Some(status)) => status[1].to_owned(),
            (None, None) => text.trim().to_owned(),
        }
    }

    fn own_level(&self, text: &str) -> Option<Level> {
        let found = self.level.captures(text)?;
        let levels = [Level::Fatal, Level::Error, Level::Warning, Level::Info];
        found
            .iter()
            .skip(1)
            .zip(levels)
            .find_map(|(group, level)| group.and(Some(level)))
    }

    /// The line as one of a log. Where the reader does not know its beginning, that is removed.
    fn logged(&self, text: &mut String) -> Option<Line> {
        if let Some(line) = parsed(text) {
            return Some(line);
        }
        let known = match text.split_once("kernel: ") {
            Some((_, message)) => format!("[0.0] {message}"),
            None if self.lead.is_match(text) => return None,
            None => text[self.logrus.find(text)?.start()..].to_owned(),
        };
        let line = parsed(&known)?;
        *text = known;
        Some(line)
    }
}

/// One line of a log. Only a time that the engine wrote is kept.
pub(super) fn parsed(text: &str) -> Option<Line> {
    let reading = Reading {
        written: Timestamp::UNIX_EPOCH,
        offset_seconds: 0,
        since: None,
    };
    let mut line = read(ORIGIN, text, &reading).lines.pop()?;
    line.at = line.at.filter(|at| at.as_second() > 366 * 86_400);
    Some(line)
}

impl Paste {
    pub(super) fn read(bytes: &[u8]) -> Result<Self, &'static regex::Error> {
        static SHAPES: LazyLock<Result<Shapes, regex::Error>> = LazyLock::new(Shapes::new);
        let shapes = SHAPES.as_ref()?;
        let text = swarm_facts::encoding::decode(bytes).0.replace("\r\n", "\n");
        let start = text
            .rmatch_indices(['\n', '\r'])
            .nth(MAX_LINES)
            .map_or(0, |(at, _)| at + 1);
        let unread_lines = text[..start].matches(['\n', '\r']).count();
        let first_number = u32::try_from(unread_lines + 1).unwrap_or(1);
        let text = swarm_redaction::redact_output(&text[start..]);
        let mut lines: Vec<String> = text
            .split(['\n', '\r'])
            .map(|line| shapes.bare(line))
            .collect();
        join_records(&mut lines);
        join_wrapped(&mut lines, shapes);
        let (mut entries, mut end) = (Vec::<Entry>::new(), None);
        let mut positions: HashMap<String, usize> = HashMap::new();
        let (mut command, mut is_foreign, mut is_note) = (String::new(), false, false);
        for (line, number) in lines.iter_mut().zip(first_number..) {
            if let Some(prompt) = shapes.prompt.captures(line.trim_end()) {
                command = prompt.get(1).map_or("", |it| it.as_str()).into();
                line.clear();
            } else if let Some(typed) = shapes.typed.captures(line) {
                command = typed[1].into();
                line.clear();
            }
            // A note of journalctl is a sentence, unlike a command that was wrapped before its `--`.
            let is_sentence = |text: &str| {
                !text.starts_with(char::is_lowercase) && text.contains(char::is_lowercase)
            };
            is_note = line
                .strip_prefix("-- ")
                .is_some_and(|rest| is_note || is_sentence(rest));
            if line.trim().is_empty() || is_note || line.contains("  CURRENT STATE  ") {
                continue;
            }
            let context = format!("$ {command}\n{line}");
            let mut entry = Entry {
                logged: shapes.logged(line),
                context,
                ..Entry::default()
            };
            if let Some(logged) = &entry.logged {
                end = end.max(logged.at);
                entry.text = if logged.message.is_empty() {
                    line.clone()
                } else {
                    logged.text()
                };
            } else if let Some(row) = shapes.task.captures(line.trim_end()) {
                entry.service = Some(row[1].to_owned());
                let error = row[2].replace("\\\"", "\"");
                entry.text = error
                    .strip_suffix("...")
                    .map_or_else(|| error.clone(), |cut| format!("{cut}…"));
            } else {
                entry.service = shapes
                    .lead
                    .captures(line)
                    .and_then(|it| Some(it.get(1)?.as_str().to_owned()));
                let text = shapes.lead.replace(line, "");
                // The log of a container may have the format of the engine's.
                entry.logged = shapes
                    .logrus
                    .find(&text)
                    .and_then(|found| parsed(&text[found.start()..]));
                let bare = || unquoted(text.trim()).replace("\\\"", "\"");
                entry.text = entry.logged.as_ref().map_or_else(bare, Line::text);
            }
            if let Some(error) = shapes
                .err
                .captures(line)
                .filter(|it| !entry.text.contains(&it[1]))
                && entry.logged.is_some()
            {
                entry.text = format!("{}: {}", entry.text, error[1].replace("\\\"", "\""));
            }
            entry.command.clone_from(&command);
            entry.is_of_task = (shapes.task.is_match(line.trim_end())
                || shapes.progress.is_match(line))
                && entry.text.split_whitespace().count() >= INNER.0
                && !entry.text.ends_with('…');
            // A panic has no level of the engine, although the reader of logs knows it.
            let is_own = |level: &Level| {
                !entry.text.starts_with("\"level\"")
                    && entry
                        .logged
                        .as_ref()
                        .is_none_or(|line| line.level == Level::Unknown && *level == Level::Fatal)
            };
            entry.own_level = shapes.own_level(&entry.text).filter(is_own);
            let goes_on = is_foreign && line.starts_with(['\t', '*']);
            is_foreign = entry.logged.is_none() && (entry.own_level.is_some() || goes_on);
            entry.is_foreign = is_foreign;
            let text = shapes.unframed(&entry.text);
            entry.quote = std::mem::replace(&mut entry.text, text);
            let shape = shapes.varying.replace_all(&entry.text, "").into_owned();
            let at = *positions.entry(shape).or_insert(entries.len());
            if at == entries.len() {
                entries.push(entry);
            }
            entries[at].numbers.push(number);
        }
        let ready: HashSet<&str> = lines
            .iter()
            .filter_map(|line| node_row(line))
            .filter(|it| it.1 == "Ready")
            .map(|it| it.0)
            .collect();
        for entry in &mut entries {
            entry.is_listed_twice =
                node_row(&entry.text).is_some_and(|(name, _)| ready.contains(name));
        }
        Ok(Self {
            log: lines.join("\n"),
            entries,
            end,
            unread_lines,
        })
    }

    /// Each few lines in a row without the form of a log or a table, as one message.
    pub(super) fn unwrapped(&self) -> impl Iterator<Item = Entry> {
        let runs = self
            .entries
            .split(|entry| entry.logged.is_some() || entry.service.is_some());
        runs.filter(|run| (2..=WRAPPED).contains(&run.len()))
            .map(|run| {
                let text = run
                    .iter()
                    .map(|entry| entry.text.as_str())
                    .collect::<Vec<_>>()
                    .join(" ");
                let context = format!("{} {text}", run[0].context);
                Entry {
                    quote: text.clone(),
                    text,
                    context,
                    ..run[0].clone()
                }
            })
    }
}

/// The name and the status, if the line is a row of `docker node ls`.
fn node_row(line: &str) -> Option<(&str, &str)> {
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

/// Joins the lines of the engine that a terminal wrapped: such a line ends within quotes, or before its message.
fn join_wrapped(lines: &mut [String], shapes: &Shapes) {
    let is_open = |line: &str| {
        let quotes = line.matches('"').count() - line.matches("\\\"").count();
        let is_cut = line.ends_with(['>', '$', '…']) || line.ends_with("...");
        (line.contains("time=\"") || line.contains("level="))
            && !is_cut
            && (quotes % 2 == 1 || !line.contains("msg="))
    };
    let mut open: Option<usize> = None;
    for at in 0..lines.len() {
        let line = &lines[at];
        let begins = || {
            shapes.prompt.is_match(line)
                || line.contains("time=\"")
                || parsed(line).is_some_and(|it| it.pid.is_some())
        };
        let is_field = || line.starts_with("error=\"") || line.starts_with("msg=\"");
        // nginx ends each error about a request with its client.
        let has_client = |line: &str| line.to_ascii_lowercase().contains(", client: ");
        let ends_nginx = |before: &str| {
            before.contains(": *")
                && !has_client(before)
                && has_client(line)
                && !line.contains(": *")
        };
        let joins = |first: &usize| {
            !line.is_empty()
                && lines[*first].len() < LONGEST
                && (is_field()
                    || ends_nginx(&lines[*first])
                    || is_open(&lines[*first]) && !begins())
        };
        match open.filter(joins) {
            Some(first) => {
                let space = if is_field() { " " } else { "" };
                let rest = std::mem::take(&mut lines[at]);
                lines[first].extend([space, &rest]);
            }
            None => open = Some(at),
        }
    }
}
