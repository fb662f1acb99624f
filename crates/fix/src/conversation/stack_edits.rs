//! Makes the changes of services last, in the file of their own stack and in no other.

use super::proposal::Proposal;
use super::{Conversation, Reply};
use crate::lasting::{Expiry, Owner};
use crate::ops::Planned;
use crate::session::StackFile;
use crate::spec::diff::ServiceDiff;
use crate::stack_file::Origin;
use crate::work::Work;
use swarm_examine::fleet::Reach;

impl Conversation<'_> {
    /// Adds the edits of the stack file, and notes what stays temporary.
    pub(super) async fn make_lasting(&self, proposal: &mut Proposal) -> Reply {
        proposal.expiries = proposal
            .jobs
            .iter()
            .flat_map(|job| job.preview.expiries.clone())
            .collect();
        for diff in Vec::from_iter(
            proposal
                .jobs
                .iter()
                .flat_map(|job| job.preview.services.clone()),
        ) {
            let Some(mut expiry) = Expiry::of_service(&diff) else {
                continue;
            };
            self.withhold(expiry.lines.iter_mut());
            if let Some(file) = &self.session.stack_file {
                let Some(obstacle) = self.obstacle(file, &diff).await? else {
                    let work = Work {
                        stack_edits: vec![(file.path.clone(), diff)],
                        ..Work::default()
                    };
                    proposal.add(&(self.context.here.clone(), Reach::Here), work);
                    if file
                        .path
                        .metadata()
                        .is_ok_and(|about| about.permissions().readonly())
                    {
                        proposal.notes.push(format!(
                            "{} is read-only. The fix writes it all the same, and keeps its mode.",
                            file.path.display()
                        ));
                    }
                    proposal.averted.push(expiry);
                    continue;
                };
                proposal.notes.push(obstacle);
            }
            proposal.expiries.push(expiry);
        }
        Ok(())
    }

    /// Why the file is left alone, as a sentence.
    async fn obstacle(&self, file: &StackFile, diff: &ServiceDiff) -> Reply<Option<String>> {
        let origin = file.origin.get_or_init(|| {
            Origin::find(&file.path, &file.text, self.swarm.snapshot.services.items())
        });
        if let Err(why) = Planned::default().write_stack_file(&file.path, diff, self.context) {
            return Ok(Some(format!("{why}.")));
        }
        let (Owner::Stack { name, .. }, path) = (&diff.owner, file.path.display()) else {
            return Ok(None);
        };
        let left_out = format!("The change to {} is not written to {path}", diff.service);
        if let (Origin::Known(stack), _) | (_, Some(stack)) = (origin, file.confirmed.get()) {
            return Ok((stack != name)
                .then(|| format!("{left_out}: it is the file of the stack {stack}.")));
        }
        if self
            .says_yes(
                &format!("Is {path} the file of the stack {name}?"),
                "if it is",
            )
            .await?
        {
            file.confirmed.get_or_init(|| name.clone());
            return Ok(None);
        }
        Ok(Some(format!(
            "{left_out}: it may not be the file of the stack {name}."
        )))
    }
}
