//! The service that starts the engine, read from the files of its service manager.

use crate::host::files;
use std::collections::BTreeMap;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use swarm_facts::Timestamp;
use swarm_facts::engine::{EngineService, ServiceManager, UnitMistake, UnitMistakeKind};

/// The possible names of the engine's unit, in the order in which they are tried.
const UNITS: [&str; 3] = [
    "docker.service",
    "snap.docker.dockerd.service",
    "docker-ce.service",
];
/// Where systemd reads units; the first directory takes precedence.
const UNIT_DIRECTORIES: [&str; 4] = [
    "etc/systemd/system",
    "run/systemd/system",
    "usr/lib/systemd/system",
    "lib/systemd/system",
];

/// Detects the service manager, and the service that starts the engine.
pub(crate) fn detect_service(root: &Path, dockerd: Option<u32>) -> EngineService {
    if root.join("run/systemd/system").is_dir() {
        systemd_service(root, dockerd)
    } else if root.join("run/openrc").is_dir() {
        named_service(ServiceManager::Openrc, "docker")
    } else if root.join("etc/init.d/docker").is_file() {
        named_service(ServiceManager::InitScript, "docker")
    } else {
        named_service(ServiceManager::Unknown, "")
    }
}

fn named_service(manager: ServiceManager, name: &str) -> EngineService {
    EngineService {
        manager,
        name: name.to_owned(),
        ..EngineService::default()
    }
}

fn systemd_service(root: &Path, dockerd: Option<u32>) -> EngineService {
    let unit = find_unit(root, dockerd);
    // The unit `snap.docker.dockerd.service` runs the snap's app `docker.dockerd`.
    if let Some(app) = unit
        .strip_prefix("snap.")
        .and_then(|unit| unit.strip_suffix(".service"))
    {
        return named_service(ServiceManager::Snap, app);
    }

    let masked = [unit.as_str(), "docker.socket", "containerd.service"]
        .into_iter()
        .filter(|unit| is_masked(root, unit))
        .map(str::to_owned);
    let is_installed = unit_file(root, &unit).is_some();
    EngineService {
        masked: masked.collect(),
        drop_ins: list_drop_ins(root, &unit),
        disabled: is_installed && !is_enabled(root, &unit),
        ..named_service(ServiceManager::Systemd, &unit)
    }
}

/// The unit that runs this dockerd, or else the one that is installed.
pub(crate) fn find_unit(root: &Path, dockerd: Option<u32>) -> String {
    if let Some(unit) = dockerd.and_then(|pid| control_group_unit(root, pid)) {
        return unit;
    }

    let installed = UNITS
        .into_iter()
        .find(|unit| unit_file(root, unit).is_some());
    installed.unwrap_or("docker.service").to_owned()
}

/// The systemd unit in whose control group a process is, from a line such as `0::/system.slice/docker.service`.
fn control_group_unit(root: &Path, pid: u32) -> Option<String> {
    let groups =
        std::fs::read_to_string(root.join("proc").join(pid.to_string()).join("cgroup")).ok()?;
    groups.lines().find_map(|line| {
        let name = line.rsplit('/').next()?;
        name.ends_with(".service").then(|| name.to_owned())
    })
}

pub(crate) fn unit_file(root: &Path, unit: &str) -> Option<PathBuf> {
    UNIT_DIRECTORIES
        .iter()
        .map(|directory| root.join(directory).join(unit))
        .find(|path| path.symlink_metadata().is_ok())
}

/// A masked unit is a symbolic link to `/dev/null`, or an empty file.
fn is_masked(root: &Path, unit: &str) -> bool {
    unit_file(root, unit).is_some_and(|path| match path.read_link() {
        Ok(target) => target == Path::new("/dev/null"),
        Err(_) => path.metadata().is_ok_and(|metadata| metadata.len() == 0),
    })
}

/// Whether another unit, usually `multi-user.target`, wants or requires the unit by a link, as `systemctl enable` creates it.
fn is_enabled(root: &Path, unit: &str) -> bool {
    let directories = UNIT_DIRECTORIES
        .iter()
        .chain(&["run/systemd/generator", "run/systemd/generator.late"]);
    directories
        .flat_map(|directory| list_directory(&root.join(directory)))
        .filter(|path| is_dependency_folder(path))
        .any(|folder| folder.join(unit).symlink_metadata().is_ok())
}

fn is_dependency_folder(path: &Path) -> bool {
    path.extension()
        .is_some_and(|kind| kind == "wants" || kind == "requires" || kind == "upholds")
}

/// A directory that cannot be read counts as empty.
fn list_directory(directory: &Path) -> Vec<PathBuf> {
    let Ok(entries) = directory.read_dir() else {
        return Vec::new();
    };
    entries.flatten().map(|entry| entry.path()).collect()
}

