//! Lists the parts of the engine's syntax tree.

use regorus::unstable::{Expr, Query, Rule, RuleHead};

/// Returns the expressions in a rule's head and in its `else` values, and its bodies.
pub fn rule_parts(rule: &Rule) -> (Vec<&Expr>, Vec<&Query>) {
    let Rule::Spec { head, bodies, .. } = rule else { return Default::default() };
    let mut exprs: Vec<&Expr> = match head {
        RuleHead::Set { refr, key, .. } => key.iter().chain([refr]).map(|expr| &**expr).collect(),
        RuleHead::Compr { refr, assign, .. } | RuleHead::Func { refr, assign, .. } => {
            assign.iter().map(|assign| &*assign.value).chain([&**refr]).collect()
        }
    };
    for assign in bodies.iter().filter_map(|body| body.assign.as_ref()) {
        if !exprs.iter().any(|&known| std::ptr::eq(known, &*assign.value)) {
            exprs.push(&assign.value);
        }
    }
    (exprs, bodies.iter().map(|body| &*body.query).collect())
}

/// Returns the expressions directly inside an expression, in the order of the text, and the body of a comprehension.
pub fn parts(expr: &Expr) -> (Vec<&Expr>, Option<&Query>) {
    match expr {
        Expr::Call { params: items, .. } | Expr::Array { items, .. } | Expr::Set { items, .. } => {
            (items.iter().map(|item| &**item).collect(), None)
        }
        Expr::Object { fields, .. } => (fields.iter().flat_map(|(_, key, value)| [&**key, &**value]).collect(), None),
        Expr::ArrayCompr { term, query, .. } | Expr::SetCompr { term, query, .. } => (vec![term], Some(query)),
        Expr::ObjectCompr { key, value, query, .. } => (vec![key, value], Some(query)),
        Expr::UnaryExpr { expr, .. } | Expr::RefDot { refr: expr, .. } => (vec![expr], None),
        Expr::RefBrack { refr: lhs, index: rhs, .. }
        | Expr::BinExpr { lhs, rhs, .. }
        | Expr::BoolExpr { lhs, rhs, .. }
        | Expr::ArithExpr { lhs, rhs, .. }
        | Expr::AssignExpr { lhs, rhs, .. } => (vec![lhs, rhs], None),
        Expr::Membership { key, value, collection, .. } => {
            (key.iter().chain([value, collection]).map(|expr| &**expr).collect(), None)
        }
        _ => Default::default(),
    }
}
