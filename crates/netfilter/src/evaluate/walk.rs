//! Follows a packet through one base chain, and through the chains that it jumps to.
//!
//! A rule has a *doubt* if it tests something unknown. Its verdict is then noted as a [`PossibleEnd`], and the walk goes on as if
//! the rule had not matched, until a rule certainly ends it or the chain's policy applies.

use super::{Location, Outcome};
use crate::rule::{Action, PacketState};
use crate::{Base, Chain, Rule, Table, Verdict};

/// The maximum jump depth of the kernel.
const JUMP_LIMIT: usize = 16;

/// How and where the packet's path through a base chain ends.
pub(super) struct End<'a> {
    pub(super) kind: Ending<'a>,
    pub(super) location: Location<'a>,
}

/// An end at a rule that may or may not match the packet.
pub(super) struct PossibleEnd<'a> {
    pub(super) end: End<'a>,
    pub(super) depends_on: String,
}

#[derive(Clone, PartialEq, Eq)]
pub(super) enum Ending<'a> {
    Accept,
    Drop,
    Reject(&'a str),
    /// The destination changes.
    Redirect(&'a str),
    /// The result depends on this unknown thing.
    Unknown(String),
}

impl<'a> End<'a> {
    pub(super) fn accepts(&self) -> bool {
        self.kind == Ending::Accept
    }

    pub(super) fn blocks(&self) -> bool {
        matches!(self.kind, Ending::Drop | Ending::Reject(_))
    }

    /// The outcome if nothing can have dropped the packet before this end.
    pub(super) fn outcome(self) -> Outcome<'a> {
        let maybe_dropped_earlier = false;
        self.outcome_after(maybe_dropped_earlier)
    }

    pub(super) fn outcome_after(self, maybe_dropped_earlier: bool) -> Outcome<'a> {
        match self.kind {
            Ending::Accept => Outcome::Passes,
            Ending::Drop => Outcome::Blocked {
                location: self.location,
                rejected: None,
                maybe_dropped_earlier,
            },
            Ending::Reject(with) => Outcome::Blocked {
                location: self.location,
                rejected: Some(with),
                maybe_dropped_earlier,
            },
            Ending::Redirect(how) => Outcome::Redirected {
                location: self.location,
                how,
            },
            Ending::Unknown(depends_on) => Outcome::Undetermined {
                location: self.location,
                depends_on,
                blocked_at: None,
            },
        }
    }
}

pub(super) struct Walk<'a, 'state, 'packet> {
    packet_state: &'state mut PacketState<'packet>,
    table: &'a Table,
    /// The names of the chains that were entered.
    path: Vec<&'a str>,
    possible_ends: Vec<PossibleEnd<'a>>,
    rules_left: &'state mut usize,
}

impl<'a, 'state, 'packet> Walk<'a, 'state, 'packet> {
    pub(super) fn new(
        packet_state: &'state mut PacketState<'packet>,
        table: &'a Table,
        rules_left: &'state mut usize,
    ) -> Self {
        Self {
            packet_state,
            table,
            path: Vec::new(),
            possible_ends: Vec::new(),
            rules_left,
        }
    }

    /// Returns the end of the path, and the places where it may have ended earlier.
    pub(super) fn run(
        mut self,
        chain: &'a Chain,
        base: &'a Base,
    ) -> (End<'a>, Vec<PossibleEnd<'a>>) {
        let certainly_enters = true;
        let depth = 0;
        let end = self
            .walk_chain(chain, certainly_enters, depth)
            .unwrap_or_else(|| {
                // No rule has decided, so the policy applies.
                let kind = if base.drops {
                    Ending::Drop
                } else {
                    Ending::Accept
                };
                End {
                    kind,
                    location: self.location(chain, None),
                }
            });
        (end, self.possible_ends)
    }

