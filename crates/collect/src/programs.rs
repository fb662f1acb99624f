//! Programs that the user installed as checks: each gets the facts it reads on standard input, and its answer is a fact.
//!
//! No shell runs them. Each has a process group of its own, an empty environment, a timeout and limited output.

use super::{Artifact, ArtifactLocation, Session, millis, spawn_detached, why};
use crate::join_at_most;
use nix::unistd::Uid;
use serde::Serialize;
use serde_json::{Map, Value};
use std::collections::BTreeSet;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::pin::pin;
use std::time::Duration;
use swarm_facts::program::{HOST, Program};
use swarm_facts::program::{ProgramEnd, ProgramRun};
use swarm_facts::{
    Fact, FactGroup, FactVisitor, GapReason, NodeName, Snapshot, Timestamp, artifact,
};
use swarm_os::process_group::ProcessGroup;
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWriteExt as _};
use tokio::process::Command;

/// The version of what a program reads.
const VERSION: u32 = 1;
/// The only variable that a program gets besides the language.
const PATH: &str = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin";
/// How many run at the same time.
const AT_ONCE: usize = 4;
/// The most bytes that are read of the output of one program.
const MAX_OUTPUT: usize = 64 << 10;
/// How long the output is read after the end of a program; what it started may hold it open.
const DRAIN_TIMEOUT: Duration = Duration::from_millis(200);

/// How long all programs may take together.
pub(super) fn limit(programs: &[Program]) -> Duration {
    programs
        .iter()
        .map(|program| program.timeout + DRAIN_TIMEOUT)
        .sum()
}

pub(super) async fn programs(session: &Session) -> Vec<Artifact> {
    let place = ArtifactLocation::of::<artifact::Programs>("programs in the folders of checks");
    if let Some(why) = session.other_host() {
        return vec![place.unavailable(why)];
    }
    let needs: BTreeSet<FactGroup> = session
        .options
        .programs
        .iter()
        .flat_map(Program::needs)
        .collect();
    let needs: Vec<FactGroup> = needs.into_iter().collect();
    let snapshot = swarm_facts::Snapshot::from_bundle(&session.partial(&needs).await);
    let run = |program: &Program| {
        let (program, input) = (program.clone(), input(program, &snapshot));
        async move {
            let end = match input {
                Ok(input) => run(&program, input).await,
                Err(why) => Err(why),
            };
            ProgramRun {
                check: program.check,
                end: end.unwrap_or_else(|why| ProgramEnd::Failed { why }),
            }
        }
    };
    let runs: Vec<_> = session.options.programs.iter().map(run).collect();
    let runs: Vec<ProgramRun> = join_at_most(AT_ONCE, runs).await;
    vec![place.collected_as_json(&runs)]
}

/// What a program reads on standard input.
#[derive(Serialize)]
struct Input<'a> {
    version: u32,
    taken: Timestamp,
    node: &'a NodeName,
    /// The facts by the names under which the program is declared to read them.
    facts: Map<String, Value>,
}

/// The input of a program, or the reason why one of its facts is missing.
fn input(program: &Program, snapshot: &Snapshot) -> Result<Vec<u8>, GapReason> {
    let host = snapshot
        .hosts
        .first()
        .ok_or_else(|| GapReason::Undecidable {
            what: "no host was examined".into(),
        })?;
    let mut wanted = Wanted {
        prefix: "",
        names: &program.facts,
        found: Map::new(),
        missing: None,
    };
    snapshot.visit(&mut wanted);
    wanted.prefix = HOST;
    host.visit(&mut wanted);
    if let Some(why) = wanted.missing {
        return Err(why);
    }
    let input = Input {
        version: VERSION,
        taken: snapshot.taken,
        node: &host.name,
        facts: wanted.found,
    };
    serde_json::to_vec(&input).map_err(|error| GapReason::Malformed {
        line: 0,
        what: error.to_string(),
    })
}

