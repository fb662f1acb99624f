//! `--emit-script`: writes plans as a shell script with one branch for each node.

use crate::plan::Plan;
use std::collections::{BTreeMap, BTreeSet};
use swarm_facts::engine::EngineAction;
use swarm_model::remedy::Basis;
use swarm_model::{Step, Target, shell_quote};
use swarm_options::Level;
use swarm_terminal::text::clean;

/// A shell function that controls dockerd through systemd or the init script.
const ENGINE_FUNCTION: &str = r#"engine() {
    [ -d /run/systemd/system ] || { /etc/init.d/docker "$1"; return; }
    [ "$1" = reload ] || systemctl reset-failed docker.service docker.socket 2> /dev/null || true
    systemctl "$1" docker
}
"#;
/// A shell function that runs a fix. Exit codes 1 and 3 are no failure: they mean that other findings or incomplete checks are left.
const FIX_FUNCTION: &str = r#"fix() {
    command -v swarm-doctor > /dev/null || { echo "install swarm-doctor here for this: swarm-doctor fix $1" >&2; exit 1; }
    swarm-doctor fix "$1" --level "$2" --yes || case $? in 1 | 3) ;; *) return 1 ;; esac
}
"#;

/// The functions that the script has to define.
type Functions = BTreeSet<&'static str>;

/// Writes a POSIX shell script that runs on each node only the commands for that node. A command is commented out if it is
/// above the `allowed` level, or needs a value or a decision from the user.
pub fn script(plans: &[Plan], allowed: Level, taken: &str) -> String {
    let mut nodes: BTreeMap<Target, Vec<String>> = BTreeMap::new();
    let mut functions = Functions::new();
    for plan in plans {
        let mut steps_by_target: BTreeMap<&Target, Vec<&Step>> = BTreeMap::new();
        for step in plan.steps() {
            steps_by_target.entry(step.target()).or_default().push(step);
        }
        for (target, steps) in steps_by_target {
            let lines = plan_lines(plan, &steps, allowed, &mut functions);
            nodes.entry(target.clone()).or_default().extend(lines);
        }
    }

    let mut text = format!(
        "#!/bin/sh\n# Written by swarm-doctor {} from the facts of {taken}. Read it before you run it.\nset -eu\n",
        env!("CARGO_PKG_VERSION")
    );
    for body in functions {
        text.push_str(&format!("\n{body}"));
    }

    text.push_str("\ncase \"$(hostname)\" in\n");
    let mut elsewhere = String::new();
    for (target, lines) in nodes {
        match &target {
            Target::Node(node) => text.push_str(&case_branch(node.as_str(), &lines)),
            _ => elsewhere.push_str(&commented_section(&target, lines)),
        }
    }
    text.push_str("*) echo \"nothing to do on $(hostname)\" ;;\nesac\n");
    text.push_str(&elsewhere);
    text
}

fn case_branch(hostname: &str, lines: &[String]) -> String {
    let name = shell_quote(hostname);
    // `shell_quote` leaves a plain word unchanged. It needs quotes here too, because a host may be called `esac`.
    let is_unquoted = name == hostname;
    let quote = if is_unquoted { "'" } else { "" };

    let mut text = format!("{quote}{name}{quote})\n");
    for line in lines {
        text.push_str(&format!("    {line}\n"));
    }
    text + "    ;;\n"
}

/// A target such as "any manager" has no hostname to match, so its commands are only comments.
fn commented_section(target: &Target, lines: Vec<String>) -> String {
    let mut text = format!("\n# On {}:\n", one_line(&target.to_string()));
    for line in lines {
        let line = if line.starts_with('#') {
            line
        } else {
            comment_out(&line)
        };
        text.push_str(&format!("{line}\n"));
    }
    text
}

