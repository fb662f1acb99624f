//! Says which sites `--sites` has requested, and which it has not.

use std::collections::BTreeMap;
use swarm_facts::GapReason;
use swarm_model::CheckContext;
use swarm_model::conditions::State;
use swarm_model::requests::{describe_exchange, unsent_requests, visits};
use swarm_terminal::text::count;

const MAX_LISTED: usize = 5;

/// Returns no notes unless `--sites` was given now, or when the facts were collected.
pub(super) fn notes(ctx: &CheckContext<'_>, has_sites_flag: bool) -> Vec<String> {
    let visits = visits(ctx);
    let has_discovered_site = visits.iter().any(|visit| visit.sent.request.is_discovered);
    if !has_sites_flag && !has_discovered_site {
        return Vec::new();
    }

    let mut by_remark: BTreeMap<String, Vec<&str>> = BTreeMap::new();
    for (unsent, _) in unsent_requests(ctx) {
        if let GapReason::NotAsked { reason } = &unsent.why {
            by_remark
                .entry(format!("not requested, because {reason}"))
                .or_default()
                .push(&unsent.site);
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
        by_remark.entry(remark).or_default().push(visit.host());
    }

    let mut notes = vec![format!("{} requested", count(visits.len(), "site"))];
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
