//! The fixes that a reboot of this host would undo.

use crate::journal::{self, Outcome};
use crate::lasting::Until;
use crate::system::System as _;
use crate::system::real::RealSystem;
use std::path::Path;
use swarm_checks::temporary_fix::{META, report};
use swarm_examine::fleet::Login;
use swarm_model::Findings;
use swarm_options::Source;

/// The findings about them. `None` unless `node` is the name of this host, and its receipts can be read.
pub async fn temporary_fixes(
    node: &str,
    source: &Source,
    state_dir: &Path,
) -> Option<Findings<'static>> {
    let system = RealSystem::of_files();
    let (host, boot) = (system.hostname(), system.identity().await.boot_id);
    if host.as_str() != node
        || source.root != Path::new("/")
        || !matches!(Login::of(source), Ok(None))
    {
        return None;
    }
    let mut out = Findings::new(&META);
    for record in journal::records(&state_dir.join("receipts"), &system)
        .ok()?
        .into_iter()
        .flat_map(|(_, record)| record)
    {
        let is_in_effect = record.outcome != Some(Outcome::RolledBack)
            && record
                .begun
                .identity
                .is_some_and(|then| then.boot_id == boot);
        let expiries = record
            .begun
            .shown
            .expiries
            .iter()
            .filter(|expiry| expiry.until == Until::Reboot);
        let steps: Vec<_> = expiries.map(|expiry| expiry.step((&host).into())).collect();
        if is_in_effect && !steps.is_empty() {
            report(&record.id, &record.begun.title, steps, &host, &mut out);
        }
    }
    Some(out)
}
