use super::{file_and_line, parsed_compose, quote_stack_line};
use std::net::IpAddr;
use swarm_catalogue::engine_version::EngineVersion;
use swarm_facts::Host;
use swarm_facts::stack::{Kind, StackResource, WithLine};
use swarm_model::{CheckContext, CheckResult, Confidence, Findings, Severity, Subject};

check! {
    /// No node can mount a volume because of its options.
    ///
    /// ## Why it matters
    /// The engine passes the options of a local volume to the kernel, without the programs `mount.nfs` and `mount.cifs`, which
    /// add what is missing. The kernel needs the IP address of an NFS server in `addr=`. The engine resolves a name there
    /// only for the types `nfs` and `cifs`, and the name in the device of a CIFS share only from 25.0 on. The tasks are
    /// rejected with `failed to mount local volume: ... invalid argument`.
    ///
    /// ## How to fix it
    /// Set `type: nfs`, `o: "addr=SERVER,nfsvers=4"` and `device: ":/PATH"`. Then remove the volume on each node that created
    /// it with the old options, because an engine does not change an existing volume.
    ///
    /// ## When it is wrong
    /// The volume exists on the nodes, with other options.
    ///
    /// Source: moby `volume/local/local_unix.go`; moby#26639, #31365, #46863.
    "stack/volume-unmountable": Error, "no node can mount a volume with the options in the file";
    healthy "the options of every volume can be mounted";
    needs Stack, Version;
    it predicts;
    for each Host: run
}

/// The options that the local driver takes.
const LOCAL_DRIVER_OPTIONS: [&str; 4] = ["type", "o", "device", "size"];
/// The first version that resolves the name in the device of a CIFS share.
const FIRST_VERSION_RESOLVING_DEVICE: EngineVersion = EngineVersion(25, 0, 0);

/// Why a volume cannot be mounted, and what to write instead.
struct Obstacle {
    line: u32,
    problem: String,
    fix: String,
    /// False if the obstacle depends on the version of the engine, and that version is not known.
    certain: bool,
}

impl Obstacle {
    fn certain(line: u32, problem: impl Into<String>, fix: impl Into<String>) -> Self {
        Self {
            line,
            problem: problem.into(),
            fix: fix.into(),
            certain: true,
        }
    }
}

fn run(host: &Host, ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let stack = ctx.snapshot.stack.get()?;
    let version = host
        .version
        .get()
        .ok()
        .and_then(|version| EngineVersion::parse(&version.engine));

    for volume in parsed_compose(stack)?
        .resources
        .iter()
        .filter(|resource| resource.kind == Kind::Volume && !resource.external)
    {
        // A volume plugin has options of its own.
        if volume
            .driver
            .as_deref()
            .is_some_and(|driver| driver != "local")
        {
            continue;
        }
        let Some(Obstacle {
            line,
            problem,
            fix,
            certain,
        }) = find_obstacle(volume, version)
        else {
            continue;
        };

        let name = &volume.key.value;
        let finding = out.report(
            Subject::Cluster,
            format!("volume {name} cannot be mounted because {problem}"),
            quote_stack_line(stack, line),
        );
        if !certain {
            finding
                .severity(Severity::Warning)
                .confidence(Confidence::Medium);
        }
        finding.remedy(edit!(
            "stack/volume-options",
            &file_and_line(stack, line),
            name,
            fix
        ));
    }
    Ok(())
}

fn find_obstacle(volume: &StackResource, version: Option<EngineVersion>) -> Option<Obstacle> {
    for (name, option) in &volume.driver_opts {
        if !LOCAL_DRIVER_OPTIONS.contains(&name.as_str()) {
            return Some(Obstacle::certain(
                option.line,
                format!("the local driver has no option {name}"),
                "the local driver takes type, device and o; options of the mount belong into o",
            ));
        }
    }

    let mount_options = driver_option(volume, "o");
    match (
        driver_option(volume, "type"),
        driver_option(volume, "device"),
    ) {
        (Some(kind), Some(device)) => match kind.value.as_str() {
            "nfs" | "nfs4" => check_nfs(&kind.value, device, mount_options),
            "cifs" => check_cifs(device, mount_options, version),
            _ => None,
        },
        (Some(kind), None) => Some(Obstacle::certain(
            kind.line,
            "it has a type but no device",
            "add device",
        )),
        (None, Some(device)) => Some(Obstacle::certain(
            device.line,
            "it has a device but no type",
            "add type",
        )),
        (None, None) => None,
    }
}

fn driver_option<'a>(volume: &'a StackResource, name: &str) -> Option<&'a WithLine<String>> {
    volume
        .driver_opts
        .get(name)
        .filter(|option| !option.value.is_empty())
}

fn check_nfs(
    kind: &str,
    device: &WithLine<String>,
    options: Option<&WithLine<String>>,
) -> Option<Obstacle> {
    if !device.value.contains(':') && !is_redacted(&device.value) {
        return Some(Obstacle::certain(
            device.line,
            format!(
                "the device of an NFS volume must be :/FOLDER, not {}",
                device.value
            ),
            format!("write \":{}\"", device.value),
        ));
    }

    let line = options.unwrap_or(device).line;
    let options = options.map_or("", |options| &options.value);
    match parse_addr_option(options) {
        None if !is_redacted(options) => Some(Obstacle::certain(
            line,
            "the kernel takes the address of an NFS server only from addr= in o, which is missing",
            "write addr=SERVER into o",
        )),
        Some(server) if kind == "nfs4" && is_host_name(server) => Some(Obstacle::certain(
            line,
            format!(
                "the engine resolves the name in addr={server} for the type nfs, but not for nfs4"
            ),
            "set type: nfs and add nfsvers=4 to o, or write an IP address into addr=",
        )),
        _ => None,
    }
}

fn check_cifs(
    device: &WithLine<String>,
    options: Option<&WithLine<String>>,
    version: Option<EngineVersion>,
) -> Option<Obstacle> {
    // The engine resolves a name in `addr=` in every version, but a name in the device only in newer ones.
    let has_address = options.is_some_and(|options| parse_addr_option(&options.value).is_some());
    let resolves_device = version.is_some_and(|version| version >= FIRST_VERSION_RESOLVING_DEVICE);
    if has_address || resolves_device {
        return None;
    }

    // The device is `//SERVER/SHARE` or `\\SERVER\SHARE`.
    let server = device
        .value
        .trim_start_matches(['/', '\\'])
        .split(['/', '\\'])
        .next()?;
    if !is_host_name(server) {
        return None;
    }
    Some(Obstacle {
        line: device.line,
        problem: format!(
            "engines before 25.0 do not resolve {server}, the server in the device of a CIFS share"
        ),
        fix: format!("write the IP address of {server} into device"),
        certain: version.is_some(),
    })
}

/// A masked secret hides a part of the value, so nothing can be concluded from what the value lacks.
fn is_redacted(text: &str) -> bool {
    text.contains("***")
}

fn is_host_name(server: &str) -> bool {
    server.parse::<IpAddr>().is_err() && !is_redacted(server)
}

/// Returns `192.0.2.7` for the mount options `addr=192.0.2.7,nfsvers=4`.
fn parse_addr_option(options: &str) -> Option<&str> {
    options
        .split(',')
        .find_map(|option| option.trim().strip_prefix("addr="))
        .filter(|address| !address.is_empty())
}
