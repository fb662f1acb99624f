//! The [`Check`] trait, and the macro that declares a built-in check.

use crate::{CausalLinks, CheckContext, Finding, Findings, Severity, Subject};
use std::borrow::Cow;
use swarm_facts::log::Log;
use swarm_facts::swarm::Node;
use swarm_facts::{FactGroup, Gap, Host};

/// Text that is static in a built-in check and owned in a user's.
pub type Str = Cow<'static, str>;

/// A built-in check or a user's rule, which looks for one problem in a snapshot.
pub trait Check: Send + Sync {
    fn meta(&self) -> &Meta;

    /// How the check knows of an outage. `None` for a user's rule.
    fn grounds(&self) -> Option<EvidenceKind> {
        None
    }

    /// Runs the check and adds its findings to `out`.
    fn judge(&self, ctx: &CheckContext<'_>, out: &mut Findings<'_>);

    /// Like [`Self::judge`], with access to the findings of the checks that ran earlier.
    fn judge_after(&self, ctx: &CheckContext<'_>, _found: &[Finding], out: &mut Findings<'_>) {
        self.judge(ctx, out);
    }

    /// Whether the check runs once for each host, rather than once for the swarm.
    fn each_host(&self) -> bool {
        false
    }
}

/// The description of a check.
#[derive(Clone, Debug)]
pub struct Meta {
    /// The id follows the path of the source file: `swarm/stale-advertise-addr` is in `checks/src/swarm/stale_advertise_addr.rs`.
    /// A large category groups its files in topic folders, which are not part of the id.
    pub id: Str,
    /// The problem as a statement that reads after "because".
    pub title: Str,
    /// What holds when the check passes, as a statement: `overlay packets pass between nodes`. Shown by `-v`; empty
    /// if a check has none.
    pub healthy: Str,
    /// The severity of its findings, unless one sets its own.
    pub severity: Severity,
    /// The doc comment, shown by `explain`.
    pub explain: Str,
    /// The facts that the check reads.
    pub needs: Cow<'static, [FactGroup]>,
    /// What its findings say about conditions.
    pub links: CausalLinks,
    /// For a user's rule: the checks whose finding on the same subject makes this one a consequence.
    pub caused_by: Cow<'static, [Str]>,
    /// Whether the check runs after all others, with their findings.
    pub remaining: bool,
}

/// How a check knows of the outage that it reports. Its header says `it measures`, `it infers` or `it predicts`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum EvidenceKind {
    /// A probe has failed, or the engine, the kernel or the program itself reports the failure.
    Measured,
    /// Tables or settings say that something cannot work now. A measurement that shows it working overrules this.
    Inferred,
    /// Something will fail later, such as the next start of dockerd. Nothing that works now disproves it.
    Predicted,
}

/// A check that comes with the doctor.
pub struct BuiltIn {
    pub meta: Meta,
    pub run: Run,
    /// How it knows of an outage. Only a check that raises no error may leave this out.
    pub grounds: Option<EvidenceKind>,
    /// The source file, which the id has to agree with.
    pub file: &'static str,
}

/// The function of a built-in check, and how often it is called.
pub enum Run {
    /// Once for the whole swarm.
    Cluster(fn(&CheckContext<'_>, &mut Findings<'_>) -> CheckResult),
    /// Once for every machine that was looked at.
    Host(fn(&Host, &CheckContext<'_>, &mut Findings<'_>) -> CheckResult),
    /// Once for every entry of the node list.
    Node(fn(&Node, &CheckContext<'_>, &mut Findings<'_>) -> CheckResult),
    /// Once for every host, after all other checks and with their findings.
    Remaining(fn(&Host, &CheckContext<'_>, &[Finding], &mut Findings<'_>) -> CheckResult),
}

/// An `Err` makes the verdict on this subject "unknown". It never makes it "healthy".
pub type CheckResult = Result<(), Gap>;

impl Check for BuiltIn {
    fn grounds(&self) -> Option<EvidenceKind> {
        self.grounds
    }

    fn meta(&self) -> &Meta {
        &self.meta
    }

    fn each_host(&self) -> bool {
        matches!(self.run, Run::Host(_) | Run::Remaining(_))
    }

