//! Packet loss and latency on the paths to other nodes, as measured by bursts of pings over an overlay and on the underlay.

use super::extent::{group_paths, subject_and_peers};
use super::table::Path;
use crate::{CheckContext, Evidence, Findings, Severity};
use swarm_facts::Host;
use swarm_facts::link::Burst;

impl Path<'_> {
    /// Whether packets are lost or take too long.
    pub fn is_bad(&self, ctx: &CheckContext<'_>) -> bool {
        self.bursts()
            .any(|(_, burst)| ctx.thresholds.is_lossy(burst) || burst.is_slow())
    }

    /// Quotes the results of the bursts, and the probes if the peer answered none of them.
    pub fn evidence(&self, host: &Host) -> Vec<Evidence> {
        let addr = self.reach.peer.addr;
        let probes = host.probes.get().ok();
        let overlays = host.overlays.get().ok();

        let mut evidence = Vec::new();
        for (overlay, burst) in self.bursts() {
            evidence.extend(match overlay {
                Some(overlay) => overlays
                    .map(|fact| Evidence::value(fact, format!("{addr} over {overlay}: {burst}"))),
                None => probes
                    .map(|fact| Evidence::value(fact, format!("{addr} on the underlay: {burst}"))),
            });
        }

        let is_silent = self.reach.burst().is_none() && !self.reach.host_answers();
        if is_silent && let Some(probes) = probes {
            evidence.push(Evidence::value(probes, self.reach.describe()));
        }
        evidence
    }
}

/// A path with a problem.
pub struct Affected<'a> {
    pub path: &'a Path<'a>,
    /// The burst that shows the problem.
    pub burst: Burst,
    pub severity: Severity,
}

/// Reports each affected path, or this node once if all of its paths are affected.
///
/// `what_happens` follows "packets between A and B" in the summary, such as "are lost". `name` is the noun for the problem in the remedy.
pub fn report_affected_paths(
    host: &Host,
    ctx: &CheckContext<'_>,
    probed_count: usize,
    affected: &[Affected<'_>],
    (what_happens, name): (&str, &str),
    out: &mut Findings<'_>,
) {
    let here = &host.name;
    // With a single peer, nothing shows which end is at fault, so the finding is about the path.
    let affects_all_peers = affected.len() > 1 && affected.len() == probed_count;

    for (first, group) in group_paths(affected, affects_all_peers) {
        let to = &ctx.name_of_peer(first.path.reach.peer);
        let (subject, peers) = subject_and_peers(host, to, affects_all_peers);
        let summary = headline!(
            "packets between {} and {} {what_happens}: {}",
            here,
            peers,
            first.burst
        );
        let evidence = group
            .iter()
            .flat_map(|affected| affected.path.evidence(host));
        let Some(finding) = out.report_all(subject, summary, evidence) else {
            continue;
        };

        let severity = group
            .iter()
            .map(|affected| affected.severity)
            .fold(first.severity, Ord::max);
        finding.severity(severity);

        let (place, nodes) = if affects_all_peers {
            (format!("of {here}"), vec![here])
        } else {
            (format!("between {here} and {to}"), vec![here, to])
        };
        let steps = nodes
            .into_iter()
            .map(|node| step!("shared/check-drop-counters", node));
        finding.remedy(remedy!("shared/find-path-problem", host, name, place).then(steps));
    }
}
