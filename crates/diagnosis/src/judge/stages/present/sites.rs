//! Says which sites the run has requested, and which it has not.

use std::collections::BTreeMap;
use swarm_facts::GapReason;
use swarm_model::CheckContext;
use swarm_model::conditions::State;
use swarm_model::requests::{describe_exchange, unsent_requests, visits};
use swarm_terminal::text::count;

const MAX_LISTED: usize = 5;

/// Without a site, it says so only if the user has asked for the sites.
pub(super) fn notes(ctx: &CheckContext<'_>, are_sites_asked: bool) -> Vec<String> {
    let visits = visits(ctx);
    let mut by_remark: BTreeMap<String, Vec<String>> = BTreeMap::new();
    for (unsent, _) in unsent_requests(ctx) {
        if let GapReason::NotAsked { reason } = &unsent.why {
            by_remark
                .entry(format!("not tried, because {reason}"))
                .or_default()
                .push(unsent.site.clone());
        }
    }
    for visit in visits
        .iter()
        .filter(|visit| visit.sent.request.is_discovered)
    {
        let remark = match (visit.answer(ctx).state, visit.certificate()) {
            (State::Unknown, _) => {
                format!(
                    "not judged, because the request {}",
                    describe_exchange(&visit.sent.request.front)
                )
            }
            (_, Some((State::Unknown, _))) => {
                "served with a certificate that this node cannot verify".to_owned()
            }
            _ => continue,
        };
        by_remark.entry(remark).or_default().push(visit.name());
    }

    let mut notes = Vec::from_iter(
        are_sites_asked.then(|| format!("{} requested", count(visits.len(), "site"))),
    );
    for (remark, sites) in by_remark {
        let more = if sites.len() > MAX_LISTED {
            format!(" and {} more", sites.len() - MAX_LISTED)
        } else {
            String::new()
        };
        notes.push(format!(
            "{}{more}: {remark}",
            sites[..sites.len().min(MAX_LISTED)].join(", ")
        ));
    }
    notes
}
