//! The evaluation of one rule for one packet.
//!
//! The expressions run in order, as in the kernel. A condition on something unknown does not end the rule. It is recorded as the
//! rule's *doubt*: a phrase that names what the result depends on.

use super::bits::{Bits, Tristate};
use super::expr::{Expr, Load, Op};
use super::header::{INVALID, Packet, UNTRACKED};
use super::registers::{Registers, VERDICT_REGISTER};
use super::{Base, Bytes, Element, Hook, IpSet, Rule, Set, Table, Verdict, xt};
use std::ops::ControlFlow::{self, Break, Continue};

/// The size of a whole register, for a value whose length is unknown.
const REGISTER_BYTES: usize = 16;

/// A packet, with the properties that rules have changed.
pub(super) struct PacketState<'a> {
    pub(super) packet: &'a Packet,
    pub(super) ipsets: &'a [IpSet],
    /// The destination port that connection tracking remembers, if DNAT has changed it.
    pub(super) original_port: Option<u16>,
    mark: Bits,
    ct_mark: Bits,
    /// Whether connection tracking has seen the packet yet.
    has_passed_conntrack: bool,
    /// Whether a rule excluded the packet from connection tracking.
    untracked: Tristate,
    /// Whether the earlier packets of the connection were tracked.
    has_tracked_history: bool,
}

/// The action of a rule.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Action<'a> {
    Verdict(&'a Verdict),
    Reject(&'a str),
    /// The destination changes.
    Redirect(&'a str),
    /// An unknown expression.
    Unknown(&'a str),
}

/// The result of a rule: its possible actions, and what they depend on, if they are not certain.
#[derive(Default)]
pub(super) struct RuleResult<'a> {
    pub(super) actions: Vec<Action<'a>>,
    pub(super) doubt: Option<String>,
}

impl<'a> PacketState<'a> {
    pub(super) fn new(packet: &'a Packet, ipsets: &'a [IpSet]) -> Self {
        Self {
            packet,
            ipsets,
            original_port: None,
            mark: packet.load(Load::Mark),
            ct_mark: packet.load(Load::CtMark),
            has_passed_conntrack: false,
            untracked: Tristate::No,
            has_tracked_history: true,
        }
    }

    /// Notes whether an earlier packet of the same connection was excluded from tracking.
    pub(super) fn continue_from(&mut self, earlier: &PacketState<'_>) {
        self.has_tracked_history &= earlier.untracked == Tristate::No;
    }

    /// Enters a base chain.
    pub(super) fn enter(&mut self, base: &Base) {
        /// `NF_IP_PRI_CONNTRACK`: the priority from which the connection is known.
        const CONNTRACK: i32 = -200;
        let is_before_conntrack =
            matches!(base.hook, Hook::Prerouting | Hook::Output) && base.priority <= CONNTRACK;
        self.has_passed_conntrack = base.hook != Hook::Ingress && !is_before_conntrack;
    }

    /// Makes the mark unknown, because rules that set marks may have run before.
    pub(super) fn forget_mark(&mut self) {
        self.mark = Bits::unknown(4);
    }

    pub(super) fn is_tracked(&self) -> bool {
        self.has_passed_conntrack && self.has_tracked_history && self.untracked == Tristate::No
    }

    pub(super) fn load(&self, what: Load) -> Bits {
        match what {
            Load::Mark => self.mark.clone(),
            Load::CtState if self.untracked == Tristate::Yes => {
                Bits::known(UNTRACKED.to_le_bytes())
            }
            Load::CtState if self.untracked == Tristate::Unknown => Bits::unknown(4),
            // The kernel reports a packet that has no connection yet as invalid.
            Load::CtState if !self.has_passed_conntrack => Bits::known(INVALID.to_le_bytes()),
            Load::CtState | Load::CtStatus | Load::CtDirection | Load::CtMark
                if !self.is_tracked() =>
            {
                Bits::unknown(4)
            }
            Load::CtMark => self.ct_mark.clone(),
            other => self.packet.load(other),
        }
    }

    /// Evaluates a rule. Changes to the packet are known only if the packet certainly reaches the rule.
    pub(super) fn evaluate_rule<'r>(
        &mut self,
        table: &'r Table,
        rule: &'r Rule,
        certainly_reached: bool,
    ) -> RuleResult<'r> {
        let mut evaluation = Evaluation {
            state: self,
            table,
            rule,
            certainly_reached,
            registers: Registers::new(),
            doubt: None,
        };
        for expr in &rule.exprs {
            if let Break(result) = evaluation.execute(expr) {
                return result;
            }
        }
        RuleResult::default()
    }
}

