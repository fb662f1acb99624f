use super::firewall::mesh::{MeshPath, Obstacle};
use std::collections::BTreeSet;
use swarm_catalogue::engine_version::EngineVersion;
use swarm_catalogue::{ErrorClass, has_error};
use swarm_facts::balancer::Sandbox;
use swarm_facts::firewall::Ruleset;
use swarm_facts::host::{Listener, Owner};
use swarm_facts::join_progress::since_start;
use swarm_facts::swarm::LocalState;
use swarm_facts::{Gap, Host};
use swarm_model::engine::ipvs_family::unknown_family;
use swarm_model::firewall::engine_rules::is_engine_rule;
use swarm_model::firewall::rule_owner::{removal_command, render_rule};
use swarm_model::networks::backend::{Balancing, writes_no_rules};
use swarm_model::networks::mesh_ports::ingress_sandbox;
use swarm_model::networks::mesh_ports::{PortInMesh, mesh_ports};
use swarm_model::phrase::{and_more, join_names, joined};
use swarm_model::vitals::InferredFailure;
use swarm_model::{
    CheckContext, CheckResult, Effect, Evidence, Findings, Flow, Remedy, Severity, Step,
};

check! {
    /// This node's firewall rules do not forward a published port to the ingress routing mesh.
    ///
    /// ## Why it matters
    /// For each published port the engine writes a DNAT rule that leads to the ingress sandbox, and a rule that accepts
    /// those packets. Up to 29.7 they are in the chain DOCKER-INGRESS, and later in the chain DOCKER or, with the
    /// nftables backend, in the table docker-bridges. A reload of
    /// firewalld, `iptables -t nat -F` or a script that loads other rules removes them. After a firewalld reload, only
    /// engines from 25.0.13 and from 29.0 restore the rules. Without the rules, published ports do not answer on this node.
    /// In 28.0.0 a rule that drops packets to docker_gwbridge comes first.
    ///
    /// The check follows a packet of the port's own protocol through the rules. Engines after 29.7 also hold each port with
    /// docker-proxy, which serves it without a DNAT rule if the chain INPUT admits the packet. If another program holds one
    /// of a service's ports, these engines publish none of them.
    ///
    /// ## How to fix it
    /// Restart the engine. Keep your own rules in DOCKER-USER. Upgrade 28.0.0. If a program holds the port, stop it first.
    ///
    /// ## When it is wrong
    /// A connection from the node itself takes another path, so the rules decide here. A DNAT rule of your own may take the
    /// port on purpose, so that is a warning.
    ///
    /// Source: moby `libnetwork/service_linux.go`, moby#50443, moby#49536, moby#53118, firewalld#503.
    "host/ingress-rules-missing": Error, "the firewall rules of the ingress routing mesh are missing";
    healthy "the firewall rules of the ingress routing mesh are in place";
    needs Firewall, Networks, Modules, EngineLog, Info, DaemonJson, EngineProcess, Interfaces, Routes, Sysctls, Sockets;
    shows MeshRules;
    it infers;
    for each Host: run
}

/// How many ports a summary names.
const MAX_NAMED: usize = 2;
/// The release whose rule for docker_gwbridge drops the packets before another one accepts them.
const VERSION_WITH_WRONG_RULE_ORDER: EngineVersion = EngineVersion(28, 0, 0);

/// Why published ports do not work.
enum Cause<'a> {
    Rules(Obstacle<'a>),
    /// A program has a port of the service, so the engine has published none of them.
    PortTaken {
        listener: &'a Listener,
        pid: u32,
        program: &'a str,
    },
}