/// Picks facts by their names.
struct Wanted<'a> {
    prefix: &'static str,
    names: &'a [String],
    found: Map<String, Value>,
    missing: Option<GapReason>,
}

impl FactVisitor for Wanted<'_> {
    fn fact<T: Serialize>(&mut self, name: &'static str, fact: &Fact<T>) {
        let name = format!("{}{name}", self.prefix);
        if !self.names.contains(&name) {
            return;
        }
        match fact {
            Fact::Seen(seen) => {
                self.found
                    .insert(name, serde_json::to_value(&seen.value).unwrap_or_default());
            }
            Fact::Unseen(gap) => drop(self.missing.get_or_insert_with(|| gap.why.clone())),
        }
    }
}

async fn run(program: &Program, input: Vec<u8>) -> Result<ProgramEnd, GapReason> {
    let declared = program.clone();
    let mut command = spawn_detached(move || command(&declared)).await?;
    command
        .env_clear()
        .env("PATH", PATH)
        .env("LC_ALL", "C")
        .current_dir("/");
    let mut running = ProcessGroup::start(command)
        .map_err(|error| why(&error, &format!("start {}", name(program))))?;
    let ended = tokio::time::timeout(program.timeout, answer(&mut running, input)).await;
    running.kill_rest();
    ended.map_err(|_| GapReason::TimedOut {
        after_ms: millis(program.timeout),
    })?
}

/// Writes the input and reads the output until the program ends.
async fn answer(running: &mut ProcessGroup, input: Vec<u8>) -> Result<ProgramEnd, GapReason> {
    let Some((mut stdin, stdout, stderr)) = running.pipes() else {
        return Err(GapReason::Undecidable {
            what: "the program was started without pipes".into(),
        });
    };
    // A program may end without reading. A task of its own writes, so that neither waits for the other.
    tokio::spawn(async move { stdin.write_all(&input).await });
    let (mut output, mut errors) = (Vec::new(), Vec::new());
    let status = {
        let mut read =
            pin!(async { tokio::join!(read(stdout, &mut output), read(stderr, &mut errors)) });
        tokio::select! {
            status = running.wait() => {
                let _ = tokio::time::timeout(DRAIN_TIMEOUT, &mut read).await;
                Some(status)
            }
            _ = &mut read => None,
        }
    };
    if output.len() > MAX_OUTPUT {
        let what = format!(
            "it wrote more than {} KiB to standard output",
            MAX_OUTPUT >> 10
        );
        return Err(GapReason::Malformed { line: 0, what });
    }
    let status = match status {
        Some(status) => status,
        None => running.wait().await,
    };
    let status = status.map_err(|error| why(&error, "wait for the program"))?;
    let Some(status) = status.code() else {
        return Err(GapReason::Undecidable {
            what: format!("the program was ended by a signal ({status})"),
        });
    };
    let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
    Ok(ProgramEnd::Exited {
        status,
        output: text(&output),
        errors: text(&errors),
    })
}

/// Reads until the end, or a little more than is accepted.
async fn read(mut pipe: impl AsyncRead + Unpin, into: &mut Vec<u8>) {
    while into.len() <= MAX_OUTPUT && matches!(pipe.read_buf(into).await, Ok(1..)) {}
}

/// The command of a program, if only root and the current user can change what it runs.
fn command(program: &Program) -> Result<Command, GapReason> {
    let file = std::path::absolute(&program.file)
        .map_err(|error| why(&error, "find the current folder"))?;
    let path = file.parent().unwrap_or(Path::new("/")).join(name(program));
    let own = Uid::effective();
    ensure_protected(&file, own)?;
    ensure_protected(&path, own)?;
    #[expect(
        clippy::disallowed_methods,
        reason = "the user installed this program as a check"
    )]
    let mut command = Command::new(&path);
    command.args(program.command.iter().skip(1));
    let user = program.user.as_deref();
    if own.is_root() {
        let name = user.unwrap_or("nobody");
        let found =
            swarm_os::name_service::user_by_name(name).ok_or_else(|| GapReason::Undecidable {
                what: format!("there is no user {name}"),
            })?;
        command.uid(found.uid).gid(found.gid);
    } else if let Some(user) = user {
        return Err(GapReason::Denied {
            what: format!("only root can run it as {user}"),
        });
    }
    Ok(command)
}

