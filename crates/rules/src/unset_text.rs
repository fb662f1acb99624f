//! A text that is not set counts as empty. It still equals `null`, which released rules test for.

use super::budget::call;
use super::schema::Shape;
use super::tree::{children, operands};
use cel::common::ast::{Expr, IdedExpr, LiteralValue, operators};
use serde_json::json;

/// Whether a value of this shape is a plain text or null. A time or an address has no empty form.
pub(super) fn is_optional(shape: Shape) -> bool {
    let Shape::Of(schema) = shape else {
        return false;
    };
    schema["type"] == json!(["string", "null"]) && schema.get("format").is_none()
}

/// Replaces each read of an optional text by `FIELD == null ? "" : FIELD`, unless it is compared with `null`.
/// `field_ids` has the IDs of those reads in the syntax tree.
pub(super) fn default_to_empty(node: &mut IdedExpr, field_ids: &[u64]) {
    for child in children(node) {
        default_to_empty(child, field_ids);
    }

    let Expr::Call(function) = &mut node.expr else {
        return;
    };
    if function.args.iter().any(is_null) {
        return;
    }

    for operand in operands(function) {
        if field_ids.contains(&operand.id) {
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

fn is_null(node: &IdedExpr) -> bool {
    matches!(node.expr, Expr::Literal(LiteralValue::Null))
}

fn literal(value: LiteralValue) -> IdedExpr {
    IdedExpr {
        id: 0,
        expr: Expr::Literal(value),
    }
}
