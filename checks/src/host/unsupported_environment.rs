use swarm_facts::engine::Info;
use swarm_facts::link::{Attempt, Outcome, Probe};
use swarm_facts::swarm::{LocalState, Node};
use swarm_facts::{Host, Sourced};
use swarm_model::{
    CheckContext, CheckResult, Confidence, Evidence, Finding, Findings, Severity, Subject,
};

check! {
    /// The engine of this swarm node runs in an environment that does not support overlay networks, or only in part.
    ///
    /// ## Why it matters
    /// - Rootless mode does not support overlay networks.
    /// - Docker Desktop and WSL 2 run the engine in a hidden VM: other nodes cannot reach its address, so gossip and overlay traffic
    ///   fail.
    /// - With `userns-remap` the engine cannot set up overlay networks of some versions between nodes.
    /// - In an LXC or OpenVZ container the engine needs kernel modules and settings of the outer host.
    /// - Podman answers the Docker API if `podman-docker` is installed, and has no swarm mode.
    /// - The snap of Docker reads only files below the home directories: bind mounts of other paths are missing on this node.
    ///
    /// In each of these environments, the node joins and is Ready.
    ///
    /// ## How to fix it
    /// Run the engine as root on a Linux host or in a VM. For LXC: load `ip_vs`, `ip_vs_rr`, `vxlan`, `overlay`, `br_netfilter` and
    /// `xt_ipvs` on the outer host, and enable nesting.
    ///
    /// ## When it is wrong
    /// You can ignore this finding on a single node that is used for development. An LXC container with all modules loaded
    /// can work; the severity is info.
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

/// Reports members in the node list whose engine runs in Docker Desktop.
fn report_desktop_members(
    host: &Host,
    ctx: &CheckContext<'_>,
    out: &mut Findings<'_>,
) -> CheckResult {
    let nodes = ctx.snapshot.nodes.get()?;
    let probes = host.probes.get()?;

    // All hosts share the node list, so only the first one reports it.
    let is_first_host = ctx
        .snapshot
        .hosts
        .first()
        .is_some_and(|first| first.name == host.name);
    // A swarm of one node has no traffic between nodes.
    let is_single_node = nodes.len() <= 1;
    if !is_first_host || is_single_node {
        return Ok(());
    }

    for node in nodes.iter() {
        // The VM of Docker Desktop always has this hostname, and the computer that runs it has no swarm port open.
        let is_desktop = node.name.as_str() == "docker-desktop" && !has_open_port(node, probes);
        // A node that was examined itself is covered by `report_own_environment`.
        if is_desktop && !was_examined(node, ctx) {
            let summary = headline!(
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

fn was_examined(node: &Node, ctx: &CheckContext<'_>) -> bool {
    ctx.snapshot.hosts.iter().any(|host| host.name == node.name)
}

fn has_open_port(node: &Node, probes: &[Probe]) -> bool {
    probes
        .iter()
        .filter(|probe| probe.peer.node_id.as_ref() == Some(&node.id))
        .any(|probe| {
            matches!(probe.attempt, Attempt::Connect { .. }) && probe.outcome == Outcome::Open
        })
}

/// Options may have further fields after a comma, as in `name=seccomp,profile=builtin`.
fn has_option(options: &[String], option: &str) -> bool {
    options
        .iter()
        .any(|listed| listed == option || listed.starts_with(&format!("{option},")))
}

/// Reports Podman if it answers on the engine's socket.
fn report_podman(host: &Host, out: &mut Findings<'_>) -> CheckResult {
    let version = host.version.get()?;
    if !version.program.starts_with("Podman") {
        return Ok(());
    }

    let summary = headline!(
        "Podman {} answers on {} instead of dockerd, and has no swarm mode",
        version.engine,
        host.name
    );
    let evidence = Evidence::value(version, format!("Components: {}", version.program));
    out.report(host, summary, evidence)
        .severity(Severity::Error)
        .remedy(remedy!("host/replace-podman", host));
    Ok(())
}

fn run(host: &Host, ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let info = host.info.get()?;
    if info.swarm.state != LocalState::Active {
        // Podman has no swarm mode, so it can only be found outside a swarm.
        return report_podman(host, out);
    }

    // A worker has no node list, so a missing fact must not stop the check of this host's own environment.
    if let Err(gap) = report_desktop_members(host, ctx, out)
        && gap.why.is_inconclusive()
    {
        out.inconclusive(Subject::Cluster, gap);
    }
    report_own_environment(host, out)
}

fn report_own_environment(host: &Host, out: &mut Findings<'_>) -> CheckResult {
    let info = host.info.get()?;
    // A swarm of one node has no traffic between nodes, so most limits do not matter.
    let is_only_node = info.swarm.control_available && info.swarm.node_count == 1;

    if has_option(&info.security_options, "name=rootless") {
        let severity = if is_only_node {
            Severity::Warning
        } else {
            Severity::Error
        };
        report_rootless(host, info, out).severity(severity);
        return Ok(());
    }

    let os = host.os.get()?;
    if !is_only_node && info.operating_system == "Docker Desktop" {
        let evidence = Evidence::value(info, "OperatingSystem: Docker Desktop");
        report_hidden_vm(host, "Docker Desktop", evidence, out).severity(Severity::Error);
    } else if !is_only_node && os.kernel.contains("microsoft") {
        let evidence = Evidence::value(os, format!("kernel {}", os.kernel));
        report_hidden_vm(host, "WSL 2", evidence, out).severity(Severity::Warning);
    } else if !is_only_node && has_option(&info.security_options, "name=userns") {
        report_userns(host, info, out);
    } else if let Some(kind) = os
        .container
        .as_deref()
        .filter(|kind| ["lxc", "lxc-libvirt", "openvz"].contains(kind))
    {
        report_system_container(
            host,
            kind,
            Evidence::value(os, format!("container={kind}")),
            out,
        );
    } else if !is_only_node && info.is_snap() {
        report_snap(host, info, out);
    }
    Ok(())
}

fn report_rootless<'f>(
    host: &Host,
    info: &Sourced<Info>,
    out: &'f mut Findings<'_>,
) -> &'f mut Finding {
    let summary = headline!(
        "dockerd on {} runs in rootless mode, which does not support overlay networks",
        host.name
    );
    out.report(
        host,
        summary,
        Evidence::value(info, "SecurityOptions: name=rootless"),
    )
    .remedy(remedy!("host/move-engine", host))
}

fn report_hidden_vm<'f>(
    host: &Host,
    name: &str,
    evidence: Evidence,
    out: &'f mut Findings<'_>,
) -> &'f mut Finding {
    let summary = headline!(
        "overlay networks do not work between nodes because dockerd on {} runs in the VM of {name}, which other nodes cannot reach",
        host.name
    );
    out.report(host, summary, evidence)
        .remedy(remedy!("host/move-engine", host))
}

fn report_userns(host: &Host, info: &Sourced<Info>, out: &mut Findings<'_>) {
    let summary = headline!(
        "overlay networks may not work between nodes because dockerd on {} runs with userns-remap",
        host.name
    );
    out.report(
        host,
        summary,
        Evidence::value(info, "SecurityOptions: name=userns"),
    )
    .severity(Severity::Info)
    .confidence(Confidence::Low)
    .remedy(remedy!("host/test-overlay-networks", host));
}

fn report_system_container(host: &Host, kind: &str, evidence: Evidence, out: &mut Findings<'_>) {
    let summary = headline!(
        "dockerd on {} runs in an {kind} container, so the container's host must provide kernel modules and settings",
        host.name
    );
    out.report(host, summary, evidence)
        .severity(Severity::Info)
        .remedy(remedy!("host/provide-kernel-modules", host));
}

fn report_snap(host: &Host, info: &Sourced<Info>, out: &mut Findings<'_>) {
    let summary = headline!(
        "tasks cannot mount host paths outside the home directories because dockerd on {} is a snap",
        host.name
    );
    out.report(
        host,
        summary,
        Evidence::value(info, format!("DockerRootDir: {}", info.data_root)),
    )
    .severity(Severity::Info)
    .remedy(remedy!("host/replace-snap", host));
}
