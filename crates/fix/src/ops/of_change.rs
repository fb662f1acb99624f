//! Plans a [`Change`] on this host as it is now.

use super::{
    Operation, PlannedOperations, address, attachment, config, container, engine, engine_flag,
    file, firewall, folder, gateway_bridge, ingress, join, leave, module, network, new_cluster,
    node_label, nodes, opening, sysctl, unit, unlock,
};
use crate::context::FixContext;
use crate::error::{FixError, Result};
use std::path::Path;
use swarm_facts::engine::EngineAction;
use swarm_model::{Change, FirewallChange};

impl PlannedOperations {
    pub(crate) async fn add(&mut self, change: &Change, context: &FixContext<'_>) -> Result<()> {
        for part in change.parts() {
            // A change may need no operation, or may only alter the edit of a file that is planned already.
            let before = self.digest();
            self.add_part(part, context).await?;
            if self.digest() != before {
                self.push_change(part.clone());
            }
        }
        Ok(())
    }

    async fn add_part(&mut self, change: &Change, context: &FixContext<'_>) -> Result<()> {
        let for_person = || FixError::Refused(format!("only a person can run: {}", change.line()));
        match change {
            Change::EditJson {
                file,
                pointer,
                to,
                rejected,
            } => {
                let path = Path::new(file);
                file::plan_edit(self, path, pointer, to.as_deref(), *rejected, context)
            }
            Change::RepairJson { file, repairs } => {
                file::plan_repair(self, Path::new(file), repairs, context)
            }
            Change::RemoveLiveRestoreFlag => engine_flag::plan(self, context),
            Change::SetSysctl { key, to } => sysctl::plan(self, key, to, context),
            Change::LoadModule { module } => module::plan(self, module, context),
            Change::Firewall { changes } => firewall::plan(self, changes, context),
            Change::AllowPort { protocol, port } => {
                let change = FirewallChange::UfwRoutePort {
                    port: format!("{port}/{protocol}"),
                };
                opening::plan(self, change, protocol, *port, context).await
            }
            Change::AcceptPort {
                protocol,
                only_published: Some(published),
                ..
            } => {
                self.notes.push(format!(
                    "This opens the published port {published}/{protocol}."
                ));
                firewall::plan(self, &change.firewall_changes(), context)
            }
            Change::AcceptPort {
                protocol,
                port,
                chain,
                rule,
                ..
            } => opening::plan(self, chain.insert(rule.clone()), protocol, *port, context).await,
            Change::Engine { action, .. } => {
                let action = match action {
                    EngineAction::Reload => engine::Action::Reload,
                    EngineAction::Start => engine::Action::Start,
                    EngineAction::Restart => engine::Action::Restart,
                    EngineAction::Stop | EngineAction::Status => return Err(for_person()),
                };
                engine::plan(self, action, context)
            }
            Change::StartUnit { unit } => unit::plan(self, unit::Action::Start, unit, context),
            Change::EnableUnit { unit } => unit::plan(self, unit::Action::Enable, unit, context),
            Change::AddAddress {
                device,
                addr,
                prefix,
                as_source,
            } => {
                let add = address::AddressAdd {
                    device: device.clone(),
                    addr: *addr,
                    prefix: *prefix,
                    as_source: *as_source,
                };
                address::plan(self, add, context).await
            }
            Change::CreateFolder { path } => {
                folder::plan(self, Path::new(path), context);
                Ok(())
            }
            Change::EditFile { path, edit } => file::edit(self, Path::new(path), context, |text| {
                edit.apply(text)
                    .ok_or_else(|| FixError::Changed { what: path.clone() })
            }),
            Change::StartContainer { name } => container::plan(self, name, context).await,
            Change::ConnectContainer { name, network } => {
                attachment::plan(self, name, network, context).await
            }
            Change::CreateGatewayBridge { subnet } => {
                gateway_bridge::plan(self, subnet, context).await
            }

            Change::UpdateService { service, changes } => {
                self.request_update(service, changes, context).await
            }
            Change::SetVariable { .. } | Change::SetImage { .. } => {
                Err(FixError::Refused("it needs a value from you".into()))
            }
            Change::ReplaceConfig {
                service,
                config,
                copy,
                edit,
                changes,
            } => {
                if !changes.is_empty() {
                    self.request_update(service, changes, context).await?;
                }
                let copy = config::EditedCopy {
                    old: &config.name,
                    new: copy,
                    advice: edit.advice(&config.name),
                };
                config::plan(self, service, copy, |text| edit.apply(text), context).await
            }
            Change::RollBack { service } => self.request_rollback(service, context).await,

            Change::RemoveNetwork { name } => network::plan_remove(self, name, context).await,
            Change::CreateIngress {
                name,
                subnet,
                options,
            } => {
                let create = ingress::IngressCreate::new(name, subnet.as_deref(), options);
                self.push(Operation::IngressCreate(create));
                Ok(())
            }
            Change::RecreateIngress { subnet, .. } => ingress::plan(self, subnet, context).await,

            Change::SetAvailability { id, to, .. } if to == "active" => {
                nodes::plan_activate(self, id, context).await
            }
            Change::LabelNode { node, label, value } => {
                node_label::plan(self, node, label, value, context).await
            }
            Change::Demote { id: Some(id), .. } => nodes::plan_demote(self, id),
            Change::RemoveNode { id, manager, .. } => nodes::plan_remove(self, id, *manager),

            Change::Unlock => unlock::plan_unlock(self, context),
            Change::Leave { force } => leave::plan_leave(self, *force, context).await,
            Change::Join {
                advertise, manager, ..
            } => {
                let availability = "active";
                join::plan_join(self, advertise.as_deref(), *manager, availability, context).await
            }
            Change::Init { advertise } => join::plan_init(self, advertise, context).await,
            Change::ForceNewCluster { .. } => new_cluster::plan(self, context).await,
            Change::RenewCertificate { .. } => new_cluster::plan_renewal(self, context).await,

            Change::SetAvailability { .. }
            | Change::Demote { id: None, .. }
            | Change::Promote { .. }
            | Change::UnlabelNode { .. }
            | Change::RemoveService { .. }
            | Change::Several(_)
            | Change::Written { .. } => Err(for_person()),
        }
    }
}
