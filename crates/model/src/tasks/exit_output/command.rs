//! The command that removes a known cause, with the values of the service.
//!
//! The line only selects among the things that the specification has. A command may make usable what the specification already gives
//! to a program that exits without it. Any other access is advice without a command.

use super::Explained;
use crate::KnownRemedy as _;
use crate::apps::traefik_provider::with_swarm_provider;
use crate::data_root::root;
use crate::phrase::join_names;
use crate::service_edit::edit_config;
use crate::tasks::mounted_files::{Extent, chown, is_own_data, make_private, neighbours};
use crate::{CheckContext, Effect, Remedy, Step, Target, shell_quote};
use std::path::Path;
use swarm_catalogue::Kind;
use swarm_catalogue::claim::{Claim, Writer};
use swarm_catalogue::quote::field;
use swarm_facts::service::{Mount, Service, name_and_tag};

impl Explained<'_> {
    /// What to do for the service with this name; `node` ran the task. A worker does not have the specification.
    pub fn remedy(
        &self,
        title: String,
        name: &str,
        service: Option<&Service>,
        node: Target,
        ctx: &CheckContext<'_>,
    ) -> Remedy {
        if let Some(cure) = service.and_then(|service| self.cure(&title, service, &node, ctx)) {
            return cure;
        }
        let mut error = self.error.clone().with("service", name);
        if let Some(service) = service
            && self.writer == Writer::Exited
        {
            error = error.confirmed_by(service);
        }
        let logs = format!("docker service logs --tail 50 {}", shell_quote(name));
        let step = match error.target(node) {
            _ if self.is_general() && !error.row.is_own => {
                self.advice(name, Target::AnyManager, logs)
            }
            // That node may be a worker, which refuses commands about services.
            node if node != Target::AnyManager && !error.row.commands.is_empty() => {
                error.step(node)
            }
            _ => error.step(Target::AnyManager).running([logs]),
        };
        remedy!("shared/follow-known-error", Target::AnyManager, title)
            .then([step])
            .on_claim()
    }

    /// What to do for a plain container on this node.
    pub fn container_remedy(&self, title: String, name: &str, node: Target) -> Remedy {
        let step = self.advice(
            name,
            node.clone(),
            format!("docker logs --tail 50 {}", shell_quote(name)),
        );
        remedy!("shared/follow-known-error", node, title).then([step])
    }

    /// The words of the row, for a case in which its commands do not fit.
    fn advice(&self, name: &str, node: Target, read_log: String) -> Step {
        let error = self.error.clone().with("service", name);
        let mut text = error
            .row
            .harmless
            .as_ref()
            .map_or_else(|| error.remedy(), |part| error.filled(&part.remedy));
        if text.is_empty() {
            text += "find out which of these applies.";
            for (number, meaning) in (1..).zip(error.meanings()) {
                text += format!(
                    " ({number}) {} {}",
                    meaning.cause,
                    meaning.remedy.unwrap_or_default()
                )
                .trim_end();
            }
        }
        Step::manual(node, Effect::Varies, text, [read_log])
    }

    /// The host, file or number that the line names.
    pub fn claim(&self) -> Claim<'_> {
        self.error.claim("name").unwrap_or_default()
    }

    /// The remedy for which the specification has all that it takes.
    fn cure(
        &self,
        title: &str,
        service: &Service,
        node: &Target,
        ctx: &CheckContext<'_>,
    ) -> Option<Remedy> {
        let restarting = remedy!("shared/with-task-restart", Target::AnyManager, title);
        if let (Some(line), [config]) = (&self.error.row.config_line, &service.configs[..]) {
            let commands = edit_config(&service.name, config, &format!("1i {line}"));
            let step = Step::manual(
                Target::AnyManager,
                Effect::RestartsTasks,
                self.error.remedy(),
                commands,
            );
            return Some(restarting.then([step]));
        }
        let data_roots: Vec<String> = ctx.snapshot.hosts.iter().map(root).collect();
        let all = ctx.snapshot.services.items();
        let has_exited = self.writer == Writer::Exited;
        let steps = match self.error.row.kind? {
            Kind::EarlierImage if has_exited => vec![self.earlier_image(service)?],
            Kind::ReadableSecret if has_exited => vec![self.readable_secret(service)?],
            Kind::OwnMount if has_exited => {
                return self.own_mount(title, service, all, node, &data_roots);
            }
            Kind::SocketDenied if has_exited && service.mounts_engine_socket() => {
                vec![
                    self.error
                        .clone()
                        .with("service", &service.name)
                        .step(Target::AnyManager),
                ]
            }
            Kind::SwarmProvider => vec![self.update(service, with_swarm_provider(service)?)],
            Kind::NoSpace => vec![self.update(service, self.larger_tmpfs(service)?)],
            Kind::PrivateFile => self.private(service, all, node, &data_roots)?,
            Kind::ReadOnly => {
                return Some(restarting.then([self.writable(service)?]).on_claim());
            }
            _ => return None,
        };
        Some(restarting.then(steps))
    }

    fn update(&self, service: &Service, options: String) -> Step {
        Step::update_by_hand(&service.name, self.error.remedy(), options)
    }

    fn earlier_image(&self, service: &Service) -> Option<Step> {
        let with_image =
            |image: &str| self.update(service, format!("--image {}", shell_quote(image)));
        if let Some(previous) = service
            .previous_image
            .as_ref()
            .filter(|image| **image != service.image)
        {
            return Some(with_image(previous));
        }
        let version = self.claim().at_exit(self.writer)?;
        if !version
            .as_str()
            .starts_with(|char: char| char.is_ascii_digit())
        {
            return None;
        }
        let (repository, tag) = name_and_tag(&service.image);
        // Alpine and Debian sort text differently, so the variant stays.
        let variant = if tag.is_some_and(|tag| tag.contains("alpine")) {
            "-alpine"
        } else {
            ""
        };
        Some(with_image(&format!("{repository}:{}{variant}", version.as_str())).using([version]))
    }

    fn readable_secret(&self, service: &Service) -> Option<Step> {
        let named = self.claim().unconfirmed();
        let (secret, file) = service
            .secrets
            .iter()
            .find(|(_, file)| file.rsplit('/').next() == Some(named))?;
        let rights = uid(service).map_or_else(
            || "mode=0444".to_owned(),
            |uid| format!("uid={uid},mode=0400"),
        );
        let added = shell_quote(&format!(
            "source={secret},{},{rights}",
            field("target", file)
        ));
        let options = format!("--secret-rm {} --secret-add {added}", shell_quote(secret));
        Some(
            self.update(service, options)
                .with_effect(Effect::GrantsAccess),
        )
    }

    /// Takes the file in the line away from others: on the node, or in the reference to its secret.
    fn private(
        &self,
        service: &Service,
        all: &[Service],
        node: &Target,
        data_roots: &[String],
    ) -> Option<Vec<Step>> {
        let named = Path::new(self.claim().unconfirmed());
        let secret = service
            .secrets
            .iter()
            .find(|(_, file)| Path::new("/run/secrets").join(file) == named);
        if let Some((secret, file)) = secret {
            // The secret gets a new owner, too.
            if self.writer == Writer::Running {
                return None;
            }
            let owner = uid(service).map_or_else(|| asked_uid(service), |uid| uid.to_string());
            let added = shell_quote(&format!(
                "source={secret},{},mode=0400",
                field("target", file)
            ));
            let options = format!(
                "--secret-rm {} --secret-add {added},uid={owner}",
                shell_quote(secret)
            );
            return Some(vec![self.update(service, options)]);
        }
        let file = self.claim().in_mount(service)?;
        // In a folder that the program may only read, or that it shares, it does not get to choose a file to change.
        let is_shared = !neighbours(file.mount, service, all).is_empty();
        let is_chosen = (file.mount.read_only || is_shared) && !file.below().as_os_str().is_empty();
        if file.mount.kind != "bind" || is_chosen || !is_own_data(file.mount, data_roots) {
            return None;
        }
        let restrict = step!(
            "shared/make-file-private",
            node.clone(),
            file = file.under(&file.mount.source)
        )
        .running([make_private(&file, service)]);
        let restart =
            Step::update_by_hand(&service.name, "restart the service", "--force".to_owned());
        Some(vec![restrict.using([file.path]), restart])
    }

    /// Names the setting that makes the path read-only.
    fn writable(&self, service: &Service) -> Option<Step> {
        let named = self.claim().unconfirmed();
        // A config or a secret is always read-only.
        if named.starts_with("/run/secrets")
            || service.configs.iter().any(|config| config.path == named)
        {
            return None;
        }
        let change = match self.claim().in_mount(service).map(|path| path.mount) {
            Some(Mount {
                source,
                target,
                read_only: true,
                ..
            }) => {
                format!("mount {source} at {target} without ro")
            }
            None if service.read_only => {
                "mount a volume or a tmpfs there, or remove read_only".to_owned()
            }
            _ => return None,
        };
        Some(step!(
            "shared/allow-writing",
            Target::AnyManager,
            service = service.name,
            change
        ))
    }

    fn larger_tmpfs(&self, service: &Service) -> Option<String> {
        let limited: Vec<&Mount> = service
            .mounts
            .iter()
            .filter(|mount| mount.size_bytes > 0)
            .collect();
        let mount = match (&limited[..], self.claim().unconfirmed()) {
            ([only], "") => *only,
            _ => self
                .claim()
                .in_mount(service)
                .map(|path| path.mount)
                .filter(|mount| mount.size_bytes > 0)?,
        };
        let mib = (mount.size_bytes >> 20).saturating_mul(4).max(256);
        let value = format!(
            "type=tmpfs,{},tmpfs-size={mib}m",
            field("target", &mount.target)
        );
        Some(format!("--mount-add {}", shell_quote(&value)))
    }

    /// Gives the user of the service a folder that the specification mounts for writing.
    fn own_mount(
        &self,
        title: &str,
        service: &Service,
        all: &[Service],
        node: &Target,
        data_roots: &[String],
    ) -> Option<Remedy> {
        let (mount, path) = match &service.mounts[..] {
            _ if self.claim().unconfirmed().starts_with('/') => {
                let path = self.claim().in_mount(service)?;
                (path.mount, Some(path))
            }
            // A line without an absolute path can only mean this one.
            [only] => (only, None),
            _ => return None,
        };
        if mount.read_only || !is_own_data(mount, data_roots) {
            return None;
        }
        // A volume belongs to the service as a whole. On the node, only the folder of the denied file changes.
        let path = if mount.kind == "bind" { path } else { None };
        let folder = path
            .as_ref()
            .and_then(|path| path.below().parent())
            .unwrap_or(Path::new(""));
        let changed = Path::new(&mount.source).join(folder).display().to_string();
        let changed = changed.trim_end_matches('/');
        let neighbours = neighbours(mount, service, all);
        let mut names: Vec<&str> = neighbours.iter().map(|(name, _)| *name).collect();
        names.dedup();
        let others = join_names(&names);
        if neighbours
            .iter()
            .any(|(_, source)| Path::new(changed).starts_with(source))
        {
            return Some(remedy!(
                "shared/share-folder",
                Target::AnyManager,
                title,
                changed,
                others,
                service = service.name
            ));
        }
        let (extent, remedy) = if neighbours.is_empty() {
            (
                Extent::WithContents,
                remedy!("shared/change-mount-owner", node.clone(), title, changed),
            )
        } else {
            (
                Extent::FolderAlone,
                remedy!(
                    "shared/change-folder-owner",
                    node.clone(),
                    title,
                    changed,
                    others
                ),
            )
        };
        let command = chown(mount, folder, extent, service);
        let step = Step::manual(
            node.clone(),
            Effect::GrantsAccess,
            self.error.remedy(),
            [command],
        );
        Some(remedy.then([step.using(path.map(|path| path.path))]))
    }
}

/// The user of the program: that of the service, else the one to which the official image of a database changes.
fn uid(service: &Service) -> Option<u32> {
    let is_999 = ["mariadb", "mongo", "mysql", "postgres", "rabbitmq", "redis"]
        .contains(&name_and_tag(&service.image).0);
    let of_image =
        (is_999 && service.user.is_empty() && !service.image.contains("alpine")).then_some(999);
    service
        .user
        .split(':')
        .next()
        .and_then(|uid| uid.parse().ok())
        .or(of_image)
}

/// The same as a word of the shell that asks the image.
fn asked_uid(service: &Service) -> String {
    let user = if service.user.is_empty() {
        String::new()
    } else {
        format!(" --user {}", shell_quote(&service.user))
    };
    format!(
        "\"$(docker run --rm --network none{user} --entrypoint id {} -u)\"",
        shell_quote(&service.image)
    )
}
