//! The plan of a release as lines, which each format prints in its own way.

use crate::Terminal;
use std::io::{self, Write};
use swarm_facts::plan::{Action, Entrance, ObjectPlan, Plan, PlannedChange, ServicePlan, Tasks};
use swarm_facts::workload::Part;
use swarm_terminal::text::count;
use swarm_terminal::writer::{Indent, ReportWriter, Span, Style};

/// One service, network, secret or config of the plan.
pub(crate) struct Entry {
    /// `+`, `~`, `-`, `?`, or a space if nothing changes.
    pub(crate) mark: char,
    pub(crate) heading: String,
    pub(crate) details: Vec<String>,
}

pub(crate) fn headline(plan: &Plan) -> String {
    let kinds = [
        (Action::Create, "to create"),
        (Action::Update, "to change"),
        (Action::LeftOver, "left over"),
    ];
    let counts = kinds.map(|(action, words)| (plan.count(action), words));
    let counts = counts.iter().filter(|(number, _)| *number > 0);
    let mut parts = Vec::from_iter(counts.map(|(number, words)| format!("{number} {words}")));
    let unknown = plan
        .services
        .iter()
        .filter(|it| !it.unknown.is_empty())
        .count();
    if unknown > 0 {
        parts.push(format!("{} not fully compared", count(unknown, "service")));
    }

    let summary = if parts.is_empty() {
        "no changes".to_owned()
    } else {
        parts.join(", ")
    };
    match &plan.stack {
        Some(stack) if plan.is_guessed => format!(
            "Plan for {stack}: {summary}. It has the services of this file; --stack-name names another stack."
        ),
        Some(stack) => format!("Plan for {stack}: {summary}."),
        None => format!(
            "Plan for a new stack: {summary}. No deployed stack fits this file; --stack-name names one."
        ),
    }
}

pub(crate) fn entries(plan: &Plan) -> Vec<Entry> {
    let services = plan.services.iter().map(service_entry);
    let mut entries = Vec::from_iter(
        services
            .flatten()
            .chain(plan.objects.iter().map(object_entry)),
    );
    for removed in &plan.removed {
        let entrance = match &removed.entrance {
            Entrance::Site(site) => format!("host name {site}"),
            Entrance::Port(port) => format!("port {port}"),
        };
        entries.push(Entry {
            mark: '-',
            heading: format!("{entrance} of {}", removed.service),
            details: Vec::new(),
        });
    }
    entries
}

fn mark_of(action: Action) -> char {
    match action {
        Action::Create => '+',
        Action::Update => '~',
        Action::LeftOver => '-',
        Action::Keep => ' ',
    }
}

fn service_entry(service: &ServicePlan) -> Option<Entry> {
    let outcome = match (service.action, service.tasks) {
        (Action::Create, _) => "is created",
        (Action::LeftOver, _) => "is left over, and keeps running unless you deploy with --prune",
        (_, Tasks::RunAgain) => "is a job, and runs again",
        (_, Tasks::Restart) => "changes, and its tasks restart",
        (_, Tasks::MayMove) => "changes, and tasks on nodes that no longer fit move",
        (Action::Update, Tasks::Stay) => "changes without a restart",
        (Action::Keep, Tasks::Stay) if service.unknown.is_empty() => "stays",
        (Action::Keep, Tasks::Stay) => "may change",
    };
    let mut details = Vec::from_iter(service.changes.iter().map(|change| match &change.new {
        Some(value) if service.action == Action::Create => {
            format!("{}: {value}", change.path.join("."))
        }
        _ => describe(change),
    }));
    if service.has_drifted {
        details.push("drift: a command or a fix has changed it since the last deploy, and the file replaces that".to_owned());
    }
    details.extend(
        service
            .unknown
            .iter()
            .map(|what| format!("unknown: {what}")),
    );
    details.extend(describe_dropped(&service.dropped));

    let is_kept = service.action == Action::Keep;
    let is_untouched = is_kept && service.tasks == Tasks::Stay && details.is_empty();
    (!is_untouched).then(|| Entry {
        mark: if is_kept && !service.unknown.is_empty() {
            '?'
        } else {
            mark_of(service.action)
        },
        heading: format!("{} {outcome}", service.name),
        details,
    })
}

fn object_entry(object: &ObjectPlan) -> Entry {
    let outcome = match object.action {
        Action::Create => "is created",
        Action::Update => "changes",
        Action::Keep | Action::LeftOver => "exists, and stays as it is",
    };
    let changes = object.changes.iter().map(describe);
    Entry {
        mark: mark_of(object.action),
        heading: format!("{} {} {outcome}", object.kind.as_str(), object.name),
        details: changes.chain(describe_dropped(&object.dropped)).collect(),
    }
}

fn describe_dropped(keys: &[String]) -> Option<String> {
    (!keys.is_empty()).then(|| format!("the deploy drops: {}", keys.join(", ")))
}

fn describe(change: &PlannedChange) -> String {
    let key = change.path.join(".");
    let shown = |value: &str| {
        if value.is_empty() {
            "\"\"".to_owned()
        } else {
            value.to_owned()
        }
    };
    let text = match (
        change.old.as_deref().map(shown),
        change.new.as_deref().map(shown),
    ) {
        _ if change.part == Part::Layout => format!("only the {key} changes"),
        (Some(old), Some(new)) if old == new => format!("{key}: {old}, with another hidden value"),
        (Some(old), Some(new)) => format!("{key}: {old} → {new}"),
        (Some(old), None) => format!("{key}: {old} is removed"),
        (None, new) => format!("{key}: {} is added", new.unwrap_or_default()),
    };
    if change.undoes_update {
        text + " (undoes the last update)"
    } else {
        text
    }
}

/// The entries as plain lines, in the form of a diff.
pub(crate) fn lines(plan: &Plan) -> Vec<String> {
    let mut lines = Vec::new();
    for Entry {
        mark,
        heading,
        details,
    } in entries(plan)
    {
        lines.push(format!("{mark} {heading}"));
        lines.extend(details.iter().map(|detail| format!("    {detail}")));
    }
    lines
}

pub(crate) fn write(plan: &Plan, terminal: Terminal, out: &mut dyn Write) -> io::Result<()> {
    let mut writer = ReportWriter::new(out, terminal);
    writer.flow(Indent(0, 2), &[Span::new(Style::Bold, headline(plan))])?;
    for Entry {
        mark,
        heading,
        details,
    } in entries(plan)
    {
        let style = match mark {
            '+' => Style::Green,
            '-' => Style::Red,
            _ => Style::Yellow,
        };
        writer.flow(
            Indent(0, 2),
            &[Span::solid(style, format!("{mark} ")), Span::plain(heading)],
        )?;
        for detail in details {
            writer.flow(Indent(4, 6), &[Span::plain(detail)])?;
        }
    }
    writer.blank()
}
