//! What a check is.

use crate::{CheckContext, Finding, Findings, Role, Severity, Subject};
use std::borrow::Cow;
use swarm_facts::swarm::Node;
use swarm_facts::{FactGroup, Gap, Host};

/// Text that is static in a built-in check and owned in a user's.
pub type Str = Cow<'static, str>;

/// Whatever can look at a snapshot and say what is wrong with it.
pub trait Check: Send + Sync {
    /// What is known of the check before it runs.
    fn meta(&self) -> &Meta;
    /// How it knows of an outage. A rule of a user does not say.
    fn grounds(&self) -> Option<Grounds> {
        None
    }

    /// Looks, and reports.
    fn judge(&self, ctx: &CheckContext<'_>, out: &mut Findings<'_>);
    /// The same with the findings of the checks that ran before.
    fn judge_after(&self, ctx: &CheckContext<'_>, _found: &[Finding], out: &mut Findings<'_>) {
        self.judge(ctx, out);
    }
    /// Whether it looks at each machine for itself, from where that machine stands; else it looks at the swarm.
    fn each_host(&self) -> bool {
        false
    }
}

/// What is known of a check before it runs.
#[derive(Clone, Debug)]
pub struct Meta {
    /// `swarm/stale-advertise-addr`, which is also `checks/src/swarm/stale_advertise_addr.rs`. A large category has a folder for
    /// each topic in between.
    pub id: Str,
    /// The problem as a statement that reads after "because".
    pub title: Str,
    /// What holds when the check passes, as a statement: `overlay packets pass between nodes`. Shown by `-v`; empty
    /// where a check has none.
    pub healthy: Str,
    /// The severity of its findings, unless one sets its own.
    pub severity: Severity,
    /// The doc comment, shown by `explain`.
    pub explain: Str,
    /// The artifacts it reads.
    pub needs: Cow<'static, [FactGroup]>,
    /// What its findings say about conditions.
    pub role: Role,
    /// In a rule of a user: checks whose finding on the same subject makes this one a consequence.
    pub caused_by: Cow<'static, [Str]>,
    /// It runs after all other checks, with their findings.
    pub remaining: bool,
}

/// How a check knows of the outage that it reports. Its header says `it measures`, `it infers` or `it predicts`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Grounds {
    /// A probe has failed, or the engine, the kernel or the program itself reports the failure.
    Measured,
    /// Tables or settings say that something cannot work now. This yields to a vital that holds.
    Inferred,
    /// Something will fail later, such as the next start of dockerd. Nothing that works now disproves it.
    Predicted,
}

/// A check that comes with the doctor.
pub struct BuiltIn {
    /// What is known of it before it runs.
    pub meta: Meta,
    /// What it runs on, and what runs.
    pub run: Run,
    /// How it knows of an outage. Only a check that raises no error may leave this out.
    pub grounds: Option<Grounds>,
    /// The source file, which the id has to agree with.
    pub file: &'static str,
}

/// What a built-in check is run on, and so how often.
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
    fn grounds(&self) -> Option<Grounds> {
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
                    note(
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
            Run::Cluster(run) => note(Subject::Cluster, run(ctx, out), out),
            Run::Host(run) => {
                for host in &ctx.snapshot.hosts {
                    note(Subject::Node(host.name.clone()), run(host, ctx, out), out);
                }
            }
            Run::Node(run) => match ctx.snapshot.nodes.get() {
                Ok(nodes) => {
                    for node in &nodes.value {
                        note(Subject::Node(node.name.clone()), run(node, ctx, out), out);
                    }
                }
                Err(gap) => out.inconclusive(Subject::Cluster, gap),
            },
            Run::Remaining(_) => self.judge_after(ctx, &[], out),
        }
        // What was not found may be in the lines that are missing.
        if self.meta.needs.contains(&FactGroup::EngineLog)
            && out.found.is_empty()
            && out.unknown.is_empty()
        {
            for host in &ctx.snapshot.hosts {
                let whole = host.log.get().map_or(Ok(()), |log| {
                    swarm_facts::log::Log::recent_gap(log, host.taken)
                });
                note(Subject::Node(host.name.clone()), whole, out);
            }
        }
    }
}

fn note(subject: Subject, judged: CheckResult, out: &mut Findings<'_>) {
    if let Err(gap) = judged {
        out.inconclusive(subject, gap);
    }
}

/// Declares the check of a file: its doc comment is the explanation, its id the path.
#[macro_export]
macro_rules! check {
    (@grounds) => { None };
    (@grounds measures) => { Some($crate::Grounds::Measured) };
    (@grounds infers) => { Some($crate::Grounds::Inferred) };
    (@grounds predicts) => { Some($crate::Grounds::Predicted) };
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
                role: $crate::Role {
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
