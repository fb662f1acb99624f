use swarm_facts::join_progress::since_start;
use swarm_facts::log::{Line, Log};
use swarm_facts::network::Network;
use swarm_facts::overlay::{EngineNamespaces, VxlanDevice};
use swarm_facts::{Host, SignedDuration, Sourced};
use swarm_model::remedy::shell_quote;
use swarm_model::{
    CheckContext, CheckResult, Confidence, Evidence, Finding, Findings, Severity, Step, freshness,
};

check! {
    /// The engine cannot create an overlay, because another VXLAN device already uses its VNI.
    ///
    /// ## Why it matters
    /// The kernel accepts a VNI once for each UDP port. The VNI may be held by a stale device in the host's network
    /// namespace or in the namespace of a removed network. Another product (flannel, Calico, Proxmox SDN) may also use it
    /// on the same port. The engine then logs `error creating vxlan interface: file exists`, and this node rejects every
    /// task on the network. Tasks on other nodes run.
    ///
    /// ## How to fix it
    /// Delete a stale device, or the stale namespace that contains it; the next task creates the overlay. If the device
    /// belongs to another product, re-create the network, which gives it another VNI, or use another data-path port.
    ///
    /// ## When it is wrong
    /// This finding can be wrong if the device was deleted after the last failed task. The log alone then still shows the
    /// failure for ten minutes.
    ///
    /// Source: moby `libnetwork/drivers/overlay/ov_network.go`, `ov_utils.go`; moby/libnetwork#945; moby#42548.
    "network/vxlan-conflict": Error, "another VXLAN device has the VNI of an overlay";
    healthy "the VNI of every overlay is free for it";
    needs Overlays, Networks, EngineLog, EngineProcess, SwarmState;
    shows Network;
    it measures;
    for each Host: run
}

/// How long a failed task counts. A rejected task is replaced every few seconds.
const MAX_FAILURE_AGE: SignedDuration = freshness::RECENT;

/// Reports each device that holds the VNI of a listed overlay without belonging to it. If there is none, a conflict in the
/// log may still be reported.
fn run(host: &Host, ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let networks = host.networks.get()?;
    let log = host.log.get();
    let logged_conflict = log
        .as_ref()
        .ok()
        .and_then(|log| Some((*log, find_recent_conflict(log, ctx)?)));
    let overlays = host.overlays.get()?;
    let port = host.data_path_port();
    let namespaces = host.engine_namespaces.get().ok();
    // The kernel accepts a VNI once for each UDP port, so a device on another port is no conflict.
    let devices: Vec<&VxlanDevice> = namespaces
        .iter()
        .flat_map(|namespaces| &namespaces.vxlans)
        .filter(|device| device.port == port)
        .collect();

    let mut has_reported = false;
    for network in networks
        .iter()
        .filter(|network| network.driver == "overlay")
    {
        for vni in &network.vnis {
            let foreign = devices
                .iter()
                .find(|device| device.vni == *vni && !device.belongs_to(network));
            let (Some(device), Some(namespaces)) = (foreign, namespaces) else {
                continue;
            };
            let network_error = logged_conflict.filter(|(_, line)| names_subnet_of(line, network));
            if network_error.is_none() && may_be_under_construction(device, network) {
                continue;
            }

            has_reported = true;
            let finding = report_device(host, device, Some(network), namespaces, out);
            let overlay_works = overlays
                .iter()
                .any(|overlay| overlay.id == network.id && overlay.data_plane.is_ok());
            match network_error {
                Some((log, line)) => finding.with(Evidence::log(log, line)),
                // The overlay already exists on this node, so the other device does no harm at present.
                None if overlay_works => finding
                    .severity(Severity::Info)
                    .confidence(Confidence::Medium),
                // Until a task needs the overlay on this node, nothing fails.
                None => finding.severity(Severity::Warning),
            };
        }
    }

    if let Some((log, line)) = logged_conflict
        && !has_reported
    {
        report_unmatched_error(host, line, log, networks, &devices, out);
    }

    // An unreadable log does not prevent a finding, but the check cannot pass without it.
    log?;
    Ok(())
}

/// Handles a logged conflict for which no device with the VNI of a listed overlay was found.
fn report_unmatched_error(
    host: &Host,
    line: &Line,
    log: &Sourced<Log>,
    networks: &Sourced<Vec<Network>>,
    devices: &[&VxlanDevice],
    out: &mut Findings<'_>,
) {
    let Ok(namespaces) = host.engine_namespaces.get() else {
        report_logged_conflict(host, line, networks, log, out);
        return;
    };

    // If the network's VNI is known, `run` has already found that no other device holds it, so the conflict is over.
    if network_of(line, networks).is_some_and(|network| !network.vnis.is_empty()) {
        return;
    }

    // A worker does not list a network that it failed to create, so blame a device that belongs to no listed network.
    let stray = devices
        .iter()
        .find(|device| !networks.iter().any(|network| device.belongs_to(network)));
    if let Some(device) = stray {
        report_device(host, device, None, namespaces, out).with(Evidence::log(log, line));
    }
}