/// A rule while its expressions run. Methods return `Break` when the rule ends.
struct Evaluation<'r, 'state, 'packet> {
    state: &'state mut PacketState<'packet>,
    table: &'r Table,
    rule: &'r Rule,
    certainly_reached: bool,
    registers: Registers,
    /// The first thing that makes it uncertain whether the rule matches.
    doubt: Option<String>,
}

impl<'r> Evaluation<'r, '_, '_> {
    fn execute(&mut self, expr: &'r Expr) -> ControlFlow<RuleResult<'r>> {
        match expr {
            // Register operations.
            Expr::Load { what, to } => self.registers.write(*to, &self.state.load(*what)),
            Expr::Constant { to, data } => self.registers.write(*to, &Bits::known(&data.0)),
            Expr::Bitwise {
                from,
                to,
                mask,
                xor,
            } => {
                let value = self.registers.read(*from, mask.0.len());
                self.registers.write(*to, &value.masked(&mask.0, &xor.0));
            }
            Expr::Byteorder {
                from,
                to,
                size,
                length,
            } => {
                let value = self.registers.read(*from, *length as usize);
                self.registers.write(*to, &value.swap_bytes(*size as usize));
            }

            // Conditions.
            Expr::Compare { op, reg, data } => {
                let value = self.registers.read(*reg, data.0.len());
                self.require(compare(&value, *op, data))?;
            }
            Expr::Range {
                negated,
                reg,
                from,
                to,
            } => {
                let value = self.registers.read(*reg, from.0.len());
                self.require(value.within(&from.0, &to.0).negated_if(*negated))?;
            }
            Expr::Lookup {
                set,
                reg,
                to,
                negated,
            } => self.execute_lookup(set, *reg, *to, *negated)?,
            Expr::Match { ask, negated } => {
                let answer = xt::evaluate_match(ask, self.state).negated_if(*negated);
                if answer == Tristate::Unknown && self.doubt.is_none() {
                    self.doubt = xt::doubt(ask);
                }
                self.require(answer)?;
            }
            Expr::Remember { set } => self.add_doubt(|| format!("whether the set {set} is full")),

            // Actions.
            Expr::Verdict { verdict } => return self.finish(Action::Verdict(verdict)),
            Expr::Reject { with } => return self.finish(Action::Reject(with)),
            Expr::Masquerade { .. } => return self.finish(Action::Verdict(&Verdict::Accept)),
            Expr::Redirect { name } => return self.finish(Action::Redirect(name)),
            Expr::SetMark { from } => self.set_mark(*from),
            Expr::SetCtMark => self.state.ct_mark = Bits::unknown(4),
            Expr::Notrack => self.exclude_from_tracking(),
            Expr::Aside { .. } => {}

            Expr::Unknown { name, to } => {
                self.add_doubt(|| format!("`{name}`"));
                if let Some(to) = to {
                    self.registers.write(*to, &Bits::unknown(REGISTER_BYTES));
                } else if self.is_last(expr) {
                    // At the end of a rule, the expression may be an action instead of a match.
                    return self.finish(Action::Unknown(name));
                }
            }
        }
        Continue(())
    }

    fn execute_lookup(
        &mut self,
        name: &str,
        reg: u32,
        to: Option<u32>,
        negated: bool,
    ) -> ControlFlow<RuleResult<'r>> {
        let Some(set) = self.table.sets.iter().find(|set| set.name == name) else {
            self.add_doubt(|| format!("the set {name}, which could not be read"));
            return Continue(());
        };
        let (found, candidates) = look_up(set, &self.registers, reg);
        let found = found.negated_if(negated);

        // A verdict map ends the rule, with the verdict of each element that may match.
        if to == Some(VERDICT_REGISTER) && found != Tristate::No {
            if found == Tristate::Unknown || candidates.len() > 1 {
                self.add_doubt(|| format!("what the map {name} holds for the packet"));
            }
            let verdicts = candidates
                .iter()
                .filter_map(|element| element.verdict.as_ref());
            return Break(RuleResult {
                actions: verdicts.map(Action::Verdict).collect(),
                doubt: self.doubt.take(),
            });
        }

        if let Some(to) = to {
            self.registers.write(to, &mapped_value(&candidates));
        }
        self.require(found)
    }

