use swarm_facts::Host;
use swarm_facts::link::{Attempt, Outcome, Probe};
use swarm_facts::swarm::{LocalState, Node};
use swarm_model::{CheckContext, CheckResult, Confidence, Evidence, Findings, Severity, Subject};

check! {
    /// The engine of this swarm node runs in an environment that does not support overlay networks, or only in part.
    ///
    /// ## Why it matters
    /// - Rootless mode does not support overlay networks.
    /// - Docker Desktop and WSL 2 run the engine in a hidden VM: other nodes cannot reach its address, so gossip and overlay traffic
    ///   fail.
    /// - With `userns-remap` the engine cannot set up overlay networks of some versions between nodes.
    /// - In an LXC or OpenVZ container the engine needs kernel modules and settings of the outer host.
    /// - Podman answers the Docker API where `podman-docker` is installed, and has no swarm mode.
    /// - The snap of Docker reads only files below the home directories: bind mounts of other paths are missing on this node.
    ///
    /// The node joins and is Ready in each of them.
    ///
    /// ## How to fix it
    /// Run the engine as root on a Linux host or in a VM. For LXC: load `ip_vs`, `ip_vs_rr`, `vxlan`, `overlay`, `br_netfilter` and
    /// `xt_ipvs` on the outer host, and enable nesting.
    ///
    /// ## When it is wrong
    /// On a single node that is used for development. An LXC container with all modules loaded can work; the severity is info.
    ///
    /// Source: Docker docs "Rootless mode", section "Known limitations", and "Getting started with Swarm mode"; moby#26106, lxc#4278;
    /// canonical/docker-snap, README.
    "host/unsupported-environment": Warning, "the engine runs in an environment that does not support swarm fully";
    healthy "the engine runs in an environment that supports swarm";
    needs Info, OsRelease, Nodes, Probes, Version;
    explains GossipPort, DataPort;
    it infers;
    for each Host: run
}

/// Members whose engine runs in Docker Desktop, as a manager lists them.
fn desktop_members(host: &Host, ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let (nodes, probes) = (ctx.snapshot.nodes.get()?, host.probes.get()?);
    let first = ctx
        .snapshot
        .hosts
        .first()
        .is_some_and(|first| first.name == host.name);
    let examined = |node: &Node| ctx.snapshot.hosts.iter().any(|host| host.name == node.name);
    let open = |probe: &Probe| {
        matches!(probe.attempt, Attempt::Connect { .. }) && probe.outcome == Outcome::Open
    };
    let answers = |node: &Node| {
        probes
            .iter()
            .any(|probe| probe.peer.node_id.as_ref() == Some(&node.id) && open(probe))
    };
    // The VM has this hostname on every computer, and nothing listens on the swarm ports of the computer itself.
    let is_desktop =
        |node: &&Node| node.name.as_str() == "docker-desktop" && !examined(node) && !answers(node);
    if first && nodes.len() > 1 {
        for node in nodes.iter().filter(is_desktop) {
            let summary = format!(
                "overlay networks do not reach {} because its engine runs in the VM of Docker Desktop, which other nodes cannot reach",
                node.name
            );
            let shown = format!("{}: Description.Hostname: {}", node.id, node.name);
            out.report(node, summary, Evidence::value(nodes, shown))
                .severity(Severity::Error)
                .remedy(remedy!(
                    "host/replace-desktop-member",
                    host,
                    node = node.name,
                    id = node.id
                ));
        }
    }
    Ok(())
}

/// Podman at the socket of the engine, which is in no swarm.
fn podman(host: &Host, out: &mut Findings<'_>) -> CheckResult {
    let version = host.version.get()?;
    if !version.program.starts_with("Podman") {
        return Ok(());
    }
    let summary = format!(
        "Podman {} answers on {} instead of dockerd, and has no swarm mode",
        version.engine, host.name
    );
    let first = Evidence::value(version, format!("Components: {}", version.program));
    out.report(host, summary, first)
        .severity(Severity::Error)
        .remedy(remedy!("host/replace-podman", host));
    Ok(())
}

fn run(host: &Host, ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let info = host.info.get()?;
    if info.swarm.state != LocalState::Active {
        return podman(host, out);
    }
    // A worker has no node list.
    if let Err(gap) = desktop_members(host, ctx, out)
        && gap.why.is_inconclusive()
    {
        out.inconclusive(Subject::Cluster, gap);
    }
    // A swarm of one node needs nothing between nodes.
    let alone = info.swarm.control_available && info.swarm.node_count == 1;
    let has = |option: &str| {
        info.security_options
            .iter()
            .any(|one| one == option || one.starts_with(&format!("{option},")))
    };
    let subject = || Subject::Node(host.name.clone());
    let move_engine = || remedy!("host/move-engine", host);
    if has("name=rootless") {
        let summary = format!(
            "dockerd on {} runs in rootless mode, which does not support overlay networks",
            host.name
        );
        let finding = out.report(
            subject(),
            summary,
            Evidence::value(info, "SecurityOptions: name=rootless"),
        );
        finding
            .severity(if alone {
                Severity::Warning
            } else {
                Severity::Error
            })
            .remedy(move_engine());
        return Ok(());
    }
    let os = host.os.get()?;
    let desktop = info.operating_system == "Docker Desktop";
    if !alone && (desktop || os.kernel.contains("microsoft")) {
        let name = if desktop { "Docker Desktop" } else { "WSL 2" };
        let summary = format!(
            "overlay networks do not work between nodes because dockerd on {} runs in the VM of {name}, which other nodes cannot reach",
            host.name
        );
        let first = if desktop {
            Evidence::value(info, "OperatingSystem: Docker Desktop")
        } else {
            Evidence::value(os, format!("kernel {}", os.kernel))
        };
        let severity = if desktop {
            Severity::Error
        } else {
            Severity::Warning
        };
        out.report(subject(), summary, first)
            .severity(severity)
            .remedy(move_engine());
    } else if !alone && has("name=userns") {
        let summary = format!(
            "overlay networks may not work between nodes because dockerd on {} runs with userns-remap",
            host.name
        );
        out.report(
            subject(),
            summary,
            Evidence::value(info, "SecurityOptions: name=userns"),
        )
        .severity(Severity::Info)
        .confidence(Confidence::Low)
        .remedy(remedy!("host/test-overlay-networks", host));
    } else if let Some(kind) = os
        .container
        .as_deref()
        .filter(|kind| ["lxc", "lxc-libvirt", "openvz"].contains(kind))
    {
        let summary = format!(
            "dockerd on {} runs in an {kind} container, so the container's host must provide kernel modules and settings",
            host.name
        );
        out.report(
            subject(),
            summary,
            Evidence::value(os, format!("container={kind}")),
        )
        .severity(Severity::Info)
        .remedy(remedy!("host/provide-kernel-modules", host));
    } else if !alone && info.is_snap() {
        let summary = format!(
            "tasks cannot mount host paths outside the home directories because dockerd on {} is a snap",
            host.name
        );
        out.report(
            subject(),
            summary,
            Evidence::value(info, format!("DockerRootDir: {}", info.data_root)),
        )
        .severity(Severity::Info)
        .remedy(remedy!("host/replace-snap", host));
    }
    Ok(())
}