/// Whether the engine may be creating this device for the network right now. It creates a device as `vx-VNI-ID` in the host's
/// namespace, and then moves it to the network's namespace (`libnetwork/drivers/overlay/ov_network.go`, `generateVxlanName`).
fn may_be_under_construction(device: &VxlanDevice, network: &Network) -> bool {
    /// The name ends with at least this many characters from the start of the network's id.
    const MIN_ID_PREFIX_LEN: usize = 5;

    let id = device
        .name
        .strip_prefix("vx-")
        .and_then(|rest| rest.split_once('-'))
        .map(|(_, id)| id);
    let is_in_host_namespace = device.namespace.is_none();
    is_in_host_namespace
        && id.is_some_and(|id| id.len() >= MIN_ID_PREFIX_LEN && network.id.as_str().starts_with(id))
}

/// The last task that failed because a VXLAN device exists, if that is recent.
fn find_recent_conflict<'a>(log: &'a Log, ctx: &CheckContext<'_>) -> Option<&'a Line> {
    let now = log.now(ctx.snapshot.taken).as_second();

    // Only the last failure counts. It may have another reason by now, such as a missing module.
    let line = since_start(log)
        .iter()
        .rfind(|line| error_of(line).contains("error creating vxlan interface: "))?;
    let is_conflict = error_of(line).contains("error creating vxlan interface: file exists");
    let is_recent = line
        .at
        .is_none_or(|at| now - at.as_second() <= MAX_FAILURE_AGE.as_secs());
    (is_conflict && is_recent).then_some(line)
}

fn error_of(line: &Line) -> &str {
    line.fields
        .get("error")
        .map_or(line.message.as_str(), String::as_str)
}

/// Whether the error names a subnet of the network: `subnet sandbox join failed for "10.0.2.0/24"`.
fn names_subnet_of(line: &Line, network: &Network) -> bool {
    network
        .subnets
        .iter()
        .any(|subnet| error_of(line).contains(&format!("\"{subnet}\"")))
}

fn network_of<'a>(line: &Line, networks: &'a [Network]) -> Option<&'a Network> {
    networks
        .iter()
        .find(|network| network.driver == "overlay" && names_subnet_of(line, network))
}

fn report_device<'f>(
    host: &Host,
    device: &VxlanDevice,
    network: Option<&Network>,
    namespaces: &Sourced<EngineNamespaces>,
    out: &'f mut Findings<'_>,
) -> &'f mut Finding {
    let VxlanDevice {
        namespace,
        name,
        vni,
        port,
        ..
    } = device;
    let place = match namespace {
        Some(namespace) => format!("the namespace {namespace}"),
        None => "the host's namespace".to_owned(),
    };
    let of_network = network
        .map(|network| format!(" of the network {}", network.name))
        .unwrap_or_default();
    let summary = headline!(
        "{} cannot create the overlay because VNI {vni}{of_network} is used by the VXLAN device {name} in {place}",
        host.name
    );
    let shown = format!("{name} in {place}: vxlan id {vni} dstport {port}");
    let commands = deletion_commands(host, device);

    let finding = out.report(host, summary, Evidence::value(namespaces, shown));
    if let Some(network) = network {
        finding.also_affects(network);
    }

    let mut remedy = remedy!("network/delete-vxlan-device", host, name).with_commands(commands);
    // The engine sets up the ingress network once, at its start. An unknown network may be the ingress network.
    if network.is_none_or(|network| network.ingress) {
        remedy.steps.push(Step::restart_engine(host));
        remedy.warn("All tasks on this node restart.");
    }
    finding.remedy(remedy)
}

fn deletion_commands(host: &Host, device: &VxlanDevice) -> Vec<String> {
    let name = &device.name;
    let directory = exec_root(host);
    match &device.namespace {
        Some(namespace) => {
            let path = shell_quote(&format!("{directory}/netns/{namespace}"));
            vec![
                format!("nsenter --net={path} ip -d link show type vxlan"),
                format!("nsenter --net={path} ip link delete {}", shell_quote(name)),
            ]
        }
        None => vec![
            format!("ip -d link show {}", shell_quote(name)),
            format!("ip link delete {}", shell_quote(name)),
        ],
    }
}

/// The directory of the engine's namespaces.
fn exec_root(host: &Host) -> String {
    let engine = host.engine.get().ok();
    let flag = engine.and_then(|engine| engine.running()?.flag("exec-root").map(str::to_owned));
    flag.unwrap_or_else(|| "/run/docker".to_owned())
}

/// Reports a conflict from the log alone, if the devices could not be listed.
fn report_logged_conflict(
    host: &Host,
    line: &Line,
    networks: &Sourced<Vec<Network>>,
    log: &Sourced<Log>,
    out: &mut Findings<'_>,
) {
    let network = network_of(line, networks);
    let of_network = network
        .map(|network| format!(" of the network {}", network.name))
        .unwrap_or_default();
    let vni = network.and_then(|network| network.vnis.first());
    let vni = vni
        .map(|vni| format!("VNI {vni}"))
        .unwrap_or_else(|| "the VNI".to_owned());
    let summary = headline!(
        "tasks are rejected (file exists) because {vni}{of_network} is used by another VXLAN device on {}",
        host.name
    );

    let directory = exec_root(host);
    let finding = out.report(host, summary, Evidence::log(log, line));
    if let Some(network) = network {
        finding.also_affects(network);
    }
    finding.remedy(remedy!(
        "network/delete-stale-vxlan",
        host,
        shell_directory = directory
    ));
}