/// Refuses an absolute path where another user than root and this one can change a part of it, or of a path that a symbolic
/// link in it leads to.
fn ensure_protected(path: &Path, own: Uid) -> Result<(), GapReason> {
    const OTHERS_MAY_WRITE: u32 = 0o022;
    const STICKY: u32 = 0o1000;
    // This also refuses a loop of links.
    path.metadata()
        .map_err(|error| why(&error, &format!("find {}", path.display())))?;
    let mut folder = PathBuf::new();
    for component in path.components() {
        let part = folder.join(component);
        let unreadable = |error| why(&error, &format!("read {}", part.display()));
        let metadata = part.symlink_metadata().map_err(unreadable)?;
        // The mode of a link means nothing, and in a folder with the sticky bit others cannot replace files.
        let mode_counts =
            !(metadata.is_symlink() || metadata.is_dir() && metadata.mode() & STICKY != 0);
        let owner = metadata.uid();
        if (mode_counts && metadata.mode() & OTHERS_MAY_WRITE != 0)
            || (owner != 0 && owner != own.as_raw())
        {
            let what = format!(
                "{} can be changed by other users than root, so {} is not run; install it in /etc/swarm-doctor/checks.d",
                part.display(),
                path.display()
            );
            return Err(GapReason::Denied { what });
        }
        if metadata.is_symlink() {
            ensure_protected(&folder.join(part.read_link().map_err(unreadable)?), own)?;
        }
        folder = part;
    }
    Ok(())
}

