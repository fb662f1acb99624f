//! The result that a check writes into.

use super::sentence::Sentence;
use super::{Confidence, Evidence, Finding, Subject};
use crate::{Headline, Look, Meta};
use swarm_facts::Gap;

/// What one check found, and what it could not judge.
pub struct Findings<'a> {
    pub meta: &'a Meta,
    pub found: Vec<Finding>,
    /// What could not be judged, and why.
    pub unknown: Vec<(Subject, Gap)>,
    /// What would let it judge those.
    pub wanted: Vec<Look>,
}

impl<'a> Findings<'a> {
    pub fn new(meta: &'a Meta) -> Self {
        Self {
            meta,
            found: Vec::new(),
            unknown: Vec::new(),
            wanted: Vec::new(),
        }
    }

    /// Adds a finding with its first piece of evidence, and returns it for further details.
    pub fn report(
        &mut self,
        subject: impl Into<Subject>,
        summary: impl Into<Headline>,
        first: Evidence,
    ) -> &mut Finding {
        let headline: Headline = summary.into();
        let index = self.found.len();
        self.found.push(Finding {
            check: self.meta.id.clone(),
            severity: self.meta.severity,
            confidence: Confidence::High,
            subject: subject.into(),
            summary: headline.text(),
            known_error: None,
            evidence: vec![first],
            also_affected: Vec::new(),
            remedy: None,
            grounds: None,
            unsettled: None,
            wanted: Vec::new(),
            vantage: None,
            gist: None,
            on_nodes: Vec::new(),
            peers: Vec::new(),
            flows: Vec::new(),
            moved: Vec::new(),
            links: self.meta.links,
            rests_on: Vec::new(),
            needs: None,
            logged_service: None,
            logged_task: None,
            may_be_over: None,
            leads_to: Vec::new(),
            connections: Vec::new(),
            urls: Vec::new(),
            outages: Vec::new(),
            restates: None,
            doubts: Vec::new(),
            object: None,
            depth: super::ExplanationDepth::Setting,
            leads: Vec::new(),
            working: Vec::new(),
            suspicion: None,
            sentence: Sentence::new(headline),
            has_long_values: false,
            is_searched: false,
            twin: None,
            hops: Vec::new(),
        });
        &mut self.found[index]
    }

    /// Adds a finding with several pieces of evidence. Without any, it adds nothing.
    pub fn report_all(
        &mut self,
        subject: impl Into<Subject>,
        summary: impl Into<Headline>,
        evidence: impl IntoIterator<Item = Evidence>,
    ) -> Option<&mut Finding> {
        let mut evidence = evidence.into_iter();
        let first = evidence.next()?;
        Some(self.report(subject, summary, first).with_all(evidence))
    }

    /// Records that `subject` could not be judged. Use it in loops, where `?` would give up on the rest.
    pub fn inconclusive(&mut self, subject: impl Into<Subject>, gap: Gap) {
        self.unknown.push((subject.into(), gap));
    }

    /// Records that the check could judge more after this look.
    pub fn wants(&mut self, look: Look) {
        self.wanted.push(look);
    }

    /// Unwraps a value, or records its gap for `subject`.
    pub fn known<T>(&mut self, subject: impl Into<Subject>, value: Result<T, Gap>) -> Option<T> {
        match value {
            Ok(value) => Some(value),
            Err(gap) => {
                self.inconclusive(subject, gap);
                None
            }
        }
    }
}
