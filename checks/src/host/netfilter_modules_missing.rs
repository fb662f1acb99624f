use super::kernel_log::{contains, line_shows};
use super::packages::missing_module_steps;
use swarm_catalogue::ErrorClass;
use swarm_facts::Host;
use swarm_facts::log::{Line, Program};
use swarm_model::{CheckContext, CheckResult, Evidence, Findings, Step};

check! {
    /// dockerd cannot create its firewall rules because the kernel lacks a netfilter module.
    ///
    /// ## Why it matters
    /// Without its iptables rules dockerd exits during its start, or cannot create the bridge of a network. Distributions move
    /// modules into extra packages (`xt_addrtype` on RHEL 10), build kernels without the legacy `ip_tables`, or without
    /// `nf_tables`.
    ///
    /// ## How to fix it
    /// Install the package with the remaining kernel modules. When the kernel has only one of the two iptables backends, select
    /// the other one with `update-alternatives --config iptables`. Then start the engine.
    ///
    /// ## When it is wrong
    /// The log lines may be older than your fix. Lines from before the engine's last successful start are ignored.
    ///
    /// Source: docker/docker-ce-packaging#1340, docker/for-linux#1559; iptables `libxtables/xtables.c`.
    "host/netfilter-modules-missing": Error, "dockerd cannot create firewall rules: a netfilter module is missing";
    healthy "the kernel has the netfilter modules that dockerd needs";
    needs EngineLog, EngineProcess, OsRelease;
    shows Netfilter;
    it measures;
    for each Host: run
}

/// For each backend of iptables: the log message that says it is missing, its kernel module, and the iptables program of
/// the other backend.
const BACKENDS: [(ErrorClass, &str, &str); 2] = [
    (
        ErrorClass::NoLegacyTables,
        "ip_tables",
        "/usr/sbin/iptables-nft",
    ),
    (
        ErrorClass::NoNftables,
        "nf_tables",
        "/usr/sbin/iptables-legacy",
    ),
];

struct MissingModule<'a> {
    line: &'a Line,
    module: String,
    /// The iptables program to switch to, if a whole backend is missing.
    other_backend: Option<&'static str>,
}

fn run(host: &Host, _: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let log = host.log.get()?;
    let engine = host.engine.get()?;

    let lines = since_successful_start(&log.lines);
    let found = lines
        .iter()
        .rev()
        .filter(|line| line.program != Program::Kernel)
        .find_map(parse_missing_module);
    let Some(MissingModule {
        line,
        module,
        other_backend,
    }) = found
    else {
        return Ok(());
    };
    // Only engine 28.0.0 needs the ipset docker-ext-bridges. If dockerd exits for lack of it, `engine/unreachable`
    // recommends an upgrade instead.
    if contains(line, "docker-ext-bridges") && engine.running().is_none() {
        return Ok(());
    }

    // If only one table is missing, such as `nat`, its own module is named (`iptable_nat`) instead of `ip_tables`.
    let lacks_ip_tables = lines
        .iter()
        .any(|line| contains(line, "Module ip_tables not found"));
    let module = if lacks_ip_tables {
        module
    } else {
        table_module(line).unwrap_or(module)
    };
    let effect = if engine.running().is_some() {
        "dockerd cannot create firewall rules for its networks"
    } else {
        "dockerd exits when it creates its firewall rules"
    };
    let summary = format!("{effect} because kernel module {module} is not available");

    // The package to install depends on the distribution, so that must be known.
    host.os.get()?;
    let mut steps = missing_module_steps(host, &module);
    if let Some(program) = other_backend {
        steps.push(step!(
            "host/switch-iptables-backend",
            host,
            shell_program = program
        ));
    }
    steps.push(Step::start_engine(host.name.clone()));
    out.report(host, summary, Evidence::log(log, line))
        .remedy(remedy!("host/install-netfilter-module", host, module).then(steps));
    Ok(())
}

/// Earlier errors are over, because an engine that has finished starting has its rules.
fn since_successful_start(lines: &[Line]) -> &[Line] {
    let start = lines.iter().rposition(|line| {
        line.message
            .starts_with("Daemon has completed initialization")
    });
    match start {
        Some(index) => &lines[index + 1..],
        None => lines,
    }
}

fn parse_missing_module(line: &Line) -> Option<MissingModule<'_>> {
    for (kind, module, program) in BACKENDS {
        if line_shows(line, kind) {
            return Some(MissingModule {
                line,
                module: module.to_owned(),
                other_backend: Some(program),
            });
        }
    }
    Some(MissingModule {
        line,
        module: extension_module(line)?,
        other_backend: None,
    })
}

/// Each legacy table has a separate module, which may be missing while `ip_tables` is loaded.
fn table_module(line: &Line) -> Option<String> {
    ["filter", "nat", "mangle", "raw"]
        .into_iter()
        .find(|table| {
            contains(
                line,
                &format!("iptables table `{table}': Table does not exist"),
            )
        })
        .map(|table| format!("iptable_{table}"))
}

/// The module of an iptables extension that the kernel does not have:
/// `Extension addrtype revision 0 not supported, missing kernel module?`
fn extension_module(line: &Line) -> Option<String> {
    let texts = std::iter::once(&line.message).chain(line.fields.get("error"));
    texts
        .filter(|text| text.contains(" revision 0 "))
        .find_map(|text| parse_extension_module(text))
}

fn parse_extension_module(text: &str) -> Option<String> {
    let (before, _) = text.split_once(" revision 0 not supported, missing kernel module")?;
    let name = before.rsplit("Extension ").next()?.trim();
    // The match `ipvs` is a part of IPVS: host/ipvs-incomplete reports it.
    let is_reportable =
        !matches!(name, "" | "ipvs") && name.chars().all(|char| char.is_ascii_alphanumeric());
    is_reportable.then(|| format!("xt_{name}"))
}
