//! Finds the quantities that a policy may calculate with as fractions. OPA rounds fractions to 64 bits and the engine to 53,
//! so they disagree on whether 100m and 200m exceed 300m.

use std::collections::BTreeSet;

use regorus::unstable::{Expr, Literal, Module, Query, Ref};

use crate::names::path;
use crate::syntax::{parts, rule_parts};

const WARNING: &str = "a sum or product of fractions, such as 100m + 200m, rounds differently in OPA: \
    write round(1000 * units.parse(x)) and calculate in thousandths";

/// Returns a line and a warning for each `units.parse` that is neither rounded nor compared, if the policy has arithmetic.
pub fn warnings(modules: &[Ref<Module>]) -> Vec<(u32, String)> {
    let mut found = Found::default();
    for rule in modules.iter().flat_map(|module| &module.policy) {
        let (exprs, queries) = rule_parts(rule);
        exprs.into_iter().for_each(|expr| found.expr(expr));
        queries.into_iter().for_each(|query| found.query(query));
    }
    found.lines.into_iter().filter(|_| found.calculates).map(|line| (line, WARNING.into())).collect()
}

#[derive(Default)]
struct Found {
    lines: BTreeSet<u32>,
    calculates: bool,
}

impl Found {
    fn query(&mut self, query: &Query) {
        for statement in &query.stmts {
            match &statement.literal {
                Literal::SomeVars { .. } => {}
                Literal::SomeIn { collection, .. } => self.expr(collection),
                Literal::Expr { expr, .. } | Literal::NotExpr { expr, .. } => self.expr(expr),
                Literal::Every { domain, query, .. } => {
                    self.expr(domain);
                    self.query(query);
                }
            }
        }
    }

    fn expr(&mut self, expr: &Expr) {
        if calls(expr, "round") {
            return;
        }
        if calls(expr, "units.parse") {
            self.lines.insert(expr.span().line);
        }
        self.calculates |= matches!(expr, Expr::ArithExpr { .. }) || calls(expr, "sum") || calls(expr, "product");
        let compares = matches!(expr, Expr::BoolExpr { .. });
        let (exprs, query) = parts(expr);
        exprs.into_iter().filter(|part| !(compares && calls(part, "units.parse"))).for_each(|part| self.expr(part));
        query.into_iter().for_each(|query| self.query(query));
    }
}

fn calls(expr: &Expr, name: &str) -> bool {
    matches!(expr, Expr::Call { fcn, .. } if path(fcn).0 == name)
}
