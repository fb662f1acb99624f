//! Walks an expression to find out which facts it reads, and which of its names do not exist.
//!
//! A fact that could not be collected has a *gap*, and a rule that reads it must end as unknown. So the analyzer tracks the
//! origin of every value, and rejects constructs in which it would lose track.

use super::{ExpressionError, Path, Step};
use crate::schema::{Fields, Shape};
use crate::{never_equal, unset_text};
use cel::common::ast::{CallExpr, ComprehensionExpr, Expr, IdedExpr, LiteralValue, operators};
use std::collections::{BTreeMap, BTreeSet};
use swarm_terminal::spelling::hint;

/// The functions that an expression may call.
const FUNCTIONS: [&str; 13] = [
    "age",
    "bool",
    "bytes",
    "contains",
    "double",
    "dyn",
    "endsWith",
    "int",
    "matches",
    "size",
    "startsWith",
    "string",
    "type",
];

/// How many of the existing fields an error about an unknown field lists.
const MAX_LISTED_FIELDS: usize = 12;

/// A value in an expression: what it is, and where it comes from if that is known.
#[derive(Clone)]
pub(super) struct Typed {
    shape: Shape,
    path: Option<Path>,
}

impl Typed {
    const ANY: Self = Self {
        shape: Shape::Any,
        path: None,
    };

    fn root(name: &str, shape: Shape) -> Self {
        Self {
            shape,
            path: Some(Path {
                root: name.to_owned(),
                steps: Vec::new(),
            }),
        }
    }

    fn step(&self, shape: Shape, step: Step) -> Self {
        let path = self.path.clone().map(|mut path| {
            path.steps.push(step);
            path
        });
        Self { shape, path }
    }
}

/// Collects what one expression reads. The public fields are the results.
pub(super) struct Analyzer<'a> {
    text: &'a str,
    scope: BTreeMap<String, Typed>,
    /// The variables and facts that are read. A gap in any of them makes the result unknown.
    pub(super) facts: BTreeSet<Path>,
    /// The single values that are read, each with its text, such as `node.state`.
    pub(super) values: BTreeMap<Path, String>,
    /// Every path that is read, and how often its whole value is used instead of a field or an element.
    pub(super) parts: BTreeMap<Path, usize>,
    pub(super) errors: Vec<ExpressionError>,
    pub(super) warnings: Vec<String>,
    /// The IDs of the nodes that read a field which is a text or null.
    pub(super) optional_texts: Vec<u64>,
}

impl<'a> Analyzer<'a> {
    pub(super) fn new(text: &'a str, variables: &BTreeMap<&'static str, Shape>) -> Self {
        let scope = variables
            .iter()
            .map(|(name, shape)| ((*name).to_owned(), Typed::root(name, *shape)))
            .collect();
        Self {
            text,
            scope,
            facts: BTreeSet::new(),
            values: BTreeMap::new(),
            parts: BTreeMap::new(),
            errors: Vec::new(),
            warnings: Vec::new(),
            optional_texts: Vec::new(),
        }
    }

    pub(super) fn visit(&mut self, node: &IdedExpr) -> Typed {
        match &node.expr {
            Expr::Ident(name) => self.visit_variable(name),
            Expr::Select(select) => {
                let operand = self.visit(&select.operand);
                let field = self.visit_field(&operand, &select.field);
                // `has(node.name)` only tests whether the field exists, and does not use its value.
                let is_presence_test = select.test;
                if !is_presence_test && unset_text::is_optional(field.shape) {
                    self.optional_texts.push(node.id);
                }
                field
            }
            Expr::Call(call) => self.visit_call(call),
            Expr::List(list) => {
                let elements: Vec<Typed> = list
                    .elements
                    .iter()
                    .map(|element| self.visit(element))
                    .collect();
                elements.first().map_or(Typed::ANY, |first| Typed {
                    shape: first.shape.list(),
                    path: list_path(first),
                })
            }
            // A fact that is put into a map and taken out again could hide a gap.
            Expr::Map(_) => {
                self.report("{", "a rule cannot build maps".to_owned());
                Typed::ANY
            }
            Expr::Comprehension(comprehension) => self.visit_loop(comprehension),
            Expr::Struct(literal) => {
                let name = &literal.type_name;
                self.report(name, format!("there is no type {name:?}"));
                Typed::ANY
            }
            Expr::Literal(_) | Expr::Unspecified => Typed::ANY,
        }
    }

