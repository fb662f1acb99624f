//! Limits the time and the memory of a rule: its expressions get calls that count what they do. No name in an expression begins
//! like these calls.

use super::expression::children;
use super::values;
use cel::common::ast::{CallExpr, Expr, IdedExpr, LiteralValue, operators};
use cel::common::types::{CelBool, CelBytes};
use cel::common::value::{CowVal, Val};
use cel::{Context, ExecutionError, FunctionContext};
use regex::{Regex, RegexBuilder};
use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, PoisonError};

/// How many elements all loops of one rule may visit, over all subjects. Tests are not optimised.
const MAX_STEPS: u64 = if cfg!(test) { 20_000 } else { 2_000_000 };
/// How many values it may put into lists and texts, and how many it may read.
const MAX_BUILT: u64 = 2 * MAX_STEPS;
const MAX_READ: u64 = 25 * MAX_STEPS;
/// So many bytes of a text count as one value.
const BYTES_OF_VALUE: usize = 32;
/// The sizes of compiled patterns in bytes, each with the number of values that compiling one counts as.
const PATTERNS: [(usize, u64); 2] = [(256 << 10, MAX_READ / 10_000), (10 << 20, MAX_READ / 20)];
/// How many compiled patterns are remembered.
const REMEMBERED: usize = 64;

const STEP: &str = "@step";
const BUILT: &str = "@built";
const READ: &str = "@read";
/// As [`READ`], and a value that a bundle withholds is an error.
const READ_STORED: &str = "@read_stored";
const MATCHES: &str = "@matches";

/// Puts the calls into an expression. `reads_values` tells that it reads values that a bundle may withhold.
pub(super) fn count(node: &mut IdedExpr, reads_values: bool) {
    children(node)
        .into_iter()
        .for_each(|child| count(child, reads_values));
    match &mut node.expr {
        Expr::Comprehension(it) => {
            wrap(READ, &mut it.iter_range);
            let condition = std::mem::take(&mut it.loop_cond);
            it.loop_cond = call(
                operators::LOGICAL_AND,
                vec![call(STEP, Vec::new()), condition],
            );
        }
        Expr::List(list) => list
            .elements
            .iter_mut()
            .for_each(|element| wrap(BUILT, element)),
        Expr::Call(it) if it.func_name == operators::ADD => {
            // What `map` and `filter` have so far was counted before.
            let is_counted = matches!(it.args.first().map(|it| &it.expr), Some(Expr::Ident(name)) if name.starts_with('@'));
            if !is_counted {
                it.args.iter_mut().for_each(|operand| wrap(BUILT, operand));
            }
        }
        Expr::Call(it) if looks_inside(&it.func_name) => {
            if it.func_name == "matches" {
                it.func_name = MATCHES.to_owned();
                it.args.splice(0..0, it.target.take().map(|target| *target));
            }
            // A withheld value is not empty.
            let is_empty = |ided_expr: &IdedExpr| matches!(&ided_expr.expr, Expr::Literal(LiteralValue::String(text)) if text.inner().is_empty());
            let is_exact = reads_values && !it.args.iter().any(is_empty);
            let operands = it.target.iter_mut().map(AsMut::as_mut).chain(&mut it.args);
            operands.for_each(|operand| wrap(if is_exact { READ_STORED } else { READ }, operand));
        }
        _ => {}
    }
}

/// Whether a function or an operator reads the whole of its operands.
fn looks_inside(name: &str) -> bool {
    use operators::{EQUALS, GREATER, GREATER_EQUALS, IN, LESS, LESS_EQUALS, NOT_EQUALS};
    let functions = [
        "bytes",
        "contains",
        "endsWith",
        "matches",
        "startsWith",
        "string",
    ];
    [
        EQUALS,
        NOT_EQUALS,
        IN,
        LESS,
        LESS_EQUALS,
        GREATER,
        GREATER_EQUALS,
    ]
    .contains(&name)
        || functions.contains(&name)
}

pub(super) fn call(name: &str, args: Vec<IdedExpr>) -> IdedExpr {
    IdedExpr {
        id: 0,
        expr: Expr::Call(CallExpr {
            func_name: name.to_owned(),
            target: None,
            args,
        }),
    }
}

/// A literal is no larger than its expression.
fn wrap(name: &str, node: &mut IdedExpr) {
    if !matches!(node.expr, Expr::Literal(_)) {
        *node = call(name, vec![std::mem::take(node)]);
    }
}