fn run(host: &Host, ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    if host.info.get()?.swarm.state != LocalState::Active {
        return Ok(());
    }
    let networks = host.networks.get()?;
    let is_on_ingress = networks
        .iter()
        .any(|network| network.ingress && !network.endpoints.is_empty());
    let ports = mesh_ports(host, ctx.known_services())?;
    if !is_on_ingress || ports.is_empty() || !can_balance(host)? {
        return Ok(());
    }

    host.firewall.get()?;
    if writes_no_rules(host)? {
        return Ok(());
    }
    // Without docker_gwbridge or a route to the outside, there is no path along which to follow a packet.
    let Some(path) = MeshPath::of(host)? else {
        return Ok(());
    };

    let mut broken: Vec<(Cause<'_>, Vec<&PortInMesh<'_>>)> = Vec::new();
    let mut outcome = Ok(());
    for port in &ports {
        let cause = match path.obstacle(port) {
            Ok(Some(obstacle)) => {
                find_port_holder(host, port, &ports).unwrap_or(Cause::Rules(obstacle))
            }
            Ok(None) => continue,
            Err(gap) => {
                // One undecidable port must not hide the findings about the others.
                outcome = Err(gap);
                continue;
            }
        };
        match broken
            .iter_mut()
            .find(|(other, _)| other.is_same_fault(&cause))
        {
            Some((_, affected)) => affected.push(port),
            None => broken.push((cause, vec![port])),
        }
    }

    // The engine writes a port's rules just before its first backend, and removes them just after the last.
    if !broken.is_empty() && ingress_sandbox(host).is_some_and(|sandbox| sandbox.changing) {
        return Err(networks.starting(format!(
            "the routing mesh of {} is changing, and lacks a firewall rule so far",
            host.name
        )));
    }
    for (cause, affected) in broken {
        if matches!(cause, Cause::Rules(_)) && are_being_published(&affected, host)? {
            outcome = Err(networks.starting(format!(
                "dockerd on {} has not published {} yet",
                host.name, affected[0]
            )));
            continue;
        }
        report(host, cause, &affected, out)?;
    }
    outcome
}

