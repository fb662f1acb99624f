//! Another replica of the same version as the twin. It has the same specification, so what differs is its node, its slot or its past.

use super::super::Failure;
use super::pair::Pair;
use super::{Difference, Reach, Twin, node};
use swarm_facts::connection::access::Requests;
use swarm_facts::service::Service;
use swarm_facts::workload::Part;
use swarm_model::tasks::local_data::LocalData;
use swarm_model::{CheckContext, ServiceChange, Step, Target};

/// Fewer requests to a route may all fail by chance.
const MIN_REQUESTS: u32 = 3;
/// Words by which an error is about what a volume holds.
pub(super) const OF_DATA: [&str; 16] = [
    "file",
    "directory",
    "folder",
    "permission",
    "disk",
    "space",
    "corrupt",
    "corrupted",
    "checksum",
    "database",
    "sqlite",
    "sqlite3",
    "table",
    "column",
    "rdb",
    "aof",
];
/// Words by which an error is about a login.
pub(super) const OF_LOGIN: [&str; 10] = [
    "signed",
    "logged",
    "login",
    "session",
    "token",
    "cookie",
    "csrf",
    "unauthorized",
    "unauthenticated",
    "authenticated",
];

/// What the failing replica does, and the other does not.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Contrast {
    Crashes,
    /// It has not been seen to serve what the other serves. A refusal, such as 401, is no error of the program.
    NeverServed {
        only_refuses: bool,
    },
    StoppedServing,
    /// That proves little: one replica may well get all the clients that make mistakes, or all the work.
    OnlyLogs,
}

impl Contrast {
    /// The reach of a difference that the task has had from its start.
    fn reach_from_start(self) -> Reach {
        match self {
            Self::Crashes | Self::NeverServed { .. } => Reach::Possible,
            Self::StoppedServing | Self::OnlyLogs => Reach::Unknown,
        }
    }
}

impl<'a> Pair<'a> {
    pub(super) fn differences(
        &self,
        failure: &Failure<'a>,
        ctx: &CheckContext<'a>,
    ) -> Vec<Difference> {
        let contrast = self.contrast(failure);
        let service = failure.workload.service;
        let mut all = Vec::from_iter(service.and_then(|service| self.slot(service, contrast)));
        if self.failing.node != self.working.node {
            all.extend(self.of_nodes(failure, contrast, ctx));
        }
        if let Some(memory) = self.memory(failure, contrast, &all) {
            // Beside requests that fail, what was seen to differ comes before this guess.
            let is_last = matches!(contrast, Contrast::NeverServed { .. });
            all.insert(if is_last { all.len() } else { 0 }, memory);
        }
        all
    }

    fn contrast(&self, failure: &Failure<'a>) -> Contrast {
        if failure.ended().is_some() {
            return Contrast::Crashes;
        }
        let [own, other] =
            [&self.failing, &self.working].map(|it| it.log.map_or(&[][..], |log| &log.requests));
        let unserved = |it: &Requests| it.refused + it.failed;
        let lost = own.iter().find(|it| {
            let is_lost = (unserved(it) == it.total && it.total >= MIN_REQUESTS)
                || (it.failed >= MIN_REQUESTS && it.streak >= MIN_REQUESTS);
            is_lost
                && other
                    .iter()
                    .any(|twin| twin.route == it.route && twin.total > 1 && unserved(twin) == 0)
        });
        match lost {
            Some(it) if unserved(it) == it.total => Contrast::NeverServed {
                only_refuses: it.failed == 0,
            },
            Some(_) => Contrast::StoppedServing,
            None if self.failing.has_answered == Some(false) => Contrast::NeverServed {
                only_refuses: false,
            },
            None => Contrast::OnlyLogs,
        }
    }

    fn of_nodes(
        &self,
        failure: &Failure<'a>,
        contrast: Contrast,
        ctx: &CheckContext<'a>,
    ) -> Vec<Difference> {
        let (name, bad, good) = (
            failure.workload.name,
            &self.failing.node,
            &self.working.node,
        );
        let difference = |reach, what: &str, remedy| Difference {
            twin: Twin::Replica,
            reach,
            text: format!("{name} shows no failure on {good}, and {bad} has {what}"),
            remedy,
        };

        let has_same_image = self.has_same_image();
        let is_about_data = failure.says(&OF_DATA);
        let mounts = failure
            .workload
            .service
            .iter()
            .flat_map(|service| &service.mounts);
        let copies = mounts
            .filter(|mount| LocalData::behind(mount).is_some())
            .map(|mount| {
                // A visitor can make a server name any path.
                let is_named = failure.names_path(&mount.target)
                    && !(contrast == Contrast::OnlyLogs && self.has_visitors());
                let unnamed = match contrast {
                    Contrast::StoppedServing if is_about_data => Reach::Possible,
                    _ => contrast.reach_from_start(),
                };
                // Nobody has compared the contents, so the copy is the cause only if the error leads there and the image cannot be.
                let is_shown = is_named || (is_about_data && has_same_image == Some(true));
                let source = &mount.source;
                let remedy =
                    is_shown.then(|| remedy!("service/match-data", bad, name, source, good));
                difference(
                    Reach::confirmed_if(is_named, unnamed),
                    &format!("its own copy of {source}"),
                    remedy,
                )
            });
        let mut all = Vec::from_iter(copies);

        // Two builds of one source have different IDs too.
        let image = match has_same_image {
            Some(true) => None,
            Some(false) => Some(difference(
                contrast.reach_from_start(),
                "another image under the same tag",
                Some(remedy!("service/match-image", bad, name, good)),
            )),
            None => Some(difference(
                Reach::Unknown,
                "its own copy of the image, whose tag may be another build there",
                None,
            )),
        };
        let position = if has_same_image == Some(false) && !is_about_data {
            0
        } else {
            all.len()
        };
        all.splice(position..position, image);

        let settings = node::differences(bad, good, ctx);
        if !settings.is_empty() {
            // The versions of the kernel and the engine differ in most swarms.
            let is_version = |it: &String| it.starts_with("kernel=") || it.starts_with("engine=");
            let reach = if settings.iter().all(is_version) {
                Reach::Unknown
            } else {
                contrast.reach_from_start()
            };
            all.push(difference(reach, &settings.join("; "), None));
        }
        all
    }

