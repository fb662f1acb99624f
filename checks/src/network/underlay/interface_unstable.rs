use std::collections::BTreeMap;
use swarm_catalogue::{ErrorClass, first_sign};
use swarm_facts::log::{Line, Log, Program};
use swarm_facts::{Host, SignedDuration, Timestamp};
use swarm_model::{CheckContext, CheckResult, Evidence, Findings, Severity, freshness};

check! {
    /// A network interface (NIC) of this node loses its link, or hangs and is reset, again and again.
    ///
    /// ## Why it matters
    /// Each time the node is cut off for some seconds. Gossip suspects it, sessions with the managers fail, and after some
    /// seconds more the managers declare the node Down and start its tasks elsewhere. Between the interruptions everything
    /// works, and no port is blocked.
    ///
    /// ## How to fix it
    /// If the link drops, check the cable, the transceiver and the switch port. If the interface hangs, turn off
    /// segmentation offload (`tso`, `gso`) and update the kernel. Turning off offload stops the hangs on many Intel
    /// interfaces (`e1000e`).
    ///
    /// ## When it is wrong
    /// This finding can be wrong when someone works on the cables or on the switch. An interface that lost its link once or
    /// twice in an hour is not reported.
    ///
    /// Source: Linux `net/sched/sch_generic.c` (`dev_watchdog`), `drivers/net/ethernet/intel/e1000e/netdev.c`; siderolabs/talos#8935.
    "network/interface-unstable": Error, "a network interface loses its link or hangs again and again";
    healthy "the network interfaces keep their link";
    needs EngineLog, Interfaces, Info;
    explains Link;
    it measures;
    for each Host: run
}

/// An interface is reported from this many events of one kind within an hour.
const MIN_EVENTS: usize = 3;
/// Lines closer together than this are one event, because a driver logs a hang every two seconds until the reset.
const MIN_EVENT_GAP: SignedDuration = SignedDuration::from_secs(30);

/// The interface and the event of a line: `e1000e 0000:00:1f.6 eno1: Detected Hardware Unit Hang:`, `r8169 0000:02:00.0 enp2s0: Link
/// is Down`, `NETDEV WATCHDOG: eth0 (e1000e): transmit queue 0 timed out`.
fn parse_link_event(line: &Line) -> Option<(String, ErrorClass)> {
    if line.program != Program::Kernel {
        return None;
    }
    let (event, found) = first_sign(
        &[ErrorClass::LinkLost, ErrorClass::InterfaceHang],
        &line.message,
    )?;
    Some((found.value("interface")?.to_owned(), event))
}

/// The first line of each recent event, by interface and kind of event.
fn group_recent_events(log: &Log, now: Timestamp) -> BTreeMap<(String, ErrorClass), Vec<&Line>> {
    let mut events: BTreeMap<(String, ErrorClass), Vec<&Line>> = BTreeMap::new();
    for line in &log.lines {
        let Some(at) = line
            .at
            .filter(|at| now.duration_since(*at) <= freshness::EVENT)
        else {
            continue;
        };
        let Some(key) = parse_link_event(line) else {
            continue;
        };

        let lines = events.entry(key).or_default();
        let last = lines.last().and_then(|last| last.at);
        if last.is_none_or(|last| at.duration_since(last) >= MIN_EVENT_GAP) {
            lines.push(line);
        }
    }
    events
}

fn run(host: &Host, ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let log = host.log.get()?;
    let now = log.now(ctx.snapshot.taken);

    for ((name, event), lines) in group_recent_events(log, now)
        .into_iter()
        .filter(|(_, lines)| !log.shows_less(lines.len(), MIN_EVENTS))
    {
        let (Some(first), Some(last)) = (lines.first(), lines.last()) else {
            continue;
        };
        let times = lines.len();

        let remedy = match event {
            ErrorClass::LinkLost => remedy!("network/check-cable", host, name),
            _ => remedy!("network/disable-segmentation-offload", host, name),
        };
        let summary = headline!(
            "the network interface {name} of {} {} {times} times within an hour",
            host.name,
            event.cause()
        );
        let gist_of_single_line = "";
        let finding = out
            .report(host, summary, Evidence::log(log, last))
            .counts_lines(gist_of_single_line);
        finding.with(Evidence::log(log, first)).remedy(remedy);
        if !may_carry_swarm_traffic(host, &name) {
            finding.severity(Severity::Warning);
        }
    }
    Ok(())
}

/// Whether the swarm may use the interface. It does not if the interface has addresses, but not the advertised one.
fn may_carry_swarm_traffic(host: &Host, name: &str) -> bool {
    let (Ok(interfaces), Ok(info)) = (host.interfaces.get(), host.info.get()) else {
        return true;
    };
    let Some(advertised) = info.swarm.node_addr else {
        return true;
    };

    let interface = interfaces.iter().find(|interface| interface.name == name);
    // A member of a bond or of a bridge has no address.
    interface.is_none_or(|interface| interface.addresses.is_empty() || interface.holds(advertised))
}

#[cfg(test)]
mod tests {
    use super::*;
    use swarm_facts::parse::log::{Reading, read};

    #[test]
    fn reads_the_messages_of_drivers() {
        let written = "2026-11-22T22:00:00Z".parse().unwrap();
        let event_in = |message: &str| {
            let text = format!("Nov 22 21:00:00 node1 kernel: [ 4711.123456] {message}\n");
            let log = read(
                "messages",
                &text,
                &Reading {
                    written,
                    offset_seconds: 0,
                    since: None,
                },
            );
            log.lines.first().and_then(parse_link_event)
        };
        for (message, name, event) in [
            (
                "e1000e 0000:00:1f.6 eno1: Detected Hardware Unit Hang:",
                "eno1",
                ErrorClass::InterfaceHang,
            ),
            (
                "e1000 0000:00:03.0 enp0s3: Detected Tx Unit Hang",
                "enp0s3",
                ErrorClass::InterfaceHang,
            ),
            (
                "e1000e 0000:00:1f.6 eno1: Reset adapter unexpectedly",
                "eno1",
                ErrorClass::InterfaceHang,
            ),
            (
                "NETDEV WATCHDOG: eth0 (e1000e): transmit queue 0 timed out",
                "eth0",
                ErrorClass::InterfaceHang,
            ),
            (
                "r8169 0000:02:00.0 enp2s0: NETDEV WATCHDOG: CPU: 3: transmit queue 0 timed out 5012 ms",
                "enp2s0",
                ErrorClass::InterfaceHang,
            ),
            (
                "igb 0000:01:00.0 eno1: igb: eno1 NIC Link is Down",
                "eno1",
                ErrorClass::LinkLost,
            ),
            (
                "tg3 0000:02:00.0 eth0: Link is down",
                "eth0",
                ErrorClass::LinkLost,
            ),
            (
                "mlx5_core 0000:03:00.0 ens1f0np0: Link down",
                "ens1f0np0",
                ErrorClass::LinkLost,
            ),
            ("ens192: NIC Link is Down", "ens192", ErrorClass::LinkLost),
        ] {
            assert_eq!(
                event_in(message),
                Some((name.to_owned(), event)),
                "{message}"
            );
        }
        assert_eq!(event_in("br0: port 2(veth0) entered disabled state"), None);
        assert_eq!(
            event_in("e1000e 0000:00:1f.6 eno1: NIC Link is Up 1000 Mbps Full Duplex"),
            None
        );
    }
}
