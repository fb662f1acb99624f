//! What one node does under one receipt, whether it is this node or one behind ssh.

use super::Conversation;
use crate::error::Result;
use crate::journal::Outcome;
use crate::ops::Planned;
use crate::order::Order;
use crate::sequence::Heading;
use crate::session::{Place, Session};
use crate::work::{Preview, Undo, Work};
use swarm_examine::fleet::Reach;
use swarm_facts::NodeName;

pub(super) struct Job {
    pub(super) node: NodeName,
    reach: Reach,
    pub(super) work: Work,
    pub(super) preview: Preview,
    /// The operations behind the preview. Another node plans them again, and compares their digest.
    planned: Planned,
    /// Once it is applied.
    pub(super) receipt: Option<String>,
}

impl Job {
    pub(super) fn new((node, reach): Place, work: Work) -> Self {
        Self {
            node,
            reach,
            work,
            preview: Preview::default(),
            planned: Planned::default(),
            receipt: None,
        }
    }

    pub(super) fn is_at(&self, (node, reach): &Place) -> bool {
        self.node == *node && matches!(self.reach, Reach::Here) == matches!(reach, Reach::Here)
    }

    pub(super) async fn prepare(&mut self, talk: &Conversation<'_>) -> Result<()> {
        self.preview = match &self.reach {
            Reach::Here => {
                self.planned = talk.session.worker(talk.context)?.plan(&self.work).await?;
                Preview::of(&self.planned)
            }
            Reach::Ssh(login) => Order::Preview(self.work.clone()).send(login).await?,
        };
        Ok(())
    }

    pub(super) async fn apply(&mut self, heading: Heading, talk: &Conversation<'_>) -> Result<()> {
        self.receipt = Some(match &self.reach {
            Reach::Here => {
                talk.session
                    .worker(talk.context)?
                    .apply(std::mem::take(&mut self.planned), heading)
                    .await?
            }
            Reach::Ssh(login) => {
                talk.say(&format!("... applying it on {}", self.node));
                Order::Apply {
                    work: self.work.clone(),
                    digest: self.preview.digest.clone(),
                    heading,
                }
                .send(login)
                .await?
            }
        });
        Ok(())
    }

    pub(super) async fn close(
        &self,
        id: &str,
        verified: Result<Outcome>,
        talk: &Conversation<'_>,
    ) -> Result<Option<Outcome>> {
        match &self.reach {
            Reach::Here => {
                talk.session
                    .worker(talk.context)?
                    .sequence()
                    .close(id, verified)
                    .await
            }
            Reach::Ssh(login) => {
                Order::Close {
                    receipt: id.to_owned(),
                    is_fixed: verified.is_ok(),
                    outcome: verified.ok(),
                }
                .send(login)
                .await
            }
        }
    }

    pub(super) fn how_to_undo(&self, session: &Session<'_>) -> Option<String> {
        let id = self.receipt.as_ref()?;
        Some(match (self.preview.undo, &self.reach) {
            (Undo::Unneeded, _) => format!("Nothing to undo (receipt {id})."),
            (Undo::Impossible, _) => format!("It cannot be undone (receipt {id})."),
            (Undo::Possible, Reach::Here) => {
                format!("Undo: {}", session.fixing.receipts.undo_command(id))
            }
            (Undo::Possible, Reach::Ssh(_)) => {
                format!("Undo on {}: swarm-doctor undo {id}", self.node)
            }
        })
    }
}
