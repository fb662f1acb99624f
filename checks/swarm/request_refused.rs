use crate::model::refused_requests::within_minutes;
use crate::{Evidence, Findings, Judged, Remedy, Risk, Severity, Step, Subject, Target, View, shell_quote};
use facts::Host;
use facts::log::{Line, Program};
use facts::swarm::LocalState;

check! {
    /// The engine refused a request about the swarm or its nodes.
    ///
    /// ## Why it matters
    /// The engine creates no swarm and joins none while it cannot choose the address that the node advertises, and the
    /// managers protect their quorum: they demote and remove no manager on which it depends. Nothing was changed by a
    /// refused request.
    ///
    /// ## How to fix it
    /// Repeat the command as the remedy shows it.
    ///
    /// ## When it is wrong
    /// When the command was repeated successfully: only failures are logged. A refusal is reported for an hour, and one of
    /// `docker swarm init` or `join` until the node is in a swarm.
    ///
    /// Source: moby `daemon/cluster/listen_addr.go`, `daemon/cluster/swarm.go`; swarmkit `manager/controlapi/node.go`.
    "swarm/request-refused": Warning, "the engine refused a request about the swarm";
    healthy "the engine refused no request about the swarm";
    needs Info, EngineLog;
    shows Commands;
    for each Host: run
}

/// For how many minutes a refusal is reported.
const RECENT: i64 = 60;

/// What was asked for.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Request {
    /// To create a swarm, or to join one.
    Enter,
    /// To demote a manager.
    Demote,
    /// To remove a node from the list.
    Remove,
    /// To leave the swarm.
    Leave,
    /// To unlock a manager.
    Unlock,
}

impl Request {
    fn failed(self) -> &'static str {
        match self {
            Self::Enter => "this host was not made a member of a swarm",
            Self::Demote => "a manager was not demoted",
            Self::Remove => "a node was not removed",
            Self::Leave => "this manager did not leave the swarm",
            Self::Unlock => "this manager was not unlocked",
        }
    }
}

/// A reason for which a request is refused.
struct Refusal {
    contains: &'static str,
    request: Request,
    /// What stands before and behind the part of the reason that is shown as `NAME`.
    name: (&'static str, &'static str),
    story: &'static str,
    text: &'static str,
    /// Whether it is done on this host, and not on a manager.
    here: bool,
    commands: &'static [&'static str],
}

const ENTER: &[&str] = &["ip -brief addr", "docker swarm init --advertise-addr ADDRESS"];

const REFUSALS: &[Refusal] = &[
    Refusal {
        contains: "/swarm/init returned error: context deadline exceeded",
        request: Request::Enter,
        name: ("", ""),
        story: "the new manager did not start within the timeout",
        text: "read why in the log; a manager has to reach itself at the address that it advertises, so repeat the command with \
               --advertise-addr and an address of this host",
        here: true,
        commands: &["journalctl -u docker --since -10min", "ip -brief addr"],
    },
    Refusal {
        contains: "/swarm/leave returned error: context deadline exceeded",
        request: Request::Leave,
        name: ("", ""),
        story: "the other managers did not agree within the timeout: there are too few of them, or they do not reach it",
        text: "restore the managers first, or demote this node on one that answers; then leave",
        here: false,
        commands: &["docker node ls --filter role=manager", "docker node demote NODE"],
    },
    Refusal {
        contains: "could not choose an IP address to advertise",
        request: Request::Enter,
        name: ("(", ")"),
        story: "it has several addresses (NAME), and the command does not say which one to advertise",
        text: "choose the address at which all other nodes reach this host, and repeat the command with --advertise-addr",
        here: true,
        commands: ENTER,
    },
    Refusal {
        contains: "has more than one IPv",
        request: Request::Enter,
        name: ("interface ", " "),
        story: "the interface NAME, which it should advertise, has several addresses",
        text: "repeat the command with the address itself in --advertise-addr",
        here: true,
        commands: ENTER,
    },
    Refusal {
        contains: "must specify a listening address because the address to advertise",
        request: Request::Enter,
        name: ("", ""),
        story: "no interface has the address that it should advertise, and of its own addresses none was chosen",
        text: "repeat the command with an address of this host in --advertise-addr; behind NAT add --listen-addr with the local \
               address",
        here: true,
        commands: &["ip -brief addr", "docker swarm init --advertise-addr PUBLIC --listen-addr LOCAL:2377"],
    },
    Refusal {
        contains: "advertise address must be a non-zero IP address or network interface",
        request: Request::Enter,
        name: ("", ""),
        story: "the value of --advertise-addr is neither an address nor an interface of it",
        text: "repeat the command with an address of this host; an IPv6 address with a port needs brackets",
        here: true,
        commands: ENTER,
    },
    Refusal {
        contains: "could not find the system's IP address",
        request: Request::Enter,
        name: ("", ""),
        story: "no interface has an address that other nodes can reach",
        text: "give an interface an address, or name one with --advertise-addr",
        here: true,
        commands: ENTER,
    },
    Refusal {
        contains: "would result in a loss of quorum",
        request: Request::Demote,
        name: ("", ""),
        story: "another manager is unreachable, and the rest would have no quorum",
        text: "restore the unreachable manager first, or promote another node",
        here: false,
        commands: &["docker node ls --filter role=manager", "docker node promote NODE"],
    },
    Refusal {
        contains: "may result in loss of quorum",
        request: Request::Demote,
        name: ("", ""),
        story: "another manager is unreachable, and the rest would have no quorum",
        text: "restore the unreachable manager first, or promote another node",
        here: false,
        commands: &["docker node ls --filter role=manager", "docker node promote NODE"],
    },
    Refusal {
        contains: "attempting to demote the last manager of the swarm",
        request: Request::Demote,
        name: ("", ""),
        story: "it is the only one",
        text: "promote another node first, and wait until it is listed as Reachable",
        here: false,
        commands: &["docker node promote NODE", "docker node ls --filter role=manager"],
    },
    Refusal {
        contains: "can't find manager in raft memberlist",
        request: Request::Demote,
        name: ("", ""),
        story: "it is listed as a manager and is no member of raft: it left the swarm, or its promotion did not complete",
        text: "if the node has left, remove its entry",
        here: false,
        commands: &["docker node ls --filter role=manager", "docker node rm --force NODE"],
    },
    Refusal {
        contains: "It must be demoted to worker before removal",
        request: Request::Remove,
        name: ("desc = node ", " is a cluster manager"),
        story: "NAME is still a manager",
        text: "demote it first, then remove it",
        here: false,
        commands: &["docker node demote NAME", "docker node rm NAME"],
    },
    Refusal {
        contains: "is not down and can't be removed",
        request: Request::Remove,
        name: ("desc = node ", " is not down"),
        story: "NAME is still connected",
        text: "let the node leave the swarm, wait until it is listed as Down, and remove it",
        here: false,
        commands: &["docker node ls", "docker node rm NAME"],
    },
    Refusal {
        contains: "on a node that is participating as a manager",
        request: Request::Leave,
        name: ("", ""),
        story: "a manager has to be demoted first, so that the others keep their quorum",
        text: "demote this node on another manager, then leave; --force on the last manager erases the swarm",
        here: false,
        commands: &["docker node demote NODE", "docker node ls"],
    },
    Refusal {
        contains: "swarm could not be unlocked: invalid key provided",
        request: Request::Unlock,
        name: ("", ""),
        story: "the key is not the present one",
        text: "print the present key on another manager that is unlocked; after a rotation a manager that was off needs the earlier one",
        here: false,
        commands: &["docker swarm unlock-key -q"],
    },
];

