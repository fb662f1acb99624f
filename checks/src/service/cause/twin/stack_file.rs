//! The stack file as the twin of its service: it says what was meant. Swarm does not keep it, and a deploy drops some of its keys.

use super::super::{Failure, overrides};
use super::{Difference, Reach, Twin};
use swarm_catalogue::programs::PROGRAMS;
use swarm_facts::connection::Error;
use swarm_facts::service::Service;
use swarm_facts::stack::{StackService, WithLine};
use swarm_model::stack_files::WrittenStack;
use swarm_model::{CheckContext, Remedy, Step, Target, UpdateOption};

/// The dropped keys that give a program access to its node.
const OF_ACCESS: [&str; 7] = [
    "cgroup_parent",
    "devices",
    "ipc",
    "pid",
    "privileged",
    "security_opt",
    "userns_mode",
];

/// A failing service beside its entry in the file.
struct Written<'w, 'a> {
    failure: &'w Failure<'a>,
    service: &'a Service,
    file: &'w WrittenStack,
    entry: &'w StackService,
}

pub(super) fn differences<'a>(failure: &Failure<'a>, ctx: &CheckContext<'a>) -> Vec<Difference> {
    let Some((service, (file, entry))) = failure
        .workload
        .service
        .and_then(|it| Some((it, ctx.written(it)?)))
    else {
        return Vec::new();
    };
    let written = Written {
        failure,
        service,
        file,
        entry,
    };
    let dropped = [
        written.tmpfs(),
        written.shared_memory(),
        written.access(),
        written.network(),
        written.name(),
        written.empty_variable(),
    ];
    dropped
        .into_iter()
        .flatten()
        .chain(written.undeployed())
        .collect()
}

/// A lead for a service of a stack whose file was not found.
pub(super) fn missing_file(service: &Service, ctx: &CheckContext<'_>) -> Option<String> {
    let stack = service.stack().filter(|_| ctx.written(service).is_none())?;
    Some(format!(
        "a deploy drops keys such as tmpfs and network_mode, and swarm does not keep the file; to compare, run this in the folder with that of {stack}"
    ))
}

impl Written<'_, '_> {
    fn difference(
        &self,
        what: &str,
        line: u32,
        reach: Reach,
        remedy: Remedy,
    ) -> Option<Difference> {
        Some(Difference {
            twin: Twin::StackFile,
            reach,
            text: format!(
                "the deploy has dropped {what} (line {line} of {})",
                self.file.path
            ),
            remedy: Some(remedy),
        })
    }

    fn replacement(&self, key: &str, step: Step) -> Remedy {
        remedy!(
            "service/replace-dropped",
            Target::AnyManager,
            name = self.service.name,
            key
        )
        .then([step])
    }

    fn is_mounted(&self, path: &str) -> bool {
        self.service
            .mounts
            .iter()
            .any(|mount| mount.target.trim_end_matches('/') == path.trim_end_matches('/'))
    }

    fn reach_of(&self, key: &str) -> Reach {
        Reach::confirmed_if(
            overrides::is_due_to_dropped(key, &self.failure.errors),
            Reach::Unknown,
        )
    }

    fn tmpfs(&self) -> Option<Difference> {
        let WithLine { line, value } = self.entry.dropped.get("tmpfs")?;
        let paths = value.iter().filter_map(|entry| entry.split(':').next());
        let paths = Vec::from_iter(paths.filter(|path| !self.is_mounted(path)));
        paths.first()?;
        // `/var/run` is a link to `/run`. An error about another path is not for want of these.
        let is_named = |path: &&str| {
            self.failure.names_path(path) || self.failure.names_path(&format!("/var{path}"))
        };
        let names_any_path = self.failure.errors.iter().any(|error| error.contains('/'));
        let reach = match (self.service.read_only, paths.iter().any(is_named)) {
            (true, true) => Reach::Confirmed,
            (true, false) if !names_any_path => self.reach_of("tmpfs"),
            _ => Reach::Unknown,
        };
        let step = overrides::mount_tmpfs(self.service, &paths);
        self.difference(
            &format!("tmpfs: {}", paths.join(", ")),
            *line,
            reach,
            self.replacement("tmpfs", step),
        )
    }

