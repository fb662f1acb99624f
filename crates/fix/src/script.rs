//! The commands of plans as a script for the nodes that they are for.

use super::plan::Plan;
use std::collections::{BTreeMap, BTreeSet};
use swarm_facts::engine::EngineAction;
use swarm_model::{ServiceChange, Step, Target, shell_quote};
use swarm_options::Level;
use swarm_terminal::text::clean;

/// What the lines of the script call: dockerd is controlled by what started it, and a fix whose node has other findings or
/// incomplete checks left did not fail.
const ENGINE: &str = r#"engine() {
    [ -d /run/systemd/system ] || { /etc/init.d/docker "$1"; return; }
    [ "$1" = reload ] || systemctl reset-failed docker.service docker.socket 2> /dev/null || true
    systemctl "$1" docker
}
"#;
const FIX: &str = r#"fix() {
    command -v swarm-doctor > /dev/null || { echo "install swarm-doctor here for this: swarm-doctor fix $1" >&2; exit 1; }
    swarm-doctor fix "$1" --level "$2" --yes || case $? in 1 | 3) ;; *) return 1 ;; esac
}
"#;

/// The functions that the script has to define.
type Functions = BTreeSet<&'static str>;

/// A script of plain sh: on each node it does what is for that node, and nothing on others. What is above the level, needs a
/// value that only a person knows, or has to be judged by a person stands there as a comment.
pub fn script(plans: &[Plan], allowed: Level, taken: &str) -> String {
    let mut nodes: BTreeMap<Target, Vec<String>> = BTreeMap::new();
    let mut functions = Functions::new();
    for plan in plans {
        let steps: Vec<&Step> = plan.steps().iter().collect();
        let mut targets: Vec<&Target> = Vec::new();
        for step in &steps {
            if !targets.contains(&step.target()) {
                targets.push(step.target());
            }
        }
        for target in targets {
            let there: Vec<&Step> = steps
                .iter()
                .filter(|step| step.target() == target)
                .copied()
                .collect();
            nodes.entry(target.clone()).or_default().extend(lines(
                plan,
                &there,
                allowed,
                &mut functions,
            ));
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
        if let Target::Node(node) = &target {
            let name = shell_quote(node.as_str());
            // Quoted even where it need not be: a host may be called `esac`.
            let quote = if name == node.as_str() { "'" } else { "" };
            text.push_str(&format!("{quote}{name}{quote})\n"));
            lines
                .iter()
                .for_each(|line| text.push_str(&format!("    {line}\n")));
            text.push_str("    ;;\n");
        } else {
            // Which hosts these are is not known here, so that nothing runs.
            elsewhere.push_str(&format!("\n# On {}:\n", one_line(&target.to_string())));
            for line in lines {
                let line = if line.starts_with('#') {
                    line
                } else {
                    comment(&line)
                };
                elsewhere.push_str(&format!("{line}\n"));
            }
        }
    }
    text.push_str("*) echo \"nothing to do on $(hostname)\" ;;\nesac\n");
    text.push_str(&elsewhere);
    text
}

/// The lines of a plan for one target.
fn lines(plan: &Plan, steps: &[&Step], allowed: Level, functions: &mut Functions) -> Vec<String> {
    let (check, subject) = plan.key();
    let mut lines = vec![format!(
        "# {}",
        one_line(&format!("{check} on {subject}: {}", plan.finding.summary))
    )];
    let remedy = plan.finding.remedy.as_ref();
    for loss in remedy.iter().flat_map(|remedy| &remedy.losses) {
        lines.push(format!("# {}", one_line(&loss.to_string())));
        lines.extend(loss.commands.iter().map(|command| comment(command)));
    }

    let level = steps
        .iter()
        .filter(|step| !step.is_manual())
        .map(|step| Level::of(step))
        .fold(plan.least(), Level::max);
    let first_manual = steps
        .iter()
        .position(|step| is_manual(step))
        .unwrap_or(steps.len());
    // What follows an instruction for a person waits for it; a sequence with a gap must not run up to the gap.
    let has_gap = first_manual < steps.len() || steps.iter().any(|step| has_placeholder(step));
    let reason = if level > allowed {
        Some(format!(
            "{} and therefore not run; allow it with --fix={}",
            level.as_str(),
            level.as_str()
        ))
    } else if remedy.is_some_and(|remedy| remedy.losses_of_main_way().next().is_some()) {
        Some("the loss above needs your decision".to_owned())
    } else if plan.too_weak.is_some() {
        plan.too_weak.map(str::to_owned)
    } else if level == Level::Destructive && has_gap {
        Some("it needs values that only you know".to_owned())
    } else {
        None
    };
    if let Some(reason) = &reason {
        lines.push(format!("# Not run: {reason}"));
    }
    let by_doctor = steps.iter().any(|step| needs_doctor(step));
    for (at, step) in steps.iter().enumerate() {
        lines.push(format!("# {}", one_line(&step.text())));
        let runs = reason.is_none() && at < first_manual && !has_placeholder(step);
        if !runs {
            lines.extend(step.commands().iter().map(|command| comment(command)));
        } else if !by_doctor {
            lines.extend(runnable(step, functions));
        } else if at == 0 {
            functions.insert(FIX);
            lines.push(format!("fix {} {}", shell_quote(&check), level.as_str()));
        }
    }
    lines
}

fn is_manual(step: &Step) -> bool {
    step.is_manual()
        || matches!(
            step,
            Step::ForceNewCluster { .. } | Step::RenewCertificate { .. }
        )
}

/// Whether plain sh cannot do it, so that swarm-doctor applies the whole remedy: it edits no JSON, and cannot write a line break at
/// the end of a value on one line.
fn needs_doctor(step: &Step) -> bool {
    match step {
        Step::EditJson { .. } | Step::RepairJson { .. } => true,
        Step::UpdateService { changes, .. } => changes
            .iter()
            .filter_map(ServiceChange::text)
            .any(|text| text.ends_with('\n')),
        _ => false,
    }
}

/// Whether the step needs a value that only a person knows: a join token, or an address.
fn has_placeholder(step: &Step) -> bool {
    match step {
        Step::Join { .. } => true,
        Step::Init { advertise, .. } => advertise.parse::<std::net::IpAddr>().is_err(),
        _ => false,
    }
}

fn comment(command: &str) -> String {
    format!("#   {}", one_line(command))
}

fn runnable(step: &Step, functions: &mut Functions) -> Vec<String> {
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
    functions.insert(ENGINE);
    vec![format!("engine {action}")]
}

/// The text on one line, with escapes for the characters that would hide or reorder it.
fn one_line(text: &str) -> String {
    clean(&text.replace(char::is_control, " "), false).into_owned()
}
