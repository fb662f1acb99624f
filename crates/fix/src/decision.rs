//! The one way from a plan to the executor: forecast it, assess the consent that it needs, decide, and admit the plan.
//!
//! The executor takes only an [`Approved`] plan. That comes only from an [`Approval`], and an approval
//! only from [`Assessment::decide`], on this node or on the one that has sent an order.

pub use crate::consent::Purpose;
pub use crate::permission::Permission;
pub use crate::preview::Preview;

use crate::consent::{RequiredConsent, consent_for};
use crate::context::FixContext;
use crate::error::{FixError, Result};
use crate::journal::Record;
use crate::ops::PlannedOperations;
use crate::permission::DIGEST_MARK;
use serde::{Deserialize, Serialize};
use swarm_facts::{NodeName, Snapshot};
use swarm_forecast::{Forecast, Impact, Loss, LossKind, Pin, Site};
use swarm_model::{CheckContext, shell_quote};
use swarm_options::Level;

/// How many characters of a digest `--confirm` has.
const DIGEST_LENGTH: usize = 8;

/// The forecast of some plans, bound to their digests.
pub struct PlanForecast {
    forecast: Forecast,
    digests: Vec<String>,
    /// The changes on each node, as the user sees them.
    shown: Vec<String>,
}

/// The forecast of a change, with the consent that it needs.
pub struct Assessment {
    plans: PlanForecast,
    consent: RequiredConsent,
}

