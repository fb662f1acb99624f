//! Why a health check fails, by its output.

use crate::KnownRemedy as _;
use crate::remedy::shell_line;
use crate::{CheckContext, Claim, Evidence, Remedy, ServiceChange, Step, Target};
use swarm_catalogue::{ErrorMatch, ErrorSource, Kind, KnownErrors};
use swarm_facts::Sourced;
use swarm_facts::app::{Apps, Exited};
use swarm_facts::connection::host_and_port;
use swarm_facts::log::{Line, Log};
use swarm_facts::service::Task;

/// The output of a health check that failed.
pub struct HealthOutput {
    pub text: String,
    pub evidence: Evidence,
}

/// Why it failed.
pub enum Cause {
    /// It calls a program that the image does not have.
    Missing(ErrorMatch),
    /// Nothing listens where it connects to.
    Refused(ErrorMatch),
    /// It does not end within its timeout.
    Slow(ErrorMatch),
}

/// The output of the newest health check that killed one of the tasks: from its container, else from the engine's log, which
/// has it only where the check could not be started.
pub fn health_output(
    deaths: &[&Task],
    crashed: Option<(&Sourced<Apps>, &Exited)>,
    ctx: &CheckContext<'_>,
) -> Option<HealthOutput> {
    let of_container =
        crashed
            .filter(|(_, exited)| !exited.health.is_empty())
            .map(|(apps, exited)| {
                let shown = format!("{}: its last health check: {}", exited.name, exited.health);
                HealthOutput {
                    text: exited.health.clone(),
                    evidence: Evidence::value(apps, shown),
                }
            });
    of_container.or_else(|| {
        // Without the log of a node the tasks alone are the proof.
        let logs = ctx
            .snapshot
            .hosts
            .iter()
            .filter_map(|host| host.log.get().ok());
        let is_of_task = |line: &&Line| {
            let container = line.message.strip_prefix("Health check for container ");
            let container = container.and_then(|rest| rest.split(' ').next());
            container.is_some_and(|id| {
                deaths.iter().any(|task| {
                    task.container
                        .as_ref()
                        .is_some_and(|container| container.as_str() == id)
                })
            })
        };
        let found = |log: &Sourced<Log>| {
            let line = log.lines.iter().rev().find(is_of_task)?;
            Some(HealthOutput {
                text: line.message.clone(),
                evidence: Evidence::log(log, line),
            })
        };
        logs.filter_map(found).next()
    })
}

impl Cause {
    /// The cause that the output names.
    pub fn of(output: &str) -> Option<Self> {
        let error = KnownErrors::BUILT_IN.find(ErrorSource::Health, output)?;
        Some(match error.row.kind {
            Some(Kind::MissingProgram) => Self::Missing(error),
            Some(Kind::TooSlow) => Self::Slow(error),
            _ => Self::Refused(error),
        })
    }

    pub fn error(&self) -> &ErrorMatch {
        let (Self::Missing(error) | Self::Refused(error) | Self::Slow(error)) = self;
        error
    }

    /// The cause as it follows the state of the task.
    pub fn state(&self) -> String {
        self.error().cause()
    }

    /// Corrects the health check of a service. `test` is `CMD` or `CMD-SHELL`, and the command.
    pub fn remedy(&self, service: &str, test: &[String]) -> Remedy {
        let error = self.error().clone().with("service", service);
        let other = error
            .claim("program")
            .map(Claim::unconfirmed)
            .and_then(|it| Some((it, without(it, &command_line(test))?)));
        let step = match other {
            Some((program, other)) => Step::update(
                service,
                format!("use what the image has instead of {program}"),
                [ServiceChange::HealthCommand(other)],
            ),
            None => error.step(Target::AnyManager),
        };
        // A program that is seen to listen elsewhere has a separate finding.
        let wait = matches!(self, Self::Refused(_)).then(|| {
            let text = "the program may need longer to start than the check allows: give it time, and update the stack file too";
            Step::update(service, text, [ServiceChange::HealthStartPeriod(5)]).by_hand()
        });
        let steps = wait.map_or_else(
            || vec![step.clone()],
            |wait| vec![wait, step.clone().instead()],
        );
        remedy!("service/correct-health-check", Target::AnyManager, service).then(steps)
    }
}

/// A health check as `--health-cmd` takes it.
pub fn command_line(test: &[String]) -> String {
    match test {
        [kind, line] if kind == "CMD-SHELL" => line.clone(),
        words => shell_line(words.iter().skip(1)),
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
        word.starts_with("http://")
            || word.starts_with("localhost")
            || word.starts_with("127.0.0.1")
    };
    let url = words
        .into_iter()
        .find(is_url)
        .filter(|url| !url.contains("***"))?
        .replacen("localhost", "127.0.0.1", 1);
    let url = if url.contains("://") {
        url
    } else {
        format!("http://{url}")
    };
    let (host, port) = host_and_port(&url)?;
    let (program, _) = other.split_once(' ')?;
    let connect = format!("bash -c \": </dev/tcp/{host}/{}\"", port?);
    Some(format!(
        "if command -v {program}; then {other} \"{url}\"; else {connect}; fi"
    ))
}

#[cfg(test)]
mod tests {
    #[test]
    fn the_request_of_a_missing_program_is_made_with_another() {
        assert_eq!(
            super::without("curl", "curl -f 'http://localhost:8080/up?a&b' || exit 1").unwrap(),
            r#"if command -v wget; then wget -q -O /dev/null "http://127.0.0.1:8080/up?a&b"; else bash -c ": </dev/tcp/127.0.0.1/8080"; fi"#
        );
        assert_eq!(
            super::without("pg_isready", "pg_isready -h localhost"),
            None
        );
    }
}
