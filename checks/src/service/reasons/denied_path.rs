//! A path that the user of a program may not use: a config, or one of the image.

use super::Reason;
use std::path::Path;
use swarm_facts::service::{ConfigFile, Service};
use swarm_model::service_edit::mounted;
use swarm_model::{Claim, Target, shell_quote};

/// Folders that the engine fills, and not the image.
const OF_ENGINE: [&str; 5] = ["/dev", "/proc", "/run", "/sys", "/var/run"];

/// A config in the line that only its owner may read, who is not the user of the service.
pub(super) fn closed_config(line: &str, service: &Service) -> Option<Reason> {
    let user = service.user.split(':').next().unwrap_or_default();
    let is_closed = |config_file: &&ConfigFile| {
        config_file.mode & 0o004 == 0 && config_file.uid != user && line.contains(&config_file.path)
    };
    let config = service.configs.iter().find(is_closed)?;
    let opened = match user.parse::<u32>() {
        Ok(_) => ConfigFile {
            uid: user.to_owned(),
            ..config.clone()
        },
        // Only the image knows the number of its user.
        Err(_) => ConfigFile {
            mode: config.mode | (config.mode & 0o500) >> 6,
            ..config.clone()
        },
    };
    let ConfigFile {
        name, uid, mode, ..
    } = config;
    let shell_options = format!(
        "--config-rm {} --config-add {}",
        shell_quote(name),
        mounted(name, &opened)
    );
    Some(Reason {
        clause: format!("the config {name} has the mode 0{mode:o} and belongs to the user {uid}"),
        remedy: remedy!(
            "service/open-config",
            Target::AnyManager,
            service = service.name,
            name,
            shell_options
        ),
    })
}

pub(super) fn reason(path: Claim<'_>, service: &Service) -> Option<Reason> {
    let path = path.unconfirmed();
    let mounted = service.mounts.iter().map(|mount| mount.target.as_str());
    let configs = service.configs.iter().map(|config| config.path.as_str());
    let secrets = service.secrets.iter().map(|(_, file)| file.as_str());
    let mut given = mounted.chain(configs).chain(secrets).chain(OF_ENGINE);
    let is_root = ["root", "0"].contains(&service.user.split(':').next().unwrap_or_default());
    if is_root || !path.starts_with('/') || given.any(|place| Path::new(path).starts_with(place)) {
        return None;
    }
    Some(Reason {
        clause: "that path belongs to the image and is not mounted".to_owned(),
        remedy: remedy!(
            "service/own-image-folder",
            Target::AnyManager,
            service = service.name,
            path
        ),
    })
}
