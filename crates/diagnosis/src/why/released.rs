//! For programs that were written against earlier releases, which examined the swarm once for each URL.

use super::{Explanation, State};
use crate::judge::Diagnosis;
use swarm_facts::connection::request::Url;

impl Diagnosis {
    /// Puts the first cause of each broken answer before the other findings, in the order of the answers.
    #[doc(hidden)]
    pub fn add_requests(&mut self, answers: Vec<(&Url, Explanation)>) {
        for (_, answer) in answers.into_iter().rev() {
            if answer.state() != State::Broken {
                continue;
            }
            let Some(cause) = answer.causes.into_iter().next() else {
                continue;
            };

            self.findings
                .retain(|known| !known.finding.is_same_problem(&cause.finding));
            self.findings.insert(0, cause);
        }
    }
}
