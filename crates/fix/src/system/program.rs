//! Runs a system program with a time limit, without a shell and without input.

use crate::error::{CommandFailure, FixError, Result};
use std::io::{self, Read};
use std::os::unix::process::CommandExt;
use std::process::{Child, Command, ExitStatus, Stdio};
use std::sync::mpsc;
use std::thread;
use std::time::{Duration, Instant};

/// Programs are looked up here, and never in the caller's PATH.
const PATH: &str = "/usr/sbin:/usr/bin:/sbin:/bin";
/// How long to wait for more output after a program has exited. A service that it started may hold the pipe open.
const DRAIN_TIMEOUT: Duration = Duration::from_millis(300);

/// Runs a program to its end, and returns its standard output.
pub(super) fn run(argv: &[String], limit: Duration) -> Result<String> {
    let Some((program, arguments)) = argv.split_first() else {
        return Err(FixError::Refused("no program is named".into()));
    };
    let failed = |failure| FixError::Command {
        command: argv.join(" "),
        failure,
    };

    let mut child =
        spawn(program, arguments).map_err(|error| failed(CommandFailure::Start(error)))?;
    let stdout = read_in_background(child.stdout.take());
    let stderr = read_in_background(child.stderr.take());
    let status = wait_or_kill(&mut child, limit).map_err(failed)?;

    let output = drain(stdout);
    let errors = drain(stderr);
    if status.success() {
        return Ok(output);
    }

    let message = match (errors.trim(), output.trim()) {
        ("", "") => "it printed nothing",
        ("", output) => output,
        (errors, _) => errors,
    };
    Err(failed(CommandFailure::Exit {
        status: status.code(),
        output: message.to_owned(),
    }))
}

fn spawn(program: &str, arguments: &[String]) -> io::Result<Child> {
    #[expect(
        clippy::disallowed_methods,
        reason = "only a fix starts programs: those that own what it changes"
    )]
    let mut command = Command::new(program);
    command
        .args(arguments)
        .env_clear()
        .env("PATH", PATH)
        .env("LC_ALL", "C")
        .current_dir("/");
    command
        .stdin(Stdio::null())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped());
    // Ctrl-C must reach only swarm-doctor, which lets the current operation finish.
    command.process_group(0);
    command.spawn()
}

fn wait_or_kill(
    child: &mut Child,
    limit: Duration,
) -> std::result::Result<ExitStatus, CommandFailure> {
    let began = Instant::now();
    loop {
        if let Some(status) = child.try_wait().map_err(CommandFailure::Start)? {
            return Ok(status);
        }
        if began.elapsed() >= limit {
            let _ = child.kill();
            let _ = child.wait();
            return Err(CommandFailure::TimedOut(limit.as_secs()));
        }
        thread::sleep(Duration::from_millis(10));
    }
}

fn read_in_background(pipe: Option<impl Read + Send + 'static>) -> mpsc::Receiver<Vec<u8>> {
    let (sender, receiver) = mpsc::channel();
    if let Some(pipe) = pipe {
        // If the thread cannot start, the output is lost, but the exit status still counts.
        let _ = thread::Builder::new().spawn(move || forward_chunks(pipe, &sender));
    }
    receiver
}

fn forward_chunks(mut pipe: impl Read, sender: &mpsc::Sender<Vec<u8>>) {
    let mut chunk = [0; 4096];
    while let Ok(length @ 1..) = pipe.read(&mut chunk) {
        if sender.send(chunk[..length].to_vec()).is_err() {
            return;
        }
    }
}

fn drain(chunks: mpsc::Receiver<Vec<u8>>) -> String {
    let mut bytes = Vec::new();
    while let Ok(chunk) = chunks.recv_timeout(DRAIN_TIMEOUT) {
        bytes.extend(chunk);
    }
    String::from_utf8_lossy(&bytes).into_owned()
}

#[cfg(test)]
mod tests {
    use super::run;
    use std::time::Duration;

    fn words(text: &str) -> Vec<String> {
        text.split(' ').map(str::to_owned).collect()
    }

    #[test]
    fn returns_the_output_or_the_error_of_a_program() {
        let limit = Duration::from_secs(10);
        assert_eq!(run(&words("echo $HOME ;"), limit).unwrap(), "$HOME ;\n");
        assert!(
            run(&words("cat /nonexistent"), limit)
                .unwrap_err()
                .to_string()
                .contains("No such file")
        );
        assert!(
            run(&words("no-such-program"), limit)
                .unwrap_err()
                .to_string()
                .contains("could not be started")
        );
    }

    #[test]
    fn ends_after_the_limit() {
        let folder = tempfile::tempdir().unwrap();
        let finished = folder.path().join("finished");
        let script = [
            "sh",
            "-c",
            r#"sleep 60; touch "$0""#,
            finished.to_str().unwrap(),
        ];

        let error = run(&script.map(String::from), Duration::from_millis(50)).unwrap_err();

        assert!(error.to_string().contains("did not end"), "{error}");
        assert!(!finished.exists(), "the program ran to its end");
    }
}
