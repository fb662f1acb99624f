use std::net::IpAddr;
use swarm_facts::host::{Address, Opening, ZoneOpenings};
use swarm_facts::swarm::{GOSSIP_PORT, LocalState, MANAGER_PORT};
use swarm_facts::{Host, peers_of};
use swarm_model::phrase::{join_names, joined};
use swarm_model::{CheckContext, CheckResult, Evidence, Findings, Flow, shell_quote};

check! {
    /// firewalld allows a port of the swarm only until its next reload.
    ///
    /// ## Why it matters
    /// `firewall-cmd --add-port` without `--permanent` changes only the running firewall. The node works until a reboot or
    /// `firewall-cmd --reload`, and is then cut off from the swarm.
    ///
    /// ## How to fix it
    /// Repeat the command with `--permanent`. That needs no reload.
    ///
    /// ## When it is wrong
    /// A script may open the ports at each boot. The check compares the ports, the service `docker-swarm`, the rich rules and
    /// the sources of each zone in use. It does not know other services or policies that may allow the same ports.
    ///
    /// Source: firewall-cmd(1), "Permanent Options".
    "host/firewalld-not-permanent": Warning, "firewalld will close a port of the swarm at its next reload";
    healthy "firewalld keeps the ports of the swarm open after a reload";
    needs Firewall, Info, Overlays, SwarmState, Nodes, Networks, Interfaces;
    for each Host: run
}

/// firewalld's own definition of all ports of a swarm.
const SWARM_SERVICE: &str = "docker-swarm";

fn run(host: &Host, ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let firewalld = host.firewalld.get()?;
    let swarm = &host.info.get()?.swarm;
    if swarm.state == LocalState::Inactive {
        return Ok(());
    }
    if firewalld.openings.is_empty() {
        return Err(firewalld.not_applicable("the ports of its zones were not recorded"));
    }

    let mut needed = vec![
        Flow::tcp(GOSSIP_PORT),
        Flow::udp(GOSSIP_PORT),
        Flow::udp(host.data_path_port()),
    ];
    if swarm.control_available {
        needed.insert(0, Flow::tcp(MANAGER_PORT));
    }

    let nodes = Vec::from_iter(peers_of(ctx.snapshot).iter().map(|peer| peer.addr));
    for openings in &firewalld.openings {
        let zone = &openings.zone;
        let mut lost = Vec::new();
        let mut options = Vec::new();
        for &flow in &needed {
            let unsaved = unsaved_options(flow, openings, &firewalld.openings, &nodes);
            lost.extend((!unsaved.is_empty()).then_some(flow));
            for option in unsaved {
                if !options.contains(&option) {
                    options.push(option);
                }
            }
        }
        if lost.is_empty() {
            continue;
        }

        let summary = headline!(
            "firewalld on {} will close {} at its next reload or reboot, because --permanent was left out",
            host.name,
            join_names(&lost)
        );
        let shown = format!("only in the running zone {zone}: {}", joined(&options));
        // firewall-cmd takes only one kind of option at a time.
        options.sort();
        let kind = |option: &str| option.split('=').next().map(str::to_owned);
        let commands = options.chunk_by(|a, b| kind(a) == kind(b)).map(|options| {
            format!(
                "firewall-cmd --permanent --zone={} {}",
                shell_quote(zone),
                options.join(" ")
            )
        });
        let finding = out.report(host, summary, Evidence::value(firewalld, shown));
        finding.flows = lost;
        finding
            .of_object(zone)
            .remedy(remedy!("host/save-firewalld-ports", host).with_commands(commands));
    }
    Ok(())
}