    fn judge_after(&self, ctx: &CheckContext<'_>, found: &[Finding], out: &mut Findings<'_>) {
        match self.run {
            Run::Remaining(run) => {
                for host in &ctx.snapshot.hosts {
                    record_gap(
                        Subject::Node(host.name.clone()),
                        run(host, ctx, found, out),
                        out,
                    );
                }
            }
            Run::Cluster(_) | Run::Host(_) | Run::Node(_) => self.judge(ctx, out),
        }
    }

    fn judge(&self, ctx: &CheckContext<'_>, out: &mut Findings<'_>) {
        match self.run {
            Run::Cluster(run) => record_gap(Subject::Cluster, run(ctx, out), out),
            Run::Host(run) => {
                for host in &ctx.snapshot.hosts {
                    record_gap(Subject::Node(host.name.clone()), run(host, ctx, out), out);
                }
            }
            Run::Node(run) => match ctx.snapshot.nodes.get() {
                Ok(nodes) => {
                    for node in &nodes.value {
                        record_gap(Subject::Node(node.name.clone()), run(node, ctx, out), out);
                    }
                }
                Err(gap) => out.inconclusive(Subject::Cluster, gap),
            },
            Run::Remaining(_) => {
                let no_earlier_findings = &[];
                self.judge_after(ctx, no_earlier_findings, out);
            }
        }

        // A check that found nothing in an incomplete log has not passed, because the problem may be in the missing lines.
        let would_pass = out.found.is_empty() && out.unknown.is_empty();
        if would_pass && self.meta.needs.contains(&FactGroup::EngineLog) {
            for host in &ctx.snapshot.hosts {
                if let Ok(log) = host.log.get()
                    && let Err(gap) = Log::recent_gap(log, host.taken)
                {
                    out.inconclusive(Subject::Node(host.name.clone()), gap);
                }
            }
        }
    }
}

/// Marks the subject as inconclusive if the check failed with a gap, the reason why a fact is missing.
fn record_gap(subject: Subject, result: CheckResult, out: &mut Findings<'_>) {
    if let Err(gap) = result {
        out.inconclusive(subject, gap);
    }
}

/// Declares the check of a file. The doc comment becomes its explanation, and the id must match the file's path.
#[macro_export]
macro_rules! check {
    (@grounds) => { None };
    (@grounds measures) => { Some($crate::EvidenceKind::Measured) };
    (@grounds infers) => { Some($crate::EvidenceKind::Inferred) };
    (@grounds predicts) => { Some($crate::EvidenceKind::Predicted) };
    (
        $(#[doc = $doc:literal])+
        $id:literal: $severity:ident, $title:literal;
        $(healthy $healthy:literal;)?
        needs $($need:ident),+;
        $(shows $($shown:ident),+;)?
        $(explains $($explained:ident),+;)?
        $(may rest on $($rest:ident),+;)?
        $(it $grounds:ident;)?
        for each $scope:ident: $run:path
    ) => {
        $(#[doc = $doc])+
        pub static CHECK: $crate::BuiltIn = $crate::BuiltIn {
            meta: $crate::Meta {
                id: std::borrow::Cow::Borrowed($id),
                title: std::borrow::Cow::Borrowed($title),
                healthy: std::borrow::Cow::Borrowed(concat!($($healthy)?)),
                severity: $crate::Severity::$severity,
                explain: std::borrow::Cow::Borrowed(concat!($($doc, "\n"),+)),
                needs: std::borrow::Cow::Borrowed(&[$(swarm_facts::FactGroup::$need),+]),
                links: $crate::CausalLinks {
                    shows: &[$($($crate::Condition::$shown),+)?],
                    explains: &[$($($crate::Condition::$explained),+)?],
                    may_rest_on: &[$($($crate::Condition::$rest),+)?],
                },
                caused_by: std::borrow::Cow::Borrowed(&[]),
                remaining: matches!($crate::Run::$scope($run), $crate::Run::Remaining(_)),
            },
            run: $crate::Run::$scope($run),
            grounds: $crate::check!(@grounds $($grounds)?),
            file: file!(),
        };
    };
}
