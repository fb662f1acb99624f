use super::kernel_log::recent_kernel_lines;
use std::collections::BTreeMap;
use swarm_facts::log::Line;
use swarm_facts::{Host, SignedDuration};
use swarm_model::{CheckContext, CheckResult, Evidence, Findings};

check! {
    /// An NFS server whose shares this node has mounted does not answer.
    ///
    /// ## Why it matters
    /// Every process that reads or writes on the share waits in the kernel, without a time limit. Tasks with the volume hang and
    /// cannot be stopped. dockerd waits, too, when it mounts, measures or removes such a volume: then `docker ps` does not answer,
    /// and the node becomes Down.
    ///
    /// ## How to fix it
    /// Bring back the server or the network path to it, and the processes will continue by themselves. If the server does
    /// not return, unmount the share with `umount -f -l`, and restart the engine.
    ///
    /// ## When it is wrong
    /// The share may have been unmounted in the meantime. A server that answered again is not reported.
    ///
    /// Source: Linux `net/sunrpc/clnt.c` ("not responding", "OK"); nfs(5), option `hard`.
    "host/nfs-server-unreachable": Error, "an NFS server does not answer this node";
    healthy "no NFS server is reported as unreachable";
    needs EngineLog;
    explains DiskIo;
    it measures;
    for each Host: run
}

/// How long a kernel log line counts as current.
const MAX_LINE_AGE: SignedDuration = SignedDuration::from_hours(2);

fn run(host: &Host, ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let log = host.log.get()?;

    // The newest line of a server decides.
    let mut newest: BTreeMap<&str, (&Line, bool)> = BTreeMap::new();
    for line in recent_kernel_lines(log, ctx, MAX_LINE_AGE) {
        if let Some((server, answers)) = parse_server_state(&line.message) {
            newest.entry(server).or_insert((line, answers));
        }
    }

    for (server, (line, answers)) in newest {
        if answers {
            continue;
        }

        let node = &host.name;
        let summary = headline!(
            "processes that use NFS shares hang because the NFS server {server} does not answer {}",
            node
        );
        out.report(host, summary, Evidence::log(log, line))
            .remedy(remedy!("host/restore-nfs-server", host, server));
    }
    Ok(())
}

/// The server that a line of the NFS client is about, and whether it answers.
fn parse_server_state(message: &str) -> Option<(&str, bool)> {
    let (_, rest) = message.split_once("nfs: server ")?;
    let (server, state) = rest.split_once(' ')?;
    if state.starts_with("not responding") {
        Some((server, false))
    } else {
        state.starts_with("OK").then_some((server, true))
    }
}