    fn shared_memory(&self) -> Option<Difference> {
        let WithLine { line, value } = self
            .entry
            .dropped
            .get("shm_size")
            .filter(|_| !self.is_mounted("/dev/shm"))?;
        let size = value
            .first()
            .filter(|size| size.chars().all(|char| char.is_ascii_alphanumeric()));
        let mount = size.map(|size| {
            UpdateOption::MountAdd.with(format!("type=tmpfs,target=/dev/shm,tmpfs-size={size}"))
        });
        let step = Step::update_by_hand(&self.service.name, advice_for("shm_size"), mount);
        self.difference(
            "shm_size",
            *line,
            self.reach_of("shm_size")
                .max(if self.failure.says(&["no space left", "bus error"]) {
                    Reach::Possible
                } else {
                    Reach::Unknown
                }),
            self.replacement("shm_size", step),
        )
    }

    fn access(&self) -> Option<Difference> {
        let dropped = Vec::from_iter(
            OF_ACCESS
                .iter()
                .filter_map(|key| self.entry.dropped.get_key_value(*key)),
        );
        let (first, WithLine { line, .. }) = dropped.first()?;
        let devices = self
            .entry
            .dropped
            .get("devices")
            .into_iter()
            .flat_map(|it| &it.value);
        let names_device = devices
            .flat_map(|device| device.split(':'))
            .any(|path| path.starts_with('/') && self.failure.names_path(path));
        let reach = dropped.iter().map(|(key, _)| self.reach_of(key)).max()?;

        let keys = Vec::from_iter(dropped.iter().map(|(key, _)| key.as_str())).join(" and ");
        let step = Step::update_by_hand(&self.service.name, advice_for(first), None);
        self.difference(
            &keys,
            *line,
            Reach::confirmed_if(names_device, reach),
            self.replacement(&keys, step),
        )
    }

    /// Its own `network_mode`, or that of a service which is meant to share its interfaces.
    fn network(&self) -> Option<Difference> {
        let own = &self.entry.name.value;
        let (guest, line, mode) = self.file.compose.services.iter().find_map(|other| {
            let WithLine { line, value } = other.dropped.get("network_mode")?;
            let mode = value.first()?;
            let is_involved =
                other.name.value == *own || mode.strip_prefix("service:") == Some(own);
            is_involved.then_some((&other.name.value, *line, mode))
        })?;

        // Either way, the program expects something at an address of its own where nothing listens now.
        let mut servers = self.failure.workload.dependencies.iter();
        let misses_loopback = servers.any(|it| it.is_loopback() && it.failure.is_some());
        let (text, is_missed) = match mode.split_once(':') {
            Some((_, host)) => (
                format!(
                    "{guest} has interfaces of its own. Let {host} connect to the name {guest} in place of 127.0.0.1, and the other way round; or run both with docker compose"
                ),
                misses_loopback || (guest != own && self.failure.gets_no_answer),
            ),
            None if mode == "host" => (advice_for("network_mode"), misses_loopback),
            None => return None,
        };
        let step = Step::update_by_hand(&self.service.name, text, None);
        let what = format!("network_mode: {mode} of {guest}");
        self.difference(
            &what,
            line,
            Reach::confirmed_if(is_missed, Reach::Unknown),
            self.replacement("network_mode", step),
        )
    }

