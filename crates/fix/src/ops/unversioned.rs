//! An operation in a journal from before format 1. Such a journal records only how to revert it, so it is never applied.

use super::address::AddressAdd;
use super::firewall::{FirewallEdit, Inverse, Query};
use super::module::ModuleLoad;
use super::nft::NftRule;
use super::nodes::{Availability, Demote};
use super::rule_store::RuleStore;
use super::saved::SavedFile;
use super::service::ServiceEdit;
use super::{Procedure, Reversal, engine, file, impacts, ingress, state_copy};
use crate::context::FixContext;
use crate::error::{FixError, Result};
use crate::spec::ServiceSpec;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use std::path::{Path, PathBuf};
use std::time::Duration;
use swarm_forecast::Impact;
use swarm_options::Level;

/// The description of an old operation, and the way to revert it.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct Unversioned {
    text: String,
    undo: Undo,
}

/// How an operation is reverted. Backups are named by their file beside the journal.
///
/// The names of the variants and fields are those in the old journals, so they cannot change.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(tag = "kind", rename_all = "kebab-case")]
enum Undo {
    /// `before` and `after` are SHA-256 digests, or `None` for a missing file.
    File {
        path: PathBuf,
        backup: Option<String>,
        before: Option<String>,
        after: Option<String>,
    },
    Sysctl {
        key: String,
        before: String,
    },
    Module(ModuleLoad),
    /// Runs the firewall command `argv`.
    Run {
        argv: Vec<String>,
        /// A command that succeeds if the change is still in effect.
        needed: Option<Vec<String>>,
        /// A command that succeeds if the change is already reverted.
        unneeded: Option<Vec<String>>,
        /// The rule files to restore afterwards.
        kept: Option<RuleFiles>,
    },
    /// Inserts a deleted rule again.
    NftPut(NftRule),
    /// Deletes an inserted rule.
    NftTake(NftRule),
    /// Starts dockerd, which was stopped or restarted.
    Running,
    Address(AddressAdd),
    /// Promotes a demoted manager again.
    Promotion(Demote),
    /// The copy of the swarm state is restored.
    State {
        place: PathBuf,
    },
    Availability {
        id: String,
        before: String,
    },
    /// `before` and `after` are backups of the specification.
    Service {
        id: String,
        before: String,
        after: String,
    },
    /// The ingress network is removed.
    Ingress,
    /// Creates the removed ingress network again.
    IngressAsBefore {
        network: Value,
    },
    /// Nothing has to be reverted.
    Stays,
    /// The operation cannot be reverted.
    Final {},
}

/// The files of a firewall program, each with the name of its backup.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
struct RuleFiles {
    files: Vec<(PathBuf, Option<String>)>,
    /// The command that lists the rules.
    asked: Vec<String>,
    /// The output of that command before the change.
    answer: String,
}

impl RuleFiles {
    fn load(&self, receipt_dir: &Path, context: &FixContext<'_>) -> Result<RuleStore> {
        let mut files = Vec::new();
        for (path, name) in &self.files {
            let content = name
                .as_ref()
                .map(|name| read_backup(&receipt_dir.join(name), context))
                .transpose()?;
            files.push((path.clone(), SavedFile::new(content)));
        }
        Ok(RuleStore {
            files,
            list: self.asked.clone(),
            rules: self.answer.clone(),
        })
    }
}

fn read_backup(path: &Path, context: &FixContext<'_>) -> Result<Vec<u8>> {
    let missing = || FixError::Failed(format!("the backup {} is missing", path.display()));
    context.system.read(path)?.ok_or_else(missing)
}

fn read_spec(path: &Path, context: &FixContext<'_>) -> Result<ServiceSpec> {
    ServiceSpec::from_bytes(&read_backup(path, context)?)
}

/// Reverts a firewall change of which only the way back is known.
async fn revert_firewall(
    applied: Option<Query>,
    inverse: Inverse,
    store: Option<RuleStore>,
    receipt_dir: &Path,
    context: &FixContext<'_>,
) -> Result<()> {
    let edit = FirewallEdit {
        argv: Vec::new(),
        applied,
        inverse,
        store,
    };
    edit.revert(receipt_dir, context).await
}

impl Unversioned {
    pub(super) async fn impacts_of_revert(
        &self,
        receipt_dir: &Path,
        context: &FixContext<'_>,
    ) -> Result<Vec<Impact>> {
        Ok(match &self.undo {
            Undo::File {
                path,
                backup,
                before,
                ..
            } => impacts::restored_file_impacts(
                path,
                &SavedFile::stored(before.clone(), backup.clone()),
                receipt_dir,
                context,
            )?,
            Undo::Sysctl { key, before } => Impact::of_sysctl(key, before),
            Undo::Module(_) | Undo::Ingress | Undo::IngressAsBefore { .. } => {
                vec![Impact::Configure]
            }
            Undo::Run { argv, .. } => vec![impacts::closed_ports(argv)],
            Undo::NftPut(nft) | Undo::NftTake(nft) => {
                vec![impacts::closed_ports(std::slice::from_ref(&nft.rule))]
            }
            Undo::Address(_) => vec![Impact::RemoveAddress],
            Undo::Promotion(demote) => vec![Impact::Promote(demote.id.as_str().into())],
            Undo::State { .. } => vec![Impact::RestartEngine, Impact::ReplaceState],
            Undo::Availability { id, before } => vec![Impact::SetAvailability {
                node: id.as_str().into(),
                to: before.clone(),
            }],
            Undo::Service { id, before, .. } => {
                let spec = read_spec(&receipt_dir.join(before), context)?;
                impacts::update_impacts(id, Some(spec), context).await?
            }
            Undo::Running | Undo::Stays | Undo::Final {} => Vec::new(),
        })
    }
}

