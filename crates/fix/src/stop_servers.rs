//! Before dockerd stops, stops the servers that it would kill while they still have something to save.
//!
//! dockerd gives a task 10 s, whatever its service says. And a shell that is the first process of a container passes no signal on.

use crate::api::{items, path_segment, text};
use crate::context::FixContext;
use crate::error::Result;
use crate::raft::stop_grace_seconds;
use crate::system::ProcessSignal;
use crate::task_database::read_task_database;
use futures_util::future::{join, join_all};
use hyper::Method;
use serde_json::Value;
use std::path::Path;
use std::time::Duration;

const DEFAULT_GRACE: Duration = Duration::from_secs(10);
/// Two rounds of it fit into the time limit of an order over ssh.
const MAX_GRACE: Duration = Duration::from_secs(300);
const POLL_INTERVAL: Duration = Duration::from_millis(100);

const SHELLS: [&str; 6] = ["ash", "bash", "dash", "ksh", "sh", "zsh"];
/// These pass the signal on to their child, which may be a shell.
const INITS: [&str; 3] = ["docker-init", "dumb-init", "tini"];

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Scope {
    Tasks,
    AllContainers,
}

/// A container that needs more than dockerd does for it.
struct Server {
    /// Its path in the engine's API.
    path: String,
    pid: u32,
    grace: Duration,
    signal: ProcessSignal,
    /// The shells that would ignore the signal, and the programs that they wait for.
    shells: Vec<u32>,
    programs: Vec<u32>,
}

/// A failure is ignored, because dockerd then stops the container in its own way.
pub(crate) async fn stop_servers(scope: Scope, context: &FixContext<'_>) {
    // A request would start a stopped engine through its socket.
    if context.system.engine_pid().is_none() {
        return;
    }
    // Swarm replaces a quick task while a slow one is still saving, so the second round finds new ones.
    for _ in 0..2 {
        let Ok(servers) = find_servers(scope, context).await else {
            return;
        };
        if servers.is_empty() {
            return;
        }
        join_all(servers.iter().map(|server| server.stop(context))).await;
    }
}

async fn find_servers(scope: Scope, context: &FixContext<'_>) -> Result<Vec<Server>> {
    let listed = context.get("/containers/json").await?;
    let database = read_task_database(context).await.unwrap_or_default();
    let processes = Process::all(context);

    let mut servers = Vec::new();
    for container in items(&listed) {
        let task = container["Labels"]["com.docker.swarm.task.id"].as_str();
        if task.is_none() && scope == Scope::Tasks {
            continue;
        }
        let path = format!("/containers/{}", path_segment(text(&container["Id"]))?);
        let Some(inspected) = context.find(&format!("{path}/json")).await? else {
            continue;
        };
        let Some(pid) = inspected["State"]["Pid"]
            .as_u64()
            .and_then(|pid| pid.try_into().ok())
        else {
            continue;
        };

        let of_task = task.and_then(|task| stop_grace_seconds(task, &database));
        let seconds = of_task.or(inspected["Config"]["StopTimeout"].as_u64());
        let mut server = Server {
            path,
            pid,
            grace: seconds
                .map_or(DEFAULT_GRACE, Duration::from_secs)
                .min(MAX_GRACE),
            signal: stop_signal(&inspected),
            shells: Vec::new(),
            programs: Vec::new(),
        };
        server.add_process(pid, &processes, context);

        let is_behind_shell = !server.shells.is_empty() && !server.programs.is_empty();
        if !is_behind_shell {
            (server.shells, server.programs) = Default::default();
        }
        if is_behind_shell || (task.is_some() && server.grace > DEFAULT_GRACE) {
            servers.push(server);
        }
    }
    Ok(servers)
}