/// The options of `firewall-cmd` that a zone has got without `--permanent`, and on which this traffic of the `nodes` depends.
fn unsaved_options(
    flow: Flow,
    zone: &ZoneOpenings,
    all: &[ZoneOpenings],
    nodes: &[IpAddr],
) -> Vec<String> {
    let stays_open = |zone: &ZoneOpenings| {
        zone.accepts_all || zone.permanent.iter().any(|opening| allows(opening, flow))
    };
    let openings = zone.runtime.iter().filter(|opening| allows(opening, flow));
    let is_open = zone.accepts_all || openings.clone().next().is_some();
    let mut options = Vec::from_iter(openings.filter(|_| !stays_open(zone)).map(as_option));

    // Without its source, a node falls to another zone.
    let mut others = all.iter().filter(|other| other.zone != zone.zone);
    if is_open && !others.any(stays_open) {
        let has_node = |source: &&String| match source.parse::<Address>() {
            Ok(subnet) => nodes.iter().any(|node| subnet.covers(*node)),
            Err(_) => source.parse().is_ok_and(|addr| nodes.contains(&addr)),
        };
        let sources = zone.unsaved_sources.iter().filter(has_node);
        // `--add-source` fails if the saved settings have the source in another zone.
        options.extend(sources.map(|source| format!("--change-source={}", shell_quote(source))));
    }
    options
}

fn allows(opening: &Opening, flow: Flow) -> bool {
    let covers = |ports: &str, protocol: &str| {
        let (first, last) = ports.split_once('-').unwrap_or((ports, ports));
        let range = first.parse().ok().zip(last.parse().ok());
        protocol == flow.protocol.to_string()
            && range.is_some_and(|(first, last): (u16, u16)| (first..=last).contains(&flow.port))
    };
    match opening {
        Opening::Port(port) => port
            .split_once('/')
            .is_some_and(|(ports, protocol)| covers(ports, protocol)),
        Opening::Service(name) => name == SWARM_SERVICE,
        Opening::RichRule(rule) => {
            let value = |key: &str| Some(rule.split_once(key)?.1.split_once('"')?.0);
            let is_for_flow = match (value(" port=\""), value("service name=\"")) {
                (Some(ports), _) => covers(ports, value(" protocol=\"").unwrap_or_default()),
                (None, Some(service)) => service == SWARM_SERVICE,
                // A rule without a port, a service or a protocol accepts all traffic of its source.
                (None, None) => !rule.contains(" protocol ") && !rule.contains(" icmp"),
            };
            is_for_flow && rule.split(' ').any(|word| word == "accept")
        }
    }
}

fn as_option(opening: &Opening) -> String {
    match opening {
        Opening::Port(port) => format!("--add-port={}", shell_quote(port)),
        Opening::Service(name) => format!("--add-service={}", shell_quote(name)),
        Opening::RichRule(rule) => format!("--add-rich-rule={}", shell_quote(rule)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_source_matters_if_it_has_a_node_and_no_other_zone_has_the_port() {
        let options = |source: &str, saved_port: &str| {
            let trusted = ZoneOpenings {
                zone: "trusted".into(),
                accepts_all: true,
                unsaved_sources: vec![source.into()],
                ..ZoneOpenings::default()
            };
            let public = ZoneOpenings {
                zone: "public".into(),
                permanent: vec![Opening::Port(saved_port.into())],
                ..ZoneOpenings::default()
            };
            let zones = [trusted, public];
            unsaved_options(Flow::udp(7946), &zones[0], &zones, &[[192, 0, 2, 2].into()])
        };
        assert_eq!(
            options("192.0.2.2", "22/tcp"),
            ["--change-source=192.0.2.2"]
        );
        assert_eq!(
            options("192.0.2.0/24", "22/tcp"),
            ["--change-source=192.0.2.0/24"]
        );
        assert!(options("198.51.100.0/24", "22/tcp").is_empty());
        assert!(options("192.0.2.2", "7946/udp").is_empty());
    }

    #[test]
    fn a_range_a_service_and_a_rich_rule_each_open_a_port() {
        let rule = |text: &str| {
            Opening::RichRule(format!(
                r#"rule family="ipv4" source address="192.0.2.0/24" {text}"#
            ))
        };
        for (opening, is_open) in [
            (Opening::Port("7000-8000/udp".into()), true),
            (Opening::Port("7946/tcp".into()), false),
            (Opening::Service(SWARM_SERVICE.into()), true),
            (Opening::Service("ssh".into()), false),
            (rule(r#"port port="7946" protocol="udp" accept"#), true),
            (rule(r#"port port="7946" protocol="udp" drop"#), false),
            (rule(r#"protocol value="esp" accept"#), false),
            (rule("accept"), true),
        ] {
            assert_eq!(allows(&opening, Flow::udp(7946)), is_open, "{opening:?}");
        }
    }
}
