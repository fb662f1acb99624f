//! Writes the changes of services to the file of `--stack`, or to one in the current folder, but only if that file defines their stack.

use super::proposal::Proposal;
use super::{Conversation, Reply};
use crate::lasting::RevertReason;
use crate::node_changes::NodeChanges;
use crate::ops::PlannedOperations;
use crate::session::{Mode, StackFile};
use crate::spec::Owner;
use crate::spec::diff::ServiceDiff;
use crate::stack_file::Origin;
use std::io::IsTerminal as _;
use swarm_examine::fleet::Reach;

impl Conversation<'_> {
    /// Adds the edits of the stack file. A change that cannot be written there gets an expiry: a warning that the next deploy undoes it.
    pub(super) async fn make_lasting(&self, proposal: &mut Proposal) -> Reply {
        proposal.expiries = proposal
            .jobs
            .iter()
            .flat_map(|job| job.preview.expiries.clone())
            .collect();
        let diffs: Vec<ServiceDiff> = proposal
            .jobs
            .iter()
            .flat_map(|job| job.preview.services.clone())
            .collect();

        for diff in diffs {
            // A change that no deploy would undo needs no edit.
            let Some(mut expiry) = RevertReason::of_service(&diff) else {
                continue;
            };
            self.mask_secrets(expiry.lines.iter_mut());

            let offered = self.offer_file(&diff).await?;
            let Some(file) = self.session.stack_file.as_ref().or(offered.as_ref()) else {
                proposal
                    .expiries
                    .extend((!diff.only_protects).then_some(expiry));
                continue;
            };
            if let Some(obstacle) = self.find_obstacle(file, &diff).await? {
                proposal.notes.push(obstacle);
                proposal.expiries.push(expiry);
            } else {
                self.add_stack_edit(proposal, file, diff);
                proposal.averted_expiries.push(expiry);
            }
        }
        Ok(())
    }

    /// Without `--stack`, asks about the one file in the current folder that defines the service and can take the change.
    async fn offer_file(&self, diff: &ServiceDiff) -> Reply<Option<StackFile>> {
        let session = self.session;
        let may_ask = !session.permission.yes
            && matches!(session.mode, Mode::Live)
            && std::io::stdin().is_terminal();
        let (Owner::Stack { name, .. }, None, true) = (&diff.owner, &session.stack_file, may_ask)
        else {
            return Ok(None);
        };

        let fits = |file: &StackFile| {
            let origin = Origin::find(&file.path, &file.text, self.swarm.snapshot.services.items());
            let mut trial = PlannedOperations::default();
            origin == Origin::Known(name.clone())
                && trial
                    .write_stack_file(&file.path, diff, self.context)
                    .is_ok()
        };
        let paths = session.policy.stack_paths();
        let files = paths
            .iter()
            .filter(|path| path.is_file())
            .flat_map(|path| StackFile::read(path));
        let Ok([file]) = <[StackFile; 1]>::try_from(Vec::from_iter(files.filter(fits))) else {
            return Ok(None);
        };

        let question = format!(
            "Add the change of {} to {} too?",
            diff.service,
            file.path.display()
        );
        let is_wanted = self
            .says_yes(&question, "Type y to see that edit in the plan")
            .await?;
        Ok(is_wanted.then_some(file))
    }

    fn add_stack_edit(&self, proposal: &mut Proposal, file: &StackFile, diff: ServiceDiff) {
        let work = NodeChanges {
            stack_edits: vec![(file.path.clone(), diff)],
            ..NodeChanges::default()
        };
        proposal.add(&(self.context.here.clone(), Reach::Here), work);

        let metadata = file.path.metadata();
        if metadata.is_ok_and(|metadata| metadata.permissions().readonly()) {
            proposal.notes.push(format!(
                "{} is read-only. The fix writes it all the same, and keeps its mode.",
                file.path.display()
            ));
        }
    }

    /// Returns a sentence that says why the change cannot be written to the file, or `None` if it can.
    async fn find_obstacle(&self, file: &StackFile, diff: &ServiceDiff) -> Reply<Option<String>> {
        let origin = file.origin.get_or_init(|| {
            Origin::find(&file.path, &file.text, self.swarm.snapshot.services.items())
        });

        // Try the edit on a throwaway plan, to learn whether the file can take it. Nothing is written.
        if let Err(why) =
            PlannedOperations::default().write_stack_file(&file.path, diff, self.context)
        {
            return Ok(Some(format!("{why}.")));
        }
        // The rest makes sure that the file belongs to the stack of the service, so it does not concern other owners.
        let Owner::Stack { name, .. } = &diff.owner else {
            return Ok(None);
        };

        let path = file.path.display();
        let left_out = format!("The change to {} is not written to {path}", diff.service);
        // Unless the deployed services show whose file it is, an earlier answer of the user may.
        let known_stack = match origin {
            Origin::Known(stack) => Some(stack),
            _ => file.confirmed.get(),
        };
        if let Some(stack) = known_stack {
            return Ok((stack != name)
                .then(|| format!("{left_out}: it is the file of the stack {stack}.")));
        }

        let question = format!("Is {path} the file of the stack {name}?");
        if self.says_yes(&question, "Type y if it is").await? {
            file.confirmed.get_or_init(|| name.clone());
            return Ok(None);
        }
        Ok(Some(format!(
            "{left_out}: it may not be the file of the stack {name}."
        )))
    }
}