/// The engine sets up its load balancer only after the node's rules, and logs an error if it cannot write those.
fn are_being_published(ports: &[&PortInMesh<'_>], host: &Host) -> Result<bool, Gap> {
    let lines = since_start(host.log.get()?);
    Ok(ports.iter().all(|port| port.is_unpublished(host))
        && !lines
            .iter()
            .any(|line| has_error(ErrorClass::RuleForPort, &line.message)))
}

fn report(
    host: &Host,
    cause: Cause<'_>,
    affected: &[&PortInMesh<'_>],
    out: &mut Findings<'_>,
) -> CheckResult {
    let networks = host.networks.get()?;
    let firewall = host.firewall.get()?;

    // The set removes duplicates, and orders the names by port number.
    let numbers: BTreeSet<_> = affected
        .iter()
        .map(|port| (port.published, port.to_string()))
        .collect();
    let names: Vec<String> = numbers.into_iter().map(|(_, name)| name).collect();
    let summary = headline!(
        "{} on {} because {}",
        describe_broken_ports(&names),
        host.name,
        cause.reason()
    );
    let evidence = match cause {
        Cause::PortTaken {
            listener, program, ..
        } => Evidence::value(
            host.listeners.get()?,
            format!("{program} listens on {}:{}", listener.addr, listener.port),
        ),
        Cause::Rules(ref obstacle) => {
            Evidence::value(firewall, describe_obstacle(obstacle, &names[0]))
        }
    };

    let finding = out.report(host, summary, evidence);
    finding.with(Evidence::value(
        networks,
        format!("published through ingress: {}", joined(&names)),
    ));
    finding.remedy(cause.remedy(host, firewall));
    for port in affected {
        let node = host.name.clone();
        let flow = Flow {
            protocol: port.protocol,
            port: port.published,
        };
        finding.infers(match cause {
            Cause::Rules(Obstacle::Dropped(_)) => InferredFailure::Mesh {
                node,
                port: Some(flow),
            },
            // With any other cause the packets miss the mesh, but something else may answer them.
            _ => InferredFailure::MeshBypassed { node, port: flow },
        });
    }

    // The operator's own DNAT rule may take the port on purpose.
    if matches!(&cause, Cause::Rules(Obstacle::Diverted(location, _)) if !is_engine_rule(location))
    {
        finding.severity(Severity::Warning);
    }
    Ok(())
}

/// An engine that needs IPVS and lacks it creates no ingress rules, and host/ipvs-missing reports that.
fn can_balance(host: &Host) -> Result<bool, Gap> {
    if Balancing::of(host)? == Balancing::Nftables {
        return Ok(true);
    }
    if !host.modules.get()?.is_active("ip_vs") || unknown_family(host.log.get()?).is_some() {
        return Ok(false);
    }
    // A load balancer namespace has either of these values only if IPVS works in it.
    let has_ipvs_state =
        |sandbox: &Sandbox| sandbox.conn_reuse_mode.is_some() || sandbox.backends.is_some();
    Ok(host.sandboxes.get()?.iter().any(has_ipvs_state))
}

/// The program that keeps the engine from publishing the ports of a service.
fn find_port_holder<'a>(
    host: &'a Host,
    port: &PortInMesh<'_>,
    ports: &[PortInMesh<'_>],
) -> Option<Cause<'a>> {
    let listener = port.held_by(host, ports)?;
    let Owner::Process { pid, name } = &listener.owner else {
        return None;
    };
    Some(Cause::PortTaken {
        listener,
        pid: *pid,
        program: name,
    })
}

/// A clause such as "published port 80 does not work".
fn describe_broken_ports(ports: &[String]) -> String {
    match ports {
        [port] => format!("published port {port} does not work"),
        _ if ports.len() <= MAX_NAMED => {
            format!("published ports {} do not work", join_names(ports))
        }
        _ => {
            format!(
                "published ports {}{} do not work",
                joined(&ports[..MAX_NAMED]),
                and_more(ports.len() - MAX_NAMED)
            )
        }
    }
}

fn describe_obstacle(obstacle: &Obstacle<'_>, port: &str) -> String {
    match obstacle {
        Obstacle::NoRule => format!("no rule in the table nat redirects a packet to port {port}"),
        Obstacle::RuleNotReached(chain) => {
            format!(
                "the DNAT rule for port {port} is in the chain {chain}, which a packet from outside does not reach"
            )
        }
        Obstacle::Diverted(location, addr) => {
            format!(
                "port {port} is redirected to {addr}: {}",
                render_rule(location)
            )
        }
        Obstacle::Dropped(location) => format!("published port {port}: {}", render_rule(location)),
    }
}

impl Cause<'_> {
    /// Whether the two causes are the same fault, so that one finding covers both.
    fn is_same_fault(&self, other: &Self) -> bool {
        use Obstacle::{Diverted, Dropped, NoRule, RuleNotReached};
        match (self, other) {
            (Self::PortTaken { pid, .. }, Self::PortTaken { pid: other, .. }) => pid == other,
            (Self::Rules(this), Self::Rules(other)) => match (this, other) {
                (NoRule, NoRule) | (RuleNotReached(_), RuleNotReached(_)) => true,
                (Diverted(this, addr), Diverted(other, other_addr)) => {
                    // The engine writes one rule for each port, so its rules with the same wrong address are one fault.
                    let in_same_engine_chain =
                        is_engine_rule(this) && this.chain.name == other.chain.name;
                    addr == other_addr && (this.rule == other.rule || in_same_engine_chain)
                }
                (Dropped(this), Dropped(other)) => {
                    this.rule == other.rule && this.chain.name == other.chain.name
                }
                _ => false,
            },
            _ => false,
        }
    }

    /// The part of the summary after "because".
    fn reason(&self) -> String {
        match self {
            Self::PortTaken {
                listener,
                pid,
                program,
            } => {
                format!(
                    "{program} (pid {pid}) already listens on {}/{}",
                    listener.port, listener.protocol
                )
            }
            Self::Rules(Obstacle::NoRule) => "dockerd's DNAT rule is missing".to_owned(),
            Self::Rules(Obstacle::RuleNotReached(chain)) => {
                format!("no rule in nat PREROUTING leads packets from outside to {chain}")
            }
            Self::Rules(Obstacle::Diverted(_, addr)) => {
                format!("a DNAT rule sends the packets to {addr} instead of the routing mesh")
            }
            Self::Rules(Obstacle::Dropped(location)) => {
                format!(
                    "the packets are dropped before a rule of dockerd accepts them: {}",
                    render_rule(location)
                )
            }
        }
    }

    fn remedy(&self, host: &Host, rules: &Ruleset) -> Remedy {
        let restore = remedy!("host/restore-ingress-rules", host);
        let restart = Step::restart_engine(&host.name);
        let engine = host
            .version
            .peek()
            .and_then(|version| EngineVersion::parse(&version.engine));

        match self {
            Self::PortTaken {
                listener,
                pid,
                program,
            } => {
                remedy!(
                    "host/free-mesh-port",
                    host,
                    port = listener.port,
                    program,
                    pid
                )
            }
            Self::Rules(Obstacle::Diverted(location, _)) if !is_engine_rule(location) => {
                remedy!("host/remove-diverting-rule", host)
                    .with_commands([removal_command(location, rules)])
            }
            Self::Rules(Obstacle::Dropped(_)) if engine == Some(VERSION_WITH_WRONG_RULE_ORDER) => {
                let text = "upgrade the engine to 28.0.1 or later";
                let show_version = ["docker version --format '{{.Server.Version}}'".into()];
                restore.then([
                    Step::manual(&host.name, Effect::RestartsEngine, text, show_version),
                    restart,
                ])
            }
            Self::Rules(_) => restore.then([restart]),
        }
    }
}
