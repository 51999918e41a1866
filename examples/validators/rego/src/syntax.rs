//! Lists the parts of the engine's syntax tree.

use std::collections::BTreeSet;

use regorus::unstable::{AssignOp, Expr, Literal, LiteralStmt, Query, Rule, RuleHead};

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

/// Returns what a reference begins with, such as `a` for `a.b[i]`.
pub fn root(expr: &Expr) -> &Expr {
    match expr {
        Expr::RefDot { refr, .. } | Expr::RefBrack { refr, .. } => root(refr),
        _ => expr,
    }
}

/// Returns the expressions in the brackets of a reference.
pub fn indexes(expr: &Expr) -> Vec<&Expr> {
    match expr {
        Expr::RefDot { refr, .. } => indexes(refr),
        Expr::RefBrack { refr, index, .. } => [indexes(refr), vec![index]].concat(),
        _ => Vec::new(),
    }
}

pub fn is_scalar(expr: &Expr) -> bool {
    matches!(
        expr,
        Expr::String { .. } | Expr::RawString { .. } | Expr::Number { .. } | Expr::Bool { .. } | Expr::Null { .. }
    )
}

/// Reports whether an expression is a variable whose name passes a test, or a pattern with such a variable.
pub fn has_variable(expr: &Expr, test: &dyn Fn(&str) -> bool) -> bool {
    match expr {
        Expr::Var { span, .. } => test(span.text()),
        Expr::Array { .. } | Expr::Object { .. } => parts(expr).0.into_iter().any(|item| has_variable(item, test)),
        _ => false,
    }
}

/// Reports whether an expression has an index with a variable whose name passes a test, outside its comprehensions.
pub fn iterates(expr: &Expr, test: &dyn Fn(&str) -> bool) -> bool {
    let (exprs, query) = parts(expr);
    matches!(expr, Expr::RefBrack { index, .. } if has_variable(index, test))
        || query.is_none() && exprs.into_iter().any(|part| iterates(part, test))
}

/// Returns the variables of an expression, outside its comprehensions.
fn variables(expr: &Expr) -> Vec<String> {
    match (expr, parts(expr)) {
        (Expr::Var { span, .. }, _) => vec![span.text().into()],
        (_, (exprs, None)) => exprs.into_iter().flat_map(variables).collect(),
        _ => Vec::new(),
    }
}

/// Returns the variables that statements declare with `:=` or `some … in`.
pub fn declared(statements: &[LiteralStmt]) -> BTreeSet<String> {
    let names = statements.iter().flat_map(|statement| match &statement.literal {
        Literal::SomeIn { key, value, .. } => key.iter().chain([value]).flat_map(|pattern| variables(pattern)).collect(),
        Literal::Expr { expr, .. } => match &**expr {
            Expr::AssignExpr { op: AssignOp::ColEq, lhs, .. } => variables(lhs),
            _ => Vec::new(),
        },
        _ => Vec::new(),
    });
    names.collect()
}

/// Returns the variables of a body, without those that a statement or the statements after it declare.
pub fn visible_at(query: &Query, index: usize) -> BTreeSet<String> {
    let mut names = declared(&query.stmts);
    for statement in &query.stmts {
        if let Literal::Expr { expr, .. } = &statement.literal {
            names.extend(variables(expr));
        }
    }
    &names - &declared(&query.stmts[index..])
}

/// Reports whether the engine may postpone a statement of a body.
pub fn is_reordered(query: &Query) -> bool {
    query.stmts.iter().any(|statement| match &statement.literal {
        Literal::Expr { expr, .. } => match &**expr {
            Expr::Call { params, .. } => params.last().is_some_and(|last| has_variable(last, &|_| true)),
            Expr::AssignExpr { op, rhs, .. } => *op == AssignOp::Eq || has_variable(rhs, &|_| true),
            _ => false,
        },
        _ => false,
    })
}
