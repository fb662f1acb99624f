//! Which services may have written a mounted secret into their output.
//!
//! The doctor can take a secret out only if it reads the file: as root, on the node, while the container runs.

use super::output::WITH_OUTPUT;
use super::sighting::sources;
use std::collections::{BTreeMap, BTreeSet};
use swarm_facts::TaskState;
use swarm_facts::service::{Changed, Service, Task};
use swarm_model::vitals::{Component, Vitals};
use swarm_model::{CheckContext, Finding, Subject};

/// What is known about the secrets of each service.
#[derive(Clone, Debug, Default)]
pub struct MountedSecrets {
    by_service: BTreeMap<String, Mounted>,
    /// Each client, with a service that it uses.
    calls: BTreeSet<(String, String)>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Mounted {
    Nothing,
    /// All its tasks run where their files can be read.
    Readable,
    Unreadable,
}

impl MountedSecrets {
    pub(super) fn new(ctx: &CheckContext<'_>, vitals: &Vitals, is_root: bool) -> Self {
        let examined: BTreeSet<_> = ctx
            .snapshot
            .hosts
            .iter()
            .filter_map(swarm_facts::Host::own_id)
            .collect();
        let can_read_files_of = |task: &Task| {
            is_root
                && task
                    .node
                    .as_ref()
                    .is_some_and(|node| examined.contains(node))
        };
        let is_unreadable = |task: &Task| match &task.state {
            TaskState::Running => !can_read_files_of(task),
            // The output of an ended task may be quoted, but its secret files are gone.
            TaskState::Failed | TaskState::Complete => true,
            _ => false,
        };

        let mut by_service = BTreeMap::new();
        for service in ctx.snapshot.services.items() {
            let mounted = if !has_secrets(service) {
                Mounted::Nothing
            } else if ctx.tasks_of(service).any(is_unreadable) {
                Mounted::Unreadable
            } else {
                Mounted::Readable
            };
            by_service.insert(service.name.clone(), mounted);
        }
        let calls = vitals.iter().filter_map(|vital| match &vital.component {
            Component::Route(to) | Component::Dependency(to)
                if by_service.contains_key(&to.server) =>
            {
                Some((to.client.clone(), to.server.clone()))
            }
            _ => None,
        });
        let calls = calls.collect();
        Self { by_service, calls }
    }

    /// Whether the texts of a finding may quote a program that has secrets, or whose mounts are not known.
    ///
    /// This does not assume that the secrets were read and removed, so it suits text that leaves the host without review.
    pub fn may_be_quoted_in(&self, finding: &Finding) -> bool {
        let check = swarm_checks::built_in().find(|check| check.meta.id == finding.check);
        // A check that is not built in may read anything.
        let reads_output = check.is_none_or(|check| {
            check
                .meta
                .needs
                .iter()
                .any(|need| WITH_OUTPUT.contains(need))
        });
        if !reads_output && !has_output(finding) {
            return false;
        }

        let mut suspects = BTreeSet::from_iter(involved_services(finding));
        if suspects.is_empty() && has_output(finding) {
            // A finding about a node may quote any program on it.
            suspects.extend(self.by_service.keys().map(String::as_str));
        }
        // A client may repeat what its server has answered.
        let calls = self.calls.iter();
        let called = calls.filter(|(client, _)| suspects.contains(client.as_str()));
        let servers = Vec::from_iter(called.map(|(_, server)| server.as_str()));
        let mut suspects = suspects.into_iter().chain(servers);
        suspects.any(|name| self.by_service.get(name) != Some(&Mounted::Nothing))
    }

    /// A warning for the reader, if these findings rest on output that could not be cleaned.
    pub(crate) fn warning_for<'a>(
        &'a self,
        findings: impl Iterator<Item = &'a Finding>,
    ) -> Option<String> {
        self.warning(
            findings
                .filter(|finding| has_output(finding))
                .flat_map(involved_services),
        )
    }

    /// A warning for the reader, if the output of these services could not be cleaned.
    pub(crate) fn warning<'a>(
        &self,
        services: impl IntoIterator<Item = &'a str>,
    ) -> Option<String> {
        let unread = services
            .into_iter()
            .filter(|name| self.by_service.get(*name) == Some(&Mounted::Unreadable))
            .collect::<BTreeSet<_>>();
        let names = Vec::from_iter(unread).join(", ");
        (!names.is_empty()).then(|| format!("quoted log lines of {names} may contain mounted secrets, which the doctor could not read and remove"))
    }
}

/// The services that a finding is about, and those that its explanation rests on.
fn involved_services(finding: &Finding) -> impl Iterator<Item = &str> {
    let places = finding.affected_subjects().chain(&finding.needs);
    places.filter_map(|place| match place {
        Subject::Service(name) => Some(name.as_str()),
        _ => None,
    })
}

/// After a rollback, the output is from tasks with the previous spec, so that spec's secrets count too.
fn has_secrets(service: &Service) -> bool {
    let had_secret = service
        .changed
        .iter()
        .any(|change| matches!(change, Changed::File(path) if path.starts_with("/run/secrets/")));
    had_secret || !service.secrets.is_empty() || !service.secret_files.is_empty()
}

fn has_output(finding: &Finding) -> bool {
    sources(finding).any(|need| WITH_OUTPUT.contains(&need))
}
