//! Walks the syntax tree of an expression.

use cel::common::ast::{CallExpr, EntryExpr, Expr, IdedExpr, operators};

/// How deep the tree of an expression may be; it is evaluated by recursion.
pub(super) const MAX_TREE_DEPTH: usize = 64;

/// Measures the depth without recursion, and stops once it exceeds the limit.
pub(super) fn depth(root: &mut IdedExpr) -> usize {
    let mut level = vec![root];
    let mut depth = 0;
    while !level.is_empty() && depth <= MAX_TREE_DEPTH {
        level = level.into_iter().flat_map(children).collect();
        depth += 1;
    }
    depth
}

pub(super) fn loop_nesting(node: &mut IdedExpr) -> usize {
    let in_this_node = usize::from(matches!(node.expr, Expr::Comprehension(_)));
    in_this_node
        + children(node)
            .into_iter()
            .map(loop_nesting)
            .max()
            .unwrap_or(0)
}

/// Counts the additions, including those into which the macros `map` and `filter` expand.
pub(super) fn count_additions(node: &mut IdedExpr) -> usize {
    let in_this_node =
        usize::from(matches!(&node.expr, Expr::Call(call) if call.func_name == operators::ADD));
    in_this_node
        + children(node)
            .into_iter()
            .map(count_additions)
            .sum::<usize>()
}

/// The receiver of a call, if it has one, and its arguments.
pub(super) fn operands(call: &mut CallExpr) -> impl Iterator<Item = &mut IdedExpr> {
    call.target
        .iter_mut()
        .map(AsMut::as_mut)
        .chain(&mut call.args)
}

pub(super) fn children(node: &mut IdedExpr) -> Vec<&mut IdedExpr> {
    match &mut node.expr {
        Expr::Call(call) => operands(call).collect(),
        Expr::Select(select) => vec![select.operand.as_mut()],
        Expr::List(list) => list.elements.iter_mut().collect(),
        Expr::Map(map) => map
            .entries
            .iter_mut()
            .flat_map(|entry| match &mut entry.expr {
                EntryExpr::MapEntry(entry) => vec![&mut entry.key, &mut entry.value],
                EntryExpr::StructField(field) => vec![&mut field.value],
            })
            .collect(),
        Expr::Comprehension(comprehension) => {
            vec![
                &mut comprehension.iter_range,
                &mut comprehension.accu_init,
                &mut comprehension.loop_cond,
                &mut comprehension.loop_step,
                &mut comprehension.result,
            ]
        }
        Expr::Ident(_) | Expr::Literal(_) | Expr::Struct(_) | Expr::Unspecified => Vec::new(),
    }
}
