//! Saves and restores the files in which ufw and firewalld keep their rules.

use super::firewall_program::{run, ufw_list_command};
use super::saved::SavedFile;
use super::to_argv;
use crate::context::FixContext;
use crate::error::Result;
use serde::{Deserialize, Serialize};
use std::path::{Path, PathBuf};
use swarm_model::FirewallChange;

/// The files in which ufw or firewalld stores its rules. A revert restores the rules, but the program does not write them
/// byte for byte as they were, so we put the old files back.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(super) struct RuleStore {
    pub(super) files: Vec<(PathBuf, SavedFile)>,
    /// The command that lists the rules.
    pub(super) list: Vec<String>,
    /// The output of that command before the change.
    pub(super) rules: String,
}

impl RuleStore {
    pub(super) fn for_change(
        change: &FirewallChange,
        context: &FixContext<'_>,
    ) -> Result<Option<Self>> {
        match change {
            FirewallChange::IptablesDelete { .. }
            | FirewallChange::IptablesInsert { .. }
            | FirewallChange::EngineNat { .. }
            | FirewallChange::NftDelete { .. }
            | FirewallChange::NftInsert { .. } => Ok(None),
            FirewallChange::FirewalldPort {
                zone, permanent, ..
            }
            | FirewallChange::FirewalldRichRule {
                zone, permanent, ..
            }
            | FirewallChange::FirewalldAccept {
                zone, permanent, ..
            } => Self::of_zone(*permanent, zone.as_deref(), context),
            FirewallChange::FirewalldInterface {
                zone, permanent, ..
            } => Self::of_zone(*permanent, Some(zone), context),
            FirewallChange::UfwRoute { .. }
            | FirewallChange::UfwRoutePort { .. }
            | FirewallChange::UfwAllow { .. }
            | FirewallChange::UfwAllowFrom { .. }
            | FirewallChange::UfwDelete { .. } => Self::of_ufw(context).map(Some),
        }
    }

    fn of_ufw(context: &FixContext<'_>) -> Result<Self> {
        let files = ["user.rules", "user6.rules"].map(|name| Path::new("/etc/ufw").join(name));
        Self::new(files, ufw_list_command(), context)
    }

    /// The files of a zone of firewalld, which only a permanent change writes.
    fn of_zone(
        permanent: bool,
        zone: Option<&str>,
        context: &FixContext<'_>,
    ) -> Result<Option<Self>> {
        if !permanent {
            return Ok(None);
        }

        let zone = match zone {
            Some(zone) => zone.to_owned(),
            None => run(&to_argv(&["firewall-cmd", "--get-default-zone"]), context)?
                .trim()
                .to_owned(),
        };
        let list = to_argv(&[
            "firewall-cmd",
            "--permanent",
            &format!("--zone={zone}"),
            "--list-all",
        ]);
        // firewalld keeps the previous version of a zone's file as `ZONE.xml.old`.
        let file =
            |extension| Path::new("/etc/firewalld/zones").join(format!("{zone}.{extension}"));
        Self::new(["xml", "xml.old"].map(file), list, context).map(Some)
    }

    fn new(paths: [PathBuf; 2], list: Vec<String>, context: &FixContext<'_>) -> Result<Self> {
        let rules = run(&list, context)?;
        let mut files = Vec::new();
        for path in paths {
            let content = SavedFile::new(context.system.config(&path)?);
            files.push((path, content));
        }
        Ok(Self { files, list, rules })
    }

    /// Puts the old files back if the program lists the same rules as before the change. Otherwise the old files would undo
    /// changes that someone has made since then.
    pub(super) fn restore(&self, receipt_dir: &Path, context: &FixContext<'_>) -> Result<()> {
        if run(&self.list, context)? != self.rules {
            return Ok(());
        }

        for (path, content) in &self.files {
            let now = context.system.config(path)?;
            if !content.is(now.as_deref()) {
                context.system.replace(
                    path,
                    now.as_deref(),
                    content.load(receipt_dir, context)?.as_deref(),
                )?;
            }
        }
        Ok(())
    }
}