    fn visit_loop(&mut self, comprehension: &ComprehensionExpr) -> Typed {
        let range = self.visit(&comprehension.iter_range);
        // A loop over a map visits its keys.
        let is_map = matches!(range.shape, Shape::Of(_)) && !range.shape.is_list();
        let element = if is_map {
            Typed::ANY
        } else {
            range.step(range.shape.element(), Step::Each)
        };
        // A loop reaches each element, but only its body decides which fields are used. So neither the element nor a plainly
        // named list counts as read in whole.
        self.record_read(&element);
        self.retract_whole_read(&element);
        let is_plainly_named = matches!(
            comprehension.iter_range.expr,
            Expr::Ident(_) | Expr::Select(_)
        );
        if is_plainly_named {
            self.retract_whole_read(&range);
        }

        // CEL expands `all`, `map` and the like into a loop with an accumulator, whose type is known only after the step.
        let outer = self.scope.clone();
        self.scope
            .insert(comprehension.accu_var.clone(), Typed::ANY);
        self.scope.insert(comprehension.iter_var.clone(), element);
        self.visit(&comprehension.accu_init);
        self.visit(&comprehension.loop_cond);
        let step = self.visit(&comprehension.loop_step);
        self.scope.insert(comprehension.accu_var.clone(), step);
        let result = self.visit(&comprehension.result);
        self.scope = outer;
        result
    }

    fn visit_variable(&mut self, name: &str) -> Typed {
        if let Some(typed) = self.scope.get(name).cloned() {
            self.record_read(&typed);
            return typed;
        }

        // The name of a function is no mistake here, because some are also types, as in `type(x) == int`.
        if !FUNCTIONS.contains(&name) {
            // Names with `@` are the hidden accumulators of CEL's macros.
            let known: Vec<&str> = self
                .scope
                .keys()
                .map(String::as_str)
                .filter(|name| !name.starts_with('@'))
                .collect();
            let hint = hint(name, known.iter().copied());
            let what = format!(
                "there is no variable {name:?}{hint}; there are {}",
                known.join(", ")
            );
            self.report(name, what);
        }
        Typed::ANY
    }

    fn visit_field(&mut self, operand: &Typed, name: &str) -> Typed {
        let shape = field_shape(operand, name).unwrap_or_else(|what| {
            self.report(name, what);
            Shape::Any
        });

        let typed = operand.step(shape, Step::Field(name.to_owned()));
        // In `node.state`, the value that is read is the field, and no longer the operand.
        if let Some(path) = &operand.path {
            self.values.remove(path);
        }
        self.retract_whole_read(operand);
        self.record_read(&typed);
        typed
    }

    fn visit_call(&mut self, call: &CallExpr) -> Typed {
        if let Some(target) = &call.target {
            self.visit(target);
        }
        let args: Vec<Typed> = call.args.iter().map(|arg| self.visit(arg)).collect();
        let name = call.func_name.as_str();

        match (name, args.as_slice()) {
            (operators::INDEX, [container, _]) => self.visit_index(container, &call.args[1]),
            (operators::EQUALS | operators::NOT_EQUALS, [left, right]) => {
                self.warn_of_fixed_result(name, left, &call.args[1]);
                self.warn_of_fixed_result(name, right, &call.args[0]);
                Typed::ANY
            }
            // `map` and `filter` build their lists with these two, so the known side gives the type.
            (operators::ADD, [left, right]) | (operators::CONDITIONAL, [_, left, right]) => {
                if is_any(left) {
                    right.clone()
                } else {
                    left.clone()
                }
            }
            _ => {
                self.check_function_name(name);
                Typed::ANY
            }
        }
    }

    fn visit_index(&mut self, container: &Typed, index: &IdedExpr) -> Typed {
        // `node["name"]` is the same as `node.name`.
        if let Expr::Literal(LiteralValue::String(key)) = &index.expr
            && matches!(container.shape.fields(), Fields::Known(_))
        {
            return self.visit_field(container, key.inner());
        }

        let element = container.step(container.shape.element(), Step::Each);
        self.record_read(&element);
        element
    }

