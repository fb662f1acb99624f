//! Reports the fixes that a reboot of this host would undo.

use crate::journal::{self, Outcome};
use crate::lasting::RevertingEvent;
use crate::system::System as _;
use crate::system::real::RealSystem;
use std::path::Path;
use swarm_checks::temporary_fix::{META, report};
use swarm_examine::fleet::Login;
use swarm_model::Findings;
use swarm_options::Source;

/// The findings about temporary fixes. `None` unless `node` is this host and its receipts can be read.
pub async fn temporary_fixes(
    node: &str,
    source: &Source,
    state_dir: &Path,
) -> Option<Findings<'static>> {
    let system = RealSystem::of_files();
    let host = system.hostname();
    let boot = system.identity().await.boot_id;
    let reads_own_files = source.root == Path::new("/");
    let needs_no_ssh = matches!(Login::of(source), Ok(None));
    let is_this_host = host.as_str() == node && reads_own_files && needs_no_ssh;
    if !is_this_host {
        return None;
    }

    let records = journal::records(&state_dir.join("receipts"), &system).ok()?;
    let mut out = Findings::new(&META);
    for record in records.into_iter().filter_map(|(_, record)| record.ok()) {
        let is_of_this_boot = record
            .begun
            .identity
            .is_some_and(|identity| identity.boot_id == boot);
        let is_in_effect = is_of_this_boot && record.outcome != Some(Outcome::RolledBack);

        let expiries = record.begun.shown.expiries.iter();
        let steps_to_make_it_last: Vec<_> = expiries
            .filter(|expiry| expiry.until == RevertingEvent::Reboot)
            .map(|expiry| expiry.step((&host).into()))
            .collect();
        if is_in_effect && !steps_to_make_it_last.is_empty() {
            report(
                &record.id,
                &record.begun.title,
                steps_to_make_it_last,
                &host,
                &mut out,
            );
        }
    }
    Some(out)
}
