//! The impacts of a plan: those of its changes, and what only this host can add. An undo has no changes, so its impacts
//! come from the operations in the receipt.

use super::engine::Action;
use super::file::{FileEdit, is_managed};
use super::saved::SavedFile;
use super::{Operation, PlannedOperations, module, service, sysctl};
use crate::api::{swarm_state, text};
use crate::context::FixContext;
use crate::error::Result;
use crate::spec::ServiceSpec;
use crate::stopped_engine;
use std::path::Path;
use swarm_forecast::{Impact, ServiceUpdate, SpecEdit, impacts_of};

impl PlannedOperations {
    /// The impacts of the plan, in the order of its operations.
    pub(crate) async fn impacts(&self, context: &FixContext<'_>) -> Result<Vec<Impact>> {
        // The host has the whole new specification and the request of a join. It sees the stranded data, and whether dockerd is down.
        let is_known_here = |impact: &Impact| {
            matches!(
                impact,
                Impact::UpdateService(_)
                    | Impact::ForceCluster(_)
                    | Impact::StartEngine
                    | Impact::Join { .. }
            )
        };
        let mut impacts = self.further_impacts.clone();
        for (index, operation) in self.operations.iter().enumerate() {
            impacts.extend(operation.local_impacts(context).await?);
            for (_, change) in self.changes.iter().filter(|(last, _)| *last == index) {
                let node_id = |name: &str| match operation {
                    Operation::NodeLabel(label) => Some(label.id.as_str().into()),
                    _ => Some(name.into()),
                };
                let of_change = impacts_of(change, &node_id).into_iter();
                impacts.extend(of_change.filter(|impact| !is_known_here(impact)));
            }
        }
        Ok(impacts)
    }
}

impl Operation {
    /// What only the planning host can tell.
    async fn local_impacts(&self, context: &FixContext<'_>) -> Result<Vec<Impact>> {
        Ok(match self {
            Self::Sysctl(edit) => {
                let file = sysctl::file_with_other_value(&edit.key, &edit.after, context)?;
                Vec::from_iter(file.map(|path| overriding(&edit.key, &path)))
            }
            Self::Module(load) => {
                let file = module::file_that_forbids(&load.name, context)?;
                Vec::from_iter(file.map(|path| overriding(&load.name, &path)))
            }
            Self::File(edit) => file_edit_impacts(edit),
            Self::Engine(engine) if engine.action == Action::Start => {
                stopped_engine::impacts_of_start(context)
            }
            Self::Unlock(_) => {
                let mut impacts = stopped_engine::impacts_on_tasks(context);
                // An unlock changes no address on which dockerd publishes ports.
                impacts.retain(|impact| !matches!(impact, Impact::PublishAgain(_)));
                impacts
            }
            Self::Service(edit) => {
                update_impacts(&edit.id, Some(edit.new_spec()?), context).await?
            }
            Self::Config(swap) => update_impacts(&swap.service, None, context).await?,
            Self::MeshPorts(ports) => update_impacts(&ports.id, None, context).await?,
            // Leaving restarts dockerd if the engine does not release the gossip port.
            Self::Leave(_) => vec![Impact::RestartEngine],
            Self::NewCluster(_) => forced_cluster_impacts(context).await?,
            Self::Join(join) => vec![Impact::Join {
                availability: text(&join.request["Availability"]).to_owned(),
            }],
            // A backup and a restore have these without a change.
            Self::Engine(engine) if engine.action == Action::Stop => vec![Impact::RestartEngine],
            Self::StateInstall(_) => vec![Impact::ReplaceState],
            Self::Revive(_) => vec![Impact::ReplaceState, Impact::Unlock],
            _ => Vec::new(),
        })
    }

    /// The impacts of reverting the operation.
    pub(crate) async fn impacts_of_revert(
        &self,
        receipt_dir: &Path,
        context: &FixContext<'_>,
    ) -> Result<Vec<Impact>> {
        Ok(match self {
            // A fix only ever opens a firewall, so reverting it exposes nothing.
            Self::Firewall(edit) => vec![closed_ports(&edit.argv)],
            Self::Sysctl(edit) => Impact::of_sysctl(&edit.key, &edit.before),
            Self::Module(_)
            | Self::Unit(_)
            | Self::Folder(_)
            | Self::Attachment(_)
            | Self::GatewayBridge(_)
            | Self::NetworkRemove(_)
            | Self::IngressRemove(_)
            | Self::IngressCreate(_) => vec![Impact::Configure],
            Self::File(edit) => {
                restored_file_impacts(&edit.path, &edit.before, receipt_dir, context)?
            }
            Self::Address(_) | Self::ProfileAddress(_) => vec![Impact::RemoveAddress],
            Self::Container(container) => vec![Impact::StopContainer(container.name.clone())],

            Self::Service(edit) => {
                update_impacts(
                    &edit.id,
                    Some(edit.old_spec(receipt_dir, context)?),
                    context,
                )
                .await?
            }
            // These replace the tasks of the service in either direction.
            Self::Config(_) | Self::MeshPorts(_) => self.local_impacts(context).await?,

            Self::NodeLabel(label) => vec![Impact::LabelNode {
                node: label.id.as_str().into(),
                label: label.label.clone(),
                value: label.before.clone(),
            }],
            Self::Availability(change) => vec![Impact::SetAvailability {
                node: change.id.as_str().into(),
                to: change.before.clone(),
            }],
            Self::Demote(manager) => vec![Impact::Promote(manager.id.as_str().into())],
            Self::NodeRemove(entry) if entry.manager => {
                vec![Impact::Promote(entry.id.as_str().into())]
            }
            Self::NodeRemove(_) => Vec::new(),

            Self::Leave(_) | Self::Forget(_) | Self::StateInstall(_) | Self::NewCluster(_) => {
                vec![Impact::RestartEngine, Impact::ReplaceState]
            }
            Self::Engine(_)
            | Self::Unlock(_)
            | Self::StateCopy(_)
            | Self::Join(_)
            | Self::Init(_)
            | Self::Revive(_) => Vec::new(),
            Self::Unversioned(old) => old.impacts_of_revert(receipt_dir, context).await?,
        })
    }
}

