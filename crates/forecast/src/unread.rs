//! If the facts for a part of the forecast are missing, that part reports an unknown loss instead of none.

use super::{Forecast, Loss, LossKind, Site};
use swarm_facts::{Gap, Host};

/// Why the facts for a question are missing.
pub(crate) enum MissingFacts {
    NotExamined,
    Fact(Gap),
}

impl From<Gap> for MissingFacts {
    fn from(gap: Gap) -> Self {
        Self::Fact(gap)
    }
}

impl<'a> Site<'a> {
    /// The facts of this machine, for a question that has no answer without them.
    pub(crate) fn facts(&self) -> Result<&'a Host, MissingFacts> {
        self.host.ok_or(MissingFacts::NotExamined)
    }
}

impl Forecast {
    /// Adds the losses in `answer`. If facts were missing, adds an unknown loss, with `summary_if_unknown` and the reason.
    pub(crate) fn add_or_doubt(
        &mut self,
        answer: Result<impl IntoIterator<Item = Loss>, MissingFacts>,
        kind: LossKind,
        object: impl ToString,
        summary_if_unknown: &str,
    ) {
        let why = match answer {
            Ok(losses) => return self.add_all(losses),
            Err(MissingFacts::NotExamined) => "the node was not examined".to_owned(),
            Err(MissingFacts::Fact(gap)) => gap.why.to_string(),
        };
        self.add(Loss::unknown(
            kind,
            object,
            format!("{summary_if_unknown} ({why})"),
        ));
    }
}