/// The lines of a plan for one target: comments on the finding and its losses, and then each step with its commands.
fn plan_lines(
    plan: &Plan,
    steps: &[&Step],
    allowed: Level,
    functions: &mut Functions,
) -> Vec<String> {
    let (check, subject) = plan.key();
    let mut lines = vec![format!(
        "# {}",
        one_line(&format!("{check} on {subject}: {}", plan.finding.summary))
    )];
    let remedy = plan.finding.remedy.as_ref();
    for loss in remedy.iter().flat_map(|remedy| &remedy.losses) {
        lines.push(format!("# {}", one_line(&loss.to_string())));
        lines.extend(loss.commands.iter().map(|command| comment_out(command)));
    }

    // The highest level among the automatic steps. Each part of a destructive remedy counts as destructive.
    let level = steps
        .iter()
        .filter(|step| !step.is_manual())
        .map(|step| Level::of(step))
        .fold(plan.minimum_level(), Level::max);
    let reason_not_to_run = why_not_run(plan, steps, level, allowed);
    if let Some(reason) = &reason_not_to_run {
        lines.push(format!("# Not run: {reason}"));
    }

    // The steps after a manual one have to wait for it.
    let first_manual = steps
        .iter()
        .position(|step| is_left_to_user(step))
        .unwrap_or(steps.len());
    // Only the doctor can tell, at that moment, whether a step is a decision. A destructive script is one as a whole.
    let is_applied_by_doctor =
        level < Level::Destructive || steps.iter().any(|step| needs_doctor(step));
    for (index, step) in steps.iter().enumerate() {
        lines.push(format!("# {}", one_line(&step.text())));
        let runs = reason_not_to_run.is_none() && index < first_manual && !has_placeholder(step);
        if runs && !is_applied_by_doctor {
            lines.extend(shell_commands(step, functions));
            continue;
        }
        lines.extend(step.commands().iter().map(|command| comment_out(command)));
        // One call of swarm-doctor applies all steps.
        if runs && index == 0 {
            functions.insert(FIX_FUNCTION);
            lines.push(format!("fix {} {}", shell_quote(&check), level.as_str()));
        }
    }
    lines
}

fn why_not_run(plan: &Plan, steps: &[&Step], level: Level, allowed: Level) -> Option<String> {
    if level > allowed {
        return Some(format!(
            "{} and therefore not run; allow it with --fix={}",
            level.as_str(),
            level.as_str()
        ));
    }
    // A loss that only an alternative step would cause does not count.
    if let Some(remedy) = &plan.finding.remedy
        && remedy.losses_of_main_steps().next().is_some()
    {
        return Some("the loss above needs your decision".to_owned());
    }
    if let Some(remedy) = &plan.finding.remedy
        && let Basis::Guess { doubt, .. } = &remedy.basis
    {
        return Some(one_line(doubt));
    }
    if let Some(why) = plan.too_weak {
        return Some(why.to_owned());
    }

    // A destructive sequence must not start if it would stop halfway.
    let needs_user = steps
        .iter()
        .any(|step| is_left_to_user(step) || has_placeholder(step));
    if level == Level::Destructive && needs_user {
        return Some("it needs values that only you know".to_owned());
    }
    None
}

/// Whether the script leaves a step to the user. Besides manual steps, that includes the two that run `--force-new-cluster`.
fn is_left_to_user(step: &Step) -> bool {
    step.is_manual()
        || matches!(
            step,
            Step::ForceNewCluster { .. } | Step::RenewCertificate { .. }
        )
}

/// Whether the script has to call swarm-doctor for the whole remedy, because a shell cannot edit JSON.
fn needs_doctor(step: &Step) -> bool {
    matches!(step, Step::EditJson { .. } | Step::RepairJson { .. })
}

/// Whether the step needs a value that only a person knows: a join token, or an address.
fn has_placeholder(step: &Step) -> bool {
    match step {
        Step::Join { .. } => true,
        // Anything but an IP address is taken for a placeholder.
        Step::Init { advertise, .. } => advertise.parse::<std::net::IpAddr>().is_err(),
        _ => false,
    }
}

fn comment_out(command: &str) -> String {
    format!("#   {}", one_line(command))
}

fn shell_commands(step: &Step, functions: &mut Functions) -> Vec<String> {
    let action = match step {
        Step::ReloadEngine { .. } => EngineAction::Reload,
        Step::StartEngine { .. } => EngineAction::Start,
        Step::RestartEngine { .. } => EngineAction::Restart,
        _ => {
            return step
                .commands()
                .iter()
                .map(|command| one_line(command))
                .collect();
        }
    };
    functions.insert(ENGINE_FUNCTION);
    vec![format!("engine {action}")]
}

/// The text on one line, with escapes for the characters that would hide or reorder it.
fn one_line(text: &str) -> String {
    let ascii_only = false;
    clean(&text.replace(char::is_control, " "), ascii_only).into_owned()
}
