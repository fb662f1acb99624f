//! `show`: everything that is known about one service, stack, node, network or volume, without a judgement.

mod groups;
mod log;
mod node;
mod proxy;
mod service;
mod settings;
mod sheet;

pub use sheet::{FactSheet, Row, Section};

use crate::Examination;
use sheet::{join_present, row};
use std::collections::BTreeSet;
use swarm_facts::hidden::Withheld;
use swarm_facts::{Host, Timestamp};
use swarm_model::paths::{RunningWorkload, running_workloads};
use swarm_model::{CheckContext, Subject};
use swarm_terminal::error::ExpectedError;
use swarm_terminal::spelling::hint;
use swarm_terminal::text::{cut_end, duration};

/// The most columns of one value.
const MAX_VALUE_COLUMNS: usize = 400;
/// How many valid names an error lists.
const MAX_LISTED_NAMES: usize = 40;
const MAX_FINDINGS: usize = 8;

/// What a sheet is made from.
struct SheetBuilder<'a> {
    examination: &'a Examination,
    ctx: CheckContext<'a>,
    /// The services and plain containers, each with the servers that it connects to.
    workloads: Vec<RunningWorkload<'a>>,
    /// The words of applications that the sheet leaves out.
    unmatched_words: Withheld,
}

/// The sheet of the object with this name, or that of the swarm. `volume/data` says which kind is meant.
///
/// # Errors
/// If nothing has that name.
pub fn show(name: Option<&str>, examination: &Examination) -> Result<FactSheet, ExpectedError> {
    build_sheet(name, &SheetBuilder::new(examination))
}

/// Like [`show`], with only those words of applications that a bundle keeps.
///
/// # Errors
/// If nothing has that name.
#[doc(hidden)]
pub fn show_matched_words(
    name: Option<&str>,
    examination: &Examination,
) -> Result<FactSheet, ExpectedError> {
    let builder = SheetBuilder {
        unmatched_words: examination.diagnosis.output.unmatched_words(),
        ..SheetBuilder::new(examination)
    };
    build_sheet(name, &builder)
}

fn build_sheet(name: Option<&str>, builder: &SheetBuilder<'_>) -> Result<FactSheet, ExpectedError> {
    let Some(typed) = name else {
        return Ok(builder.sheet(Heading::Swarm, String::new(), builder.swarm()));
    };
    let (kind, name) = builder.find(typed)?;
    let sections = match kind {
        ObjectKind::Service => builder.service(&name),
        ObjectKind::Stack => builder.stack(&name),
        ObjectKind::Node => builder.node(&name),
        ObjectKind::Network => builder.network(&name),
        ObjectKind::Volume => builder.volume(&name),
    };

    // A container outside any service is looked up like a service, and differs only in its heading.
    let is_plain_container = builder
        .workloads
        .iter()
        .any(|workload| workload.name == name && workload.is_plain())
        || swarm_model::paths::stopped_container(&name, &builder.ctx).is_some();
    let heading = if kind == ObjectKind::Service && is_plain_container {
        Heading::Container
    } else {
        Heading::Object(kind)
    };
    Ok(builder.sheet(heading, name, sections))
}

/// A sheet with only the log of a service or of a node's engine, or its lines that contain a text.
///
/// # Errors
/// If no service or node has that name.
pub fn logs(
    name: &str,
    containing: &str,
    examination: &Examination,
) -> Result<FactSheet, ExpectedError> {
    let builder = SheetBuilder::new(examination);
    let (kind, name) = builder.find(name)?;
    let section = match kind {
        ObjectKind::Service => builder.service_log(&name, containing, log::FULL_LINES),
        ObjectKind::Node => builder.engine_log(&name, containing, log::FULL_LINES),
        _ => {
            return Err(ExpectedError::usage(format!(
                "{name} is a {}; only a service or a node has a log",
                kind.word()
            )));
        }
    };
    Ok(builder.sheet(Heading::Object(kind), name, vec![section]))
}

/// The names of all objects, for an error.
pub fn valid_names(examination: &Examination) -> String {
    SheetBuilder::new(examination).list_known_names()
}

/// If two objects have the same name, the earlier kind wins.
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
        Heading::Object(self).word()
    }
}

/// What a sheet is about.
#[derive(Clone, Copy)]
enum Heading {
    Object(ObjectKind),
    /// A container outside any service.
    Container,
    Swarm,
}

impl Heading {
    swarm_facts::words! {
        fn word, const WORDS;
        Self::Object(ObjectKind::Service) => "service",
        Self::Object(ObjectKind::Stack) => "stack",
        Self::Object(ObjectKind::Node) => "node",
        Self::Object(ObjectKind::Network) => "network",
        Self::Object(ObjectKind::Volume) => "volume",
        Self::Swarm => "swarm",
        Self::Container => "container",
    }
}

impl FactSheet {
    /// Each value of the field `kind`.
    pub const KINDS: &'static [&'static str] = Heading::WORDS;
}

