//! Turns each [`Repair`] into operations.

use super::{
    PlannedOperations, address, attachment, config, container, engine, file, folder, node_label,
    opening,
};
use crate::context::FixContext;
use crate::error::{FixError, Result};
use crate::spec::Owner;
use crate::spec::diff::ServiceDiff;
use crate::stack_file;
use std::path::Path;
use swarm_model::paths::Platform;
use swarm_model::{FirewallChange, Repair};

impl PlannedOperations {
    pub(crate) async fn add_repair(
        &mut self,
        repair: &Repair,
        context: &FixContext<'_>,
    ) -> Result<()> {
        match repair {
            Repair::Update { service, changes } => {
                self.request_update(service, changes, context).await
            }
            Repair::RollBack { service } => self.request_rollback(service, context).await,
            Repair::LabelNode { node, label, value } => {
                node_label::plan(self, node, label, value, context).await
            }
            Repair::StartContainer { name } => container::plan(self, name, context).await,
            Repair::ReplaceConfig {
                service,
                config,
                copy,
                edit,
            } => {
                let advice = format!(
                    "change line {} in the source of the config {config}",
                    edit.line
                );
                let copy = config::EditedCopy {
                    old: config,
                    new: copy,
                    advice,
                };
                config::plan(self, service, copy, |text| edit.apply(text), context).await
            }
            Repair::SetConfigProperties {
                service,
                config,
                copy,
                properties,
                changes,
            } => {
                if !changes.is_empty() {
                    self.request_update(service, changes, context).await?;
                }
                let advice = format!("in the source of the config {config}, {properties}");
                let copy = config::EditedCopy {
                    old: config,
                    new: copy,
                    advice,
                };
                let edit = |text: &str| Some(properties.apply(text));
                config::plan(self, service, copy, edit, context).await
            }
            Repair::SetProperties { path, properties } => {
                file::edit(self, Path::new(path), context, |text| {
                    // A file that has been removed since the examination reads as empty.
                    if text.is_empty() {
                        return Err(FixError::Changed { what: path.clone() });
                    }
                    Ok(properties.apply(text))
                })
            }
            Repair::CreateFolder { path } => {
                folder::plan(self, Path::new(path), context);
                Ok(())
            }
            Repair::EditFile { path, edit } => file::edit(self, Path::new(path), context, |text| {
                edit.apply(text)
                    .ok_or_else(|| FixError::Changed { what: path.clone() })
            }),
            Repair::AllowPort { protocol, port } => {
                let change = FirewallChange::UfwRoutePort {
                    port: format!("{port}/{protocol}"),
                };
                opening::plan(self, change, protocol, *port, context).await
            }
            Repair::AcceptPort {
                protocol,
                only_published: Some(published),
                chain,
                rule,
                ..
            } => {
                self.notes.push(format!(
                    "This opens the published port {published}/{protocol}."
                ));
                super::firewall::plan(self, &[chain.insert(rule.clone())], context)
            }
            Repair::AcceptPort {
                protocol,
                port,
                only_published: None,
                chain,
                rule,
            } => opening::plan(self, chain.insert(rule.clone()), protocol, *port, context).await,
            Repair::ConnectContainer { name, network } => {
                attachment::plan(self, name, network, context).await
            }
            Repair::AddAddress {
                device,
                addr,
                prefix,
            } => {
                let add = address::AddressAdd {
                    device: device.clone(),
                    addr: *addr,
                    prefix: *prefix,
                    as_source: false,
                };
                address::plan(self, add, context).await
            }
            Repair::RestartEngine => engine::plan(self, engine::Action::Restart, context),
            Repair::SetVariable { .. } | Repair::SetImage { .. } => {
                Err(FixError::Refused("it needs a value from you".into()))
            }
        }
    }

    /// Plans the edit of a stack file that makes these changes last. Nothing is written yet.
    ///
    /// # Errors
    /// If the file has to be left alone.
    pub fn write_stack_file(
        &mut self,
        path: &Path,
        diff: &ServiceDiff,
        context: &FixContext<'_>,
    ) -> Result<()> {
        let refused = |reason: String| FixError::Protected {
            path: path.to_owned(),
            reason,
        };
        if Platform::generates(&path.to_string_lossy()) {
            return Err(refused("a platform generates it".into()));
        }
        let Owner::Stack { name, .. } = &diff.owner else {
            return Err(refused(format!(
                "{} is not deployed from a stack file",
                diff.service
            )));
        };

        file::edit(self, path, context, |text| {
            stack_file::apply_diff(text, diff, name)
                .map_err(|obstacle| refused(obstacle.to_string()))
        })
    }
}
