//! Limits the time and memory that a rule can use.
//!
//! [`instrument`] rewrites an expression so that it calls counting functions, which fail once a limit is reached. Their names
//! start with `@`, so they cannot clash with a name in a rule.

use super::tree::{children, operands};
use super::values;
use cel::common::ast::{CallExpr, Expr, IdedExpr, LiteralValue, operators};
use cel::common::types::{CelBool, CelBytes};
use cel::common::value::{CowVal, Val};
use cel::{Context, ExecutionError, FunctionContext};
use regex::{Regex, RegexBuilder};
use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, PoisonError};

/// How many elements all loops of one rule may visit, over all subjects. Test builds are slow, so they get a lower limit.
const MAX_STEPS: u64 = if cfg!(test) { 20_000 } else { 2_000_000 };
/// How many values a rule may put into lists and texts.
const MAX_BUILT: u64 = 2 * MAX_STEPS;
/// How many values the loops, comparisons and text functions of a rule may read.
const MAX_READ: u64 = 25 * MAX_STEPS;
/// This many bytes of a text count as one value.
const BYTES_PER_VALUE: usize = 32;
/// Size limits for a compiled pattern in bytes, each with its cost in values read. The cheaper one is tried first.
const PATTERN_LIMITS: [(usize, u64); 2] =
    [(256 << 10, MAX_READ / 10_000), (10 << 20, MAX_READ / 20)];
const MAX_CACHED_PATTERNS: usize = 64;

const STEP: &str = "@step";
const BUILT: &str = "@built";
const READ: &str = "@read";
/// Like [`READ`], but fails on a value that the bundle withholds.
const READ_STORED: &str = "@read_stored";
const MATCHES: &str = "@matches";

/// How to treat the placeholder that a bundle stores for a withheld value.
#[derive(Clone, Copy, PartialEq)]
pub(super) enum OnWithheld {
    Accept,
    Fail,
}

/// Inserts the counting calls into an expression.
pub(super) fn instrument(node: &mut IdedExpr, on_withheld: OnWithheld) {
    for child in children(node) {
        instrument(child, on_withheld);
    }

    match &mut node.expr {
        Expr::Comprehension(comprehension) => {
            wrap(READ, &mut comprehension.iter_range);
            // The condition becomes `@step() && CONDITION`, so that each pass of the loop is counted.
            let condition = std::mem::take(&mut comprehension.loop_cond);
            comprehension.loop_cond = call(
                operators::LOGICAL_AND,
                vec![call(STEP, Vec::new()), condition],
            );
        }
        Expr::List(list) => {
            for element in &mut list.elements {
                wrap(BUILT, element);
            }
        }
        Expr::Call(addition) if addition.func_name == operators::ADD => {
            instrument_addition(addition)
        }
        Expr::Call(function) if reads_whole_operands(&function.func_name) => {
            instrument_read(function, on_withheld)
        }
        _ => {}
    }
}

fn instrument_addition(addition: &mut CallExpr) {
    // `map` and `filter` append to an accumulator, whose elements have been counted already.
    if addition.args.first().is_some_and(is_accumulator) {
        return;
    }
    for operand in &mut addition.args {
        wrap(BUILT, operand);
    }
}

fn instrument_read(function: &mut CallExpr, on_withheld: OnWithheld) {
    // `text.matches(pattern)` becomes `@matches(text, pattern)`, which caches the pattern and counts the cost of compiling it.
    if function.func_name == "matches" {
        function.func_name = MATCHES.to_owned();
        if let Some(text) = function.target.take() {
            function.args.insert(0, *text);
        }
    }

    // A withheld value is never empty, so a comparison with "" is right even without the value.
    let needs_real_value =
        on_withheld == OnWithheld::Fail && !function.args.iter().any(is_empty_string);
    let counter = if needs_real_value { READ_STORED } else { READ };
    for operand in operands(function) {
        wrap(counter, operand);
    }
}

/// Whether this is the hidden variable in which a CEL macro collects its result. Only such names start with `@`.
fn is_accumulator(node: &IdedExpr) -> bool {
    matches!(&node.expr, Expr::Ident(name) if name.starts_with('@'))
}

fn is_empty_string(node: &IdedExpr) -> bool {
    matches!(&node.expr, Expr::Literal(LiteralValue::String(text)) if text.inner().is_empty())
}

