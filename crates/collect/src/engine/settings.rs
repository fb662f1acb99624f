//! Finds the engine's configuration file and folders, from dockerd's flags and daemon.json.

use crate::host::files::{collect_file, read};
use crate::{Artifact, Session, spawn_detached};
use std::path::{Path, PathBuf};
use swarm_facts::artifact;
use swarm_facts::engine::{EngineService, ServiceManager};

/// The configuration file of the engine.
pub(crate) async fn collect_daemon_json(session: &Session) -> Vec<Artifact> {
    let path = match &session.options.daemon_json {
        Some(path) => path.clone(),
        None => match find_flag(session, &["--config-file"]).await {
            Some(path) => path,
            None => default_daemon_json(&engine_service(session).await),
        },
    };
    vec![collect_file::<artifact::DaemonJson>(session, &path).await]
}

/// The snap's `current` is a link to the folder of its revision. A fix never writes through a link, so resolve it here.
fn default_daemon_json(service: &EngineService) -> PathBuf {
    let path = PathBuf::from(service.default_daemon_json());
    if service.manager == ServiceManager::Snap
        && let Some(folder) = path.parent()
        && let Ok(revision) = folder.canonicalize()
    {
        return revision.join("daemon.json");
    }
    path
}

/// The data root of the engine, from its process and files. The engine is not queried, because it may hang.
pub async fn data_root(session: &Session) -> PathBuf {
    let root = find_setting(
        session,
        &["--data-root", "--graph", "-g"],
        &["data-root", "graph"],
    )
    .await;
    let service = engine_service(session).await;
    let root = root.unwrap_or_else(|| service.default_data_root().into());
    let remaps_users = find_setting(session, &["--userns-remap"], &["userns-remap"])
        .await
        .is_some();
    if !remaps_users {
        return root;
    }

    let local_path = session.path(&root);
    let remapped = spawn_detached(move || Ok(find_remapped_folder(&local_path))).await;
    root.join(remapped.ok().flatten().unwrap_or_default())
}

/// With `userns-remap`, the engine keeps its data in a folder named `UID.GID`. This finds the newest one.
fn find_remapped_folder(root: &Path) -> Option<String> {
    let mut newest = None;
    for entry in std::fs::read_dir(root).ok()?.flatten() {
        if let Ok(name) = entry.file_name().into_string()
            && is_uid_and_gid(&name)
            && let Ok(modified) = entry.metadata().and_then(|metadata| metadata.modified())
        {
            newest = newest.max(Some((modified, name)));
        }
    }
    newest.map(|(_, name)| name)
}

fn is_uid_and_gid(name: &str) -> bool {
    name.split_once('.')
        .is_some_and(|(uid, gid)| uid.parse::<u32>().is_ok() && gid.parse::<u32>().is_ok())
}

/// The folder in which the engine keeps its network namespaces, as this process can open it.
pub(crate) async fn namespace_folder(session: &Session) -> PathBuf {
    let exec_root = find_setting(session, &["--exec-root"], &["exec-root"]).await;
    let engine = session.fact::<artifact::EngineProcess>().await.peek();
    let process = engine.and_then(|engine| engine.running());
    swarm_facts::engine::namespace_folder(process, exec_root.as_deref().and_then(Path::to_str))
        .into()
}

/// Whether the engine may have mounted a network namespace. This is `false` only if dockerd's mounts were read and none is a
/// namespace. The folder of namespaces cannot decide it, because the files of removed namespaces stay there for a while.
pub(crate) async fn may_have_namespaces(session: &Session) -> bool {
    let engine = session.fact::<artifact::EngineProcess>().await.peek();
    let Some(dockerd) = engine.and_then(|engine| engine.running()) else {
        return true;
    };

    let path = format!("/proc/{}/mountinfo", dockerd.pid);
    let Ok(Some(mounts)) = read(Path::new(&path)) else {
        return true;
    };
    // In mountinfo the type of the file system follows ` - `, and a namespace has the type `nsfs`.
    String::from_utf8_lossy(&mounts.content).contains(" - nsfs ")
}

/// The service that starts the engine. It decides the paths of an engine that does not run.
async fn engine_service(session: &Session) -> EngineService {
    let engine = session.fact::<artifact::EngineProcess>().await.peek();
    engine
        .and_then(|engine| engine.service.clone())
        .unwrap_or_default()
}

/// Looks a setting up in dockerd's flags, and then in daemon.json.
async fn find_setting(session: &Session, flags: &[&str], keys: &[&str]) -> Option<PathBuf> {
    if let Some(path) = find_flag(session, flags).await {
        return Some(path);
    }
    let file = session.fact::<artifact::DaemonJson>().await;
    let file = file.get().ok().and_then(|file| file.value.as_ref());
    let named = file.and_then(|file| keys.iter().find_map(|key| file.key(key)?.as_str()));
    named.filter(|path| !path.is_empty()).map(PathBuf::from)
}

/// The value of the first of these flags in the arguments of the running engine.
async fn find_flag(session: &Session, names: &[&str]) -> Option<PathBuf> {
    let engine = session.fact::<artifact::EngineProcess>().await;
    let args = &engine.get().ok()?.process.as_ref()?.args;
    names
        .iter()
        .find_map(|name| flag_value(args, name))
        .map(PathBuf::from)
}

/// The value of a flag as dockerd reads it: the last one wins.
fn flag_value<'a>(args: &'a [String], name: &str) -> Option<&'a str> {
    let is_short_flag = !name.starts_with("--");
    let mut last = None;
    for (position, arg) in args.iter().enumerate().skip(1) {
        let value = match arg.strip_prefix(name) {
            Some("") => args.get(position + 1).map(String::as_str),
            Some(rest) if rest.starts_with('=') => Some(&rest[1..]),
            // A short flag needs no separator.
            Some(rest) if is_short_flag => Some(rest),
            _ => None,
        };
        last = value.or(last);
    }
    last.filter(|value| !value.is_empty())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn args(args: &[&str]) -> Vec<String> {
        args.iter().map(|arg| (*arg).to_owned()).collect()
    }

    #[test]
    fn reads_flags_as_dockerd_does() {
        let args = args(&[
            "dockerd",
            "-g/a",
            "--data-root",
            "/b",
            "--data-root=/c",
            "--config-files=/d",
        ]);
        assert_eq!(flag_value(&args, "--data-root"), Some("/c"));
        assert_eq!(flag_value(&args, "-g"), Some("/a"));
        assert_eq!(flag_value(&args, "--config-file"), None);
        assert_eq!(flag_value(&args[..3], "--data-root"), None);
    }
}