impl Procedure for Unversioned {
    fn describe(&self) -> String {
        self.text.clone()
    }

    fn describe_revert(&self) -> String {
        match self.undo {
            Undo::Running => "start dockerd if it is not running".into(),
            _ => format!("roll back: {}", self.text),
        }
    }

    fn level(&self) -> Level {
        match self.undo {
            Undo::File { .. }
            | Undo::Sysctl { .. }
            | Undo::Module(_)
            | Undo::Run { .. }
            | Undo::NftPut(_)
            | Undo::NftTake(_)
            | Undo::Ingress
            | Undo::Stays => Level::Safe,
            Undo::Running | Undo::Address(_) | Undo::Availability { .. } | Undo::Service { .. } => {
                Level::Disruptive
            }
            Undo::Promotion(_)
            | Undo::State { .. }
            | Undo::IngressAsBefore { .. }
            | Undo::Final {} => Level::Destructive,
        }
    }

    fn reversal(&self) -> Reversal {
        match self.undo {
            Undo::Running => Reversal::RevertLast,
            Undo::Stays => Reversal::Unneeded,
            Undo::Final {} => Reversal::Impossible("the receipt records it as irreversible"),
            _ => Reversal::Revert,
        }
    }

    fn settles_within(&self) -> Duration {
        Duration::ZERO
    }

    async fn apply(&self, _receipt_dir: &Path, _context: &FixContext<'_>) -> Result<()> {
        Err(FixError::Refused(
            "a receipt of an older format does not record how to apply it".into(),
        ))
    }

    async fn is_applied(&self, _context: &FixContext<'_>) -> Result<bool> {
        Err(FixError::Refused(
            "a receipt of an older format does not record its effect".into(),
        ))
    }

    async fn revert(&self, receipt_dir: &Path, context: &FixContext<'_>) -> Result<()> {
        match &self.undo {
            Undo::File {
                path,
                backup,
                before,
                after,
            } => {
                let edit = file::FileEdit {
                    path: path.clone(),
                    before: SavedFile::stored(before.clone(), backup.clone()),
                    after: SavedFile::stored(after.clone(), None),
                    validation: None,
                };
                edit.revert(receipt_dir, context).await
            }
            Undo::Sysctl { key, before } => context.system.set_sysctl(key, before),
            Undo::Module(load) => load.revert(receipt_dir, context).await,
            Undo::Run {
                argv,
                needed,
                unneeded,
                kept,
            } => {
                let applied = needed
                    .clone()
                    .map(Query::Succeeds)
                    .or(unneeded.clone().map(Query::EndsWithNo));
                let store = kept
                    .as_ref()
                    .map(|files| files.load(receipt_dir, context))
                    .transpose()?;
                revert_firewall(
                    applied,
                    Inverse::Run(argv.clone()),
                    store,
                    receipt_dir,
                    context,
                )
                .await
            }
            Undo::NftPut(rule) => {
                let applied = Query::Nft {
                    rule: rule.clone(),
                    listed: false,
                };
                let inverse = Inverse::NftInsert(rule.clone());
                revert_firewall(Some(applied), inverse, None, receipt_dir, context).await
            }
            Undo::NftTake(rule) => {
                // No query is needed, because deleting a rule that is gone does nothing.
                let inverse = Inverse::NftDelete(rule.clone());
                revert_firewall(None, inverse, None, receipt_dir, context).await
            }
            Undo::Running => engine::start(context).await,
            Undo::Address(add) => add.revert(receipt_dir, context).await,
            Undo::Promotion(demote) => demote.revert(receipt_dir, context).await,
            Undo::State { place } => state_copy::restore(place, receipt_dir, context).await,
            Undo::Availability { id, before } => {
                Availability::activation(id, before)
                    .revert(receipt_dir, context)
                    .await
            }
            Undo::Service { id, before, after } => {
                let before = read_spec(&receipt_dir.join(before), context)?;
                let after = read_spec(&receipt_dir.join(after), context)?;
                ServiceEdit::new(id, &before, &after)
                    .revert(receipt_dir, context)
                    .await
            }
            Undo::Ingress => ingress::remove(context).await,
            Undo::IngressAsBefore { network } => ingress::create(network, context).await,
            Undo::Stays | Undo::Final {} => Ok(()),
        }
    }
}