    /// A name that the program cannot resolve, and that `container_name` or `links` would have given to a server.
    fn name(&self) -> Option<Difference> {
        let servers = self.failure.workload.dependencies.iter();
        let mut unresolved = servers.filter(|it| {
            it.failure
                .as_ref()
                .is_some_and(|failure| failure.error == Error::Unresolved)
        });
        unresolved.find_map(|server| {
            let host = &server.host;
            let named = self.file.compose.services.iter().find_map(|other| {
                let written = other.dropped.get("container_name").filter(|it| it.value.contains(host) && other.name.value != *host)?;
                Some((other.name.value.as_str(), "container_name", written.line))
            });
            let linked = || {
                let links = self.entry.dropped.get("links")?;
                let (name, _) = links.value.iter().filter_map(|link| link.split_once(':')).find(|(name, alias)| alias == host && name != alias)?;
                Some((name, "links", links.line))
            };
            let (name, key, line) = named.or_else(linked)?;
            let step = Step::update_by_hand(&self.service.name, format!("use the name {name} in place of {host}, or give {name} the alias {host} under networks"), None);
            self.difference(&format!("{key}, which gives {name} the name {host}"), line, Reach::Confirmed, self.replacement(key, step))
        })
    }

    /// A variable that the file takes from the shell of the deploy, which did not have it.
    fn empty_variable(&self) -> Option<Difference> {
        let is_from_shell = |line| {
            self.file
                .compose
                .variables
                .iter()
                .any(|it| it.line == line && !it.has_default)
        };
        let empty = self.entry.env.iter().filter(|(key, it)| {
            is_from_shell(it.line) && self.service.env.get(*key).is_some_and(String::is_empty)
        });
        // An error may call PAYMENT_API_KEY just "API key".
        let is_named = |key: &str| {
            let lower = key.to_ascii_lowercase();
            let parts = Vec::from_iter(lower.split('_'));
            let is_credential =
                |part: &&&str| ["key", "token", "password", "secret"].contains(*part);
            self.failure.names(key)
                || parts
                    .last()
                    .filter(is_credential)
                    .is_some_and(|part| self.failure.says(&[part]))
                || parts
                    .windows(2)
                    .any(|pair| self.failure.says(&[&pair.join(" ")]))
        };
        let (key, WithLine { line, .. }) = empty.max_by_key(|(key, _)| is_named(key))?;
        let text = "export its variable in the shell that deploys, and deploy again. Unlike docker compose, a stack does not read .env";
        let step = Step::update_by_hand(&self.service.name, text, None);
        self.difference(
            &format!("the value of {key}"),
            *line,
            Reach::confirmed_if(is_named(key), Reach::Unknown),
            self.replacement(key, step),
        )
    }

    /// The variables and mounts that the file has and the service lacks: it was changed by hand, or the file was never deployed.
    fn undeployed(&self) -> impl Iterator<Item = Difference> {
        let variables = self
            .entry
            .env
            .iter()
            .filter(|(key, it)| !it.value.is_empty() && !self.service.env.contains_key(*key));
        let variables = variables.map(|(key, it)| (key.clone(), it.line, self.failure.names(key)));
        let mounts =
            self.entry.mounts.iter().filter(|it| {
                it.value.target.starts_with('/') && !self.is_mounted(&it.value.target)
            });
        let mounts = mounts.map(|it| {
            (
                format!("the mount at {}", it.value.target),
                it.line,
                self.failure.names_path(&it.value.target),
            )
        });
        variables.chain(mounts).map(|(what, line, is_named)| {
            let (name, file) = (&self.service.name, &self.file.path);
            Difference {
                twin: Twin::UndeployedFile,
                reach: Reach::confirmed_if(is_named, Reach::Unknown),
                text: format!("line {line} of {file} has {what}, and the deployed {name} does not"),
                remedy: Some(remedy!(
                    "service/deploy-file",
                    Target::Described("this host"),
                    name,
                    file
                )),
            }
        })
    }
}

fn advice_for(key: &str) -> String {
    let instead = PROGRAMS.instead_of_ignored.get(key);
    instead.map_or_else(
        || format!("swarm has nothing like {key}, so run this program with docker run on its node"),
        String::clone,
    )
}
