//! Checks that the functions and the data that a policy names exist. The engine would notice a missing function only when
//! a write reaches the call, and missing data never.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::Result;
use regorus::unstable::{Expr, Literal, Module, Query, Ref, Rule, RuleHead, BUILTINS};

use crate::builtins::Function;

#[derive(Default)]
pub struct Names {
    /// The package and the name of each rule that is not a function.
    pub rules: BTreeSet<(String, String)>,
    pub calls: BTreeSet<String>,
    /// The number of arguments of each function, by its full name.
    functions: BTreeMap<String, usize>,
    /// The full names of the policy's rules and functions.
    defined: Vec<String>,
}

pub fn resolve(modules: &[Ref<Module>], extensions: &[Function]) -> Result<Names> {
    let mut names = Names::default();
    names.functions.extend(BUILTINS.iter().map(|(name, builtin)| (name.to_string(), builtin.1.into())));
    names.functions.extend(extensions.iter().map(|&(name, arity, _)| (name.into(), arity.into())));
    let package = |module: &Module| format!("data.{}", path(&module.package.refr).0);
    for module in modules {
        for (name, arity) in module.policy.iter().map(|rule| head(rule)) {
            let full = format!("{}.{name}", package(module));
            names.defined.push(full.clone());
            if let Some(arity) = arity {
                names.functions.insert(full, arity);
            } else {
                names.rules.insert((package(module), name.split('.').next().unwrap_or_default().into()));
            }
        }
    }
    for module in modules {
        let mut file = File { names: &mut names, package: package(module), imports: BTreeMap::new() };
        for import in &module.imports {
            let target = path(&import.refr).0;
            let alias = import.r#as.as_ref().map(|alias| alias.text()).or(target.rsplit('.').next()).unwrap_or_default();
            if target.starts_with("data.") {
                file.imports.insert(alias.into(), target.clone());
            }
        }
        module.policy.iter().try_for_each(|rule| file.rule(rule))?;
    }
    Ok(names)
}

/// Returns the name of a rule and, for a function, its number of arguments.
pub fn head(rule: &Rule) -> (String, Option<usize>) {
    match rule {
        Rule::Spec { head: RuleHead::Func { refr, args, .. }, .. } => (path(refr).0, Some(args.len())),
        Rule::Spec { head: RuleHead::Compr { refr, .. } | RuleHead::Set { refr, .. }, .. } => (path(refr).0, None),
        Rule::Default { refr, args, .. } => (path(refr).0, Some(args.len()).filter(|&count| count > 0)),
    }
}

/// Returns the constant prefix of a reference, such as `a.b` for `a.b[i].c`, and whether that is the whole reference.
fn path(expr: &Expr) -> (String, bool) {
    let (parent, field) = match expr {
        Expr::Var { span, .. } => return (span.text().into(), true),
        Expr::RefDot { refr, field, .. } => (refr, Some(field.0.text())),
        Expr::RefBrack { refr, index, .. } => (refr, matches!(**index, Expr::String { .. }).then(|| index.span().text())),
        _ => return (String::new(), false),
    };
    match (path(parent), field) {
        ((prefix, true), Some(field)) => (format!("{prefix}.{field}"), true),
        ((prefix, _), _) => (prefix, false),
    }
}

fn is_within(path: &str, ancestor: &str) -> bool {
    path.strip_prefix(ancestor).is_some_and(|rest| rest.is_empty() || rest.starts_with('.'))
}

/// Visits the expressions of one file.
struct File<'a> {
    names: &'a mut Names,
    package: String,
    imports: BTreeMap<String, String>,
}

impl File<'_> {
    fn rule(&mut self, rule: &Rule) -> Result<()> {
        let Rule::Spec { head, bodies, .. } = rule else { return Ok(()) };
        match head {
            RuleHead::Set { refr, key, .. } => self.all(key.iter().chain([refr]))?,
            RuleHead::Compr { refr, assign, .. } | RuleHead::Func { refr, assign, .. } => {
                self.all(assign.iter().map(|assign| &assign.value).chain([refr]))?
            }
        }
        for body in bodies {
            self.all(body.assign.iter().map(|assign| &assign.value))?;
            self.query(&body.query)?;
        }
        Ok(())
    }

    fn query(&mut self, query: &Query) -> Result<()> {
        for statement in &query.stmts {
            self.all(statement.with_mods.iter().map(|with| &with.r#as))?;
            match &statement.literal {
                Literal::SomeVars { .. } => {}
                Literal::SomeIn { collection, .. } => self.expr(collection)?,
                Literal::Expr { expr, .. } | Literal::NotExpr { expr, .. } => self.expr(expr)?,
                Literal::Every { domain, query, .. } => self.expr(domain).and(self.query(query))?,
            }
        }
        Ok(())
    }

    fn all<'e>(&mut self, exprs: impl IntoIterator<Item = &'e Ref<Expr>>) -> Result<()> {
        exprs.into_iter().try_for_each(|expr| self.expr(expr))
    }

    fn expr(&mut self, expr: &Expr) -> Result<()> {
        let name = self.expand(expr);
        if name.starts_with("data.")
            && !self.names.defined.iter().any(|rule| is_within(rule, &name) || is_within(&name, rule))
        {
            return Err(expr.span().error(&format!("the policy does not define {name}")));
        }
        match expr {
            Expr::Call { fcn, params, .. } => self.call(fcn, params.len()).and(self.all(params)),
            Expr::Array { items, .. } | Expr::Set { items, .. } => self.all(items),
            Expr::Object { fields, .. } => self.all(fields.iter().flat_map(|(_, key, value)| [key, value])),
            Expr::ArrayCompr { term, query, .. } | Expr::SetCompr { term, query, .. } => {
                self.expr(term).and(self.query(query))
            }
            Expr::ObjectCompr { key, value, query, .. } => self.all([key, value]).and(self.query(query)),
            Expr::UnaryExpr { expr, .. } | Expr::RefDot { refr: expr, .. } => self.expr(expr),
            Expr::RefBrack { refr, index, .. } => self.all([refr, index]),
            Expr::BinExpr { lhs, rhs, .. }
            | Expr::BoolExpr { lhs, rhs, .. }
            | Expr::ArithExpr { lhs, rhs, .. }
            | Expr::AssignExpr { lhs, rhs, .. } => self.all([lhs, rhs]),
            Expr::Membership { key, value, collection, .. } => self.all(key.iter().chain([value, collection])),
            _ => Ok(()),
        }
    }

    fn call(&mut self, function: &Expr, arguments: usize) -> Result<()> {
        let name = self.expand(function);
        let functions = &self.names.functions;
        match functions.get(&format!("{}.{name}", self.package)).or(functions.get(&name)) {
            _ if name == "print" => {}
            Some(&arity) if arguments == arity || arguments == arity + 1 => {} // an extra argument receives the result
            Some(arity) => return Err(function.span().error(&format!("{name} takes {arity} arguments, not {arguments}"))),
            None => return Err(function.span().error(&format!("the function {name} is undefined or not supported"))),
        }
        self.names.calls.insert(name);
        Ok(())
    }

    /// Returns the constant prefix of a reference, with the full name in place of an imported name.
    fn expand(&self, expr: &Expr) -> String {
        let name = path(expr).0;
        let (root, rest) = name.split_at(name.find('.').unwrap_or(name.len()));
        format!("{}{rest}", self.imports.get(root).map_or(root, String::as_str))
    }
}
