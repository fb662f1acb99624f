//! Where the engine has a text, so that a check finds it there.

use super::paste::{Entry, parsed};
use facts::log::{Level, Line, Program};

/// What the docker command writes before the answer of the engine, and what dockerd logs before it.
const ANSWER: [&str; 2] = ["Error response from daemon: ", " returned error: "];
/// What dockerd writes before the error with which it exits.
const EXIT: [&str; 2] = ["rror starting daemon: ", "failed to start daemon: "];
/// Words that only an error of a registry has. Clients of any server log the same errors of connections.
const REGISTRY: [&str; 8] = [
    "/v2/",
    "registry",
    "manifest",
    "toomanyrequests",
    "denied: ",
    "unauthorized",
    "pull",
    "HTTP response to HTTPS",
];
/// The service of a program that exits.
pub(super) const SERVICE_ID: &str = "SERVICE_ID";

/// What a text is taken for.
#[derive(Clone, Copy, PartialEq)]
pub(super) enum Place {
    Log,
    /// A line of the log, for checks that first ask whether the host is in a swarm.
    LogOfMember,
    /// The last words of dockerd, which it writes without a level.
    Exit,
    /// The error with which the swarm component ends, as `docker info` shows it.
    Component,
    Task,
    Pull,
    Program,
    Request,
    Join,
}

/// The error in a message, without what the docker command puts around it.
pub(super) fn error_of(entry: &Entry) -> &str {
    let answer = ANSWER.iter().find_map(|before| entry.text.split_once(before));
    answer.map_or(entry.text.as_str(), |(_, error)| error).trim_start_matches("Error: ").trim_end_matches('…')
}

impl Place {
    /// The places that a message may be from, the most likely first. Programs of all kinds write the errors that have a
    /// general meaning, so those are taken for nothing but what the text says.
    pub(super) fn of(entry: &Entry, is_general: bool, is_routine: bool) -> Vec<Self> {
        use Place::{Component, Exit, Join, Log, LogOfMember, Program as Output, Pull, Request, Task};
        let logged = entry.logged.as_ref();
        let is_answer = ANSWER.iter().any(|before| entry.text.contains(before));
        let is_bare = |line: &Line| line.program == Program::Engine && line.level == Level::Unknown;
        let is_of_host = |line: &Line| line.pid.is_some() || line.host.is_some();
        let places: &[Self] = if is_answer {
            &[Request, Join, Log, Task, Pull]
        } else if logged.is_some_and(is_bare) || EXIT.iter().any(|it| entry.text.contains(it)) {
            &[Log, LogOfMember, Exit]
        } else if entry.service.is_some() {
            &[Task, Pull, Log]
        } else if logged.is_some() && (is_routine || entry.level() < Level::Error) {
            &[Log, LogOfMember]
        } else if logged.is_some_and(is_of_host) {
            &[Log, LogOfMember, Pull]
        } else {
            &[Component, Log, LogOfMember, Task, Pull, Output, Request, Join]
        };
        let fits = |place: &Self| match place {
            Pull => REGISTRY.iter().any(|word| entry.text.contains(word)),
            Component => entry.text.starts_with("Error: manager stopped"),
            Output => !is_general,
            Join => is_answer || names_join(entry),
            _ => true,
        };
        places.iter().copied().filter(fits).collect()
    }

    /// Whether the text itself is put into the log, and no line around it.
    pub(super) fn is_log(self) -> bool {
        matches!(self, Self::Log | Self::LogOfMember)
    }

    /// What stands for the first clause of a summary, where that would only state the place that was assumed.
    pub(super) fn lead(self, entry: &Entry) -> Option<&'static str> {
        match self {
            Self::Task if entry.service.is_none() => Some("the engine reports an error"),
            Self::Pull => Some("a container may not start"),
            Self::Program => Some("a program reports an error"),
            Self::Join if !names_join(entry) => Some("if this is the answer to docker swarm join"),
            _ => None,
        }
    }

    /// The state of the swarm component that the checks ask for.
    pub(super) fn state(self) -> Option<&'static str> {
        match self {
            Self::LogOfMember => Some("active"),
            Self::Request | Self::Join => Some("inactive"),
            _ => None,
        }
    }

    /// What dockerd logs when the error occurs in this place.
    pub(super) fn lines(self, entry: &Entry, error: &str, exit_code: i64) -> Vec<Line> {
        let line = |message: &str, fields: &[(&str, &str)]| {
            let mut line = parsed("level=error msg=error")?;
            line.message = message.to_owned();
            line.fields.extend(fields.iter().map(|(key, value)| ((*key).to_owned(), (*value).to_owned())));
            Some(line)
        };
        let of_task = |error: &str| line("fatal task error", &[("error", error)]);
        let refused = |path: &str| line(&format!("Handler for POST {path} returned error: {error}"), &[]);
        let ended = || line(&format!("cluster exited with error: {error}"), &[]);
        let lines = match self {
            Self::Log | Self::LogOfMember => {
                let mut line = entry.logged.clone().or_else(|| line(&entry.text, &[]));
                // A line that is repeated with the ID of its task would say that the task was tried again.
                line.iter_mut().for_each(|line| drop(line.fields.remove("task.id")));
                vec![line]
            }
            Self::Exit => vec![
                line("Starting up", &[]),
                line(error, &[]).map(|it| Line { level: Level::Unknown, ..it }),
            ],
            Self::Component => vec![ended()],
            Self::Task => vec![of_task(error)],
            Self::Pull => {
                vec![line("pulling image failed", &[("error", error)]), of_task("No such image: IMAGE")]
            }
            Self::Program => {
                let exit = format!("task: non-zero exit ({exit_code})");
                vec![line("fatal task error", &[("error", &exit), ("service.id", SERVICE_ID)])]
            }
            Self::Request => vec![refused("/services/SERVICE/update")],
            Self::Join => vec![refused("/swarm/join"), ended()],
        };
        lines.into_iter().flatten().collect()
    }
}

fn names_join(entry: &Entry) -> bool {
    entry.command.contains("swarm join") || entry.text.contains("join")
}
