//! The services as trees, and their tasks on the nodes.

use super::picture::Health;
use std::collections::BTreeMap;
use std::io::{self, Write};
use swarm_diagnosis::judge::{Branch, Diagnosis, Mapped, ServiceMap};
use swarm_model::conditions::State;
use swarm_model::{Severity, Subject};
use swarm_terminal::text::markup;

/// The most trees, single services, nodes, and services on a node that are drawn.
const MAX_DRAWN: usize = 120;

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
    let troubles = &troubles(map, diagnosis);
    let (single, trees): (Vec<_>, Vec<_>) = map
        .trees()
        .into_iter()
        .partition(|tree| tree.below.is_empty());
    for tree in trees.iter().take(MAX_DRAWN) {
        writeln!(out, r#"<ul class="tree">{}</ul>"#, item(tree, troubles))?;
    }
    let chips: String = single
        .iter()
        .take(MAX_DRAWN)
        .map(|tree| whole(tree.service, troubles))
        .collect();
    writeln!(
        out,
        "</div>{}<p>{chips}{}</p>",
        more(trees.len()),
        more(single.len())
    )?;

    let mut nodes = BTreeMap::<_, BTreeMap<usize, usize>>::new();
    for (at, service) in map.services.iter().enumerate() {
        service
            .tasks
            .iter()
            .for_each(|node| *nodes.entry(node).or_default().entry(at).or_default() += 1);
    }
    writeln!(out, r#"<h2>Tasks on each node</h2><div class="cards">"#)?;
    for (node, tasks) in nodes.iter().take(MAX_DRAWN) {
        let chips = tasks.iter().take(MAX_DRAWN).map(|(at, count)| {
            chip(
                &map.services[*at],
                &if *count > 1 {
                    format!("×{count}")
                } else {
                    String::new()
                },
                troubles,
            )
        });
        writeln!(
            out,
            "<div><h3><bdi>{}</bdi></h3>{}{}</div>",
            markup(node.as_str()),
            chips.collect::<String>(),
            more(tasks.len())
        )?;
    }
    writeln!(out, "</div>{}</section>", more(nodes.len()))
}

/// The services that are not well, by name.
type Troubles<'a> = BTreeMap<&'a str, Health>;

/// A service is at fault if a root cause is about it. Other findings and a failing connection only affect it.
fn troubles<'a>(map: &'a ServiceMap, diagnosis: &'a Diagnosis) -> Troubles<'a> {
    let mut troubles = Troubles::new();
    for (at, _) in map
        .services
        .iter()
        .chain(&map.proxies)
        .flat_map(|client| &client.calls)
        .filter(|(_, state)| **state == State::Broken)
    {
        troubles.insert(&map.services[*at].name, Health::Warning);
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
    for (finding, health) in affected.chain(causes) {
        if let Subject::Service(name) = &finding.subject {
            troubles.insert(name, health);
        }
    }
    troubles
}

fn more(all: usize) -> String {
    if all > MAX_DRAWN {
        format!("and {} more", all - MAX_DRAWN)
    } else {
        String::new()
    }
}

fn look(state: State) -> (&'static str, &'static str) {
    match state {
        State::Holds => ("well", "✓"),
        State::Unknown => ("open", "?"),
        State::Broken => ("ill", "✗"),
    }
}

fn item(branch: &Branch<'_>, troubles: &Troubles<'_>) -> String {
    let (tone, symbol) = branch.hop.map_or(("open", ""), look);
    let below: String = branch
        .below
        .iter()
        .map(|next| item(next, troubles))
        .collect();
    let below = if below.is_empty() {
        below
    } else {
        format!("<ul>{below}</ul>")
    };
    format!(
        r#"<li class="{tone}"><b>{symbol}</b> {}{below}</li>"#,
        whole(branch.service, troubles)
    )
}

fn whole(service: &Mapped, troubles: &Troubles<'_>) -> String {
    let ports: String = service
        .ports
        .iter()
        .take(6)
        .map(|port| format!(" <b>:{port}</b>"))
        .collect();
    chip(
        service,
        &format!("{}/{}{ports}", service.tasks.len(), service.wanted),
        troubles,
    )
}

fn chip(service: &Mapped, after: &str, troubles: &Troubles<'_>) -> String {
    let runs = service.state() == State::Holds && !service.tasks.is_empty();
    let health = troubles
        .get(service.name.as_str())
        .copied()
        .unwrap_or(if runs {
            Health::Healthy
        } else {
            Health::Unknown
        });
    let mark = match health {
        Health::Error => " ✗",
        Health::Warning => " !",
        Health::Healthy | Health::Unknown => "",
    };
    let title = service
        .error
        .as_ref()
        .map(|error| format!(r#" title="{}""#, markup(error)))
        .unwrap_or_default();
    format!(
        r#"<span class="chip {}"{title}><bdi>{}</bdi> {after}{mark}</span> "#,
        health.class(),
        markup(&service.name)
    )
}