impl<'a> SheetBuilder<'a> {
    fn new(examination: &'a Examination) -> Self {
        let ctx = CheckContext::new(&examination.snapshot);
        Self {
            examination,
            workloads: running_workloads(&ctx, |_, _| ()),
            unmatched_words: Withheld::default(),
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
            // An anonymous volume has no source, and so no name to ask for.
            let volumes = service
                .mounts
                .iter()
                .filter(|mount| mount.kind == "volume" && !mount.source.is_empty());
            names.extend(volumes.map(|mount| (ObjectKind::Volume, mount.source.as_str())));
        }
        for client in &self.workloads {
            names.insert((ObjectKind::Service, client.name));
        }
        for node in self.ctx.snapshot.nodes.items() {
            names.insert((ObjectKind::Node, node.name.as_str()));
        }
        for host in self.hosts() {
            names.insert((ObjectKind::Node, host.name.as_str()));
            for stopped in host.stopped.items() {
                names.insert((ObjectKind::Service, stopped.name.as_str()));
            }
            for network in host.networks.items() {
                names.insert((ObjectKind::Network, network.name.as_str()));
            }
        }
        names
    }

    /// Resolves `NAME` or `KIND/NAME` to an object's kind and full name.
    fn find(&self, typed: &str) -> Result<(ObjectKind, String), ExpectedError> {
        let (wanted_kind, name) = typed.split_once('/').unwrap_or(("", typed));
        let mut names = self.names();
        names.retain(|(kind, _)| wanted_kind.is_empty() || kind.word() == wanted_kind);
        if let Some((kind, _)) = names.iter().find(|(_, candidate)| *candidate == name) {
            return Ok((*kind, name.to_owned()));
        }

        // Try the name without its stack prefix, among the objects of the first kind that has a match.
        let suffix = format!("_{name}");
        let with_stack_prefix: Vec<_> = names
            .iter()
            .filter(|(_, candidate)| candidate.ends_with(&suffix))
            .collect();
        match with_stack_prefix
            .chunk_by(|(kind, _), (next, _)| kind == next)
            .next()
        {
            Some([(kind, name)]) => Ok((*kind, (*name).to_owned())),
            Some(several) => Err(ExpectedError::usage(format!(
                "{name:?} may be any of {}",
                join_present(several.iter().take(MAX_LISTED_NAMES).map(|(_, name)| name))
            ))),
            None => {
                let hint = hint(name, names.iter().map(|(_, name)| *name));
                Err(ExpectedError::usage(format!(
                    "nothing is called {typed:?}{hint} ({})",
                    self.list_known_names()
                )))
            }
        }
    }

    /// Lists all known names by kind, such as `services: web, db; nodes: node1`.
    fn list_known_names(&self) -> String {
        let names = Vec::from_iter(self.names());
        let mut parts = Vec::new();
        for group in names.chunk_by(|(kind, _), (next, _)| kind == next) {
            let (kind, _) = group[0];
            let listed = group.iter().take(MAX_LISTED_NAMES).map(|(_, name)| *name);
            let ellipsis = (group.len() > MAX_LISTED_NAMES).then_some("…");
            parts.push(format!(
                "{}s: {}",
                kind.word(),
                join_present(listed.chain(ellipsis))
            ));
        }

        if let Err(gap) = self.ctx.snapshot.services.get() {
            parts.push(format!("the list of services: {}", gap.why));
        }
        parts.join("; ")
    }

    /// Completes a sheet: drops empty sections, masks secrets and shortens long texts.
    fn sheet(&self, heading: Heading, name: String, mut sections: Vec<Section>) -> FactSheet {
        sections.retain(|section| !section.rows.is_empty());
        let withheld = swarm_facts::hidden::withheld_on(&[self.ctx.snapshot]);
        for row in sections.iter_mut().flat_map(|section| &mut section.rows) {
            for text in [&mut row.key, &mut row.value] {
                let ascii_only = false;
                let masked = self.unmatched_words.mask(&withheld.mask(text));
                *text = cut_end(&masked, MAX_VALUE_COLUMNS, ascii_only).into_owned();
            }
        }
        FactSheet {
            kind: heading.word(),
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
            .filter(|finding| finding.affected_subjects().any(&is_about));
        Section::up_to(
            MAX_FINDINGS,
            "Findings",
            found.map(|finding| row(finding.severity.as_str(), &finding.summary)),
        )
        .untrusted()
    }

    fn ago(&self, at: Option<Timestamp>) -> String {
        let Some(at) = at else { return String::new() };
        let age = self.ctx.snapshot.taken.duration_since(at);
        // A time in the future, as from a clock that is ahead, shows as one second ago.
        let seconds = age.as_secs().max(1).unsigned_abs();
        let millis = seconds.saturating_mul(1000);
        format!("{} ago", duration(millis))
    }
}
