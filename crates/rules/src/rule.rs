//! Evaluates a user's rule for each of its subjects, and reports the findings.
//!
//! A [`Case`] is one subject with its variables. If the condition reads a fact that could not be collected, the result for that
//! subject is unknown, with a [`Gap`] as the reason.

mod cases;
mod needs;

use super::expression::{self, Expression, Path, Step};
use super::facts::{Facts, HostFacts};
use super::log_lines::LogLines;
use super::message::{Message, format_value};
use super::subjects::Subjects;
use crate::headline::read_headline;
use cases::Case;
use cel::{Context, Value};
use swarm_facts::{FactGroup, Gap, GapReason, Source};
use swarm_model::{Check, CheckContext, Effect, Evidence, Findings, Meta, Target, shell_quote};

/// The most findings of one rule; the last one says how many more there are.
const MAX_FINDINGS: usize = 100;
/// The most pieces of evidence of one finding.
const MAX_EVIDENCE: usize = 8;

/// The templates of a rule's remedy.
pub(super) struct Remedy {
    pub(super) text: Message,
    pub(super) commands: Vec<Message>,
}

/// Builds the remedy that a user wrote. It is only shown, and never carried out.
pub(super) fn manual_remedy(
    title: String,
    commands: Vec<String>,
    node: Target,
) -> swarm_model::Remedy {
    let text = if commands.is_empty() {
        title.clone()
    } else {
        "run these commands".to_owned()
    };
    let step = swarm_model::Step::manual(node, Effect::Varies, text, None)
        .with_commands(commands.into_iter().map(swarm_model::Command::Shell));
    swarm_model::Remedy::new(title, "The rule does not state the effect.", vec![step])
}

/// A check that a user wrote.
pub struct Rule {
    pub(super) meta: Meta,
    pub(super) subjects: Subjects,
    /// The condition; a log rule may have none.
    pub(super) when: Option<Expression>,
    /// The single values that the condition reads.
    pub(super) values: Vec<Expression>,
    pub(super) message: Message,
    pub(super) evidence: Vec<Expression>,
    pub(super) remedy: Option<Remedy>,
    pub(super) log: Option<LogLines>,
}

impl Check for Rule {
    fn meta(&self) -> &Meta {
        &self.meta
    }

    fn each_host(&self) -> bool {
        matches!(
            self.subjects,
            Subjects::Host | Subjects::Network | Subjects::Link | Subjects::Log
        )
    }

    fn judge(&self, ctx: &CheckContext<'_>, out: &mut Findings<'_>) {
        let facts = self.convert_facts(ctx.snapshot);
        let mut context = expression::context(ctx.snapshot.taken);
        for (name, fact) in &facts.swarm {
            if let Ok((value, _)) = fact
                && self.reads_variable(name)
            {
                context.add_variable_as_val(*name, value.clone());
            }
        }
        if self.reads_variable("hosts") {
            context.add_variable_as_val("hosts", facts.host_list());
        }

        let mut unreported = 0_usize;
        for case in self.cases(ctx.snapshot, &facts, out) {
            self.judge_case(case, &facts, &context, out, &mut unreported);
        }
        if let Some(last) = out.found.last_mut()
            && unreported > 0
        {
            last.also_say(format!("{unreported} more subjects have the same problem"));
        }
    }
}

impl Rule {
    /// Warnings about parts of the condition that are valid, but cannot be intended.
    pub fn warnings(&self) -> &[String] {
        self.when.as_ref().map_or(&[], |when| &when.warnings)
    }

    fn expressions(&self) -> impl Iterator<Item = &Expression> {
        let remedy = self
            .remedy
            .iter()
            .flat_map(|remedy| std::iter::once(&remedy.text).chain(&remedy.commands));
        let messages = std::iter::once(&self.message)
            .chain(remedy)
            .flat_map(Message::expressions);
        self.when.iter().chain(&self.evidence).chain(messages)
    }

    fn reads_variable(&self, name: &str) -> bool {
        self.expressions()
            .flat_map(|expression| &expression.facts)
            .any(|path| path.root == name)
    }

    /// Reports the case if the condition holds. Once there are [`MAX_FINDINGS`], it is only counted in `unreported`.
    fn judge_case(
        &self,
        case: Case<'_>,
        facts: &Facts,
        context: &Context<'_, '_>,
        out: &mut Findings<'_>,
        unreported: &mut usize,
    ) {
        let mut context = context.new_inner_scope();
        for (name, value) in case.variables {
            context.add_variable_as_val(name, value);
        }
        if let Some(when) = &self.when {
            match self.evaluate_condition(when, facts, case.host, &context) {
                Ok(true) => {}
                Ok(false) => return,
                Err(gap) => return out.inconclusive(case.subject, gap),
            }
        }

        let mut evidence = case.lines;
        evidence.extend(self.gather_evidence(facts, case.host, &context));
        evidence.truncate(MAX_EVIDENCE);

        // Cases with the same subject, such as several probes of one link, share one finding.
        if let Some(existing) = out
            .found
            .iter_mut()
            .find(|finding| finding.subject == case.subject)
        {
            let room = MAX_EVIDENCE.saturating_sub(existing.evidence().len());
            for piece in evidence.into_iter().take(room) {
                existing.with(piece);
            }
            return;
        }

        if out.found.len() >= MAX_FINDINGS {
            *unreported += 1;
            return;
        }
        let mut evidence = evidence.into_iter();
        // A finding cannot be reported without evidence.
        let Some(first) = evidence.next() else { return };

        let message = self.message.render(&context, str::to_owned);
        let headline = read_headline(&message, &case.subject);
        let finding = out.report(case.subject, headline, first);
        finding
            .may_omit_subject()
            .cut_after_masking()
            .on_nodes(case.nodes);
        for piece in evidence {
            finding.with(piece);
        }
        if let Some(remedy) = &self.remedy {
            finding.remedy(self.render_remedy(remedy, case.host, &context));
        }
    }