fn run(host: &Host, view: &View<'_>, out: &mut Findings<'_>) -> Judged {
    let info = host.info.get()?;
    let log = host.log.get()?;
    let now = view.snapshot.taken;
    let refused = log.lines.iter().rev().find_map(|line| Some((line, refusal(line)?)));
    let Some((line, (reason, refusal))) = refused else { return Ok(()) };
    let is_member = matches!(info.swarm.state, LocalState::Active | LocalState::Locked);
    let is_old = line.at.is_none_or(|at| !within_minutes(at, now, RECENT));
    let over = match refusal.request {
        Request::Enter => is_member,
        Request::Unlock => info.swarm.state == LocalState::Active,
        Request::Leave => !is_member || is_old,
        Request::Demote | Request::Remove => is_old,
    };
    if over {
        return Ok(());
    }
    let (before, behind) = refusal.name;
    let name = reason.split_once(before).and_then(|(_, rest)| rest.split(behind).next()).unwrap_or_default();
    let name = if before.is_empty() { "" } else { name };
    let summary = format!("{}: {}", refusal.request.failed(), refusal.story.replace("NAME", name));
    let node = if refusal.here { Target::Node(host.name.clone()) } else { Target::AnyManager };
    let finding = out.report(Subject::Node(host.name.clone()), summary, Evidence::log(log, line));
    // The other refusals protect a swarm that works.
    finding.severity(match refusal.request {
        Request::Enter | Request::Unlock => Severity::Error,
        Request::Demote | Request::Remove | Request::Leave => Severity::Info,
    });
    finding.remedy(Remedy {
        title: "Repeat the command that was refused".into(),
        risk: Risk::Manual,
        impact: "Nothing was changed by the refused request.".into(),
        steps: vec![Step::Manual {
            node,
            text: refusal.text.into(),
            commands: refusal.commands.iter().map(|it| it.replace("NAME", &shell_quote(name))).collect(),
        }],
    });
    Ok(())
}

/// The refusal in a line, with its reason. Engines write it as an answer of the API, and up to 20.10 also as `Error joining
/// swarm: <reason>`; a client prints it behind `Error response from daemon: `.
fn refusal(line: &Line) -> Option<(String, &'static Refusal)> {
    let starts = ["Handler for ", "Error ", "Error response from daemon: "];
    if line.program != Program::Engine || !starts.iter().any(|start| line.message.starts_with(start)) {
        return None;
    }
    let field = line.fields.get("error").or_else(|| line.fields.get("error-response"));
    let reason = field.map_or_else(|| line.message.clone(), |field| format!("{}: {field}", line.message));
    let refusal = REFUSALS.iter().find(|refusal| reason.contains(refusal.contains))?;
    Some((reason, refusal))
}
