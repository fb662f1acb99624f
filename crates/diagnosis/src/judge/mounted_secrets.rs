//! Which services may have written a mounted secret into their output.
//!
//! The doctor can take a secret out only if it reads the file: as root, on the node, while the container runs.

use super::sighting::sources;
use std::collections::{BTreeMap, BTreeSet};
use swarm_facts::service::{Changed, Service, Task};
use swarm_facts::{FactGroup, TaskState};
use swarm_model::{CheckContext, Finding, Subject};

/// The kinds of facts that have the output of programs and of their health checks.
const WITH_OUTPUT: [FactGroup; 4] = [
    FactGroup::Apps,
    FactGroup::Connections,
    FactGroup::Containers,
    FactGroup::Programs,
];

/// What is known about the secrets of each service, by its name.
#[derive(Clone, Debug, Default)]
pub struct MountedSecrets(BTreeMap<String, Mounted>);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Mounted {
    Nothing,
    /// All its tasks run where their files can be read.
    Readable,
    Unreadable,
}

impl MountedSecrets {
    pub(super) fn new(ctx: &CheckContext<'_>, is_root: bool) -> Self {
        let examined: BTreeSet<_> = ctx
            .snapshot
            .hosts
            .iter()
            .filter_map(swarm_facts::Host::own_id)
            .collect();
        let is_unreadable = |task: &Task| match &task.state {
            TaskState::Running => {
                !is_root
                    || task
                        .node
                        .as_ref()
                        .is_none_or(|node| !examined.contains(node))
            }
            state => matches!(state, TaskState::Failed | TaskState::Complete),
        };
        let mounted = |service: &Service| {
            // After a rollback, the output is that of tasks with the other specification.
            let is_secret = |change: &Changed| matches!(change, Changed::File(path) if path.starts_with("/run/secrets/"));
            if service.secrets.is_empty()
                && service.secret_files.is_empty()
                && !service.changed.iter().any(is_secret)
            {
                return Mounted::Nothing;
            }
            if ctx.tasks_of(service).any(is_unreadable) {
                Mounted::Unreadable
            } else {
                Mounted::Readable
            }
        };
        Self(
            ctx.snapshot
                .services
                .items()
                .iter()
                .map(|service| (service.name.clone(), mounted(service)))
                .collect::<BTreeMap<_, _>>(),
        )
    }

    /// Whether the texts of a finding may quote a program that has secrets, or whose mounts are not known.
    ///
    /// It does not rely on the secrets having been read, so it is fit for text that leaves the host unseen.
    pub fn may_be_quoted_in(&self, finding: &Finding) -> bool {
        let check = swarm_checks::built_in().find(|check| check.meta.id == finding.check);
        let reads_output = check.is_none_or(|check| {
            check
                .meta
                .needs
                .iter()
                .any(|need| WITH_OUTPUT.contains(need))
        });
        (reads_output || has_output(finding))
            && self
                .involved(finding)
                .any(|name| self.0.get(name) != Some(&Mounted::Nothing))
    }

    /// A warning for the reader, if these findings rest on output that could not be cleaned.
    pub(crate) fn warning_for<'a>(
        &'a self,
        findings: impl Iterator<Item = &'a Finding>,
    ) -> Option<String> {
        self.warning(
            findings
                .filter(|finding| has_output(finding))
                .flat_map(|finding| self.involved(finding)),
        )
    }

    /// The same for the output of these services.
    pub(crate) fn warning<'a>(
        &self,
        services: impl IntoIterator<Item = &'a str>,
    ) -> Option<String> {
        let unread = services
            .into_iter()
            .filter(|name| self.0.get(*name) == Some(&Mounted::Unreadable))
            .collect::<BTreeSet<_>>();
        let names = Vec::from_iter(unread).join(", ");
        (!names.is_empty()).then(|| format!("quoted log lines of {names} may contain mounted secrets, which the doctor could not read and remove"))
    }

    /// The services that a finding is about, and those that its summary names.
    fn involved<'a>(&'a self, finding: &'a Finding) -> impl Iterator<Item = &'a str> {
        let subjects = finding
            .places()
            .chain(&finding.needs)
            .filter_map(|place| match place {
                Subject::Service(name) => Some(name.as_str()),
                _ => None,
            });
        let words = finding
            .summary
            .split(|char: char| !char.is_alphanumeric() && !"-_".contains(char));
        subjects.chain(words.filter(|word| self.0.contains_key(*word)))
    }
}

fn has_output(finding: &Finding) -> bool {
    sources(finding).any(|need| WITH_OUTPUT.contains(&need))
}
