//! Bursts of echoes to the other nodes, over an overlay and on the underlay: loss and round-trip times.

use super::extent::{ends, grouped};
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

    /// The bursts, or the probes without an answer.
    pub fn evidence(&self, host: &Host) -> Vec<Evidence> {
        let addr = self.reach.peer.addr;
        let (probes, overlays) = (host.probes.get().ok(), host.overlays.get().ok());
        let shown = self.bursts().filter_map(|(overlay, burst)| match overlay {
            Some(overlay) => Some(Evidence::value(
                overlays?,
                format!("{addr} over {overlay}: {burst}"),
            )),
            None => Some(Evidence::value(
                probes?,
                format!("{addr} on the underlay: {burst}"),
            )),
        });
        let silent = if self.reach.burst().is_none() && !self.reach.host_answers() {
            probes
        } else {
            None
        };
        shown
            .chain(silent.map(|probes| Evidence::value(probes, self.reach.describe())))
            .collect()
    }
}

/// A path with a problem.
pub struct Affected<'a> {
    pub path: &'a Path<'a>,
    /// The burst that shows it.
    pub burst: Burst,
    pub severity: Severity,
}

/// Reports each affected path, or this node once if all of its paths are affected. The words for the problem are what happens to
/// the packets, such as `are lost`, and its name.
pub fn report(
    host: &Host,
    ctx: &CheckContext<'_>,
    probed: usize,
    affected: &[Affected<'_>],
    (packets, name): (&str, &str),
    out: &mut Findings<'_>,
) {
    let here = &host.name;
    let all = affected.len() > 1 && affected.len() == probed;
    for (first, group) in grouped(affected, all) {
        let to = &ctx.name_of_peer(first.path.reach.peer);
        let (subject, peers) = ends(host, to, all);
        let summary = format!(
            "packets between {here} and {peers} {packets}: {}",
            first.burst
        );
        let evidence = group.iter().flat_map(|one| one.path.evidence(host));
        let Some(finding) = out.report_all(subject, summary, evidence) else {
            continue;
        };
        let place = if all {
            format!("of {here}")
        } else {
            format!("between {here} and {to}")
        };
        let nodes = std::iter::once(here).chain((!all).then_some(to));
        let steps = nodes.map(|node| step!("shared/check-drop-counters", node));
        finding.severity(
            group
                .iter()
                .map(|one| one.severity)
                .fold(first.severity, Ord::max),
        );
        finding.remedy(remedy!("shared/find-path-problem", host, name, place).then(steps));
    }
}