    fn warn_of_fixed_result(&mut self, operator: &str, value: &Typed, other: &IdedExpr) {
        if let Some(path) = &value.path
            && let Expr::Literal(constant) = &other.expr
            && let Some(reason) = never_equal::reason(path, value.shape, constant)
        {
            let when = if operator == operators::EQUALS {
                "never"
            } else {
                "always"
            };
            self.warnings.push(format!(
                "a comparison is {when} true, because {path} {reason}"
            ));
        }
    }

    fn check_function_name(&mut self, name: &str) {
        let is_operator = !name.starts_with(|char: char| char.is_ascii_alphabetic());
        if is_operator || FUNCTIONS.contains(&name) {
            return;
        }

        let macros = ["all", "exists", "filter", "has", "map"];
        let hint = hint(name, FUNCTIONS.into_iter().chain(macros));
        self.report(name, format!("there is no function {name:?}{hint}"));
    }

    fn record_read(&mut self, typed: &Typed) {
        let Some(path) = &typed.path else { return };
        *self.parts.entry(path.clone()).or_default() += 1;
        let is_root = path.steps.is_empty();
        if typed.shape.is_fact() || is_root {
            self.facts.insert(path.clone());
        }
        let is_single_value = !is_root && !path.steps.contains(&Step::Each);
        if is_single_value {
            self.values.insert(path.clone(), path.to_string());
        }
    }

    /// Takes back one read of the whole value, because it only led to a field or an element.
    fn retract_whole_read(&mut self, typed: &Typed) {
        if let Some(path) = &typed.path
            && let Some(times) = self.parts.get_mut(path)
        {
            *times = times.saturating_sub(1);
        }
    }

    /// Records an error at the first occurrence of `name`.
    fn report(&mut self, name: &str, what: String) {
        let at = find_whole_word(self.text, name).unwrap_or(0);
        self.errors.push(ExpressionError { at, what });
    }
}

fn field_shape(operand: &Typed, name: &str) -> Result<Shape, String> {
    let place = match &operand.path {
        Some(path) => path.to_string(),
        None => "the value".to_owned(),
    };
    let is_log_line = operand
        .path
        .as_ref()
        .is_some_and(|path| path.root == "line");

    let known = match operand.shape.fields() {
        Fields::Known(known) => known,
        // A value of unknown shape could be a fact with a gap, which would go unnoticed. A log line has no known shape
        // either, but it contains no facts.
        Fields::Any if is_any(operand) && !is_log_line => {
            return Err(format!(
                "the fields of this value are not known, so {name:?} cannot be read"
            ));
        }
        Fields::Any => return Ok(operand.shape.element()),
        Fields::None => return Err(format!("{place} has no fields, so it has no {name:?}")),
    };
    if let Some(schema) = known.get(name) {
        return Ok(Shape::Of(schema));
    }

    let hint = hint(name, known.keys().copied());
    let examples: Vec<&str> = known.keys().copied().take(MAX_LISTED_FIELDS).collect();
    let more = if known.len() > examples.len() {
        ", ..."
    } else {
        ""
    };
    Err(format!(
        "{place} has no field {name:?}{hint}; it has {}{more}",
        examples.join(", ")
    ))
}

fn find_whole_word(text: &str, word: &str) -> Option<usize> {
    let is_word_char = |char: char| char.is_ascii_alphanumeric() || char == '_';
    text.match_indices(word)
        .map(|(start, _)| start)
        .find(|&start| {
            !text[..start].ends_with(is_word_char)
                && !text[start + word.len()..].starts_with(is_word_char)
        })
}

fn is_any(typed: &Typed) -> bool {
    matches!(typed.shape, Shape::Any)
}

/// The path of a list literal such as `[x]`, given its element `x`. If `x` comes from `nodes[]`, the list counts as `nodes`.
/// Any other path is kept: `[host]` counts as `host`, and a lookup skips the index in `[host][0]`.
fn list_path(element: &Typed) -> Option<Path> {
    let mut path = element.path.clone()?;
    path.steps.pop_if(|step| *step == Step::Each);
    Some(path)
}
