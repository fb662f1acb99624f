//! Runs the programs that the user has installed as checks. Each gets its facts on standard input, and its answer becomes a fact.
//!
//! No shell runs them. Each has a process group of its own, an empty environment, a timeout and limited output.

use crate::{Artifact, ArtifactLocation, Session, io_gap, join_at_most, millis, spawn_detached};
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
    Fact, FactGroup, FactVisitor, GapReason, NodeName, Snapshot, Timestamp, artifact, messages,
};
use swarm_os::process_group::ProcessGroup;
use swarm_redaction::{Secrets, redact, redact_output, redact_tokens};
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWriteExt as _};
use tokio::process::Command;

/// The version of the input format.
const VERSION: u32 = 1;
/// A program gets only `PATH` and `LC_ALL` in its environment.
const PATH: &str = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin";
/// How many run at the same time.
const AT_ONCE: usize = 4;
/// The most bytes that are read of the output of one program.
const MAX_OUTPUT: usize = 64 << 10;
/// How long the output is still read after a program has exited. A child process may hold the pipe open.
const DRAIN_TIMEOUT: Duration = Duration::from_millis(200);

/// How long all programs may take together.
pub(crate) fn total_timeout(programs: &[Program]) -> Duration {
    programs
        .iter()
        .map(|program| program.timeout + DRAIN_TIMEOUT)
        .sum()
}

pub(crate) async fn collect_programs(session: &Session) -> Vec<Artifact> {
    let place = ArtifactLocation::of::<artifact::Programs>("programs in the folders of checks");
    if let Some(why) = session.other_host_gap() {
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

    let runs: Vec<_> = session
        .options
        .programs
        .iter()
        .map(|program| run_check(program, build_input(program, &snapshot)))
        .collect();
    let runs: Vec<ProgramRun> = join_at_most(AT_ONCE, runs).await;
    vec![place.collected_as_json(&runs)]
}

async fn run_check(program: &Program, input: Result<Vec<u8>, GapReason>) -> ProgramRun {
    let end = match input {
        Ok(input) => run(program, input).await,
        Err(why) => Err(why),
    };
    ProgramRun {
        check: program.check.clone(),
        end: end.unwrap_or_else(|why| ProgramEnd::Failed { why }),
    }
}

/// The JSON document that a program gets on standard input.
#[derive(Serialize)]
struct Input<'a> {
    version: u32,
    taken: Timestamp,
    node: &'a NodeName,
    /// The facts by the names under which the program is declared to read them.
    facts: Map<String, Value>,
}

/// The input of a program, or the reason why one of its facts is missing.
fn build_input(program: &Program, snapshot: &Snapshot) -> Result<Vec<u8>, GapReason> {
    let host = snapshot
        .hosts
        .first()
        .ok_or_else(|| GapReason::Undecidable {
            what: "no host was examined".into(),
        })?;

    let mut picker = FactPicker {
        prefix: "",
        names: &program.facts,
        found: Map::new(),
        missing: None,
    };
    snapshot.visit(&mut picker);
    // A program names a fact of the host with the prefix `host.`.
    picker.prefix = HOST;
    host.visit(&mut picker);
    if let Some(why) = picker.missing {
        return Err(why);
    }

    let input = Input {
        version: VERSION,
        taken: snapshot.taken,
        node: &host.name,
        facts: picker.found,
    };
    serde_json::to_vec(&input).map_err(|error| GapReason::Malformed {
        line: 0,
        what: error.to_string(),
    })
}

/// Picks facts by their names.
struct FactPicker<'a> {
    prefix: &'static str,
    names: &'a [String],
    found: Map<String, Value>,
    missing: Option<GapReason>,
}

impl FactVisitor for FactPicker<'_> {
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
            Fact::Unseen(gap) => {
                self.missing.get_or_insert_with(|| gap.why.clone());
            }
        }
    }
}