fn name(program: &Program) -> &str {
    program.command.first().map_or("", String::as_str)
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::fs::{self, Permissions};
    use std::os::unix::fs::{PermissionsExt as _, symlink};
    use std::time::Instant;
    use tempfile::TempDir;

    /// A folder with a program that runs these lines with sh.
    fn written(lines: &str) -> (TempDir, Program) {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("check");
        fs::write(&path, format!("#!/bin/sh\n{lines}\n")).unwrap();
        fs::write(folder.path().join("check.toml"), "").unwrap();
        for path in [folder.path(), &path] {
            fs::set_permissions(path, Permissions::from_mode(0o755)).unwrap();
        }
        let program = Program {
            check: "site/check".into(),
            file: folder.path().join("check.toml"),
            command: vec!["check".into(), "$HOME ; x".into()],
            facts: Vec::new(),
            user: None,
            timeout: Duration::from_secs(20),
        };
        (folder, program)
    }

    fn answered(program: &Program, input: &[u8]) -> Result<(i32, String), GapReason> {
        let runtime = tokio::runtime::Builder::new_current_thread()
            .enable_all()
            .build()
            .unwrap();
        match runtime.block_on(run(program, input.to_vec()))? {
            ProgramEnd::Exited { status, output, .. } => Ok((status, output)),
            ProgramEnd::Failed { why } => Err(why),
        }
    }

    #[test]
    fn gets_its_input_and_its_arguments_and_no_more() {
        let (_folder, program) = written("cat; echo \" $1 ${HOME-unset} $(id -u)\"; exit 2");
        let own = Uid::effective();
        let user = if own.is_root() {
            nix::unistd::User::from_name("nobody").unwrap().unwrap().uid
        } else {
            own
        };
        assert_eq!(
            answered(&program, b"{}"),
            Ok((2, format!("{{}} $HOME ; x unset {user}\n")))
        );
        // More input than a pipe holds, which the program does not read.
        let (_folder, program) = written("echo done");
        assert_eq!(
            answered(&program, &vec![b' '; 1 << 20]),
            Ok((0, "done\n".to_owned()))
        );
    }

    #[test]
    fn ends_whatever_the_program_does() {
        let began = Instant::now();
        // The program may run as another user.
        let finished = tempfile::NamedTempFile::new().unwrap();
        fs::set_permissions(&finished, fs::Permissions::from_mode(0o666)).unwrap();
        let script = format!(
            "trap '' TERM; sleep 60; echo finished | dd conv=nocreat of='{}'",
            finished.path().display()
        );
        let (_folder, hanging) = written(&script);
        let hanging = Program {
            timeout: Duration::from_millis(300),
            ..hanging
        };
        assert_eq!(
            answered(&hanging, b""),
            Err(GapReason::TimedOut { after_ms: 300 })
        );
        assert_eq!(fs::read_to_string(finished).unwrap(), "");

        let (_folder, chattering) = written("exec yes");
        assert!(
            answered(&chattering, b"")
                .unwrap_err()
                .to_string()
                .contains("more than 64 KiB")
        );
        let (folder, forking) = written("sleep 600 & echo $! > /dev/stderr; echo $!");
        let (_, pid) = answered(&forking, b"").unwrap();
        drop(folder);
        let alive = || {
            fs::read_to_string(format!("/proc/{}/stat", pid.trim()))
                .is_ok_and(|it| !it.contains(") Z "))
        };
        while alive() && began.elapsed() < Duration::from_secs(300) {
            std::thread::sleep(Duration::from_millis(10));
        }
        assert!(!alive(), "what the program started runs on");
    }

    #[test]
    fn is_not_run_if_others_can_change_it() {
        let (folder, program) = written("echo never");
        fs::set_permissions(
            folder.path().join("check.toml"),
            Permissions::from_mode(0o666),
        )
        .unwrap();
        assert!(matches!(
            answered(&program, b""),
            Err(GapReason::Denied { .. })
        ));
        let (folder, program) = written("echo never");
        fs::set_permissions(folder.path(), Permissions::from_mode(0o777)).unwrap();
        assert!(matches!(
            answered(&program, b""),
            Err(GapReason::Denied { .. })
        ));
        let (_folder, program) = written("echo never");
        let missing = Program {
            command: vec!["no-such-program".into()],
            ..program
        };
        assert!(matches!(
            answered(&missing, b""),
            Err(GapReason::Unreachable { .. })
        ));
    }

    #[test]
    fn the_sticky_bit_protects_no_file() {
        let (folder, program) = written("echo never");
        fs::set_permissions(folder.path().join("check"), Permissions::from_mode(0o1777)).unwrap();
        assert!(matches!(
            answered(&program, b""),
            Err(GapReason::Denied { .. })
        ));
    }

    #[test]
    fn is_not_run_if_others_can_change_a_link_that_leads_to_it() {
        let (folder, program) = written("echo ran");
        let links = folder.path().join("links");
        fs::create_dir(&links).unwrap();
        symlink("../check", links.join("second")).unwrap();
        symlink("links/second", folder.path().join("first")).unwrap();
        for link in ["first", "links/second"] {
            let program = Program {
                command: vec![link.into()],
                ..program.clone()
            };
            fs::set_permissions(&links, Permissions::from_mode(0o755)).unwrap();
            assert_eq!(answered(&program, b""), Ok((0, "ran\n".to_owned())));
            fs::set_permissions(&links, Permissions::from_mode(0o777)).unwrap();
            assert!(
                matches!(answered(&program, b""), Err(GapReason::Denied { .. })),
                "{link}"
            );
        }
        symlink("loop", folder.path().join("loop")).unwrap();
        assert!(
            answered(
                &Program {
                    command: vec!["loop".into()],
                    ..program
                },
                b""
            )
            .is_err()
        );
    }
}
