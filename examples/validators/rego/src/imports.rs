//! Finds the uses of imported names. The engine shares imports between the files of a package, and evaluates all rules of an
//! imported package, so the module adapt writes the full names instead.

use std::collections::BTreeMap;
use std::ops::Range;

use regorus::unstable::{AssignOp, Expr, Literal, Module, Query, Rule, RuleHead};

use crate::names::{alias, head, path};
use crate::syntax::{parts, rule_parts};

/// Returns the range and the full name of each use.
pub fn uses(module: &Module) -> Vec<(Range<usize>, String)> {
    let mut imports = BTreeMap::new();
    for import in &module.imports {
        let target = path(&import.refr).0;
        if (target.starts_with("data.") || target.starts_with("input.")) && !import.span.text().contains('[') {
            imports.insert(alias(import), target);
        }
    }
    let mut found = Vec::new();
    for rule in &module.policy {
        let mut scope = Scope { imports: imports.clone(), found: &mut found };
        scope.imports.remove(&head(rule).0);
        if let Rule::Spec { head: RuleHead::Func { args, .. }, .. } = &**rule {
            args.iter().for_each(|argument| scope.declare(argument));
        }
        let (exprs, queries) = rule_parts(rule);
        queries.into_iter().for_each(|query| scope.query(query));
        exprs.into_iter().for_each(|expr| scope.expr(expr));
    }
    found
}

/// Visits one rule. After a variable with the name of an import, it leaves that name to the engine.
struct Scope<'a> {
    imports: BTreeMap<String, String>,
    found: &'a mut Vec<(Range<usize>, String)>,
}

impl Scope<'_> {
    fn query(&mut self, query: &Query) {
        for statement in &query.stmts {
            statement.with_mods.iter().for_each(|with| self.expr(&with.r#as));
            match &statement.literal {
                Literal::SomeVars { vars, .. } => vars.iter().for_each(|name| drop(self.imports.remove(name.text()))),
                Literal::SomeIn { key, value, collection, .. } => {
                    self.expr(collection);
                    key.iter().chain([value]).for_each(|pattern| self.declare(pattern));
                }
                Literal::Expr { expr, .. } | Literal::NotExpr { expr, .. } => self.expr(expr),
                Literal::Every { key, value, domain, query, .. } => {
                    self.expr(domain);
                    key.iter().chain([value]).for_each(|name| drop(self.imports.remove(name.text())));
                    self.query(query);
                }
            }
        }
    }

    fn declare(&mut self, pattern: &Expr) {
        if let Expr::Var { span, .. } = pattern {
            self.imports.remove(span.text());
        }
        parts(pattern).0.into_iter().for_each(|part| self.declare(part));
    }

    fn expr(&mut self, expr: &Expr) {
        match expr {
            Expr::Var { span, .. } => {
                let range = span.start as usize..span.end as usize;
                self.found.extend(self.imports.get(span.text()).map(|target| (range, target.clone())));
            }
            Expr::Call { fcn, .. } => self.expr(fcn),
            Expr::AssignExpr { op: AssignOp::ColEq, lhs, rhs, .. } => {
                self.expr(rhs);
                return self.declare(lhs);
            }
            _ => {}
        }
        let (exprs, query) = parts(expr);
        query.into_iter().for_each(|query| self.query(query));
        exprs.into_iter().for_each(|expr| self.expr(expr));
    }
}
