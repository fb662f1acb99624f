//! Scripted checks.

use std::borrow::Cow;
use swarm_facts::{FactGroup, Gap, GapReason, NodeName, Source};
use swarm_model::{
    BuiltIn, Change, CheckContext, CheckResult, Confidence, Effect, Evidence, Findings, Meta,
    Remedy, Run, Step, Subject,
};

/// Wider than any page, and still not to be wrapped.
pub const LONG_COMMAND: &str = "docker service update --dns-add 10.0.0.2 --dns-add 10.0.0.3 --dns-rm 10.0.0.53 --dns-option timeout:2 web";

/// Checks such as `list` and `explain` show.
pub static CHECKS: &[&BuiltIn] = &[&STALE, &QUORUM, &PORTS, &DNS, &DISK, &CLOCK, &EVEN, &IPVS];

macro_rules! sample {
    ($name:ident, $id:literal, $severity:ident, $title:literal, $needs:expr, $causes:expr, $run:expr) => {
        #[doc = $title]
        pub static $name: BuiltIn = BuiltIn {
            grounds: Some(swarm_model::EvidenceKind::Measured),
            meta: Meta {
                id: Cow::Borrowed($id),
                title: Cow::Borrowed($title),
                healthy: Cow::Borrowed(""),
                severity: swarm_model::Severity::$severity,
                explain: Cow::Borrowed(EXPLAINED),
                needs: Cow::Borrowed($needs),
                caused_by: Cow::Borrowed($causes),
                links: swarm_model::CausalLinks::NONE,
                remaining: false,
            },
            run: Run::Cluster($run),
            file: file!(),
        };
    };
}

const EXPLAINED: &str = " A manager advertises an address that its host no longer has.

 ## Why it matters
 Peers dial the advertised address. After a host is re-addressed, raft
 keeps the old one, and the manager silently drops out of the quorum.

 ## How to fix it
 Demote the node, let it leave, and join it again from the new address:

 ```sh
 docker swarm join --advertise-addr 10.0.0.3 --token SWMTKN-1-xyz 10.0.0.1:2377
 ```

 ## When it is wrong
 - behind 1:1 NAT no interface holds the advertised address,
   rightly so
 - never otherwise
";

sample!(
    STALE,
    "swarm/stale-advertise-addr",
    Error,
    "the manager advertises an address it does not have",
    &[FactGroup::Nodes, FactGroup::Interfaces],
    &[Cow::Borrowed("swarm/not-a-member")],
    stale
);
sample!(
    QUORUM,
    "swarm/lost-quorum",
    Error,
    "more than half of the managers do not answer",
    &[FactGroup::Nodes],
    &[Cow::Borrowed("swarm/stale-advertise-addr")],
    quorum
);
sample!(
    PORTS,
    "network/port-closed",
    Warning,
    "a node does not answer on a port that the swarm needs",
    &[FactGroup::Probes],
    &[Cow::Borrowed("swarm/stale-advertise-addr")],
    ports
);
sample!(
    DNS,
    "dns/upstream-dead",
    Warning,
    "a name server of the node does not answer",
    &[FactGroup::ResolvConf, FactGroup::EngineLog],
    &[],
    dns
);
sample!(
    DISK,
    "host/disk-full",
    Error,
    "the disk of the data root is full",
    &[FactGroup::Disk],
    &[],
    |_, _| { denied(FactGroup::Disk) }
);
sample!(
    CLOCK,
    "host/clock-skew",
    Warning,
    "the clock is not kept in step",
    &[FactGroup::Clock],
    &[],
    |_, _| gap(FactGroup::Clock, GapReason::TimedOut { after_ms: 2000 })
);
sample!(
    EVEN,
    "swarm/even-managers",
    Warning,
    "an even number of managers tolerates no more than one fewer",
    &[FactGroup::Nodes],
    &[],
    |_, _| gap(
        FactGroup::Nodes,
        GapReason::NotApplicable {
            reason: "this node is a worker".into()
        }
    )
);
sample!(
    IPVS,
    "host/ipvs-missing",
    Warning,
    "the kernel has no IPVS",
    &[FactGroup::Modules],
    &[],
    |_, _| Ok(())
);
sample!(
    IPVS_MISSING,
    "host/ipvs-missing",
    Warning,
    "the kernel has no IPVS",
    &[FactGroup::Modules],
    &[],
    ipvs
);

sample!(
    UPRIGHT,
    "swarm/stale-advertise-addr",
    Error,
    "the manager advertises an address it does not have",
    &[FactGroup::Nodes],
    &[],
    |_, _| Ok(())
);

/// A line of a log that no page holds.
pub fn long_line() -> String {
    let line = "level=error msg=\"fatal task error\" error=\"network sandbox join failed: subnet join failed\" ";
    format!(
        "{line}{}\nmodule=node/agent/taskmanager 節点=\u{202e}",
        "node.id=x7k2m9 ".repeat(24)
    )
}

