//! `--emit-script`: writes plans as a shell script with one branch for each node.

use crate::plan::Plan;
use std::collections::BTreeMap;
use swarm_model::remedy::Basis;
use swarm_model::{Step, Target, shell_quote};
use swarm_options::Level;
use swarm_terminal::text::clean;

/// A shell function that runs a fix. Exit codes 1 and 3 are no failure: they mean that other findings or incomplete checks are left.
const FIX_FUNCTION: &str = r#"fix() {
    command -v swarm-doctor > /dev/null || { echo "install swarm-doctor here for this: swarm-doctor fix $1" >&2; exit 1; }
    swarm-doctor fix "$1" --level "$2" --yes || case $? in 1 | 3) ;; *) return 1 ;; esac
}
"#;

/// Writes a POSIX shell script that calls the doctor on each node for the fixes of that node. The commands are only comments,
/// because only the doctor can tell, at that moment, which consent a change needs.
pub fn script(plans: &[Plan], allowed: Level, taken: &str) -> String {
    let mut nodes: BTreeMap<Target, Vec<String>> = BTreeMap::new();
    for plan in plans {
        let mut steps_by_target: BTreeMap<&Target, Vec<&Step>> = BTreeMap::new();
        for step in plan.steps() {
            steps_by_target.entry(&step.on).or_default().push(step);
        }
        for (target, steps) in steps_by_target {
            let lines = plan_lines(plan, &steps, allowed);
            nodes.entry(target.clone()).or_default().extend(lines);
        }
    }

    let mut text = format!(
        "#!/bin/sh\n# Written by swarm-doctor {} from the facts of {taken}. Read it before you run it.\nset -eu\n\n{FIX_FUNCTION}",
        env!("CARGO_PKG_VERSION")
    );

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
fn plan_lines(plan: &Plan, steps: &[&Step], allowed: Level) -> Vec<String> {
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
        .filter(|step| step.is_automatic())
        .map(|step| Level::of(step))
        .fold(plan.minimum_level(), Level::max);
    let reason_not_to_run = why_not_run(plan, level, allowed);
    if let Some(reason) = &reason_not_to_run {
        lines.push(format!("# Not run: {reason}"));
    }

    for step in steps {
        lines.push(format!("# {}", one_line(&step.text)));
        lines.extend(step.commands().iter().map(|command| comment_out(command)));
    }
    // The steps after a manual one have to wait for it.
    if reason_not_to_run.is_none() && steps.first().is_some_and(|step| step.is_automatic()) {
        lines.push(format!("fix {} {}", shell_quote(&check), level.as_str()));
    }
    lines
}

fn why_not_run(plan: &Plan, level: Level, allowed: Level) -> Option<String> {
    if let Some(why) = plan.too_weak {
        return Some(why.to_owned());
    }
    if level == Level::Destructive {
        return Some(format!(
            "it is destructive, so decide on it with: swarm-doctor fix {}",
            shell_quote(&plan.finding.check)
        ));
    }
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
    None
}

fn comment_out(command: &str) -> String {
    format!("#   {}", one_line(command))
}

/// The text on one line, with escapes for the characters that would hide or reorder it.
fn one_line(text: &str) -> String {
    let ascii_only = false;
    clean(&text.replace(char::is_control, " "), ascii_only).into_owned()
}