/// The drop-in files of a unit, by their paths on the host.
fn list_drop_ins(root: &Path, unit: &str) -> Vec<String> {
    let mut found = Vec::new();
    for directory in UNIT_DIRECTORIES {
        let folder = format!("{directory}/{unit}.d");
        for path in list_directory(&root.join(&folder)) {
            if let Some(name) = path.file_name().and_then(|name| name.to_str())
                && name.ends_with(".conf")
            {
                found.push(format!("/{folder}/{name}"));
            }
        }
    }
    found.sort();
    found
}

/// The unit file and its drop-ins, in the order in which systemd reads them.
pub(super) fn unit_files(root: &Path, service: &EngineService) -> Vec<PathBuf> {
    let mut by_name = BTreeMap::new();
    // A drop-in hides those of the same name in later directories.
    for directory in UNIT_DIRECTORIES {
        let paths = service
            .drop_ins
            .iter()
            .map(|path| Path::new(path.trim_start_matches('/')));
        for path in paths.filter(|path| path.starts_with(directory)) {
            by_name
                .entry(path.file_name())
                .or_insert_with(|| root.join(path));
        }
    }

    unit_file(root, &service.name)
        .into_iter()
        .chain(by_name.into_values())
        .collect()
}

/// Lists the settings of the `[Service]` section as line number, key and value. Only the first line of a value is kept.
fn service_settings(text: &str) -> Vec<(u32, &str, &str)> {
    let mut settings = Vec::new();
    let mut section = "";
    let mut is_continued = false;
    for (number, line) in (1..).zip(text.lines().map(str::trim)) {
        let is_comment = line.starts_with(['#', ';']);
        if is_comment {
            continue;
        }
        let is_continuation = is_continued;
        is_continued = line.ends_with('\\');
        if is_continuation {
            continue;
        }

        if line.starts_with('[') {
            section = line;
        } else if section == "[Service]"
            && let Some((key, value)) = line.split_once('=')
        {
            settings.push((number, key.trim(), value.trim()));
        }
    }
    settings
}

/// The line that leaves the unit with no command or with several, which systemd allows only for `Type=oneshot`.
pub(crate) fn find_unit_mistake(root: &Path, service: &EngineService) -> Option<UnitMistake> {
    let mut mistake = None;
    let mut has_command = false;
    let mut is_oneshot = false;
    for path in unit_files(root, service) {
        let content = match files::read(&path) {
            Ok(Some(file)) => file.content,
            // A link to /dev/null masks a drop-in.
            Err(_) if !path.is_file() => continue,
            // A file that is missing or unreadable might correct the mistake.
            Ok(None) | Err(_) => return None,
        };

        for (line, key, value) in service_settings(&String::from_utf8_lossy(&content)) {
            let mistake_here = |kind| {
                Some(UnitMistake {
                    kind,
                    file: path.display().to_string(),
                    line,
                })
            };
            match (key, value) {
                ("Type", _) => is_oneshot = value == "oneshot",
                // An empty value clears the commands that were set before.
                ("ExecStart", "") => {
                    has_command = false;
                    mistake = mistake_here(UnitMistakeKind::NoCommand);
                }
                ("ExecStart", _) if has_command => {
                    mistake = mistake_here(UnitMistakeKind::SecondCommand)
                }
                ("ExecStart", _) => {
                    has_command = true;
                    mistake = None;
                }
                _ => {}
            }
        }
    }
    if is_oneshot { None } else { mistake }
}

/// The files that configure the engine, and the folders in which more can be added.
fn settings_paths(root: &Path, service: &EngineService) -> Vec<PathBuf> {
    let drop_ins = format!("etc/systemd/system/{}.d", service.name);
    let usual = [
        "etc/docker",
        "etc/docker/daemon.json",
        "etc/default/docker",
        "etc/sysconfig/docker",
        &drop_ins,
    ];
    let paths = usual
        .iter()
        .map(|path| root.join(path))
        .chain(unit_files(root, service));
    paths.collect()
}

/// Whether a line of the engine's settings contains both `scheme` and `place`, such as `tcp://` and `:2375`, or
/// `ListenStream=` and `/run/docker.sock`.
pub(crate) fn is_set_to_listen_on(root: &Path, scheme: &str, place: &str) -> bool {
    let names_place = |line: &str| {
        !line.trim_start().starts_with('#') && line.contains(scheme) && line.contains(place)
    };
    let mut paths = settings_paths(root, &detect_service(root, None));
    paths.extend(unit_file(root, "docker.socket"));
    paths.extend(list_directory(
        &root.join("etc/systemd/system/docker.socket.d"),
    ));

    let mut settings = paths.iter().filter_map(|path| files::read(path).ok()?);
    settings.any(|file| {
        String::from_utf8_lossy(&file.content)
            .lines()
            .any(names_place)
    })
}

/// The last change of a file that configures the engine. A removed file shows in the time of its directory.
pub(crate) fn settings_changed(root: &Path, service: &EngineService) -> Option<Timestamp> {
    settings_paths(root, service)
        .iter()
        .filter_map(|path| change_time(path))
        .max()
}