/// Whether a function or an operator reads the whole of its operands.
fn reads_whole_operands(name: &str) -> bool {
    use operators::{EQUALS, GREATER, GREATER_EQUALS, IN, LESS, LESS_EQUALS, NOT_EQUALS};
    let functions = [
        "bytes",
        "contains",
        "endsWith",
        "matches",
        "startsWith",
        "string",
    ];
    let comparisons = [
        EQUALS,
        NOT_EQUALS,
        IN,
        LESS,
        LESS_EQUALS,
        GREATER,
        GREATER_EQUALS,
    ];
    comparisons.contains(&name) || functions.contains(&name)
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

/// Passes a node through a counting function. A literal needs no counting, because it is no larger than the expression.
fn wrap(name: &str, node: &mut IdedExpr) {
    if !matches!(node.expr, Expr::Literal(_)) {
        *node = call(name, vec![std::mem::take(node)]);
    }
}

/// One limit, and how much of it is used.
struct Counter {
    used: AtomicU64,
    limit: u64,
    unit: &'static str,
}

impl Counter {
    fn new(limit: u64, unit: &'static str) -> Arc<Self> {
        Arc::new(Self {
            used: AtomicU64::new(0),
            limit,
            unit,
        })
    }

    fn add(&self, amount: u64) -> Result<(), ExecutionError> {
        if self.used.fetch_add(amount, Ordering::Relaxed) + amount <= self.limit {
            Ok(())
        } else {
            Err(ExecutionError::function_error(
                STEP,
                format!("more than {} {}", self.limit, self.unit),
            ))
        }
    }

    /// Counts a value and its elements. A map counts only once, because maps are facts and their copies share the data.
    fn add_size(&self, value: &dyn Val, on_withheld: OnWithheld) -> Result<(), ExecutionError> {
        let text = values::text(value);
        if on_withheld == OnWithheld::Fail
            && text.is_some_and(|text| text.contains(swarm_redaction::WITHHELD))
        {
            return Err(ExecutionError::function_error(
                READ,
                "the bundle does not store a value that may be a secret",
            ));
        }

        let bytes = text
            .map(str::len)
            .or_else(|| Some(value.downcast_ref::<CelBytes>()?.inner().len()));
        self.add(1 + (bytes.unwrap_or(0) / BYTES_PER_VALUE) as u64)?;
        for element in values::elements(value) {
            self.add_size(element.as_ref(), on_withheld)?;
        }
        Ok(())
    }
}

type Function = Box<
    dyn for<'a, 'b> Fn(&mut FunctionContext<'a, 'b>) -> Result<CowVal<'a, 'b>, ExecutionError>
        + Send
        + Sync,
>;

/// Adds the functions that [`instrument`] calls, with one budget for all evaluations in the context.
pub(super) fn add_functions(context: &mut Context<'_, '_>) {
    let steps = Counter::new(MAX_STEPS, "loop steps");
    let built = Counter::new(MAX_BUILT, "values are put into lists and texts");
    let read = Counter::new(MAX_READ, "values are read");

    // Adding a function only fails if its name is taken, and the standard library has none of these.
    let _ = context.add_function(STEP, move || steps.add(1).map(|()| true));
    let _ = context.add_function(BUILT, counting_function(built, OnWithheld::Accept));
    let _ = context.add_function(READ, counting_function(read.clone(), OnWithheld::Accept));
    let _ = context.add_function(
        READ_STORED,
        counting_function(read.clone(), OnWithheld::Fail),
    );
    let _ = context.add_function(MATCHES, caching_matches_function(read));
}

/// Builds a function that counts its argument and returns it unchanged.
fn counting_function(counter: Arc<Counter>, on_withheld: OnWithheld) -> Function {
    Box::new(move |call| {
        let value = call
            .args
            .pop()
            .ok_or_else(|| ExecutionError::function_error(call.name, "no value"))?;
        counter.add_size(value.as_ref(), on_withheld)?;
        Ok(value)
    })
}

/// Builds a replacement for `matches` that caches its compiled patterns.
fn caching_matches_function(read: Arc<Counter>) -> Function {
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
            if compiled.len() == MAX_CACHED_PATTERNS {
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
    for (size, cost) in PATTERN_LIMITS {
        read.add(cost)?;
        match RegexBuilder::new(pattern).size_limit(size).build() {
            Ok(regex) => return Ok(regex),
            // Try again with the next, higher limit.
            Err(regex::Error::CompiledTooBig(_)) => {}
            Err(error) => {
                let message = format!("'{pattern}' not a valid regex:\n{error}");
                return Err(ExecutionError::function_error(MATCHES, message));
            }
        }
    }
    Err(ExecutionError::function_error(
        MATCHES,
        format!("the pattern '{pattern}' is too large"),
    ))
}