async fn run(program: &Program, input: Vec<u8>) -> Result<ProgramEnd, GapReason> {
    let declared = program.clone();
    let mut command = spawn_detached(move || build_command(&declared)).await?;
    command
        .env_clear()
        .env("PATH", PATH)
        .env("LC_ALL", "C")
        .current_dir("/");

    let mut running = ProcessGroup::start(command)
        .map_err(|error| io_gap(&error, &format!("start {}", executable_name(program))))?;
    let ended = tokio::time::timeout(program.timeout, communicate(&mut running, input)).await;
    running.kill_rest();
    let mut end = ended.map_err(|_| GapReason::TimedOut {
        after_ms: millis(program.timeout),
    })??;

    if let ProgramEnd::Exited { output, errors, .. } = &mut end {
        *output = without_secrets(output, program);
        *errors = without_secrets(errors, program);
    }
    Ok(end)
}

/// Masks what a program printed as the output of any application, and also the secrets among its own arguments.
fn without_secrets(printed: &str, program: &Program) -> String {
    let arguments = Value::from(program.command.clone()).to_string();
    let mut secrets = Secrets::default();
    secrets.add_removed(&arguments, &redact(&arguments));
    for pair in program.command.windows(2) {
        if let [option, value] = pair
            && is_login_of_plugin(option, value)
        {
            secrets.add(value);
        }
    }
    let mask = |text: &str| redact_tokens(&redact_output(&secrets.mask(text))).into_owned();

    if serde_json::from_str::<Map<String, Value>>(printed).is_err() {
        return mask(printed);
    }
    // The escapes of JSON would hide a secret, so each string is masked on its own.
    let mut answer = printed.as_bytes().to_vec();
    let text_keys = ["summary", "service", "evidence", "unknown"];
    messages::edit_under(&text_keys, &mut answer, &mask);
    String::from_utf8_lossy(&answer).into_owned()
}

/// Nagios plugins take a password after `-p` or `-P`, and a login after `-a`. `check_disk` takes a path after `-p`.
fn is_login_of_plugin(option: &str, value: &str) -> bool {
    match option {
        "-p" | "-P" => !value.starts_with('/'),
        "-a" => value.contains(':'),
        _ => false,
    }
}