/// A receipt has only the words of a firewall command, so each number in them counts as a port.
pub(super) fn closed_ports(words: &[String]) -> Impact {
    let is_separator = |letter: char| !letter.is_ascii_alphanumeric() && letter != '.';
    let parts = words.iter().flat_map(|word| word.split(is_separator));
    Impact::ClosePorts(parts.filter_map(|part| part.parse().ok()).collect())
}

fn overriding(name: &str, path: &Path) -> Impact {
    Impact::OverrideSetting {
        name: name.to_owned(),
        path: path.display().to_string(),
    }
}

fn file_edit_impacts(edit: &FileEdit) -> Vec<Impact> {
    let before = edit.before.planned_text();
    let after = edit.after.planned_text();

    let mut impacts = vec![Impact::Configure];
    if is_managed(&before) {
        impacts.push(Impact::EditManagedFile {
            path: edit.path.display().to_string(),
        });
    }
    // Only daemon.json is validated.
    if edit.validation.is_some() {
        impacts.push(Impact::WriteDaemonJson(
            swarm_redaction::redact(&after).into_owned(),
        ));
    }
    impacts
}

pub(super) fn restored_file_impacts(
    path: &Path,
    content: &SavedFile,
    receipt_dir: &Path,
    context: &FixContext<'_>,
) -> Result<Vec<Impact>> {
    if !path.ends_with("daemon.json") {
        return Ok(vec![Impact::Configure]);
    }
    let bytes = content.load(receipt_dir, context)?.unwrap_or_default();
    Ok(vec![Impact::WriteDaemonJson(
        swarm_redaction::redact(&String::from_utf8_lossy(&bytes)).into_owned(),
    )])
}

/// The impacts of a service update. `new` is `None` if the update replaces the tasks, but changes no setting that the forecast reads.
pub(super) async fn update_impacts(
    id: &str,
    new: Option<ServiceSpec>,
    context: &FixContext<'_>,
) -> Result<Vec<Impact>> {
    let Some(service) = service::find(id, context).await? else {
        return Ok(Vec::new());
    };
    let present = ServiceSpec::current(&service);

    let edit = match &new {
        None => SpecEdit::Settings(Vec::new()),
        Some(spec) => {
            let Some(redacted) = spec.without_secrets() else {
                let why = format!(
                    "the new specification of {} could not be read",
                    present.name()
                );
                return Ok(vec![Impact::Unknown(why)]);
            };
            SpecEdit::Whole(redacted)
        }
    };
    Ok(vec![Impact::UpdateService(ServiceUpdate {
        service: present.name().to_owned(),
        edit,
        replaces_tasks: new.is_none_or(|new| new.replaces_tasks_of(&present)),
        image_volumes: declared_volumes(present.image(), context).await,
    })])
}

/// The paths of the `VOLUME` lines of an image. `None` if this node does not have the image, so that they are unknown.
async fn declared_volumes(image: &str, context: &FixContext<'_>) -> Option<Vec<String>> {
    let image = context.get(&format!("/images/{image}/json")).await.ok()?;
    match image["Config"]["Volumes"].as_object() {
        Some(volumes) => Some(volumes.keys().cloned().collect()),
        None => Some(Vec::new()),
    }
}

/// The impacts of `--force-new-cluster`, which strands the data that services keep on the other managers.
async fn forced_cluster_impacts(context: &FixContext<'_>) -> Result<Vec<Impact>> {
    // dockerd is restarted if the overlay networks do not work afterwards.
    let mut impacts = vec![Impact::RestartEngine];
    let state = swarm_state(&context.get("/info").await?);
    let stranded = match context.system.data_on_other_managers(&state) {
        Ok(stranded) => stranded,
        Err(error) => {
            impacts.push(Impact::Unknown(format!(
                "services may have their data on the lost managers ({error})"
            )));
            Vec::new()
        }
    };
    impacts.push(Impact::ForceCluster(stranded));
    Ok(impacts)
}
