//! The one way from a plan to the executor: forecast it, decide on the forecast, and admit the plan.
//!
//! The executor takes only a [`Approved`] plan. That comes only from a [`Approval`], and a clearance
//! only from [`PlanForecast::decide`], on this node or on the one that has sent an order.

pub use crate::consent::Permission;
pub use crate::preview::Preview;

use crate::consent::Consent;
use crate::context::FixContext;
use crate::error::{FixError, Result};
use crate::journal::Record;
use crate::ops::PlannedOperations;
use crate::unattended::UnmetCondition;
use serde::{Deserialize, Serialize};
use swarm_facts::{NodeName, Snapshot};
use swarm_forecast::{Forecast, Loss, LossKind, Site};
use swarm_model::CheckContext;
use swarm_options::Level;

/// The forecast of some plans, bound to their digests.
pub struct PlanForecast {
    forecast: Forecast,
    digests: Vec<String>,
}

/// The level that a plan needs, and the permission that the command line gives.
pub struct ConsentTerms<'a> {
    pub(crate) permission: Permission<'a>,
    pub(crate) level: Level,
    /// The check, receipt or command that `--confirm` names.
    pub(crate) confirm_id: &'a str,
    /// The node that `--confirm` names.
    pub(crate) node: &'a NodeName,
    /// `--confirm` may name the cluster in place of the node.
    pub(crate) cluster: Option<&'a str>,
    /// The option that sets the level, without its value, such as `--fix=`.
    pub(crate) level_option: &'a str,
}

/// The decision to apply some plans, at the cost that their forecast has named.
#[derive(Clone, Serialize, Deserialize)]
pub struct Approval {
    digests: Vec<String>,
    #[serde(skip)]
    accepted: Forecast,
}

/// A plan, or a receipt to undo, whose forecast was decided.
pub struct Approved<T>(T);

impl<T> std::ops::Deref for Approved<T> {
    type Target = T;

    fn deref(&self) -> &T {
        &self.0
    }
}

impl<'a> ConsentTerms<'a> {
    /// The terms for a change of this host.
    pub fn new(
        permission: Permission<'a>,
        level: Level,
        confirm_id: &'a str,
        context: &'a FixContext<'_>,
    ) -> Self {
        Self {
            permission,
            level,
            confirm_id,
            node: &context.here,
            cluster: context.cluster.as_deref(),
            level_option: "--fix=",
        }
    }

    fn consent(&self, level: Level) -> Consent {
        self.permission.consent(
            level,
            self.confirm_id,
            self.node,
            self.cluster,
            self.level_option,
        )
    }

    /// Fails if the command line rules out a plan of this level, whatever its forecast.
    pub(crate) fn ensure_level(&self) -> Result<()> {
        match self.consent(self.level) {
            Consent::Withheld(why) if self.level > self.permission.limit() => {
                Err(FixError::AboveLevel(why))
            }
            Consent::Withheld(why) => Err(FixError::Refused(why)),
            Consent::Given | Consent::Asked { .. } => Ok(()),
        }
    }
}