/// One limit, and how much of it is used.
struct Counter {
    used: AtomicU64,
    most: u64,
    unit: &'static str,
}

impl Counter {
    fn new(most: u64, unit: &'static str) -> Arc<Self> {
        Arc::new(Self {
            used: AtomicU64::new(0),
            most,
            unit,
        })
    }

    fn add(&self, amount: u64) -> Result<(), ExecutionError> {
        if self.used.fetch_add(amount, Ordering::Relaxed) + amount <= self.most {
            Ok(())
        } else {
            Err(ExecutionError::function_error(
                STEP,
                format!("more than {} {}", self.most, self.unit),
            ))
        }
    }

    /// Counts a value with all in it. Maps are facts, which their copies share.
    fn add_size(&self, value: &dyn Val, must_be_stored: bool) -> Result<(), ExecutionError> {
        let text = values::text(value);
        if must_be_stored && text.is_some_and(|text| text.contains(swarm_redaction::WITHHELD)) {
            return Err(ExecutionError::function_error(
                READ,
                "the bundle does not store a value that may be a secret",
            ));
        }
        let bytes = text
            .map(str::len)
            .or_else(|| Some(value.downcast_ref::<CelBytes>()?.inner().len()));
        self.add(1 + (bytes.unwrap_or(0) / BYTES_OF_VALUE) as u64)?;
        values::elements(value)
            .iter()
            .try_for_each(|element| self.add_size(element.as_ref(), must_be_stored))
    }
}

type Function = Box<
    dyn for<'a, 'b> Fn(&mut FunctionContext<'a, 'b>) -> Result<CowVal<'a, 'b>, ExecutionError>
        + Send
        + Sync,
>;

/// Adds the functions that [`count`] calls, with one budget for all evaluations in the context.
pub(super) fn add_functions(context: &mut Context<'_, '_>) {
    let steps = Counter::new(MAX_STEPS, "loop steps");
    let built = Counter::new(MAX_BUILT, "values are put into lists and texts");
    let read = Counter::new(MAX_READ, "values are read");
    // The standard library declares none of these names, which is all that adding one can fail for.
    drop(context.add_function(STEP, move || steps.add(1).map(|()| true)));
    drop(context.add_function(BUILT, measuring(built, false)));
    drop(context.add_function(READ, measuring(read.clone(), false)));
    drop(context.add_function(READ_STORED, measuring(read.clone(), true)));
    drop(context.add_function(MATCHES, matching(read)));
}

/// Returns its argument, and counts it.
fn measuring(counter: Arc<Counter>, must_be_stored: bool) -> Function {
    Box::new(move |call| {
        let value = call
            .args
            .pop()
            .ok_or_else(|| ExecutionError::function_error(call.name, "no value"))?;
        counter.add_size(value.as_ref(), must_be_stored)?;
        Ok(value)
    })
}

/// `matches`, which compiles a pattern once and not for each text.
fn matching(read: Arc<Counter>) -> Function {
    let compiled: Mutex<BTreeMap<String, Regex>> = Mutex::default();
    Box::new(move |call| {
        let texts: Vec<_> = call
            .args
            .iter()
            .map(|arg| values::text(arg.as_ref()))
            .collect();
        let [Some(text), Some(pattern)] = texts[..] else {
            return Err(ExecutionError::function_error(
                MATCHES,
                "matches takes a text and a pattern",
            ));
        };
        let mut compiled = compiled.lock().unwrap_or_else(PoisonError::into_inner);
        if !compiled.contains_key(pattern) {
            if compiled.len() == REMEMBERED {
                compiled.clear();
            }
            compiled.insert(pattern.to_owned(), compile(pattern, &read)?);
        }
        let found = compiled
            .get(pattern)
            .is_some_and(|regex| regex.is_match(text));
        Ok(CowVal::owned(CelBool::from(found)))
    })
}

fn compile(pattern: &str, read: &Counter) -> Result<Regex, ExecutionError> {
    for (size, cost) in PATTERNS {
        read.add(cost)?;
        match RegexBuilder::new(pattern).size_limit(size).build() {
            Err(regex::Error::CompiledTooBig(_)) => {}
            built => {
                let invalid = |error| format!("'{pattern}' not a valid regex:\n{error}");
                return built
                    .map_err(|error| ExecutionError::function_error(MATCHES, invalid(error)));
            }
        }
    }
    Err(ExecutionError::function_error(
        MATCHES,
        format!("the pattern '{pattern}' is too large"),
    ))
}
