//! Most images work with their defaults. A setting that overrides a default is the likely cause if it is known to produce the error.

use super::{Cause, Failure};
use serde::Deserialize;
use std::sync::LazyLock;
use swarm_catalogue::embedded;
use swarm_facts::Host;
use swarm_facts::hidden::harmless_command;
use swarm_facts::service::Service;
use swarm_model::Command;
use swarm_model::shell_quote;
use swarm_model::{
    CheckContext, Clause, Effect, ExplanationDepth, Remedy, Step, Target, UpdateOption,
};

/// A row of `overrides.toml`, which describes the keys.
#[derive(Deserialize)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
struct Override {
    /// The setting of a service.
    key: Option<String>,
    /// The option in daemon.json.
    engine_key: Option<String>,
    /// Lowercase fragments of the errors that the setting can cause.
    errors: Vec<String>,
    /// The keys of a stack file that would have prevented those errors, and that a deploy drops.
    #[serde(default)]
    dropped: Vec<String>,
    /// The arguments of `docker service update` that restore the default.
    reset: Option<String>,
    /// Whether removing the setting weakens security.
    #[serde(default)]
    protects: bool,
    #[cfg_attr(not(test), expect(dead_code, reason = "only the test reads it"))]
    sample: String,
}

#[derive(Deserialize)]
struct Table {
    setting: Vec<Override>,
}

static TABLE: LazyLock<Table> = LazyLock::new(|| embedded(include_str!("overrides.toml")));

/// The longest command that is quoted, in bytes.
const MAX_COMMAND_LENGTH: usize = 40;

/// Nothing in these folders is expected to last.
const TEMPORARY_FOLDERS: [&str; 4] = ["/tmp", "/var/tmp", "/run", "/var/run"];

impl Override {
    fn can_cause(&self, error: &str) -> bool {
        let error = error.to_ascii_lowercase();
        self.errors.iter().any(|words| error.contains(words))
    }

    /// If the service has this override, returns a clause for the summary and the remedy.
    fn find_in_service(&self, service: &Service) -> Option<(String, Remedy)> {
        let name = &service.name;
        let (key, value) = service.overrides.get_key_value(self.key.as_ref()?)?;

        let text = format!("correct {key} in the stack file, or remove it");
        let reset = self.reset.as_ref().map(|options| {
            Command::Shell(format!(
                "docker service update {options} {}",
                shell_quote(name)
            ))
        });
        let mut step = Step::update_by_hand(name, text, None).with_commands(reset);
        if self.protects {
            step = step.with_effect(Effect::GrantsAccess);
        }
        let remedy = remedy!("service/reset-override", Target::AnyManager, name, key).then([step]);
        Some((format!("{name} has {key}={value}"), remedy))
    }

    /// A program that only lacks a place for temporary files can keep its protection.
    fn narrowed(&self, reset: Remedy, service: &Service, failure: &Failure<'_>) -> Remedy {
        let named = TEMPORARY_FOLDERS
            .into_iter()
            .find(|folder| failure.names_path(folder));
        match named.filter(|_| self.dropped.iter().any(|key| key == "tmpfs")) {
            Some(folder) => remedy!(
                "service/mount-tmpfs",
                Target::AnyManager,
                name = service.name,
                folder
            )
            .then([mount_tmpfs(service, &[folder])]),
            None => reset,
        }
    }

    /// Like [`Self::find_in_service`], for an option in daemon.json.
    fn find_in_daemon_json(&self, host: &Host) -> Option<(String, Remedy)> {
        let options = host.daemon_options().ok()??;
        let (key, _) = options.iter().find(|(key, value)| {
            let is_switched_off = **value == false;
            Some(*key) == self.engine_key.as_ref() && !is_switched_off
        })?;

        let remedy = remedy!(
            "service/reset-engine-default",
            host,
            key,
            file = host.daemon_json_path()
        );
        Some((
            format!("daemon.json on {} sets {key}", host.name),
            remedy.not_automatic(true),
        ))
    }
}

/// Finds an override that is known to produce one of the errors.
pub(super) fn explain<'a>(failure: &Failure<'a>, ctx: &CheckContext<'a>) -> Option<Cause> {
    let service = failure.workload.service?;
    let host = ctx
        .snapshot
        .hosts
        .iter()
        .find(|host| Some(&host.name) == failure.node.as_ref());
    let mut rows_fitting_error = TABLE
        .setting
        .iter()
        .filter(|row| failure.errors.iter().any(|error| row.can_cause(error)));
    let (text, reset) = rows_fitting_error.find_map(|row| {
        let found = row
            .find_in_service(service)
            .map(|(text, reset)| (text, row.narrowed(reset, service, failure)));
        found.or_else(|| row.find_in_daemon_json(host?))
    })?;

    let remedy = match failure.ended() {
        // A repair of the error itself changes less than dropping the setting would.
        _ if failure.is_repaired_by(&failure.advice) => failure.advice.clone(),
        Some(_) => reset,
        // The task still runs, so only its own output shows a failure, and the user has to agree to the change.
        None => reset.on_claim(),
    };
    Some(Cause::reason(
        failure.observed_and(Clause::Also(text)),
        remedy,
    ))
}

