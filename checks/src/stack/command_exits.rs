use super::{parsed_compose, quote_stack_line, stack_file_names, subject_of};
use swarm_catalogue::programs::{PROGRAMS, RemovedOption};
use swarm_facts::app::version;
use swarm_facts::stack::StackService;
use swarm_model::apps::workload::base_name;
use swarm_model::{CheckContext, CheckResult, Confidence, Findings};

check! {
    /// The command of a service exits at once, so swarm starts it again and again.
    ///
    /// ## Why it matters
    /// Unlike Compose, swarm also restarts a task that has ended without an error. A script that only prepares files then runs
    /// every five seconds, and its service never shows 1/1. A server exits in the same way when it gets an option that its
    /// version has removed.
    ///
    /// ## How to fix it
    /// For a script, set the restart condition to `on-failure`. For a server, remove the obsolete option.
    ///
    /// ## When it is wrong
    /// The entry point of the image does more than run the command, or the tag `latest` is an old image on your nodes.
    ///
    /// Source: Docker docs, "Compose Deploy Specification", `restart_policy`; release notes of MySQL 8.4.
    "stack/command-exits": Warning, "the command of a service exits at once and is restarted forever";
    healthy "no command of the stack is known to exit at once";
    needs Stack;
    for each Cluster: run
}

/// Programs that do their work and end.
const SHORT_LIVED: [&str; 11] = [
    "chmod", "chown", "cp", "echo", "exit", "ln", "mkdir", "mv", "rm", "set", "touch",
];

fn run(ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let stack = ctx.snapshot.stack.get()?;
    for service in parsed_compose(stack)?
        .services
        .iter()
        .filter(|service| service.replicas.value > 0)
    {
        let name = &service.name.value;
        let (summary, remedy) = if let Some(removed) = find_removed_option(service) {
            let RemovedOption {
                option, instead, ..
            } = removed;
            let summary =
                format!("{name} will not start because its version no longer has {option}");
            (
                summary,
                edit!(
                    "stack/remove-option",
                    &stack_file_names(stack),
                    name,
                    option,
                    instead
                ),
            )
        } else if service.always_restarts && ends_at_once(&service.command) {
            let summary =
                format!("swarm will restart {name} forever because its command ends at once");
            (
                summary,
                edit!("stack/run-once", &stack_file_names(stack), name),
            )
        } else {
            continue;
        };

        out.report(
            subject_of(service),
            summary,
            quote_stack_line(stack, service.name.line),
        )
        .confidence(Confidence::Medium)
        .remedy(remedy);
    }
    Ok(())
}

/// An image without a version in its tag counts as the newest one. In the name of an option, `_` counts as `-`.
fn find_removed_option(service: &StackService) -> Option<&'static RemovedOption> {
    let image = &service.image.as_ref()?.value;
    PROGRAMS.removed_options.iter().find(|removed| {
        base_name(image) == removed.image
            && version(image).is_none_or(|version| version >= removed.since)
            && service
                .command
                .iter()
                .any(|word| word.replace('_', "-").starts_with(&removed.option))
    })
}

/// Whether the command, or each command in its `sh -c` script, is a short-lived program.
fn ends_at_once(command: &[String]) -> bool {
    let script = match command {
        // For example `sh -c SCRIPT` or `/bin/bash -ec SCRIPT`.
        [shell, flag, script] if shell.ends_with("sh") && flag.ends_with('c') => script,
        [program, ..] => program,
        [] => return false,
    };

    // Each of these characters may begin another command, whose first word is the program.
    let programs: Vec<&str> = script
        .split([';', '&', '|', '\n', '(', '`'])
        .filter_map(|part| part.split_whitespace().next())
        .collect();
    !programs.is_empty() && programs.iter().all(|program| SHORT_LIVED.contains(program))
}