impl PlanForecast {
    /// Forecasts the parts of several nodes as one plan.
    pub(crate) fn new<'p>(
        previews: impl IntoIterator<Item = (&'p NodeName, &'p Preview)>,
        facts: &Snapshot,
    ) -> Self {
        let ctx = CheckContext::new(facts);
        let mut plan = Vec::new();
        let mut digests = Vec::new();
        for (node, preview) in previews {
            for impact in &preview.impacts {
                plan.push((Site::named(node, &ctx), impact.clone()));
            }
            digests.push(preview.digest.clone());
        }
        Self {
            forecast: Forecast::new(&plan, &ctx, &swarm_checks::BUILT_IN),
            digests,
        }
    }

    /// Measures this host, and forecasts a plan for it.
    ///
    /// # Errors
    /// If a signal ends the measurement.
    pub async fn of_this_host(preview: &Preview, context: &FixContext<'_>) -> Result<Self> {
        let facts = context
            .interrupts
            .unless_interrupted(context.system.survey())
            .await?;
        Ok(Self::new([(&context.here, preview)], &facts))
    }

    /// Adds the reasons why the plans may not run unattended.
    pub(crate) fn add_doubts(&mut self, doubts: impl IntoIterator<Item = UnmetCondition>) {
        self.forecast.add_all(doubts.into_iter().map(Loss::from));
    }

    /// The losses that the plans will cause.
    pub fn forecast(&self) -> &Forecast {
        &self.forecast
    }

    /// Turns the losses that an undo is expected to cause into warnings. The user has asked for the old settings, faults included.
    ///
    /// These are an error in the old settings, and a lost task of a workload that the fix was about (`is_fixed_object`).
    /// An uncertain loss still needs a decision.
    pub(crate) fn tolerating_old_problem(mut self, is_fixed_object: impl Fn(&str) -> bool) -> Self {
        let is_old_problem = |loss: &mut Loss| match loss.kind {
            _ if loss.is_unknown => false,
            LossKind::NewError => true,
            LossKind::Task => is_fixed_object(&loss.object),
            _ => false,
        };
        for loss in self.forecast.losses.extract_if(.., is_old_problem) {
            self.forecast
                .notes
                .push(format!("Warning: {}.", loss.summary));
        }
        self
    }

    /// Decides whether the plans may be applied. At a terminal it calls `ask`, with the name that has to be typed in place of a yes.
    ///
    /// # Errors
    /// If they are refused, or with the error of `ask`.
    pub async fn decide<E: From<FixError>>(
        self,
        terms: &ConsentTerms<'_>,
        ask: impl AsyncFnOnce(Option<&str>) -> std::result::Result<(), E>,
    ) -> std::result::Result<Approval, E> {
        terms.ensure_level()?;
        let losses = &self.forecast.losses;
        if let Some(fatal) = losses.iter().find(|loss| loss.is_fatal()) {
            return Err(FixError::Refused(fatal.summary.clone()).into());
        }

        if let Consent::Asked { name } = terms.consent(terms.level) {
            // A destructive plan is confirmed by typing the name of the node, and any other plan with a loss by typing the
            // name of the first thing that it loses. For the rest, a yes is enough.
            let first_loss = losses.iter().find(|loss| !loss.matters_only_unattended());
            let name_to_type = name
                .as_deref()
                .or(first_loss.map(|loss| loss.object.as_str()));
            ask(name_to_type).await?;
        } else {
            ensure_accepted_by_script(losses, terms)?;
        }
        Ok(Approval {
            digests: self.digests,
            accepted: self.forecast,
        })
    }
}

/// Fails unless the command line of an unattended run accepts the losses. Any loss needs the consent of a destructive plan.
fn ensure_accepted_by_script(losses: &[Loss], terms: &ConsentTerms<'_>) -> Result<()> {
    // A label forbids unattended fixes, and no option overrides it.
    if let Some(forbidden) = losses.iter().find(|loss| loss.kind == LossKind::Forbidden) {
        return Err(FixError::Refused(format!(
            "{}. Run it at a terminal, without --yes",
            forbidden.summary
        )));
    }

    let ConsentTerms {
        confirm_id,
        node,
        level_option,
        ..
    } = terms;
    match losses.first() {
        Some(loss) if terms.consent(Level::Destructive) != Consent::Given => {
            let what = if loss.kind == LossKind::Unproven {
                "this fix".to_owned()
            } else {
                format!("the risk to {}", loss.object)
            };
            Err(FixError::Refused(format!(
                "{what} needs your decision. Run it without --yes, or accept all of the above with: {level_option}destructive --yes --confirm {confirm_id}={node}"
            )))
        }
        _ => Ok(()),
    }
}

impl Approval {
    /// The losses that were accepted.
    pub(crate) fn accepted(&self) -> &Forecast {
        &self.accepted
    }

    /// Carries the decision over to a later forecast of the same change, unless that has a further loss.
    pub(crate) fn renew(self, later: PlanForecast) -> Result<Self> {
        match later
            .forecast
            .losses
            .iter()
            .find(|loss| !self.accepted.names(loss))
        {
            Some(new) => Err(FixError::Refused(format!(
                "the swarm has changed since the plan was shown. Now {}",
                new.summary
            ))),
            None => Ok(Self {
                digests: later.digests,
                ..self
            }),
        }
    }

    /// Hands a plan to the executor.
    ///
    /// # Errors
    /// If the decision was about another plan.
    pub fn admit(&self, planned: PlannedOperations) -> Result<Approved<PlannedOperations>> {
        self.ensure_covers(&planned.digest())?;
        Ok(Approved(planned))
    }

    pub(crate) fn admit_undo(&self, record: Record) -> Result<Approved<Record>> {
        // The preview of an undo has the ID of its receipt as its digest.
        self.ensure_covers(&record.id)?;
        Ok(Approved(record))
    }

    fn ensure_covers(&self, digest: &String) -> Result<()> {
        if self.digests.contains(digest) {
            Ok(())
        } else {
            Err(FixError::Changed {
                what: "the object of this fix".into(),
            })
        }
    }
}