/// Blames the service's own command or entrypoint if it ends without an error, or if the error is about it.
pub(super) fn explain_by_command<'a>(failure: &Failure<'a>, _: &CheckContext<'a>) -> Option<Cause> {
    let service = failure.workload.service?;
    let task = failure.ended()?;
    // What the API calls `Command` is `entrypoint` in a stack file, and its `Args` are `command` there.
    let (key, words) = if service.command.is_empty() {
        ("command", &service.args)
    } else {
        ("entrypoint", &service.command)
    };
    let program = words.first()?;

    let is_named_by_error = failure.depth == ExplanationDepth::Symptom
        && failure
            .errors
            .iter()
            .any(|error| is_about_command(error, program));
    // A clean exit points to the command only without a health check, because a failed one can also make a program exit with 0.
    let ends_quietly = task.error.is_empty() && service.health_test.is_empty();
    // An entrypoint that ends in `-c` takes only the first word of the command.
    let drops_arguments =
        service.command.last().is_some_and(|last| last == "-c") && service.args.len() > 1;
    let is_suspect = ends_quietly || drops_arguments || is_named_by_error;
    let line = harmless_command(words).join(" ");
    if !is_suspect || line.len() > MAX_COMMAND_LENGTH {
        return None;
    }

    let remedy = if failure.depth == ExplanationDepth::Symptom {
        remedy!(
            "paths/check-setting",
            Target::AnyManager,
            name = service.name,
            setting = format!("the {key}")
        )
    } else {
        failure.advice.clone()
    };
    let clauses = failure.observed_and(Clause::Also(format!("its {key} is `{line}`")));
    Some(Cause::reason(clauses, remedy))
}

/// Whether a shell did not find the program, or was started with `-c` and no script.
fn is_about_command(error: &str, program: &str) -> bool {
    error.contains(&format!("not found: {program}")) || error.contains("-c requires an argument")
}

/// Whether an override of the service produces this error. That outweighs a general entry of the catalogue.
pub(super) fn is_due_to_override(error: &str, service: &Service) -> bool {
    TABLE.setting.iter().any(|row| {
        row.key
            .as_ref()
            .is_some_and(|key| service.overrides.contains_key(key))
            && row.can_cause(error)
    })
}

/// The phrases that show an override to be the cause.
pub(super) fn phrases() -> impl Iterator<Item = &'static str> {
    let errors = TABLE.setting.iter().flat_map(|row| &row.errors);
    errors.map(String::as_str).chain(TEMPORARY_FOLDERS)
}

/// Whether one of these errors is known to come if the deploy drops this key.
pub(super) fn is_due_to_dropped(key: &str, errors: &[&str]) -> bool {
    let mut rows = TABLE
        .setting
        .iter()
        .filter(|row| row.dropped.iter().any(|it| it == key));
    rows.any(|row| errors.iter().any(|error| row.can_cause(error)))
}

/// A comma would begin another option of the mount, so such a path gets no command.
pub(super) fn mount_tmpfs(service: &Service, paths: &[&str]) -> Step {
    let plain = paths
        .iter()
        .filter(|path| path.starts_with('/') && !path.contains([',', '"', '$']));
    Step::update_by_hand(
        &service.name,
        "mount a tmpfs. A deploy drops the key tmpfs, so in the stack file write {type: tmpfs, target: PATH} under volumes",
        plain.map(|path| UpdateOption::MountAdd.with(format!("type=tmpfs,target={path}"))),
    )
}

/// The overrides that no other service has, as a lead.
pub(super) fn describe_unique_overrides(
    service: &Service,
    ctx: &CheckContext<'_>,
) -> Option<String> {
    let mut settings = Vec::new();
    for (key, value) in &service.overrides {
        let is_shared = ctx
            .known_services()
            .iter()
            .any(|other| other.id != service.id && other.overrides.get(key) == Some(value));
        // Resource limits normally differ between services.
        let is_limit = ["limits.cpus", "limits.memory"].contains(&key.as_str());
        if !is_shared && !is_limit {
            settings.push(format!("{key}={value}"));
        }
    }

    (!settings.is_empty()).then(|| format!("only {} has {}", service.name, settings.join(", ")))
}

#[cfg(test)]
mod tests {
    #[test]
    fn each_sample_selects_its_row() {
        for row in &super::TABLE.setting {
            assert!(row.can_cause(&row.sample), "{}", row.sample);
        }
    }
}
