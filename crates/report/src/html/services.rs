//! The services as trees in which each service stands above those that it calls, and their tasks on the nodes.
//!
//! A chip is the small coloured label that stands for one service.

use super::picture::Health;
use std::collections::BTreeMap;
use std::io::{self, Write};
use swarm_diagnosis::judge::{Branch, Diagnosis, MappedService, ServiceMap};
use swarm_model::conditions::State;
use swarm_model::{Severity, Subject};
use swarm_terminal::text::escape_markup;

/// The most trees, single services, nodes, and services on a node that are drawn.
const MAX_DRAWN: usize = 120;
const MAX_PORTS: usize = 6;

pub(super) fn write(diagnosis: &Diagnosis, out: &mut dyn Write) -> io::Result<()> {
    let Some(map) = diagnosis
        .services
        .as_ref()
        .filter(|map| !map.services.is_empty())
    else {
        return Ok(());
    };

    writeln!(out, "<section id=\"services\">\n<h2>Services</h2>")?;
    writeln!(
        out,
        r#"<p class="about">Connections: ✓ a probe connects · ✗ broken · ? not tested<br>Services: red is at fault, yellow is affected, green was seen to run, grey was not</p><div class="cards">"#
    )?;
    let troubles = find_troubles(map, diagnosis);
    write_trees(map, &troubles, out)?;
    write_tasks_by_node(map, &troubles, out)
}

fn write_trees(map: &ServiceMap, troubles: &Troubles<'_>, out: &mut dyn Write) -> io::Result<()> {
    let (unconnected, trees): (Vec<_>, Vec<_>) = map
        .trees()
        .into_iter()
        .partition(|tree| tree.below.is_empty());
    for tree in trees.iter().take(MAX_DRAWN) {
        writeln!(
            out,
            r#"<ul class="tree">{}</ul>"#,
            render_branch(tree, troubles)
        )?;
    }
    let chips: String = unconnected
        .iter()
        .take(MAX_DRAWN)
        .map(|tree| render_service(tree.service, troubles))
        .collect();
    writeln!(
        out,
        "</div>{}<p>{chips}{}</p>",
        mention_omitted(trees.len()),
        mention_omitted(unconnected.len())
    )
}

fn write_tasks_by_node(
    map: &ServiceMap,
    troubles: &Troubles<'_>,
    out: &mut dyn Write,
) -> io::Result<()> {
    // For each node, the number of tasks by the index of their service.
    let mut nodes = BTreeMap::<_, BTreeMap<usize, usize>>::new();
    for (index, service) in map.services.iter().enumerate() {
        for node in &service.tasks {
            *nodes.entry(node).or_default().entry(index).or_default() += 1;
        }
    }

    writeln!(out, r#"<h2>Tasks on each node</h2><div class="cards">"#)?;
    for (node, tasks) in nodes.iter().take(MAX_DRAWN) {
        let mut chips = String::new();
        for (&index, &count) in tasks.iter().take(MAX_DRAWN) {
            let multiplier = if count > 1 {
                format!("×{count}")
            } else {
                String::new()
            };
            chips += &render_chip(&map.services[index], &multiplier, troubles);
        }
        writeln!(
            out,
            "<div><h3><bdi>{}</bdi></h3>{}{}</div>",
            escape_markup(node.as_str()),
            chips,
            mention_omitted(tasks.len())
        )?;
    }
    writeln!(out, "</div>{}</section>", mention_omitted(nodes.len()))
}

/// The health of each unhealthy service, by name.
type Troubles<'a> = BTreeMap<&'a str, Health>;

/// A service gets an error if a root cause that is an error is about it. It gets a warning for any other error or warning
/// about it, and for a broken connection to it.
fn find_troubles<'a>(map: &'a ServiceMap, diagnosis: &'a Diagnosis) -> Troubles<'a> {
    let mut troubles = Troubles::new();
    for client in map.services.iter().chain(&map.proxies) {
        for (callee, state) in &client.calls {
            if *state == State::Broken {
                troubles.insert(&map.services[*callee].name, Health::Warning);
            }
        }
    }

    let affected = diagnosis
        .all_findings()
        .filter(|finding| finding.severity > Severity::Info)
        .map(|finding| (finding, Health::Warning));
    let causes = diagnosis
        .findings
        .iter()
        .filter(|cause| cause.severity() == Severity::Error)
        .map(|cause| (&cause.finding, Health::Error));
    // The causes come last, so that an error overwrites a warning.
    for (finding, health) in affected.chain(causes) {
        if let Subject::Service(name) = &finding.subject {
            troubles.insert(name, health);
        }
    }
    troubles
}

fn mention_omitted(total: usize) -> String {
    if total > MAX_DRAWN {
        format!("and {} more", total - MAX_DRAWN)
    } else {
        String::new()
    }
}

fn class_and_symbol(state: State) -> (&'static str, &'static str) {
    match state {
        State::Holds => ("well", "✓"),
        State::Unknown => ("open", "?"),
        State::Broken => ("ill", "✗"),
    }
}

/// Renders a service with the state of the connection from its caller, and below it the services that it calls.
fn render_branch(branch: &Branch<'_>, troubles: &Troubles<'_>) -> String {
    // The root of a tree has no caller, and so no connection.
    let (tone, symbol) = branch.hop.map_or(("open", ""), class_and_symbol);
    let below: String = branch
        .below
        .iter()
        .map(|next| render_branch(next, troubles))
        .collect();
    let below = if below.is_empty() {
        below
    } else {
        format!("<ul>{below}</ul>")
    };
    format!(
        r#"<li class="{tone}"><b>{symbol}</b> {}{below}</li>"#,
        render_service(branch.service, troubles)
    )
}

fn render_service(service: &MappedService, troubles: &Troubles<'_>) -> String {
    let ports: String = service
        .ports
        .iter()
        .take(MAX_PORTS)
        .map(|port| format!(" <b>:{port}</b>"))
        .collect();
    render_chip(
        service,
        &format!("{}/{}{ports}", service.tasks.len(), service.wanted),
        troubles,
    )
}

fn render_chip(service: &MappedService, suffix: &str, troubles: &Troubles<'_>) -> String {
    // A service that is scaled to zero lacks no task, but was not seen to run either.
    let is_running = service.state() == State::Holds && !service.tasks.is_empty();
    let health = match troubles.get(service.name.as_str()) {
        Some(health) => *health,
        None if is_running => Health::Healthy,
        None => Health::Unknown,
    };

    let mark = match health {
        Health::Error => " ✗",
        Health::Warning => " !",
        Health::Healthy | Health::Unknown => "",
    };
    let title = service
        .error
        .as_ref()
        .map(|error| format!(r#" title="{}""#, escape_markup(error)))
        .unwrap_or_default();
    format!(
        r#"<span class="chip {}"{title}><bdi>{}</bdi> {suffix}{mark}</span> "#,
        health.class(),
        escape_markup(&service.name)
    )
}
