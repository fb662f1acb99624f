//! A text that is not set counts as empty. It still equals `null`, which released rules test for.

use super::budget::call;
use super::expression::children;
use super::schema::Shape;
use cel::common::ast::{Expr, IdedExpr, LiteralValue, operators};
use serde_json::json;

/// Whether a value of this shape is a plain text or null. A time or an address has no empty form.
pub(super) fn is_optional(shape: Shape) -> bool {
    matches!(shape, Shape::Of(schema) if schema["type"] == json!(["string", "null"]) && schema.get("format").is_none())
}

/// Replaces each of these fields by `FIELD == null ? "" : FIELD`, unless it is compared with `null`.
pub(super) fn make_empty(node: &mut IdedExpr, fields: &[u64]) {
    children(node)
        .into_iter()
        .for_each(|child| make_empty(child, fields));
    let Expr::Call(function) = &mut node.expr else {
        return;
    };
    if function
        .args
        .iter()
        .any(|operand| matches!(operand.expr, Expr::Literal(LiteralValue::Null)))
    {
        return;
    }
    let literal = |value| IdedExpr {
        id: 0,
        expr: Expr::Literal(value),
    };
    for operand in function
        .target
        .iter_mut()
        .map(AsMut::as_mut)
        .chain(&mut function.args)
    {
        if fields.contains(&operand.id) {
            let is_unset = call(
                operators::EQUALS,
                vec![operand.clone(), literal(LiteralValue::Null)],
            );
            let empty = literal(LiteralValue::String(String::new().into()));
            *operand = call(
                operators::CONDITIONAL,
                vec![is_unset, empty, operand.clone()],
            );
        }
    }
}