    /// Ends the rule without an action if the condition is false.
    fn require(&mut self, condition: Tristate) -> ControlFlow<RuleResult<'r>> {
        match condition {
            Tristate::Yes => {}
            Tristate::No => return Break(RuleResult::default()),
            Tristate::Unknown => {
                self.add_doubt(|| "a property that differs between packets".to_owned())
            }
        }
        Continue(())
    }

    fn finish(&mut self, action: Action<'r>) -> ControlFlow<RuleResult<'r>> {
        Break(RuleResult {
            actions: vec![action],
            doubt: self.doubt.take(),
        })
    }

    fn set_mark(&mut self, register: Option<u32>) {
        self.state.mark = match register {
            Some(register) if self.is_certain() => self.registers.read(register, 4),
            _ => Bits::unknown(4),
        };
    }

    fn exclude_from_tracking(&mut self) {
        // A packet that is already tracked stays tracked.
        if self.state.has_passed_conntrack {
            return;
        }
        self.state.untracked = if self.is_certain() {
            Tristate::Yes
        } else {
            Tristate::Unknown
        };
    }

    fn add_doubt(&mut self, describe: impl FnOnce() -> String) {
        self.doubt.get_or_insert_with(describe);
    }

    fn is_certain(&self) -> bool {
        self.certainly_reached && self.doubt.is_none()
    }

    fn is_last(&self, expr: &Expr) -> bool {
        self.rule
            .exprs
            .last()
            .is_some_and(|last| std::ptr::eq(last, expr))
    }
}

/// Whether a set holds the value of a register, and the elements that may hold it.
fn look_up<'r>(set: &'r Set, registers: &Registers, reg: u32) -> (Tristate, Vec<&'r Element>) {
    // All keys of a set have the same length.
    let length = set
        .elements
        .iter()
        .find_map(|element| element.key.as_ref())
        .map_or(0, |key| key.0.len());
    set.find(&registers.read(reg, length))
}

/// The value that a map gives. It is unknown unless exactly one element can match.
fn mapped_value(candidates: &[&Element]) -> Bits {
    let data = match candidates {
        [element] => element.data.as_ref(),
        _ => None,
    };
    data.map_or_else(
        || Bits::unknown(REGISTER_BYTES),
        |data| Bits::known(&data.0),
    )
}

fn compare(register: &Bits, op: Op, data: &Bytes) -> Tristate {
    let zero = vec![0; data.0.len()];
    let max = vec![0xff; data.0.len()];
    match op {
        Op::Eq => register.equals(&data.0),
        Op::Neq => register.equals(&data.0).negated(),
        Op::Lte => register.within(&zero, &data.0),
        Op::Gt => register.within(&zero, &data.0).negated(),
        Op::Gte => register.within(&data.0, &max),
        Op::Lt => register.within(&data.0, &max).negated(),
    }
}
