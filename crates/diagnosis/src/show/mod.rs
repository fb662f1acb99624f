//! Everything that is known about one service, stack, node, network or volume. It judges nothing, so it helps where no check does.

mod groups;
mod log;
mod node;
mod proxy;
mod service;
mod settings;
mod sheet;

pub use sheet::{Row, Section, Sheet};

use crate::Examination;
use sheet::{join_present, row};
use std::collections::BTreeSet;
use swarm_facts::{Host, Timestamp};
use swarm_model::paths::{ClientService, client_services};
use swarm_model::{CheckContext, Subject};
use swarm_terminal::error::ExpectedError;
use swarm_terminal::spelling::hint;
use swarm_terminal::text::{cut_end, duration};

/// The most columns of one value.
const WIDEST: usize = 400;
/// How many valid names an error lists.
const LISTED: usize = 40;

/// What a sheet is made from.
struct Showing<'a> {
    examination: &'a Examination,
    ctx: CheckContext<'a>,
    client_services: Vec<ClientService<'a>>,
}

/// The sheet of the object with this name, or that of the swarm. `volume/data` says which kind is meant.
///
/// # Errors
/// If nothing has that name.
pub fn show(name: Option<&str>, examination: &Examination) -> Result<Sheet, ExpectedError> {
    let showing = Showing::new(examination);
    let Some(typed) = name else {
        return Ok(showing.sheet("swarm", String::new(), showing.swarm()));
    };
    let (kind, name) = showing.find(typed)?;
    let sections = match kind {
        ObjectKind::Service => showing.service(&name),
        ObjectKind::Stack => showing.stack(&name),
        ObjectKind::Node => showing.node(&name),
        ObjectKind::Network => showing.network(&name),
        ObjectKind::Volume => showing.volume(&name),
    };
    let is_plain = showing
        .client_services
        .iter()
        .any(|client_service| client_service.name == name && client_service.is_plain())
        || swarm_model::paths::stopped_container(&name, &showing.ctx).is_some();
    Ok(showing.sheet(
        if kind == ObjectKind::Service && is_plain {
            "container"
        } else {
            kind.word()
        },
        name,
        sections,
    ))
}

/// A sheet with only the log of a service or of a node's engine, or its lines that contain a text.
///
/// # Errors
/// If no service or node has that name.
pub fn logs(
    name: &str,
    containing: &str,
    examination: &Examination,
) -> Result<Sheet, ExpectedError> {
    let showing = Showing::new(examination);
    let (kind, name) = showing.find(name)?;
    let section = match kind {
        ObjectKind::Service => showing.service_log(&name, containing, log::LONG),
        ObjectKind::Node => showing.engine_log(&name, containing, log::LONG),
        _ => {
            return Err(ExpectedError::usage(format!(
                "{name} is a {}; only a service or a node has a log",
                kind.word()
            )));
        }
    };
    Ok(showing.sheet(kind.word(), name, vec![section]))
}

/// The names of all objects, for an error.
pub fn valid_names(examination: &Examination) -> String {
    Showing::new(examination).listing()
}

/// Of two objects with one name, the earlier kind is meant.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum ObjectKind {
    Service,
    Stack,
    Node,
    Network,
    Volume,
}

impl ObjectKind {
    fn word(self) -> &'static str {
        ["service", "stack", "node", "network", "volume"][self as usize]
    }
}

impl<'a> Showing<'a> {
    fn new(examination: &'a Examination) -> Self {
        let ctx = CheckContext::new(&examination.snapshot);
        Self {
            examination,
            client_services: client_services(&ctx, |_, _| ()),
            ctx,
        }
    }

    /// The examined hosts with all their facts.
    fn hosts(&self) -> impl Iterator<Item = &'a Host> + use<'a> {
        self.examination.nodes().iter().flat_map(|node| &node.hosts)
    }

