//! One CEL expression: parsed with limits, its fields compared with the facts' schema, and evaluated within a budget.

mod analyzer;

use super::budget::{self, OnWithheld};
use super::schema::Shape;
use super::tree::{MAX_TREE_DEPTH, count_additions, depth, loop_nesting};
use analyzer::Analyzer;
use cel::common::ast::IdedExpr;
use cel::parser::PrattParser;
use cel::{Context, Env, ExecutionError, Value};
use std::collections::{BTreeMap, BTreeSet};
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::{Arc, LazyLock};
use swarm_facts::Timestamp;

const MAX_BYTES: usize = 4096;
const MAX_PARSER_DEPTH: u16 = 32;
const MAX_PARSER_ERRORS: usize = 3;
/// How much of one of CEL's own error messages is shown.
const MAX_MESSAGE_CHARS: usize = 200;
/// How many loops may be inside each other. A text or a list that is added to itself in each loop grows exponentially with
/// the number of loops.
const MAX_LOOPS: usize = 4;
/// How many additions an expression may have. This limits the same growth as [`MAX_LOOPS`].
const MAX_ADDITIONS: usize = 32;
/// The fields whose values may be secrets. A bundle, which is a saved copy of the facts, may store a placeholder instead.
const WITHHOLDABLE_FIELDS: [&str; 11] = [
    "args",
    "command",
    "container_labels",
    "engine_labels",
    "env",
    "health_test",
    "labels",
    "options",
    "parsed",
    "sysctls",
    "value",
];

static ENVIRONMENT: LazyLock<Arc<Env>> =
    LazyLock::new(|| Arc::new(Env::default().with_optional_support(false).with_stdlib()));

/// Where a value in an expression comes from.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Path {
    /// The variable.
    pub(super) root: String,
    /// The steps from the variable to the value.
    pub(super) steps: Vec<Step>,
}

/// A step of a path.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Step {
    Field(String),
    /// Each element of a list or a map.
    Each,
}

/// An expression that can be evaluated.
pub(super) struct Expression {
    /// The source text.
    pub(super) text: String,
    /// The facts that the expression reads. If one of them could not be collected, its result is unknown.
    pub(super) facts: BTreeSet<Path>,
    /// The single values that it reads, each as the text of an expression, such as `node.state`.
    pub(super) values: BTreeSet<String>,
    /// Every path that it reads, with the number of times that the whole value is used instead of a field or an element.
    pub(super) parts: BTreeMap<Path, usize>,
    /// Warnings about comparisons that have the same result for all facts.
    pub(super) warnings: Vec<String>,
    tree: IdedExpr,
}

pub(super) struct ExpressionError {
    /// The byte offset in the expression, or 0 if it is unknown.
    pub(super) at: usize,
    pub(super) what: String,
}

impl ExpressionError {
    fn in_whole_expression(what: impl Into<String>) -> Vec<Self> {
        vec![Self {
            at: 0,
            what: what.into(),
        }]
    }
}

impl Expression {
    /// Parses an expression over these variables.
    pub(super) fn parse(
        text: &str,
        variables: &BTreeMap<&'static str, Shape>,
    ) -> Result<Self, Vec<ExpressionError>> {
        let mut tree = parse_tree(text)?;
        check_complexity(&mut tree).map_err(ExpressionError::in_whole_expression)?;

        let mut analyzer = Analyzer::new(text, variables);
        analyzer.visit(&tree);
        if !analyzer.errors.is_empty() {
            return Err(analyzer.errors);
        }

        let on_withheld = if analyzer.parts.keys().any(Path::may_be_withheld) {
            OnWithheld::Fail
        } else {
            OnWithheld::Accept
        };
        super::unset_text::default_to_empty(&mut tree, &analyzer.optional_texts);
        budget::instrument(&mut tree, on_withheld);

        Ok(Self {
            text: text.to_owned(),
            facts: analyzer.facts,
            values: analyzer.values.into_values().collect(),
            parts: analyzer.parts,
            warnings: analyzer.warnings,
            tree,
        })
    }

    pub(super) fn evaluate(&self, context: &Context<'_, '_>) -> Result<Value, String> {
        Value::resolve(&self.tree, context).map_err(|error| describe_error(&error))
    }
}

