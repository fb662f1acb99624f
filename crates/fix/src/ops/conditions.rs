//! States the kind of each operation, and the condition under which it may run unattended.
//!
//! The match is exhaustive, so a new operation has to be added here.

use super::engine::Action;
use super::file::FileEdit;
use super::{Operation, module, service, sysctl, unit};
use crate::context::FixContext;
use crate::error::Result;
use crate::spec::ServiceSpec;
use crate::unattended::{Edit, Proof, Restart, ServiceEdit, UnattendedRule};
use crate::{engine_unit, orphans};
use serde_json::Value;
use std::path::{Path, PathBuf};
use swarm_model::{FirewallPurpose, KernelEffect, ServiceChange};

impl Operation {
    /// All of these have to hold.
    pub(crate) async fn conditions(&self, context: &FixContext<'_>) -> Result<Vec<UnattendedRule>> {
        let proven = UnattendedRule::Proven(Proof::Given);
        let condition = match self {
            Self::File(edit) => of_file(edit, context),
            Self::Sysctl(edit) => {
                let file = sysctl::file_with_other_value(&edit.key, &edit.after, context)?;
                of_kernel(&edit.key, KernelEffect::of_sysctl(&edit.key), file)
            }
            Self::Module(load) => {
                let file = module::file_that_forbids(&load.name, context)?;
                of_kernel(&load.name, KernelEffect::of_module(&load.name), file)
            }
            Self::Firewall(edit) => match edit.purpose {
                Some(FirewallPurpose::SwarmPort) => proven,
                Some(FirewallPurpose::ContainerTraffic) => {
                    UnattendedRule::Edit(Edit::ContainerTraffic)
                }
                Some(FirewallPurpose::Removal) => decision("the firewall rule is no longer wanted"),
                Some(FirewallPurpose::Clients) | None => decision("anybody may reach the port"),
            },
            // The subnet was seen to be free, the copy goes into the receipt, and the user has given the key.
            Self::GatewayBridge(_) | Self::StateCopy(_) | Self::Unlock(_) => proven,
            Self::IngressCreate(_) => UnattendedRule::Proven(Proof::NetworkIsNeeded),

            Self::Engine(engine) => match engine.action {
                // The edit that the reload activates has its own condition.
                Action::Reload => proven,
                Action::Start if !engine.runs_a_command() => proven,
                Action::Start | Action::Restart | Action::Stop => of_engine_start(context),
            },
            Self::Unit(change) => match change.action {
                unit::Action::Start => of_engine_start(context),
                unit::Action::ReadFiles => proven,
                unit::Action::Enable => decision(
                    "nobody has disabled the unit on purpose, as for a disk that is mounted by hand",
                ),
            },

            Self::Service(edit) => return of_service(edit, context).await,
            Self::Address(_) | Self::ProfileAddress(_) => UnattendedRule::Edit(Edit::OldAddress),
            Self::NodeRemove(entry) => {
                UnattendedRule::Edit(Edit::OldEntry(entry.id.as_str().into()))
            }

            Self::Config(_) => decision("the config is wrong, and not the server that it names"),
            Self::Container(_) => decision("nobody has stopped the container on purpose"),
            Self::Attachment(_) => decision("the container is meant to be on that network"),
            // Such a folder is for a file of the same plan.
            Self::Folder(folder) if !folder.is_mounted => UnattendedRule::Proven(Proof::Given),
            Self::Folder(_) => decision("the folder is new, and not on a disk that is missing"),
            Self::NodeLabel(_) => decision("the node is what the label says"),
            Self::Availability(_) => decision("the node is ready for tasks"),
            Self::MeshPorts(_) | Self::IngressRemove(_) => {
                decision("all published ports may close for a while")
            }
            Self::Demote(_) | Self::Forget(_) | Self::Leave(_) | Self::Join(_) => {
                decision("the node may lose its present place in the swarm")
            }
            Self::Init(_) | Self::NewCluster(_) | Self::StateInstall(_) | Self::Revive(_) => {
                decision("the swarm cannot go on as it is")
            }
            Self::Unversioned(_) => decision("the change of an earlier release still fits"),
        };
        Ok(vec![condition])
    }
}

fn decision(intent: &str) -> UnattendedRule {
    UnattendedRule::Decision(intent.to_owned())
}