    fn location(&self, chain: &'a Chain, rule: Option<(usize, &'a Rule)>) -> Location<'a> {
        Location {
            table: self.table,
            chain,
            rule,
            path: self.path.clone(),
        }
    }

    /// Returns the certain end in a chain, or `None` if the packet can return from it. `certainly_enters` is false if the
    /// jump to the chain may not happen.
    fn walk_chain(
        &mut self,
        chain: &'a Chain,
        certainly_enters: bool,
        depth: usize,
    ) -> Option<End<'a>> {
        // Set once a `return` in this chain may have matched. Holds what that depends on, in words.
        let mut may_have_returned: Option<String> = None;
        if !self.path.contains(&chain.name.as_str()) {
            self.path.push(&chain.name);
        }

        for (number, rule) in (1..).zip(&chain.rules) {
            *self.rules_left = self.rules_left.saturating_sub(1);
            if depth > JUMP_LIMIT || *self.rules_left == 0 {
                let kind = Ending::Unknown("rules beyond the evaluation limit".to_owned());
                return Some(End {
                    kind,
                    location: self.location(chain, Some((number, rule))),
                });
            }

            // A packet that an earlier rule may have accepted may not reach this rule.
            let may_have_passed = self
                .possible_ends
                .iter()
                .any(|possible| !possible.end.blocks());
            let reaches_rule = certainly_enters && may_have_returned.is_none() && !may_have_passed;
            let result = self
                .packet_state
                .evaluate_rule(self.table, rule, reaches_rule);

            for action in result.actions {
                let certainly_applies =
                    certainly_enters && may_have_returned.is_none() && result.doubt.is_none();
                let end = match self.apply(action, certainly_applies, depth) {
                    Effect::NextRule => continue,
                    Effect::Returns => None,
                    Effect::Ends(kind) => Some(End {
                        kind,
                        location: self.location(chain, Some((number, rule))),
                    }),
                    Effect::EndsAt(end) => Some(*end),
                };

                // From here on, an `end` of `None` means that the packet returns from the chain.
                if let Some(doubt) = &result.doubt {
                    match end {
                        Some(end) => self.possible_ends.push(PossibleEnd {
                            end,
                            depends_on: doubt.clone(),
                        }),
                        None => {
                            may_have_returned = may_have_returned.or_else(|| Some(doubt.clone()))
                        }
                    }
                } else if let Some(depends_on) = may_have_returned {
                    // The rule matches, but the packet may have returned before it.
                    self.possible_ends
                        .extend(end.map(|end| PossibleEnd { end, depends_on }));
                    return None;
                } else {
                    return end;
                }
            }
        }
        None
    }

    fn apply(&mut self, action: Action<'a>, certainly_applies: bool, depth: usize) -> Effect<'a> {
        match action {
            Action::Verdict(Verdict::Continue) => Effect::NextRule,
            Action::Verdict(Verdict::Return) => Effect::Returns,
            Action::Verdict(Verdict::Accept) => Effect::Ends(Ending::Accept),
            Action::Verdict(Verdict::Drop) => Effect::Ends(Ending::Drop),
            Action::Verdict(Verdict::Jump(name)) => self.jump(name, certainly_applies, depth),
            // After a goto, the packet does not come back to this chain.
            Action::Verdict(Verdict::Goto(name)) => match self.jump(name, certainly_applies, depth)
            {
                Effect::NextRule => Effect::Returns,
                effect => effect,
            },
            Action::Verdict(Verdict::Queue) => {
                Effect::Ends(Ending::Unknown("a userspace program (NFQUEUE)".to_owned()))
            }
            Action::Reject(with) => Effect::Ends(Ending::Reject(with)),
            Action::Redirect(name @ ("dnat" | "redirect" | "netmap")) => {
                Effect::Ends(Ending::Redirect(name))
            }
            // A proxy may still deliver the packet.
            Action::Redirect(name) => {
                Effect::Ends(Ending::Unknown(format!("`{name}`, which redirects it")))
            }
            Action::Unknown(name) => Effect::Ends(Ending::Unknown(format!("`{name}`"))),
        }
    }

    fn jump(&mut self, name: &str, certainly_applies: bool, depth: usize) -> Effect<'a> {
        let Some(target) = self.table.chains.iter().find(|chain| chain.name == name) else {
            return Effect::Ends(Ending::Unknown(format!(
                "the chain {name}, which is missing"
            )));
        };
        match self.walk_chain(target, certainly_applies, depth + 1) {
            Some(end) => Effect::EndsAt(Box::new(end)),
            None => Effect::NextRule,
        }
    }
}

/// The effect of one action.
enum Effect<'a> {
    NextRule,
    Returns,
    /// The path ends at the rule.
    Ends(Ending<'a>),
    /// The path ends in a chain that it jumps to.
    EndsAt(Box<End<'a>>),
}
