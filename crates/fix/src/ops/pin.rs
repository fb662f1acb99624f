//! Keeps a task that restarts on the node that has its data.

use super::service::ServiceEdit;
use super::service_spec::make;
use super::{Operation, Planned, items, path_segment, text};
use crate::FixContext;
use crate::error::{FixError, Result};
use serde_json::{Value, json};
use swarm_facts::Snapshot;
use swarm_model::remedies::local_data::{LocalData, Safeguard};
use swarm_model::{CheckContext, ServiceChange};

impl Planned {
    /// The constraint that the tasks of a new specification need. Notes the reason, or that a person has to decide.
    pub(super) async fn pin_for(
        &mut self,
        service: &Value,
        spec: &Value,
        context: &FixContext<'_>,
    ) -> Result<Option<ServiceChange>> {
        if items(&service["Spec"]["TaskTemplate"]["ContainerSpec"]["Mounts"])
            .next()
            .is_none()
        {
            return Ok(None);
        }
        let own_tasks = format!(
            "/tasks?{}",
            swarm_collect::filters(&[("service", &[text(&service["ID"])])])
        );
        let lists = [
            context.get("/nodes").await?,
            json!([service]),
            context.get(&own_tasks).await?,
        ];
        let lists = lists.map(|list| list.to_string().into_bytes());
        let snapshot = Snapshot::from_lists(context.here.clone(), context.system.now(), lists);
        let listed = snapshot
            .nodes
            .get()
            .and(snapshot.tasks.get())
            .and(snapshot.services.get());
        let listed = listed.map_err(|gap| {
            FixError::Refused(format!(
                "it is unknown where the service keeps its data: {}",
                gap.why
            ))
        })?;

        let ctx = CheckContext::new(&snapshot);
        let Some(data) = listed
            .first()
            .and_then(|service| LocalData::find(service, &ctx))
        else {
            return Ok(None);
        };
        let constraints = items(&spec["TaskTemplate"]["Placement"]["Constraints"])
            .map(|one| text(one).to_owned());
        match data.safeguard(&Vec::from_iter(constraints), &ctx) {
            Safeguard::NotNeeded => {}
            Safeguard::Decision => self.decisions.push(format!(
                "{data}, and a new task may start elsewhere, without that data."
            )),
            Safeguard::Pin(constraint) => {
                self.notes
                    .push(format!("{data}, so the fix pins it there."));
                return Ok(Some(ServiceChange::Constraint(constraint)));
            }
        }
        Ok(None)
    }

    /// Pins a service whose tasks another operation will restart. The pin itself restarts none.
    pub(crate) async fn pin(&mut self, name: &str, context: &FixContext<'_>) -> Result<()> {
        let service = context
            .get(&format!("/services/{}", path_segment(name)?))
            .await?;
        let mut spec = service["Spec"].clone();
        if let Some(pin) = self.pin_for(&service, &spec, context).await? {
            make(&pin, &mut spec)?;
            self.push(Operation::Service(ServiceEdit::new(&service, spec)));
        }
        Ok(())
    }
}
