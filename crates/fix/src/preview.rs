//! What a node would change. A person may read it on another node, and the digest binds their consent to it.

use crate::error::FixError;
use crate::lasting::Expiry;
use crate::ops::Planned;
use crate::settings::ServiceDiff;
use crate::system::real::RealSystem;
use crate::{FixContext, Interrupts, Level, Plan};
use serde::{Deserialize, Serialize};
use serde_json::json;
use swarm_diagnosis::policy::Policy;
use swarm_examine::examine;
use swarm_examine::request::{ExtraFacts, options};
use swarm_options::Run;
use swarm_terminal::error::ExpectedError;

#[derive(Default, Serialize, Deserialize)]
pub(crate) struct Preview {
    pub(crate) changes: Vec<String>,
    pub(crate) diff: Vec<String>,
    pub(crate) notes: Vec<String>,
    pub(crate) services: Vec<ServiceDiff>,
    pub(crate) expiries: Vec<Expiry>,
    pub(crate) is_disruptive: bool,
    pub(crate) digest: String,
}

impl Preview {
    pub(crate) fn of_host_fix(planned: &Planned) -> Self {
        Self {
            changes: planned.changes(),
            diff: planned.diff(2),
            notes: planned.notes.clone(),
            expiries: planned.all_expiries(),
            digest: shown_digest(planned),
            ..Self::default()
        }
    }
}

pub(crate) fn shown_digest(planned: &Planned) -> String {
    swarm_os::sha256::of(json!([planned.changes(), planned.diff(2)]).to_string())
}

/// Examines this node, and prepares its first fix for a check.
pub(crate) async fn host_fix(
    run: &Run,
    check: &str,
    level: Level,
    policy: &Policy,
) -> Result<Preview, ExpectedError> {
    let system = RealSystem::new(options(&run.source, ExtraFacts::default())?);
    let (snapshot, diagnosis) = examine(run, policy, ExtraFacts::default()).await?;
    let here = snapshot.hosts.first().map(|host| host.name.clone()).unwrap_or_default();
    let mut context = FixContext::new(&system, here, Interrupts::default()).await;
    context.renew(&diagnosis).await;
    let plan = Plan::all(&diagnosis, &context.here)
        .into_iter()
        .find(|plan| plan.finding.check == check && !plan.here.is_empty());
    let plan = plan
        .ok_or_else(|| FixError::Refused(format!("{} does not find this problem by itself", context.here)))?;
    Ok(Preview::of_host_fix(&Planned::new(&plan.within(level).here, &context).await?))
}

/// The preview of the first fix for a check, or the error, as JSON for another node.
pub async fn serve_preview(run: &Run, check: &str, policy: &Policy) -> String {
    let level = run.fix.flatten().unwrap_or(Level::Safe);
    json!(host_fix(run, check, level, policy).await.map_err(|error| error.to_string())).to_string()
}