fn parse_tree(text: &str) -> Result<IdedExpr, Vec<ExpressionError>> {
    if text.trim().is_empty() {
        return Err(ExpressionError::in_whole_expression(
            "an expression is expected",
        ));
    }
    if text.len() > MAX_BYTES {
        let what = format!("the expression is longer than {MAX_BYTES} bytes");
        return Err(ExpressionError::in_whole_expression(what));
    }

    let parser = PrattParser::new()
        .max_recursion_depth(MAX_PARSER_DEPTH)
        .max_expression_node_count(2000);
    // A panic in the third-party parser must not end the run.
    match catch_unwind(AssertUnwindSafe(|| parser.parse(text))) {
        Ok(Ok(tree)) => Ok(tree),
        Ok(Err(failure)) => {
            let errors =
                failure
                    .errors
                    .iter()
                    .take(MAX_PARSER_ERRORS)
                    .map(|error| ExpressionError {
                        at: byte_offset(text, error.pos),
                        what: format!("the expression cannot be parsed: {}", error.msg.trim()),
                    });
            Err(errors.collect())
        }
        Err(_) => Err(ExpressionError::in_whole_expression(
            "the expression cannot be parsed",
        )),
    }
}

fn check_complexity(tree: &mut IdedExpr) -> Result<(), String> {
    if depth(tree) > MAX_TREE_DEPTH {
        return Err(format!(
            "the expression is nested more than {MAX_TREE_DEPTH} levels deep"
        ));
    }
    if loop_nesting(tree) > MAX_LOOPS {
        return Err(format!("more than {MAX_LOOPS} loops are inside each other"));
    }
    if count_additions(tree) > MAX_ADDITIONS {
        return Err(format!(
            "the expression has more than {MAX_ADDITIONS} additions"
        ));
    }
    Ok(())
}

/// Creates a context with our functions, and one budget for all its evaluations. `now` is when the facts were collected.
pub(super) fn context<'a>(now: Timestamp) -> Context<'a, 'a> {
    let mut context = Context::with_env(ENVIRONMENT.clone());
    budget::add_functions(&mut context);

    let age = move |time: Arc<String>| match time.parse::<Timestamp>() {
        Ok(time) => Ok(now.duration_since(time).as_secs()),
        Err(_) => Err(ExecutionError::function_error(
            "age",
            format!("{time:?} is not a time"),
        )),
    };
    // Adding a function only fails if its name is taken, and the standard library has no `age`.
    let _ = context.add_function("age", age);
    context
}

/// Describes an error briefly. CEL's own messages can contain whole facts, which may be large.
fn describe_error(error: &ExecutionError) -> String {
    match error {
        ExecutionError::NoSuchKey(name) => format!("there is no value {name}"),
        ExecutionError::FunctionError { message, .. } => message.clone(),
        ExecutionError::DivisionByZero(_) | ExecutionError::RemainderByZero(_) => {
            "division by zero".to_owned()
        }
        ExecutionError::Overflow(..) => "a number is too large".to_owned(),
        ExecutionError::IndexOutOfBounds(_) => "the list has no such element".to_owned(),
        ExecutionError::NoSuchOverload(error) => error.to_string(),
        ExecutionError::ValuesNotComparable(..) | ExecutionError::UnsupportedBinaryOperator(..) => {
            "these values cannot be compared or calculated with".to_owned()
        }
        error => swarm_redaction::shorten(&error.to_string(), MAX_MESSAGE_CHARS),
    }
}

/// Converts a line and a column, both counted from 1, to a byte offset.
fn byte_offset(text: &str, (line, column): (isize, isize)) -> usize {
    let line = usize::try_from(line).unwrap_or(1);
    let column = usize::try_from(column).unwrap_or(1);

    let before: usize = text
        .split_inclusive('\n')
        .take(line.saturating_sub(1))
        .map(str::len)
        .sum();
    let here = text.get(before..).unwrap_or_default();
    let inside: usize = here
        .chars()
        .take(column.saturating_sub(1))
        .map(char::len_utf8)
        .sum();
    (before + inside).min(text.len())
}

impl Path {
    fn may_be_withheld(&self) -> bool {
        self.steps.iter().any(|step| matches!(step, Step::Field(name) if WITHHOLDABLE_FIELDS.contains(&name.as_str())))
    }
}

impl std::fmt::Display for Path {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(&self.root)?;
        self.steps.iter().try_for_each(|step| match step {
            Step::Field(name) => write!(f, ".{name}"),
            Step::Each => f.write_str("[]"),
        })
    }
}
