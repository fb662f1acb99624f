//! Explains a "permission denied" for a config, or for a path in the image.

use super::Reason;
use std::path::Path;
use swarm_facts::service::{ConfigFile, Service};
use swarm_model::service_edit::config_add_value;
use swarm_model::{Claim, Target, shell_quote};

/// Folders that the engine fills, and not the image.
const ENGINE_FOLDERS: [&str; 5] = ["/dev", "/proc", "/run", "/sys", "/var/run"];

/// Finds a config in the error line that belongs to another user and is not world-readable.
pub(super) fn explain_private_config(line: &str, service: &Service) -> Option<Reason> {
    const READABLE_BY_OTHERS: u32 = 0o004;
    const OWNER_READ_AND_EXECUTE: u32 = 0o500;
    const OWNER_TO_OTHERS_SHIFT: u32 = 6;

    let user = user_without_group(service);
    let config = service.configs.iter().find(|config| {
        config.mode & READABLE_BY_OTHERS == 0 && config.uid != user && line.contains(&config.path)
    })?;

    let readable_config = match user.parse::<u32>() {
        Ok(_) => ConfigFile {
            uid: user.to_owned(),
            ..config.clone()
        },
        // Only the image knows the UID of a named user, so give others the owner's read and execute bits instead.
        Err(_) => ConfigFile {
            mode: config.mode | ((config.mode & OWNER_READ_AND_EXECUTE) >> OWNER_TO_OTHERS_SHIFT),
            ..config.clone()
        },
    };

    let ConfigFile {
        name, uid, mode, ..
    } = config;
    let shell_options = format!(
        "--config-rm {} --config-add {}",
        shell_quote(name),
        config_add_value(name, &readable_config)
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

fn user_without_group(service: &Service) -> &str {
    service.user.split(':').next().unwrap_or_default()
}

/// A path that nothing is mounted on belongs to the image, which may not allow this user to use it.
pub(super) fn explain_image_path(path: Claim<'_>, service: &Service) -> Option<Reason> {
    let path = path.unconfirmed();
    let mounted = service.mounts.iter().map(|mount| mount.target.as_str());
    let configs = service.configs.iter().map(|config| config.path.as_str());
    let secrets = service.secrets.iter().map(|(_, file)| file.as_str());
    let is_mounted = mounted
        .chain(configs)
        .chain(secrets)
        .chain(ENGINE_FOLDERS)
        .any(|target| Path::new(path).starts_with(target));
    let is_root = ["root", "0"].contains(&user_without_group(service));
    // A relative path cannot be compared with the mounts, and root is not kept out by the owner or mode of a path.
    let is_relative = !path.starts_with('/');
    if is_root || is_mounted || is_relative {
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