pub(super) fn source(need: FactGroup, artifact: &str, origin: &str) -> Source {
    Source {
        need,
        artifact: artifact.into(),
        origin: origin.into(),
    }
}

fn value(need: FactGroup, origin: &str, shown: &str) -> Evidence {
    Evidence::Value {
        source: source(need, "engine/x.json", origin),
        shown: shown.into(),
    }
}

fn gap(need: FactGroup, why: GapReason) -> CheckResult {
    Err(Gap {
        source: source(need, "host/x.json", need.name()),
        why,
    })
}

pub(super) fn denied(need: FactGroup) -> CheckResult {
    gap(
        need,
        GapReason::Denied {
            what: "connect to /var/run/docker.sock".into(),
        },
    )
}

fn stale(_: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let subject = Subject::Node("m3".into());
    let first = value(
        FactGroup::Nodes,
        "GET /nodes",
        "ManagerStatus.Addr 192.0.2.3:2377",
    );
    let by_hand = |node: &str, text: &str, command: &str| {
        Step::manual(
            swarm_model::Target::Node(node.into()),
            Effect::ResetsMembership,
            text,
            [command.into()],
        )
    };
    let remedy = Remedy::new(
        "Rejoin the manager from its present address",
        "the swarm has one manager fewer until the node has joined again",
        vec![
            by_hand(
                "m1",
                "demote the node, from a manager that answers",
                "docker node demote m3",
            ),
            by_hand("m3", "leave the swarm", "docker swarm leave"),
            by_hand(
                "m3",
                "join it again from the address it has now, with the token that a manager that answers prints",
                "docker swarm join --advertise-addr 10.0.0.3 --token TOKEN 10.0.0.1:2377",
            ),
        ],
    );
    out.report(
        subject,
        "raft knows this manager as 192.0.2.3:2377, which no interface holds",
        first,
    )
    .with(value(
        FactGroup::Interfaces,
        "netlink",
        "eth0 10.0.0.3/24, docker0 172.17.0.1/16, docker_gwbridge 172.18.0.1/16",
    ))
    .with(Evidence::Absent {
        source: source(FactGroup::Interfaces, "host/interfaces.json", "netlink"),
        what: "no interface with 192.0.2.3".into(),
    })
    .remedy(remedy);
    Ok(())
}

fn quorum(_: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let first = Evidence::Absent {
        source: source(FactGroup::Nodes, "engine/nodes.json", "GET /nodes"),
        what: "answered 500: rpc error: code = Unknown desc = The swarm does not have a leader"
            .into(),
    };
    out.report(
        Subject::Cluster,
        "1 of 3 managers answers, and 2 are needed",
        first,
    );
    Ok(())
}

fn ports(_: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    for at in 1..=6 {
        let link = Subject::Link {
            from: NodeName("m3".into()),
            to: NodeName(format!("worker-{at}.example.net")),
        };
        let first = value(
            FactGroup::Probes,
            "probe",
            &format!("10.0.0.{at}:7946/tcp filtered (no answer)"),
        );
        out.report(
            link,
            format!("10.0.0.{at} does not answer on 7946/tcp"),
            first,
        );
    }
    Ok(())
}

fn dns(_: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let subject = Subject::Service("evil\u{1b}]0;pwned\u{7}\u{202e}gnp".into());
    let log = source(FactGroup::EngineLog, "logs/messages", "/var/log/messages");
    let first = Evidence::Line {
        source: log,
        line: 51_200,
        at: None,
        text: long_line(),
    };
    let node = NodeName::from("m1");
    let remedy = Remedy::new(
        "Name servers that answer",
        "containers get the new servers when they start the next time",
        vec![Step::manual(
            node,
            Effect::Configures,
            "give the service name servers that answer",
            [LONG_COMMAND.into()],
        )],
    );
    out.report(
        subject,
        "10.0.0.53 has not answered 41 questions since 02:10",
        first,
    )
    .with(value(
        FactGroup::ResolvConf,
        "/etc/resolv.conf",
        "nameserver 10.0.0.53",
    ))
    .confidence(Confidence::Medium)
    .remedy(remedy);
    Ok(())
}

fn ipvs(_: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let node = NodeName::from("m1");
    let first = Evidence::Absent {
        source: source(FactGroup::Modules, "host/modules.json", "/proc/modules"),
        what: "no ip_vs".into(),
    };
    out.report(
        Subject::Node(node.clone()),
        "neither loaded nor built in is ip_vs, without which no VIP answers",
        first,
    )
    .remedy(Remedy::new(
        "Load the module",
        "services answer on their virtual addresses from then on",
        vec![Step::new(
            swarm_model::Target::Node(node),
            Change::LoadModule {
                module: "ip_vs".into(),
            },
        )],
    ));
    Ok(())
}
