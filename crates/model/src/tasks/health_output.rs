//! Explains a failing health check from its output.

use crate::KnownRemedy as _;
use crate::remedy::shell_line;
use crate::{CheckContext, Claim, Evidence, Remedy, ServiceChange, Step, Target};
use swarm_catalogue::{ErrorClass, ErrorMatch, ErrorSource, KnownErrors};
use swarm_facts::Sourced;
use swarm_facts::app::{Apps, Exited};
use swarm_facts::connection::host_and_port;
use swarm_facts::log::Line;
use swarm_facts::service::Task;

const SUGGESTED_START_PERIOD_MINUTES: u32 = 5;

/// The output of a health check that failed.
pub struct HealthOutput {
    pub text: String,
    pub evidence: Evidence,
}

/// Why a health check failed.
pub enum Cause {
    /// It calls a program that the image does not have.
    Missing(ErrorMatch),
    /// Nothing listens where it connects to.
    Refused(ErrorMatch),
    /// It does not end within its timeout.
    Slow(ErrorMatch),
}

/// The output of the newest health check that killed one of these tasks.
pub fn health_output(
    killed_tasks: &[&Task],
    crashed: Option<(&Sourced<Apps>, &Exited)>,
    ctx: &CheckContext<'_>,
) -> Option<HealthOutput> {
    if let Some((apps, exited)) = crashed
        && !exited.health.is_empty()
    {
        let shown = format!("{}: its last health check: {}", exited.name, exited.health);
        return Some(HealthOutput {
            text: exited.health.clone(),
            evidence: Evidence::value(apps, shown),
        });
    }

    // The engine logs a health check only if it could not be started. A missing log is no gap, as the tasks are proof enough.
    ctx.snapshot.hosts.iter().find_map(|host| {
        let log = host.log.get().ok()?;
        let line = log
            .lines
            .iter()
            .rfind(|line| is_health_error_of(line, killed_tasks))?;
        Some(HealthOutput {
            text: line.message.clone(),
            evidence: Evidence::log(log, line),
        })
    })
}

fn is_health_error_of(line: &Line, tasks: &[&Task]) -> bool {
    let Some(rest) = line.message.strip_prefix("Health check for container ") else {
        return false;
    };
    let id = rest.split(' ').next().unwrap_or_default();
    tasks
        .iter()
        .filter_map(|task| task.container.as_ref())
        .any(|container| container.as_str() == id)
}

impl Cause {
    /// The cause that the output names.
    pub fn of(output: &str) -> Option<Self> {
        let error = KnownErrors::BUILT_IN.find(ErrorSource::Health, output)?;
        Some(match error.row.kind {
            Some(ErrorClass::MissingProgram) => Self::Missing(error),
            Some(ErrorClass::TooSlow) => Self::Slow(error),
            // The only other row for health checks is `health/connection-refused`, which has no kind.
            _ => Self::Refused(error),
        })
    }

    pub fn error(&self) -> &ErrorMatch {
        let (Self::Missing(error) | Self::Refused(error) | Self::Slow(error)) = self;
        error
    }

    /// The cause, worded to follow the state of the task in a message.
    pub fn state(&self) -> String {
        self.error().cause()
    }

    /// Corrects the health check of a service. `test` is `CMD` or `CMD-SHELL`, and the command.
    pub fn remedy(&self, service: &str, test: &[String]) -> Remedy {
        let error = self.error().clone().with("service", service);
        let missing_program = error.claim("program").map(Claim::unconfirmed);
        let correction = if let Some(program) = missing_program
            && let Some(command) = replace_http_client(program, &health_command_line(test))
        {
            Step::update(
                service,
                format!("use what the image has instead of {program}"),
                [ServiceChange::HealthCommand(command)],
            )
        } else {
            error.step(Target::AnyManager)
        };

        // A program that is seen to listen elsewhere has a separate finding, so a refusal here suggests a slow start first.
        let steps = if let Self::Refused(_) = self {
            let text = "the program may need longer to start than the check allows: give it time, and update the stack file too";
            let wait = Step::update(
                service,
                text,
                [ServiceChange::HealthStartPeriod(
                    SUGGESTED_START_PERIOD_MINUTES,
                )],
            );
            vec![wait.needs_consent(), correction.instead()]
        } else {
            vec![correction]
        };
        remedy!("service/correct-health-check", Target::AnyManager, service).then(steps)
    }
}

/// A health check as `--health-cmd` takes it.
pub fn health_command_line(test: &[String]) -> String {
    match test {
        [kind, line] if kind == "CMD-SHELL" => line.clone(),
        words => shell_line(words.iter().skip(1)),
    }
}

/// Rewrites a health check for an image that lacks curl or wget. The new check uses the other of the two if the image has it, as
/// Alpine and busybox have wget. Otherwise it only opens a connection, with bash's `/dev/tcp`.
fn replace_http_client(missing: &str, line: &str) -> Option<String> {
    let other_client = match missing.rsplit('/').next()? {
        "curl" => "wget -q -O /dev/null",
        "wget" => "curl -fsS -o /dev/null",
        _ => return None,
    };
    let url = find_url(line)?;
    let (host, port) = host_and_port(&url)?;

    let (program, _) = other_client.split_once(' ')?;
    let connect = format!("bash -c \": </dev/tcp/{host}/{}\"", port?);
    Some(format!(
        "if command -v {program}; then {other_client} \"{url}\"; else {connect}; fi"
    ))
}

fn find_url(command: &str) -> Option<String> {
    const URL_PREFIXES: [&str; 3] = ["http://", "localhost", "127.0.0.1"];

    let url = command
        .split(|char: char| char.is_whitespace() || "\"'".contains(char))
        .find(|word| URL_PREFIXES.iter().any(|prefix| word.starts_with(prefix)))?;
    let is_redacted = url.contains("***");
    if is_redacted {
        return None;
    }

    let url = url.replacen("localhost", "127.0.0.1", 1);
    if url.contains("://") {
        Some(url)
    } else {
        Some(format!("http://{url}"))
    }
}

#[cfg(test)]
mod tests {
    #[test]
    fn the_request_of_a_missing_program_is_made_with_another() {
        assert_eq!(
            super::replace_http_client("curl", "curl -f 'http://localhost:8080/up?a&b' || exit 1")
                .unwrap(),
            r#"if command -v wget; then wget -q -O /dev/null "http://127.0.0.1:8080/up?a&b"; else bash -c ": </dev/tcp/127.0.0.1/8080"; fi"#
        );
        assert_eq!(
            super::replace_http_client("pg_isready", "pg_isready -h localhost"),
            None
        );
    }
}