fn change_time(path: &Path) -> Option<Timestamp> {
    let metadata = path.metadata().ok()?;
    Timestamp::new(metadata.ctime(), metadata.ctime_nsec().try_into().ok()?).ok()
}

/// The files that the unit names in `EnvironmentFile=`.
pub(super) fn environment_files(root: &Path, unit_files: &[PathBuf]) -> Vec<PathBuf> {
    let mut paths = Vec::new();
    for file in unit_files.iter().filter_map(|path| files::read(path).ok()?) {
        for line in String::from_utf8_lossy(&file.content).lines() {
            if let Some(path) = line
                .trim()
                .strip_prefix("EnvironmentFile=")
                .filter(|path| !path.is_empty())
            {
                paths.push(root.join(path.trim_start_matches(['-', '/'])));
            }
        }
    }
    paths
}

/// When the unit of the engine, one of its drop-ins or one of its environment files was last written.
pub(crate) fn unit_written(root: &Path, service: &EngineService) -> Option<Timestamp> {
    let written = |path: PathBuf| Timestamp::try_from(path.metadata().ok()?.modified().ok()?).ok();
    let mut paths = unit_files(root, service);
    paths.extend(environment_files(root, &paths));
    paths.into_iter().filter_map(written).max()
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::os::unix::fs::symlink;

    #[test]
    fn finds_the_service_of_the_engine() {
        let root = tempfile::tempdir().unwrap();
        let path = |path: &str| root.path().join(path);
        let found = |pid| detect_service(root.path(), pid);
        assert_eq!(found(None).manager, ServiceManager::Unknown);
        std::fs::create_dir_all(path("etc/init.d")).unwrap();
        std::fs::write(path("etc/init.d/docker"), "").unwrap();
        assert_eq!(
            found(None).command(swarm_facts::engine::EngineAction::Start),
            "/etc/init.d/docker start"
        );
        std::fs::create_dir_all(path("run/systemd/system")).unwrap();
        std::fs::create_dir_all(path("etc/systemd/system/docker.service.d")).unwrap();
        std::fs::write(path("etc/systemd/system/docker.service.d/proxy.conf"), "").unwrap();
        symlink("/dev/null", path("etc/systemd/system/docker.socket")).unwrap();
        let systemd = found(None);
        assert_eq!(
            (systemd.manager, systemd.name.as_str()),
            (ServiceManager::Systemd, "docker.service")
        );
        assert_eq!(systemd.masked, ["docker.socket"]);
        assert_eq!(
            systemd.drop_ins,
            ["/etc/systemd/system/docker.service.d/proxy.conf"]
        );
        std::fs::write(path("etc/systemd/system/docker.service"), "[Unit]").unwrap();
        assert!(found(None).disabled && !systemd.disabled);
        std::fs::create_dir_all(path("etc/systemd/system/multi-user.target.wants")).unwrap();
        symlink(
            "/nowhere",
            path("etc/systemd/system/multi-user.target.wants/docker.service"),
        )
        .unwrap();
        assert!(!found(None).disabled);
        std::fs::create_dir_all(path("proc/7")).unwrap();
        std::fs::write(
            path("proc/7/cgroup"),
            "0::/system.slice/snap.docker.dockerd.service\n",
        )
        .unwrap();
        assert_eq!(
            found(Some(7)).command(swarm_facts::engine::EngineAction::Restart),
            "snap restart docker.dockerd"
        );
    }

    #[test]
    fn finds_the_line_for_which_systemd_refuses_a_unit() {
        let root = tempfile::tempdir().unwrap();
        let after_writing = |file: &str, text: &str| {
            let path = root.path().join(file);
            std::fs::create_dir_all(path.parent().unwrap()).unwrap();
            std::fs::write(path, text).unwrap();
            find_unit_mistake(root.path(), &detect_service(root.path(), None))
                .map(|mistake| (mistake.kind, mistake.line))
        };
        let second = "[Service]\n# ExecStart=\nExecStart = dockerd -D\n";
        assert_eq!(
            after_writing(
                "run/systemd/system/docker.service",
                "[Service]\nExecStart=dockerd\n"
            ),
            None
        );
        let vendor = "usr/lib/systemd/system/docker.service.d/a.conf";
        assert_eq!(
            after_writing(vendor, second),
            Some((UnitMistakeKind::SecondCommand, 3))
        );
        for (text, expected) in [
            ("[Service]\r\nExecStart=\r\nExecStart=dockerd\r\n", None),
            (
                "[Service]\nExecStart=\n",
                Some((UnitMistakeKind::NoCommand, 2)),
            ),
            ("[Unit]\nExecStart=dockerd\n", None),
            ("[Service]\nEnvironment=A=1 \\\n ExecStart=x\n", None),
            ("[Service]\nType=oneshot\nExecStart=dockerd\n", None),
        ] {
            assert_eq!(
                after_writing("etc/systemd/system/docker.service.d/a.conf", text),
                expected,
                "{text}"
            );
        }
    }
}