/// The engine accepts `15`, `TERM` and `SIGTERM`.
fn stop_signal(container: &Value) -> ProcessSignal {
    let name = text(&container["Config"]["StopSignal"]).to_uppercase();
    let signal = match name.parse::<i32>() {
        Ok(number) => number.try_into(),
        Err(_) => format!("SIG{}", name.trim_start_matches("SIG")).parse(),
    };
    signal.unwrap_or(ProcessSignal::SIGTERM)
}

impl Server {
    fn add_process(&mut self, pid: u32, all: &[Process], context: &FixContext<'_>) {
        let Some(process) = all.iter().find(|process| process.pid == pid) else {
            return;
        };
        let command = read_proc(pid, "cmdline", context);
        let program = command.split('\0').next().unwrap_or_default();
        let program = program.rsplit('/').next().unwrap_or_default();

        if SHELLS.contains(&program) && !process.catches(self.signal) {
            self.shells.push(pid);
        } else if !INITS.contains(&program) {
            return self.programs.push(pid);
        }
        for child in all.iter().filter(|child| child.parent == pid) {
            self.add_process(child.pid, all, context);
        }
    }

    async fn stop(&self, context: &FixContext<'_>) {
        let deadline = context.system.uptime() + self.grace;
        // A shell would go on with its next command as soon as the program has ended.
        for &shell in &self.shells {
            let _ = context.system.signal(shell, ProcessSignal::SIGSTOP);
        }

        // The engine kills the container after that time, even if the doctor does not get that far.
        let request = format!("{}/stop?t={}", self.path, self.grace.as_secs());
        let stopping = context.change(Method::POST, &request, &Value::Null);
        let _ = join(stopping, self.stop_programs(deadline, context)).await;
        // The request may time out before a long grace period ends.
        wait_for_end(&[self.pid], deadline, context).await;
    }

    async fn stop_programs(&self, deadline: Duration, context: &FixContext<'_>) {
        if self.programs.is_empty() {
            return;
        }
        for &program in &self.programs {
            let _ = context.system.signal(program, self.signal);
        }
        wait_for_end(&self.programs, deadline, context).await;
        let request = format!("{}/kill", self.path);
        let _ = context.change(Method::POST, &request, &Value::Null).await;
    }
}

async fn wait_for_end(pids: &[u32], deadline: Duration, context: &FixContext<'_>) {
    let runs = |pid: &u32| Process::read(*pid, context).is_some();
    while pids.iter().any(runs) && context.system.uptime() < deadline {
        context.system.sleep(POLL_INTERVAL).await;
    }
}

struct Process {
    pid: u32,
    parent: u32,
    /// One bit for each signal that has a handler.
    caught_signals: u64,
}

impl Process {
    fn all(context: &FixContext<'_>) -> Vec<Self> {
        let names = context.system.list(Path::new("/proc")).unwrap_or_default();
        let pids = names.iter().filter_map(|name| name.parse().ok());
        pids.filter_map(|pid| Self::read(pid, context)).collect()
    }

    /// `None` for a process that has ended, and for a zombie.
    fn read(pid: u32, context: &FixContext<'_>) -> Option<Self> {
        let status = read_proc(pid, "status", context);
        let field = |name| {
            Some(
                status
                    .lines()
                    .find_map(|line| line.strip_prefix(name))?
                    .trim(),
            )
        };
        if field("State:")?.starts_with('Z') {
            return None;
        }
        Some(Self {
            pid,
            parent: field("PPid:")?.parse().ok()?,
            caught_signals: u64::from_str_radix(field("SigCgt:")?, 16).ok()?,
        })
    }

    fn catches(&self, signal: ProcessSignal) -> bool {
        self.caught_signals & (1 << (signal as i32 - 1)) != 0
    }
}

fn read_proc(pid: u32, file: &str, context: &FixContext<'_>) -> String {
    let content = context
        .system
        .read(Path::new(&format!("/proc/{pid}/{file}")));
    String::from_utf8_lossy(&content.ok().flatten().unwrap_or_default()).into_owned()
}
