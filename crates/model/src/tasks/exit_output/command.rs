//! Builds the remedy for a known error in a program's output, with the values of its service.
//!
//! A log line is not trusted, so it only selects among the things that the specification already has. If a program exits because it
//! cannot use one of those, a command may make it usable. Any further access is only advised, without a command.
//!
//! A [`Claim`] is a value taken from such a line, like a path. [`Writer`] says whether the program has exited or still runs.

use super::Explained;
use crate::KnownRemedy as _;
use crate::ServiceChange;
use crate::UpdateOption;
use crate::apps::traefik_provider::with_swarm_provider;
use crate::data_root::data_root_of;
use crate::phrase::join_names;
use crate::service_edit::edit_config;
use crate::tasks::mounted_files::{
    Extent, chown_command, is_own_data, make_private, services_sharing,
};
use crate::{CheckContext, Effect, Remedy, Step, Target, shell_quote};
use std::path::Path;
use swarm_catalogue::ErrorClass;
use swarm_catalogue::claim::{Claim, Writer};
use swarm_catalogue::quote::csv_field;
use swarm_facts::service::{Mount, Service, name_and_tag};

impl Explained<'_> {
    /// The remedy for the service called `name`, whose task ran on `node`. On a worker, `service` is `None`.
    pub fn remedy(
        &self,
        title: String,
        name: &str,
        service: Option<&Service>,
        node: Target,
        ctx: &CheckContext<'_>,
    ) -> Remedy {
        if let Some(remedy) =
            service.and_then(|service| self.exact_remedy(&title, service, &node, ctx))
        {
            return remedy;
        }

        let mut error = self.error.clone().with("service", name);
        // A value from the line gets into a command only if the service's settings confirm it and the program has exited. While
        // the program runs, any visitor may have caused the line with a request.
        if let Some(service) = service
            && self.writer == Writer::Exited
        {
            error = error.confirmed_by(service);
        }

        let logs = format!("docker service logs --tail 50 {}", shell_quote(name));
        let target = error.target(node);
        let is_from_users_file = error.row.is_own;
        let step = if self.is_general() && !is_from_users_file {
            // The built-in commands of such a row were written for pasted text, and not for a service.
            self.advice(name, Target::AnyManager, logs)
        } else if target != Target::AnyManager && !error.row.commands.is_empty() {
            // The step runs on a particular node. That may be a worker, where `docker service logs` does not work.
            error.step(target)
        } else {
            error.step(Target::AnyManager).with_commands([logs])
        };
        remedy!("shared/follow-known-error", Target::AnyManager, title)
            .then([step])
            .on_claim()
    }

    /// The remedy for a plain container on this node.
    pub fn container_remedy(&self, title: String, name: &str, node: Target) -> Remedy {
        let step = self.advice(
            name,
            node.clone(),
            format!("docker logs --tail 50 {}", shell_quote(name)),
        );
        remedy!("shared/follow-known-error", node, title).then([step])
    }

    /// The text of the catalogue row without its commands, for cases that those do not fit.
    fn advice(&self, name: &str, node: Target, log_command: String) -> Step {
        let error = self.error.clone().with("service", name);
        // A row whose remedy can lose state or data has a `harmless` one to give in its place.
        let mut text = error
            .row
            .harmless
            .as_ref()
            .map_or_else(|| error.remedy(), |part| error.filled(&part.remedy));
        // Without a single remedy, list each possible meaning of the error with its own.
        if text.is_empty() {
            text += "find out which of these applies.";
            for (number, meaning) in (1..).zip(error.meanings()) {
                let remedy = meaning.remedy.unwrap_or_default();
                text += format!(" ({number}) {} {remedy}", meaning.cause).trim_end();
            }
        }
        Step::manual(node, Effect::Varies, text, [log_command])
    }

    /// The host, file or number that the line names.
    pub fn claim(&self) -> Claim<'_> {
        self.error.claim("name").unwrap_or_default()
    }

    /// A remedy with ready commands, if the specification has all the values that they need.
    fn exact_remedy(
        &self,
        title: &str,
        service: &Service,
        node: &Target,
        ctx: &CheckContext<'_>,
    ) -> Option<Remedy> {
        let base_remedy = remedy!("shared/with-task-restart", Target::AnyManager, title);
        // If the catalogue knows a missing line and there is only one config, insert the line at its top.
        if let (Some(line), [config]) = (&self.error.row.config_line, &service.configs[..]) {
            let commands = edit_config(&service.name, config, &format!("1i {line}"));
            let step = Step::manual(
                Target::AnyManager,
                Effect::RestartsTasks,
                self.error.remedy(),
                None,
            )
            .with_commands(commands);
            return Some(base_remedy.then([step]));
        }

        let data_roots: Vec<String> = ctx.snapshot.hosts.iter().map(data_root_of).collect();
        let services = ctx.snapshot.services.items();
        let has_exited = self.writer == Writer::Exited;

        // Remedies that change the image or grant access need `has_exited`, because a visitor can make a running program log a line.
        let steps = match self.error.row.kind? {
            ErrorClass::EarlierImage if has_exited => vec![self.return_to_earlier_image(service)?],
            ErrorClass::ReadableSecret if has_exited => vec![self.make_secret_readable(service)?],
            ErrorClass::OwnMount if has_exited => {
                return self.change_mount_owner(title, service, services, node, &data_roots);
            }
            ErrorClass::SocketDenied if has_exited && service.mounts_engine_socket() => {
                vec![
                    self.error
                        .clone()
                        .with("service", &service.name)
                        .step(Target::AnyManager),
                ]
            }
            ErrorClass::SwarmProvider => {
                vec![self.update_step(service, with_swarm_provider(service)?)]
            }
            ErrorClass::NoSpace => {
                vec![self.update_step(service, [self.larger_tmpfs_option(service)?])]
            }
            ErrorClass::PrivateFile => {
                self.make_file_private(service, services, node, &data_roots)?
            }
            ErrorClass::ReadOnly => {
                return Some(
                    base_remedy
                        .then([self.advise_writable_mount(service)?])
                        .on_claim(),
                );
            }
            _ => return None,
        };
        Some(base_remedy.then(steps))
    }

    fn update_step(
        &self,
        service: &Service,
        options: impl IntoIterator<Item = ServiceChange>,
    ) -> Step {
        Step::update_by_hand(&service.name, self.error.remedy(), options)
    }

    fn return_to_earlier_image(&self, service: &Service) -> Option<Step> {
        let with_image =
            |image: &str| self.update_step(service, [ServiceChange::Image(image.to_owned())]);
        if let Some(previous) = service.replaced_image() {
            return Some(with_image(previous));
        }

        // Swarm remembers no other image, so use the version that the error names.
        let version = self.claim().at_exit(self.writer)?;
        if !version
            .as_str()
            .starts_with(|char: char| char.is_ascii_digit())
        {
            return None;
        }

        let (repository, tag) = name_and_tag(&service.image);
        // Alpine and Debian sort text differently, so an Alpine image is replaced by an Alpine image.
        let variant = if tag.is_some_and(|tag| tag.contains("alpine")) {
            "-alpine"
        } else {
            ""
        };
        Some(with_image(&format!("{repository}:{}{variant}", version.as_str())).using([version]))
    }

    fn make_secret_readable(&self, service: &Service) -> Option<Step> {
        let logged_path = self.claim().unconfirmed();
        let (secret, file) = service
            .secrets
            .iter()
            .find(|(_, file)| file.rsplit('/').next() == Some(logged_path))?;

        let rights = known_uid(service).map_or_else(
            || "mode=0444".to_owned(),
            |uid| format!("uid={uid},mode=0400"),
        );
        let added = format!("source={secret},{},{rights}", csv_field("target", file));
        let options = [
            UpdateOption::SecretRm.with(secret),
            UpdateOption::SecretAdd.with(added),
        ];
        Some(
            self.update_step(service, options)
                .with_effect(Effect::GrantsAccess),
        )
    }

    /// Makes the file that the line names readable only by its owner.
    fn make_file_private(
        &self,
        service: &Service,
        services: &[Service],
        node: &Target,
        data_roots: &[String],
    ) -> Option<Vec<Step>> {
        let logged_path = Path::new(self.claim().unconfirmed());
        let secret = service
            .secrets
            .iter()
            .find(|(_, file)| Path::new("/run/secrets").join(file) == logged_path);
        if let Some((secret, file)) = secret {
            // The command also makes the service's user the owner of the secret. That grants access, so it is offered only if the
            // program has exited.
            return match self.writer {
                Writer::Running => None,
                Writer::Exited => Some(vec![self.make_secret_private(service, secret, file)]),
            };
        }

        let file = self.claim().in_mount(service)?;
        // A program must not get to pick the file to change in a folder that it may only read, or that it shares.
        let is_shared = !services_sharing(file.mount, service, services).is_empty();
        let is_below_mount_point = !file.below().as_os_str().is_empty();
        let is_picked_by_program = (file.mount.read_only || is_shared) && is_below_mount_point;
        if file.mount.kind != "bind" || is_picked_by_program || !is_own_data(file.mount, data_roots)
        {
            return None;
        }

        let restrict = step!(
            "shared/make-file-private",
            node.clone(),
            file = file.under(&file.mount.source)
        )
        .with_commands([make_private(&file, service)]);
        let restart =
            Step::update_by_hand(&service.name, "restart the service", [ServiceChange::Force]);
        Some(vec![restrict.using([file.path]), restart])
    }

    fn make_secret_private(&self, service: &Service, secret: &str, file: &str) -> Step {
        let owner =
            known_uid(service).map_or_else(|| uid_lookup_command(service), |uid| uid.to_string());
        let added = format!("source={secret},{},mode=0400", csv_field("target", file));
        let option = format!("--secret-add {},uid={owner}", shell_quote(&added));
        let options = [
            UpdateOption::SecretRm.with(secret),
            UpdateOption::SecretAdd.with(added).printed_as(option),
        ];
        self.update_step(service, options)
    }

    /// Names the setting that makes the path read-only.
    fn advise_writable_mount(&self, service: &Service) -> Option<Step> {
        let logged_path = self.claim().unconfirmed();
        // A config or a secret is always read-only.
        if logged_path.starts_with("/run/secrets")
            || service
                .configs
                .iter()
                .any(|config| config.path == logged_path)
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

    fn larger_tmpfs_option(&self, service: &Service) -> Option<ServiceChange> {
        const GROWTH_FACTOR: u64 = 4;
        const MIN_SIZE_MIB: u64 = 256;

        let limited: Vec<&Mount> = service
            .mounts
            .iter()
            .filter(|mount| mount.size_bytes > 0)
            .collect();
        let mount = match (&limited[..], self.claim().unconfirmed()) {
            // The line names no path, but only one mount has a size limit.
            ([only], "") => *only,
            _ => self
                .claim()
                .in_mount(service)
                .map(|path| path.mount)
                .filter(|mount| mount.size_bytes > 0)?,
        };

        let present_mib = mount.size_bytes / (1024 * 1024);
        let mib = present_mib.saturating_mul(GROWTH_FACTOR).max(MIN_SIZE_MIB);
        let value = format!(
            "type=tmpfs,{},tmpfs-size={mib}m",
            csv_field("target", &mount.target)
        );
        Some(UpdateOption::MountAdd.with(value))
    }

    /// Makes the service's user the owner of a folder that the specification mounts for writing.
    fn change_mount_owner(
        &self,
        title: &str,
        service: &Service,
        services: &[Service],
        node: &Target,
        data_roots: &[String],
    ) -> Option<Remedy> {
        let (mount, path) = if self.claim().unconfirmed().starts_with('/') {
            let path = self.claim().in_mount(service)?;
            (path.mount, Some(path))
        } else {
            // Without an absolute path in the line, the mount is known only if there is just one.
            (swarm_facts::only(service.mounts.iter())?, None)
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

        let neighbours = services_sharing(mount, service, services);
        let mut names: Vec<&str> = neighbours.iter().map(|(name, _)| *name).collect();
        names.dedup();
        let others = join_names(&names);
        let is_inside_their_data = neighbours
            .iter()
            .any(|(_, source)| Path::new(changed).starts_with(source));
        if is_inside_their_data {
            return Some(remedy!(
                "shared/share-folder",
                Target::AnyManager,
                title,
                changed,
                others,
                service = service.name
            ));
        }

        let extent = if neighbours.is_empty() {
            Extent::WithContents
        } else {
            Extent::FolderAlone
        };
        let remedy = match extent {
            Extent::WithContents => {
                remedy!("shared/change-mount-owner", node.clone(), title, changed)
            }
            Extent::FolderAlone => remedy!(
                "shared/change-folder-owner",
                node.clone(),
                title,
                changed,
                others
            ),
        };
        let command = chown_command(mount, folder, extent, service);
        let step = Step::manual(
            node.clone(),
            Effect::GrantsAccess,
            self.error.remedy(),
            [command],
        );
        Some(remedy.then([step.using(path.map(|path| path.path))]))
    }
}

/// The numeric user of the service, or else the one that the official image of a database switches to.
fn known_uid(service: &Service) -> Option<u32> {
    const IMAGES_WITH_UID_999: [&str; 6] =
        ["mariadb", "mongo", "mysql", "postgres", "rabbitmq", "redis"];

    if !service.user.is_empty() {
        return service.user.split(':').next()?.parse().ok();
    }
    let (name, _) = name_and_tag(&service.image);
    // The number holds for the Debian variants of these images. An Alpine variant may use another one.
    (IMAGES_WITH_UID_999.contains(&name) && !service.image.contains("alpine")).then_some(999)
}

/// A command substitution that asks the image for the numeric user.
fn uid_lookup_command(service: &Service) -> String {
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