    fn evaluate_condition(
        &self,
        when: &Expression,
        facts: &Facts,
        host: Option<&HostFacts>,
        context: &Context<'_, '_>,
    ) -> Result<bool, Gap> {
        // If a fact that the condition reads has a gap, the result is unknown and the condition is not evaluated.
        let source = self.find_source(when, facts, host)?;
        let what = match when.evaluate(context) {
            Ok(Value::Bool(holds)) => return Ok(holds),
            Ok(_) => "the condition of the rule is neither true nor false".to_owned(),
            Err(what) => format!("the condition of the rule has no value: {what}"),
        };
        Err(Gap {
            source: self.source_or_rule(source),
            why: GapReason::Undecidable { what },
        })
    }

    fn render_remedy(
        &self,
        remedy: &Remedy,
        host: Option<&HostFacts>,
        context: &Context<'_, '_>,
    ) -> swarm_model::Remedy {
        // Nodes, services, tasks and networks are changed on a manager.
        let node = match (self.subjects, host) {
            (Subjects::Host | Subjects::Link | Subjects::Log, Some(host)) => {
                Target::Node(host.name.clone())
            }
            _ => Target::AnyManager,
        };
        let title = remedy.text.render(context, str::to_owned);
        let commands = remedy
            .commands
            .iter()
            .map(|command| command.render(context, shell_quote));
        manual_remedy(title, commands.collect(), node)
    }

    /// Returns the source of the first fact that an expression reads, or the first gap in any of its facts.
    fn find_source<'a>(
        &self,
        expression: &Expression,
        facts: &'a Facts,
        host: Option<&'a HostFacts>,
    ) -> Result<Option<&'a Source>, Gap> {
        let mut source = None;
        for path in &expression.facts {
            source = source.or(self.look_up(path, facts, host)?);
        }
        Ok(source)
    }

    /// Returns the source of the fact at a path, or the first gap on that path. `host` is the host of the subject.
    fn look_up<'a>(
        &self,
        path: &Path,
        facts: &'a Facts,
        host: Option<&'a HostFacts>,
    ) -> Result<Option<&'a Source>, Gap> {
        let of_host = |steps: &[Step]| host.map_or(Ok(None), |host| host.look_up(steps));
        match path.root.as_str() {
            "host" => of_host(&path.steps),
            // The subject is an element of a list: `node.state` is in `nodes`.
            root if root == self.subjects.variable() => {
                match (self.subjects.list_in_swarm(), self.subjects.list_in_host()) {
                    (Some(list), _) => facts.look_up(list, &[]),
                    (None, Some(field)) => of_host(&[Step::Field(field.to_owned())]),
                    (None, None) => Ok(None),
                }
            }
            root => facts.look_up(root, &path.steps),
        }
    }

    /// An expression that reads no fact has the rule itself as its source.
    fn source_or_rule(&self, source: Option<&Source>) -> Source {
        source.cloned().unwrap_or_else(|| Source {
            need: FactGroup::Info,
            artifact: self.meta.id.to_string(),
            origin: format!("rule {}", self.meta.id),
        })
    }

    /// Shows the values that the rule names as evidence, or else those that its condition reads.
    fn gather_evidence(
        &self,
        facts: &Facts,
        host: Option<&HostFacts>,
        context: &Context<'_, '_>,
    ) -> Vec<Evidence> {
        let mut evidence = Vec::new();
        for expression in &self.evidence {
            if let Ok(value) = expression.evaluate(context)
                && let Ok(source) = self.find_source(expression, facts, host)
            {
                evidence.push(value_evidence(
                    expression,
                    &value,
                    self.source_or_rule(source),
                ));
            }
        }
        if evidence.is_empty() {
            return self.evidence_from_condition(facts, host, context);
        }
        evidence
    }

    /// Shows the single values that the condition reads, or else the text of the condition.
    fn evidence_from_condition(
        &self,
        facts: &Facts,
        host: Option<&HostFacts>,
        context: &Context<'_, '_>,
    ) -> Vec<Evidence> {
        let Some(when) = &self.when else {
            return Vec::new();
        };
        let Ok(source) = self.find_source(when, facts, host) else {
            return Vec::new();
        };
        let source = self.source_or_rule(source);

        let mut evidence = Vec::new();
        for expression in &self.values {
            if let Ok(value) = expression.evaluate(context) {
                evidence.push(value_evidence(expression, &value, source.clone()));
            }
        }
        if evidence.is_empty() {
            evidence.push(Evidence::Value {
                source,
                shown: when.text.trim().to_owned(),
            });
        }
        evidence
    }
}

fn value_evidence(expression: &Expression, value: &Value, source: Source) -> Evidence {
    Evidence::Value {
        source,
        shown: format!("{} = {}", expression.text, format_value(value)),
    }
}
