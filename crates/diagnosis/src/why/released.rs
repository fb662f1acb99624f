//! For programs that were written against earlier releases, which examined the swarm once for each URL.

use super::{Explanation, State};
use crate::judge::Diagnosis;
use swarm_facts::connection::request::Url;

impl Diagnosis {
    /// Adds the first cause of each of these answers that is broken.
    #[doc(hidden)]
    pub fn add_requests(&mut self, answers: Vec<(&Url, Explanation)>) {
        for (_, answer) in answers
            .into_iter()
            .rev()
            .filter(|(_, answer)| answer.state() == State::Broken)
        {
            if let Some(cause) = answer.causes.into_iter().next() {
                self.findings
                    .retain(|known| !known.finding.is_same_problem(&cause.finding));
                self.findings.insert(0, cause);
            }
        }
    }
}