    fn names(&self) -> BTreeSet<(ObjectKind, &'a str)> {
        let mut names = BTreeSet::new();
        for service in self.ctx.snapshot.services.items() {
            names.insert((ObjectKind::Service, service.name.as_str()));
            names.extend(service.stack().map(|stack| (ObjectKind::Stack, stack)));
            let volumes = service
                .mounts
                .iter()
                .filter(|mount| mount.kind == "volume" && !mount.source.is_empty());
            names.extend(volumes.map(|mount| (ObjectKind::Volume, mount.source.as_str())));
        }
        names.extend(
            self.client_services
                .iter()
                .map(|client_service| (ObjectKind::Service, client_service.name)),
        );
        names.extend(
            self.ctx
                .snapshot
                .nodes
                .items()
                .iter()
                .map(|node| (ObjectKind::Node, node.name.as_str())),
        );
        for host in self.hosts() {
            names.insert((ObjectKind::Node, host.name.as_str()));
            names.extend(
                host.stopped
                    .items()
                    .iter()
                    .map(|stopped| (ObjectKind::Service, stopped.name.as_str())),
            );
            names.extend(
                host.networks
                    .items()
                    .iter()
                    .map(|network| (ObjectKind::Network, network.name.as_str())),
            );
        }
        names
    }

    fn find(&self, typed: &str) -> Result<(ObjectKind, String), ExpectedError> {
        let (wanted, name) = typed.split_once('/').unwrap_or(("", typed));
        let mut names = self.names();
        names.retain(|(kind, _)| wanted.is_empty() || kind.word() == wanted);
        let exact = names.iter().find(|(_, own)| *own == name);
        let suffix = format!("_{name}");
        let short: Vec<_> = names
            .iter()
            .filter(|(_, own)| own.ends_with(&suffix))
            .collect();
        match (exact, short.chunk_by(|one, next| one.0 == next.0).next()) {
            (Some((kind, name)), _) | (None, Some([(kind, name)])) => {
                Ok((*kind, (*name).to_owned()))
            }
            (None, Some(several)) => Err(ExpectedError::usage(format!(
                "{name:?} may be any of {}",
                join_present(several.iter().take(LISTED).map(|(_, name)| name))
            ))),
            (None, None) => {
                let hint = hint(name, names.iter().map(|(_, name)| *name));
                Err(ExpectedError::usage(format!(
                    "nothing is called {typed:?}{hint} ({})",
                    self.listing()
                )))
            }
        }
    }

    fn listing(&self) -> String {
        let names = Vec::from_iter(self.names());
        let kinds = names.chunk_by(|one, next| one.0 == next.0).map(|same| {
            let more = (same.len() > LISTED).then_some("…");
            format!(
                "{}s: {}",
                same[0].0.word(),
                join_present(same.iter().take(LISTED).map(|(_, name)| *name).chain(more))
            )
        });
        let unlisted = self
            .ctx
            .snapshot
            .services
            .get()
            .err()
            .map(|gap| format!("the list of services: {}", gap.why));
        kinds.chain(unlisted).collect::<Vec<_>>().join("; ")
    }

    fn sheet(&self, kind: &'static str, name: String, mut sections: Vec<Section>) -> Sheet {
        sections.retain(|section| !section.rows.is_empty());
        let withheld = swarm_facts::hidden::withheld_on(&[self.ctx.snapshot]);
        for row in sections.iter_mut().flat_map(|section| &mut section.rows) {
            for text in [&mut row.key, &mut row.value] {
                *text = cut_end(&withheld.mask(text), WIDEST, false).into_owned();
            }
        }
        Sheet {
            kind,
            name,
            taken: self.ctx.snapshot.taken,
            sections,
        }
    }

    fn findings(&self, is_about: impl Fn(&Subject) -> bool) -> Section {
        let found = self
            .examination
            .diagnosis
            .all_findings()
            .filter(|finding| finding.places().any(&is_about));
        Section::up_to(
            8,
            "Findings",
            found.map(|finding| row(finding.severity.as_str(), &finding.summary)),
        )
        .untrusted()
    }

    fn ago(&self, at: Option<Timestamp>) -> String {
        let seconds = at.map(|at| {
            self.ctx
                .snapshot
                .taken
                .duration_since(at)
                .as_secs()
                .max(1)
                .unsigned_abs()
        });
        seconds
            .map(|seconds| format!("{} ago", duration(seconds.saturating_mul(1000))))
            .unwrap_or_default()
    }
}