/// The permission that the command line gives for a change.
pub struct ConsentTerms<'a> {
    pub(crate) permission: Permission<'a>,
    /// Whether the user has asked for this very change, as with `undo RECEIPT`. Only a loss then needs a further answer.
    pub(crate) is_asked_for: bool,
    /// The check, receipt or command that `--confirm` names.
    pub(crate) confirm_id: &'a str,
    /// The node that `--confirm` names.
    pub(crate) node: &'a NodeName,
    /// `--confirm` may name the cluster in place of the node.
    pub(crate) cluster: Option<&'a str>,
    /// Whether the ID and the node can stand for several changes, as those of a check do. `--confirm` then needs a digest too.
    pub(crate) is_ambiguous: bool,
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
        confirm_id: &'a str,
        context: &'a FixContext<'_>,
    ) -> Self {
        Self {
            permission,
            is_asked_for: false,
            confirm_id,
            node: &context.here,
            cluster: context.cluster.as_deref(),
            is_ambiguous: false,
            level_option: "--fix=",
        }
    }

    /// Fails if the command line rules out a plan of this level, whatever its forecast.
    pub(crate) fn ensure_level(&self, level: Level) -> Result<()> {
        if level > self.permission.limit_for(self.confirm_id) {
            return Err(self.above_level(level));
        }
        let lacks_name = !self.is_ambiguous && !self.confirms_node();
        if self.permission.yes && level == Level::Destructive && lacks_name {
            return Err(FixError::Refused(format!(
                "it is destructive; confirm with --confirm {}={}",
                self.confirm_id, self.node
            )));
        }
        Ok(())
    }

    fn above_level(&self, level: Level) -> FixError {
        let word = level.as_str();
        FixError::AboveLevel(format!(
            "it is {word}; allow it with {}{word}",
            self.level_option
        ))
    }

    fn confirms(&self, name: &str) -> bool {
        let mut names = self.permission.names_for(self.confirm_id);
        names.any(|confirmed| confirmed == name)
    }

    fn confirms_node(&self) -> bool {
        self.confirms(self.node.as_str()) || self.cluster.is_some_and(|id| self.confirms(id))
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
        let mut shown = Vec::new();
        for (node, preview) in previews {
            for impact in &preview.impacts {
                // The whole file takes effect, and not only the lines that change.
                if let Impact::WriteDaemonJson(text) = impact {
                    shown.push(text.clone());
                }
                plan.push((Site::named(node, &ctx), impact.clone()));
            }
            digests.push(preview.digest.clone());
            shown.push(node.to_string());
            shown.extend(preview.changes.iter().chain(&preview.diff).cloned());
        }
        Self {
            forecast: Forecast::new(&plan, &ctx, &swarm_checks::BUILT_IN),
            digests,
            shown,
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

    pub(crate) fn with(mut self, losses: impl IntoIterator<Item = Loss>) -> Self {
        self.forecast.add_all(losses);
        self
    }

    /// Leaves out the losses of a kind that the user has accepted in other words.
    pub(crate) fn without(mut self, kind: LossKind) -> Self {
        self.forecast.losses.retain(|loss| loss.kind != kind);
        self
    }

    /// Leaves out the doubt where the data of these services is. Swarm soon forgets the task that has shown it, if later ones crash.
    pub(crate) fn trusting<'p>(mut self, pins: impl IntoIterator<Item = &'p Pin>) -> Self {
        for pin in pins {
            self.forecast.losses.retain(|loss| {
                let is_doubt = loss.is_unknown
                    && loss.kind == LossKind::LocalData
                    && loss.object == pin.service;
                // The only guess of a forecast is the node for a pin, and the plan has its pins by now.
                !is_doubt && loss.kind != LossKind::Guess
            });
        }
        self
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

    /// Finds the consent that the plans need, which serve this purpose.
    pub fn assess(mut self, purpose: &Purpose<'_>) -> Assessment {
        let consent = consent_for(purpose, &self.forecast);
        self.forecast.add_all(consent.questions().to_vec());
        Assessment {
            plans: self,
            consent,
        }
    }
}

impl Assessment {
    /// All that is at stake.
    pub(crate) fn forecast(&self) -> &Forecast {
        &self.plans.forecast
    }

    pub(crate) fn level(&self) -> Level {
        self.consent.level()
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
        let name = self.name_to_type(terms);
        terms
            .ensure_level(self.level())
            .map_err(|refusal| self.naming_confirmation(refusal, name, terms))?;
        let losses = &self.forecast().losses;
        if let Some(fatal) = losses.iter().find(|loss| loss.is_fatal()) {
            return Err(FixError::Refused(fatal.summary.clone()).into());
        }

        if terms.permission.yes {
            self.ensure_confirmed(name, terms)?;
        } else {
            ask(name).await?;
        }
        Ok(Approval {
            digests: self.plans.digests,
            accepted: self.plans.forecast,
        })
    }

    /// A higher level alone does not allow a decision, and its `--confirm` needs none. So a skipped one names that option at once.
    fn naming_confirmation(
        &self,
        refusal: FixError,
        name: Option<&str>,
        terms: &ConsentTerms<'_>,
    ) -> FixError {
        let can_be_confirmed = terms.permission.yes
            && terms.is_ambiguous
            && self.level() == Level::Disruptive
            && !self.forecast().losses.iter().any(Loss::is_fatal);
        match self.ensure_confirmed(name, terms) {
            Err(FixError::Refused(why)) if can_be_confirmed => FixError::AboveLevel(why),
            _ => refusal,
        }
    }

    /// The word that accepts a decision: a guessed value, the first thing that is surely at stake, or else the node. `None` if a yes is enough.
    fn name_to_type<'s>(&'s self, terms: &ConsentTerms<'s>) -> Option<&'s str> {
        let node = terms.node.as_str();
        match self.consent {
            RequiredConsent::Proven | RequiredConsent::Restoring => None,
            RequiredConsent::Decision {
                level: Level::Destructive,
                ..
            } => Some(node),
            RequiredConsent::Decision { .. } => {
                let losses = &self.forecast().losses;
                let guess = losses.iter().find(|loss| loss.kind == LossKind::Guess);
                let certain = losses.iter().find(|loss| !loss.is_unknown);
                match guess.or(certain).or(losses.first()) {
                    Some(loss) => Some(&loss.object),
                    None => (!terms.is_asked_for).then_some(node),
                }
            }
        }
    }

    /// Fails unless the command line of an unattended run allows the plans. `name` is what a person would have to type.
    fn ensure_confirmed(&self, name: Option<&str>, terms: &ConsentTerms<'_>) -> Result<()> {
        let Some(name) = name else {
            let is_allowed = self.level() <= terms.permission.limit();
            return if is_allowed {
                Ok(())
            } else {
                Err(terms.above_level(self.level()))
            };
        };

        // A label forbids unattended fixes, and no option overrides it.
        let losses = &self.forecast().losses;
        if let Some(forbidden) = losses.iter().find(|loss| loss.kind == LossKind::Forbidden) {
            return Err(FixError::Refused(format!(
                "{}. Run it at a terminal, without --yes",
                forbidden.summary
            )));
        }

        let (wanted, is_confirmed) = if terms.is_ambiguous {
            let wanted = format!("{name}{DIGEST_MARK}{}", self.digest_of_shown(terms.cluster));
            let is_confirmed = terms.confirms(&wanted);
            (wanted, is_confirmed)
        } else {
            (terms.node.to_string(), terms.confirms_node())
        };
        if is_confirmed {
            return Ok(());
        }
        Err(FixError::Refused(format!(
            "it needs your decision. Run it without --yes, or accept all of the above with: --confirm {}",
            shell_quote(&format!("{}={wanted}", terms.confirm_id))
        )))
    }

    /// Changes with the swarm, with each line of the plans and of their losses, and with nothing else.
    fn digest_of_shown(&self, cluster: Option<&str>) -> String {
        let losses = self.forecast().losses.iter().map(|loss| &loss.summary);
        let lines = Vec::from_iter(self.plans.shown.iter().chain(losses));
        let mut digest = swarm_os::sha256::of(serde_json::json!([cluster, lines]).to_string());
        digest.truncate(DIGEST_LENGTH);
        digest
    }
}

impl Approval {
    /// The losses that were accepted.
    pub(crate) fn accepted(&self) -> &Forecast {
        &self.accepted
    }

    /// Carries the decision over to a later forecast of the same change. Fails if that has a further loss, which needs a new decision.
    pub(crate) fn renew(self, later: PlanForecast) -> Result<Self> {
        match later.forecast.losses.iter().find(|loss| !self.covers(loss)) {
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

    /// A running task goes on writing, so the list of its files may differ by now.
    fn covers(&self, loss: &Loss) -> bool {
        let has_same_files = |accepted: &Loss| {
            [accepted.kind, loss.kind] == [LossKind::OwnFiles; 2] && accepted.object == loss.object
        };
        self.accepted.names(loss) || self.accepted.losses.iter().any(has_same_files)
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
