use super::{compose, file_and_line, line};
use std::net::IpAddr;
use swarm_catalogue::engine_version::EngineVersion;
use swarm_facts::Host;
use swarm_facts::stack::{Kind, StackResource, WithLine};
use swarm_model::{CheckContext, CheckResult, Confidence, Findings, Severity, Subject};

check! {
    /// The options of a volume are such that no node can mount it.
    ///
    /// ## Why it matters
    /// The engine passes the options of a local volume to the kernel, without the programs `mount.nfs` and `mount.cifs`, which
    /// add what is missing. The kernel needs the IP address of an NFS server in `addr=`. The engine resolves a name there
    /// only for the types `nfs` and `cifs`, and the name in the device of a CIFS share only from 25.0 on. The tasks are
    /// rejected with `failed to mount local volume: ... invalid argument`.
    ///
    /// ## How to fix it
    /// Set `type: nfs`, `o: "addr=SERVER,nfsvers=4"` and `device: ":/PATH"`. Then remove the volume on each node that created
    /// it with the old options: an engine does not change a volume that exists.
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
const OPTIONS: [&str; 4] = ["type", "o", "device", "size"];
/// The first version that resolves the name in the device of a CIFS share.
const RESOLVES_DEVICE: EngineVersion = EngineVersion(25, 0, 0);

/// Why a volume cannot be mounted, and what to write instead.
struct Obstacle {
    line: u32,
    problem: String,
    fix: String,
    certain: bool,
}

fn run(host: &Host, ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let stack = ctx.snapshot.stack.get()?;
    let version = host
        .version
        .get()
        .ok()
        .and_then(|version| EngineVersion::parse(&version.engine));
    for volume in compose(stack)?
        .resources
        .iter()
        .filter(|resource| resource.kind == Kind::Volume && !resource.external)
    {
        if volume
            .driver
            .as_deref()
            .is_some_and(|driver| driver != "local")
        {
            continue;
        }
        let Some(Obstacle {
            line: number,
            problem,
            fix,
            certain,
        }) = obstacle(volume, version)
        else {
            continue;
        };
        let name = &volume.key.value;
        let finding = out.report(
            Subject::Cluster,
            format!("volume {name} cannot be mounted because {problem}"),
            line(stack, number),
        );
        if !certain {
            finding
                .severity(Severity::Warning)
                .confidence(Confidence::Medium);
        }
        finding.remedy(edit!(
            "stack/volume-options",
            &file_and_line(stack, number),
            name,
            fix
        ));
    }
    Ok(())
}

fn obstacle(volume: &StackResource, version: Option<EngineVersion>) -> Option<Obstacle> {
    let option = |name: &str| {
        volume
            .driver_opts
            .get(name)
            .filter(|option| !option.value.is_empty())
    };
    let certain = |line: u32, problem: String, fix: &str| {
        Some(Obstacle {
            line,
            problem,
            fix: fix.into(),
            certain: true,
        })
    };
    if let Some((name, found)) = volume
        .driver_opts
        .iter()
        .find(|(name, _)| !OPTIONS.contains(&name.as_str()))
    {
        let problem = format!("the local driver has no option {name}");
        return certain(
            found.line,
            problem,
            "the local driver takes type, device and o; options of the mount belong into o",
        );
    }
    let (kind, device) = match (option("type"), option("device")) {
        (Some(kind), Some(device)) => (kind, device),
        (Some(found), None) => {
            return certain(
                found.line,
                "it has a type but no device".into(),
                "add device",
            );
        }
        (None, Some(found)) => {
            return certain(found.line, "it has a device but no type".into(), "add type");
        }
        (None, None) => return None,
    };
    let options = option("o");
    let address = options.and_then(|options| address(&options.value));
    let at =
        |options: Option<&WithLine<String>>| options.map_or(device.line, |options| options.line);
    let is_hidden = |text: &str| text.contains("***");
    if matches!(kind.value.as_str(), "nfs" | "nfs4")
        && !device.value.contains(':')
        && !is_hidden(&device.value)
    {
        let problem = format!(
            "the device of an NFS volume must be :/FOLDER, not {}",
            device.value
        );
        return Some(Obstacle {
            line: device.line,
            problem,
            fix: format!("write \":{}\"", device.value),
            certain: true,
        });
    }
    match (kind.value.as_str(), address) {
        ("nfs" | "nfs4", None) if !options.is_some_and(|options| is_hidden(&options.value)) => certain(
            at(options),
            "the kernel takes the address of an NFS server only from addr= in o, which is missing".into(),
            "write addr=SERVER into o",
        ),
        ("nfs4", Some(server)) if server.parse::<IpAddr>().is_err() && !is_hidden(server) => certain(
            at(options),
            format!("the engine resolves the name in addr={server} for the type nfs, but not for nfs4"),
            "set type: nfs and add nfsvers=4 to o, or write an IP address into addr=",
        ),
        ("cifs", None) if version.is_none_or(|version| version < RESOLVES_DEVICE) => {
            let server = device.value.trim_start_matches(['/', '\\']).split(['/', '\\']).next()?;
            (server.parse::<IpAddr>().is_err() && !is_hidden(server)).then(|| Obstacle {
                line: device.line,
                problem: format!(
                    "engines before 25.0 do not resolve {server}, the server in the device of a CIFS share"
                ),
                fix: format!("write the IP address of {server} into device"),
                certain: version.is_some(),
            })
        }
        _ => None,
    }
}

/// The value of `addr` among the options of a mount.
fn address(options: &str) -> Option<&str> {
    options
        .split(',')
        .find_map(|option| option.trim().strip_prefix("addr="))
        .filter(|address| !address.is_empty())
}