/// Writes the input and reads the output until the program ends.
async fn communicate(running: &mut ProcessGroup, input: Vec<u8>) -> Result<ProgramEnd, GapReason> {
    let Some((mut stdin, stdout, stderr)) = running.pipes() else {
        return Err(GapReason::Undecidable {
            what: "the program was started without pipes".into(),
        });
    };

    // A program need not read its input, so a separate task writes it.
    tokio::spawn(async move { stdin.write_all(&input).await });
    let mut output = Vec::new();
    let mut errors = Vec::new();
    // This is `None` if the reading ends first, because the program closed its pipes or wrote too much.
    let status_if_exited = {
        let mut read = pin!(async {
            tokio::join!(
                read_limited(stdout, &mut output),
                read_limited(stderr, &mut errors)
            )
        });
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

    let status = match status_if_exited {
        Some(status) => status,
        None => running.wait().await,
    };
    let status = status.map_err(|error| io_gap(&error, "wait for the program"))?;
    let Some(exit_code) = status.code() else {
        return Err(GapReason::Undecidable {
            what: format!("the program was ended by a signal ({status})"),
        });
    };
    let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
    Ok(ProgramEnd::Exited {
        status: exit_code,
        output: text(&output),
        errors: text(&errors),
    })
}

/// Reads until the pipe is closed, or until more than [`MAX_OUTPUT`] bytes were read.
async fn read_limited(mut pipe: impl AsyncRead + Unpin, into: &mut Vec<u8>) {
    while into.len() <= MAX_OUTPUT && matches!(pipe.read_buf(into).await, Ok(1..)) {}
}

/// The command of a program, if only root and the current user can change what it runs.
fn build_command(program: &Program) -> Result<Command, GapReason> {
    let declaration = std::path::absolute(&program.file)
        .map_err(|error| io_gap(&error, "find the current folder"))?;
    let executable = declaration
        .parent()
        .unwrap_or(Path::new("/"))
        .join(executable_name(program));
    let current_user = Uid::effective();
    ensure_protected(&declaration, current_user)?;
    ensure_protected(&executable, current_user)?;

    #[expect(
        clippy::disallowed_methods,
        reason = "the user installed this program as a check"
    )]
    let mut command = Command::new(&executable);
    command.args(program.command.iter().skip(1));

    let user = program.user.as_deref();
    if current_user.is_root() {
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

/// Fails if anyone but root and the current user can change a part of this absolute path, or of the target of a link in it.
fn ensure_protected(path: &Path, current_user: Uid) -> Result<(), GapReason> {
    const OTHERS_MAY_WRITE: u32 = 0o022;
    const STICKY: u32 = 0o1000;
    // This also refuses a loop of links.
    path.metadata()
        .map_err(|error| io_gap(&error, &format!("find {}", path.display())))?;

    let mut folder = PathBuf::new();
    for component in path.components() {
        let part = folder.join(component);
        let unreadable = |error| io_gap(&error, &format!("read {}", part.display()));
        let metadata = part.symlink_metadata().map_err(unreadable)?;

        // The mode of a link means nothing, and in a folder with the sticky bit others cannot replace files.
        let is_sticky_folder = metadata.is_dir() && metadata.mode() & STICKY != 0;
        let mode_counts = !metadata.is_symlink() && !is_sticky_folder;
        let is_writable_by_others = mode_counts && metadata.mode() & OTHERS_MAY_WRITE != 0;
        let has_other_owner = metadata.uid() != 0 && metadata.uid() != current_user.as_raw();
        if is_writable_by_others || has_other_owner {
            let what = format!(
                "{} can be changed by other users than root, so {} is not run; install it in /etc/swarm-doctor/checks.d",
                part.display(),
                path.display()
            );
            return Err(GapReason::Denied { what });
        }

        if metadata.is_symlink() {
            ensure_protected(
                &folder.join(part.read_link().map_err(unreadable)?),
                current_user,
            )?;
        }
        folder = part;
    }
    Ok(())
}

fn executable_name(program: &Program) -> &str {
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
    fn a_printed_password_is_masked() {
        for (script, masked) in [
            (
                "echo \"CRITICAL: $2 is refused\"",
                "CRITICAL: *** is refused\n",
            ),
            (
                "echo 'no login with password plum41tart'",
                "no login with password ***\n",
            ),
            (
                r#"printf %s '{"findings": [{"summary": "TOKEN=\"crocus\": bad crocus"}]}'"#,
                r#"{"findings": [{"summary": "TOKEN=\"***\": bad ***"}]}"#,
            ),
        ] {
            let (_folder, mut program) = written(script);
            program.command = ["check", "--password", "tulip"].map(str::to_owned).into();
            assert_eq!(answered(&program, b""), Ok((0, masked.to_owned())));
        }
    }

    #[test]
    fn the_short_options_of_plugins_are_masked_unless_they_name_a_port_or_a_path() {
        for (option, value, printed) in [
            ("-p", "tulip", "bad ***\n"),
            ("-a", "ann:tulip", "bad ***\n"),
            ("-p", "5432", "bad 5432\n"),
            ("-p", "/srv/data", "bad /srv/data\n"),
        ] {
            let (_folder, mut program) = written("echo \"bad $2\"");
            program.command = ["check", option, value].map(str::to_owned).into();
            assert_eq!(answered(&program, b""), Ok((0, printed.to_owned())));
        }
    }

    #[test]
    fn gets_its_input_and_its_arguments_and_no_more() {
        let (_folder, program) = written("cat; echo \" $1 ${HOME-unset} $(id -u)\"; exit 2");
        let current_user = Uid::effective();
        let user = if current_user.is_root() {
            nix::unistd::User::from_name("nobody").unwrap().unwrap().uid
        } else {
            current_user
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
