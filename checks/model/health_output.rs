//! Why a health check fails, by its output.

use crate::remedy::shell_quote;
use crate::{Evidence, Remedy, Step, Target, View};
use facts::Seen;
use facts::app::{Apps, Exited};
use facts::connection::host_and_port;
use facts::log::{Line, Log};
use facts::service::Task;

/// The output of a health check that failed.
pub(crate) struct HealthOutput {
    pub(crate) text: String,
    pub(crate) evidence: Evidence,
}

/// Why it failed.
pub(crate) enum Cause {
    /// It calls a program that the image does not have.
    Missing(String),
    /// Nothing listens where it connects to.
    Refused,
}

/// The output of the newest health check that killed one of the tasks: from its container, else from the engine's log, which
/// has it only where the check could not be started.
pub(crate) fn health_output(
    deaths: &[&Task],
    crashed: Option<(&Seen<Apps>, &Exited)>,
    view: &View<'_>,
) -> Option<HealthOutput> {
    let of_container = crashed.filter(|(_, exited)| !exited.health.is_empty()).map(|(apps, exited)| {
        let shown = format!("{}: its last health check: {}", exited.name, exited.health);
        HealthOutput { text: exited.health.clone(), evidence: Evidence::value(apps, shown) }
    });
    of_container.or_else(|| {
        // Without the log of a node the tasks alone are the proof.
        let logs = view.snapshot.hosts.iter().filter_map(|host| host.log.get().ok());
        let is_of_task = |line: &&Line| {
            let container = line.message.strip_prefix("Health check for container ");
            let container = container.and_then(|rest| rest.split(' ').next());
            container.is_some_and(|id| {
                deaths.iter().any(|task| task.container.as_ref().is_some_and(|it| it.as_str() == id))
            })
        };
        let found = |log: &Seen<Log>| {
            let line = log.lines.iter().rev().find(is_of_task)?;
            Some(HealthOutput { text: line.message.clone(), evidence: Evidence::log(log, line) })
        };
        logs.filter_map(found).next()
    })
}

impl Cause {
    /// The cause that the output names.
    pub(crate) fn of(output: &str) -> Option<Self> {
        let not_found = |line: &str| {
            // `exec: "curl": executable file not found in $PATH`, `/bin/sh: 1: curl: not found`.
            let before = line
                .split_once("\": executable file not found")
                .or_else(|| line.split_once(": command not found"))
                .or_else(|| line.split_once(": not found"))?
                .0;
            let name = before.rsplit([' ', '"']).next()?;
            Some(name.to_owned()).filter(|name| !name.is_empty())
        };
        let missing = output.lines().find_map(not_found).map(Self::Missing);
        // `Connection refused`, which newer versions of curl call `Could not connect to server`.
        let output = output.to_lowercase();
        let refused = ["connection refused", "could not connect to server", "couldn't connect to server"];
        missing.or_else(|| refused.iter().any(|words| output.contains(words)).then_some(Self::Refused))
    }

    /// The cause as it follows the state of the task.
    pub(crate) fn state(&self) -> String {
        match self {
            Self::Missing(program) => format!("it calls {program}, which is not in the image"),
            Self::Refused => "nothing listens where it connects to".to_owned(),
        }
    }

    /// Corrects the health check of a service. `test` is `CMD` or `CMD-SHELL`, and the command.
    pub(crate) fn remedy(&self, service: &str, test: &[String]) -> Remedy {
        let quoted = shell_quote(service);
        let update = |option: String| format!("docker service update {option} {quoted}");
        let line = command_line(test);
        let (text, command) = match self {
            Self::Missing(program) => match without(program, &line) {
                Some(other) => (
                    format!("use what the image has instead of {program}, in the stack file too"),
                    update(format!("--health-cmd {}", shell_quote(&other))),
                ),
                None => (
                    format!("add {program} to the image, or call a program that it has; until then run without the check"),
                    update("--no-healthcheck".to_owned()),
                ),
            },
            Self::Refused => (
                "let the health check connect to 127.0.0.1 and the port on which the program listens; localhost may stand for \
                 ::1. On a node with a task, this shows its sockets"
                    .to_owned(),
                format!("swarm-doctor why {quoted}"),
            ),
        };
        let step = Step::Manual { node: Target::AnyManager, text, commands: vec![command] };
        Remedy::restarting_tasks(format!("Correct the health check of {service}"), vec![step])
    }
}

/// A health check as `--health-cmd` takes it.
pub(crate) fn command_line(test: &[String]) -> String {
    match test {
        [kind, line] if kind == "CMD-SHELL" => line.clone(),
        words => words.iter().skip(1).map(|word| shell_quote(word)).collect::<Vec<_>>().join(" "),
    }
}

/// The request of a health check without curl or wget. Images of Alpine and busybox have wget; the others with a shell have bash.
fn without(missing: &str, line: &str) -> Option<String> {
    let other = match missing.rsplit('/').next()? {
        "curl" => "wget -q -O /dev/null",
        "wget" => "curl -fsS -o /dev/null",
        _ => return None,
    };
    let words = line.split(|char: char| char.is_whitespace() || "\"'".contains(char));
    let is_url = |word: &&str| {
        word.starts_with("http://") || word.starts_with("localhost") || word.starts_with("127.0.0.1")
    };
    let url = words.into_iter().find(is_url).filter(|url| !url.contains("***"))?.replacen(
        "localhost",
        "127.0.0.1",
        1,
    );
    let url = if url.contains("://") { url } else { format!("http://{url}") };
    let (host, port) = host_and_port(&url)?;
    let (program, _) = other.split_once(' ')?;
    let connect = format!("bash -c \": </dev/tcp/{host}/{}\"", port?);
    Some(format!("if command -v {program}; then {other} \"{url}\"; else {connect}; fi"))
}

#[cfg(test)]
mod tests {
    use super::Cause;

    #[test]
    fn names_the_program_that_is_missing() {
        for text in [
            "Health check for container 0 error: OCI runtime exec failed: exec failed: unable to start container process: exec: \
             \"curl\": executable file not found in $PATH: unknown",
            "/bin/sh: curl: not found\n",
            "/bin/sh: 1: curl: not found",
            "bash: line 1: curl: command not found",
        ] {
            assert!(matches!(Cause::of(text), Some(Cause::Missing(name)) if name == "curl"), "{text}");
        }
    }

    #[test]
    fn the_request_of_a_missing_program_is_made_with_another() {
        assert_eq!(
            super::without("curl", "curl -f 'http://localhost:8080/up?a&b' || exit 1").unwrap(),
            r#"if command -v wget; then wget -q -O /dev/null "http://127.0.0.1:8080/up?a&b"; else bash -c ": </dev/tcp/127.0.0.1/8080"; fi"#
        );
        assert_eq!(super::without("pg_isready", "pg_isready -h localhost"), None);
    }

    #[test]
    fn old_and_new_curl_are_refused_alike() {
        for text in [
            "curl: (7) Failed to connect to localhost port 80: Connection refused",
            "curl: (7) Failed to connect to localhost port 3000 after 0 ms: Could not connect to server",
            "wget: can't connect to remote host (127.0.0.1): Connection refused",
        ] {
            assert!(matches!(Cause::of(text), Some(Cause::Refused)), "{text}");
        }
    }
}