    fn has_visitors(&self) -> bool {
        [&self.failing, &self.working]
            .iter()
            .any(|it| it.log.is_some_and(|log| !log.requests.is_empty()))
    }

    /// `None` unless a digest pins the image, or both containers were seen.
    fn has_same_image(&self) -> Option<bool> {
        let [own, other] = [&self.failing, &self.working].map(|it| it.log?.image_id.as_ref());
        let is_pinned = self
            .failing
            .task
            .is_some_and(|task| task.image.contains('@'));
        if is_pinned {
            Some(true)
        } else {
            Some(own? == other?)
        }
    }

    /// A template gives each slot a setting of its own.
    fn slot(&self, service: &Service, contrast: Contrast) -> Option<Difference> {
        let (own, other) = (self.failing.task?.slot, self.working.task?.slot);
        let mut settings = service.workload.settings();
        let (key, ..) = settings.find(|(_, part, value)| {
            matches!(part, Part::Variable | Part::Mount) && value.to_string().contains(".Task.Slot")
        })?;
        let (name, key) = (&service.name, key.last()?);
        Some(Difference {
            twin: Twin::Replica,
            reach: contrast.reach_from_start(),
            text: format!(
                "slot {other} of {name} shows no failure, and slot {own} has its own {key}"
            ),
            remedy: Some(remedy!(
                "service/match-slot",
                Target::AnyManager,
                name,
                key,
                own,
                other
            )),
        })
    }

    /// What one process knows and the other does not. Nobody can see that, so it is the cause only if nothing else can be.
    fn memory(
        &self,
        failure: &Failure<'a>,
        contrast: Contrast,
        others: &[Difference],
    ) -> Option<Difference> {
        let (name, bad, good) = (
            failure.workload.name,
            &self.failing.node,
            &self.working.node,
        );
        let is_all_that_reaches = others.iter().all(|it| it.reach == Reach::Unknown);
        let was_added = self.was_added(failure);
        let is_login = match contrast {
            Contrast::Crashes => return None,
            Contrast::NeverServed { only_refuses } => only_refuses,
            Contrast::StoppedServing => false,
            Contrast::OnlyLogs => was_added && !self.has_visitors() && failure.says(&OF_LOGIN),
        };

        let advice = "run one replica, in the stack file too, until the program keeps such state in a shared store or the proxy sends each client to one replica";
        let scale = Step::update(name, advice, [ServiceChange::Replicas(1)]);
        let replace = self
            .failing
            .log
            .map(|log| step!("service/replace-one-task", bad, container = log.container));
        let (text, is_cause, steps) = match contrast {
            _ if is_login && was_added => (
                format!(
                    "only the replica that the scaling has added on {bad} fails, so it probably lacks what the older one on {good} keeps in memory, such as a login"
                ),
                is_all_that_reaches,
                vec![scale],
            ),
            _ if is_login => (
                format!(
                    "one replica of {name} on {bad} refuses requests that one on {good} serves, so it probably lacks what that one keeps in memory, such as a login"
                ),
                is_all_that_reaches,
                vec![scale],
            ),
            Contrast::StoppedServing => (
                format!(
                    "one replica of {name} on {bad} fails requests that it has served before, and that one on {good} still serves, so its process is probably in a bad state"
                ),
                is_all_that_reaches,
                Vec::from_iter(replace),
            ),
            Contrast::NeverServed { .. } => (
                format!(
                    "one replica of {name} on {bad} fails requests that one on {good} serves, and they may differ in what each keeps in memory"
                ),
                others.is_empty(),
                replace.into_iter().chain([scale.instead()]).collect(),
            ),
            Contrast::Crashes | Contrast::OnlyLogs => (
                format!(
                    "a replica of {name} on {good} does not log that: it may get other clients or work, or keep something else in memory"
                ),
                false,
                Vec::new(),
            ),
        };
        Some(Difference {
            twin: Twin::Replica,
            reach: if is_cause {
                Reach::Possible
            } else {
                Reach::Unknown
            },
            text,
            remedy: Some(remedy!("service/share-memory", Target::AnyManager, name).then(steps)),
        })
    }

    /// Whether the last update has only added the failing replica to the one that works.
    fn was_added(&self, failure: &Failure<'a>) -> bool {
        let (Some(service), Some(failing), Some(working)) = (
            failure.workload.service,
            self.failing.task,
            self.working.task,
        ) else {
            return false;
        };
        let before = service
            .updated_in(Part::Replicas)
            .find_map(|it| it.old.as_u64());
        let is_added = before.is_some_and(|before| failing.slot > before && working.slot <= before);
        is_added && service.changed.is_empty() && working.created < failing.created
    }
}