fn of_file(edit: &FileEdit, context: &FixContext<'_>) -> UnattendedRule {
    let Some(daemon_json) = &edit.validation else {
        // The other files only keep another operation across a boot or a deploy.
        return match edit.is_mounted {
            true => decision("the file is wrong, and not the server that it names"),
            false => UnattendedRule::Proven(Proof::Given),
        };
    };

    if let Some(root) = unused_data_root(edit, context) {
        return decision(&format!(
            "dockerd is meant to use the new data root {root}, which has no containers and no state of the swarm"
        ));
    }

    // Live restore is never valid in a swarm, and a repair of the syntax changes no value.
    let mut keys = daemon_json.changed_keys.iter().map(String::as_str);
    match keys.find(|key| *key != "live-restore") {
        None => UnattendedRule::Proven(Proof::Given),
        Some(_) if !daemon_json.rejected_keys.is_empty() => {
            UnattendedRule::Edit(Edit::RejectedOption)
        }
        Some("firewall-backend") => UnattendedRule::Edit(Edit::FirewallBackend),
        Some(key) => decision(&format!(
            "nothing relies on the present value of \"{key}\" in daemon.json"
        )),
    }
}

/// With any edit that makes dockerd accept the file, all its other options take effect too.
fn unused_data_root(edit: &FileEdit, context: &FixContext<'_>) -> Option<String> {
    let options: Value = serde_json::from_slice(edit.after.planned()?).ok()?;
    let root = options["data-root"].as_str()?;
    let entries = context.system.list(Path::new(root)).unwrap_or_default();
    let is_used = entries.iter().any(|entry| entry == "containers");
    (!is_used).then(|| root.to_owned())
}

fn of_kernel(
    name: &str,
    effect: KernelEffect,
    set_otherwise_in: Option<PathBuf>,
) -> UnattendedRule {
    match effect {
        KernelEffect::Enables => UnattendedRule::Proven(Proof::KernelSetting {
            name: name.to_owned(),
            set_otherwise_in,
        }),
        KernelEffect::Other => decision(&format!("nothing relies on the present state of {name}")),
    }
}

fn of_engine_start(context: &FixContext<'_>) -> UnattendedRule {
    UnattendedRule::Restart(match context.system.engine_pid() {
        Some(_) => Restart::Engine {
            bound_units: engine_unit::bound_units(context),
        },
        None => Restart::StoppedEngine {
            orphans: orphans::orphaned_containers(context).unwrap_or_default(),
            has_failed: engine_unit::has_failed(context),
            lifetime: engine_unit::last_lifetime(context),
        },
    })
}

async fn of_service(
    edit: &service::ServiceEdit,
    context: &FixContext<'_>,
) -> Result<Vec<UnattendedRule>> {
    let Some(changes) = &edit.changes else {
        return Ok(vec![decision(
            "the last update is the cause, and can be taken back",
        )]);
    };
    let Some(service) = service::find(&edit.id, context).await? else {
        return Ok(Vec::new());
    };
    let present = ServiceSpec::current(&service);

    let mut conditions = Vec::new();
    if edit.new_spec()?.replaces_tasks_of(&present) {
        conditions.push(UnattendedRule::Restart(Restart::Tasks(edit.name.clone())));
    }
    if changes.iter().any(|change| *change != ServiceChange::Force) {
        let previous = ServiceSpec::previous(&service);
        conditions.push(UnattendedRule::Edit(Edit::Service(ServiceEdit {
            service: edit.name.clone(),
            changes: changes.clone(),
            earlier_targets: previous
                .iter()
                .flat_map(ServiceSpec::target_ports)
                .collect(),
            kept_variables: previous
                .iter()
                .flat_map(|previous| present.variables_shared_with(previous))
                .collect(),
            earlier_networks: previous
                .iter()
                .flat_map(ServiceSpec::networks)
                .map(str::to_owned)
                .collect(),
            exposed: exposed_ports(present.image(), context).await,
        })));
    }
    Ok(conditions)
}

async fn exposed_ports(image: &str, context: &FixContext<'_>) -> Vec<u16> {
    let image = context
        .get(&format!("/images/{image}/json"))
        .await
        .unwrap_or_default();
    let ports = image["Config"]["ExposedPorts"]
        .as_object()
        .into_iter()
        .flatten();
    ports
        .filter_map(|(port, _)| port.strip_suffix("/tcp")?.parse().ok())
        .collect()
}
