//! Checks that the functions and the data that a policy names exist. The engine would notice a missing function only when
//! a write reaches the call, and missing data never. It also compiles the literal patterns, and finds what deserves a warning.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::Result;
use regorus::unstable::{Expr, Import, Literal, Module, Query, Ref, Rule, RuleHead, BUILTINS};
use regorus::Value;

use crate::builtins::Function;
use crate::data::Data;
use crate::patterns;
use crate::syntax::{parts, rule_parts};

#[derive(Default)]
pub struct Names {
    /// The package and the name of each rule that is not a function.
    pub rules: BTreeSet<(String, String)>,
    pub calls: BTreeSet<String>,
    /// The first line that reads the request of Gatekeeper.
    pub review: Option<u32>,
    /// The lines that call `yaml.marshal`.
    pub yaml_marshal: BTreeSet<u32>,
    /// The strings that are assigned to each name, and the names that are passed as patterns.
    constants: BTreeMap<String, Vec<Value>>,
    patterns: BTreeSet<String>,
    /// The number of arguments of each function, by its full name.
    functions: BTreeMap<String, usize>,
    /// The full names of the policy's rules, functions and data.
    defined: Vec<String>,
}

pub fn resolve(modules: &[Ref<Module>], extensions: &[Function], data: &Data) -> Result<Names> {
    let mut names = Names { defined: data.names.clone(), ..Names::default() };
    names.functions.extend(BUILTINS.iter().map(|(name, builtin)| (name.to_string(), builtin.1.into())));
    names.functions.extend(extensions.iter().map(|&(name, arity, _)| (name.into(), arity.into())));
    let package = |module: &Module| format!("data.{}", path(&module.package.refr).0);
    for module in modules {
        for rule in &module.policy {
            let (name, arity) = head(rule);
            let full = format!("{}.{name}", package(module));
            if data.conflicts_with(&full) {
                return Err(rule.span().error(&format!("a data file also defines {full}")));
            }
            names.defined.push(full.clone());
            if let Some(arity) = arity {
                names.functions.insert(full, arity);
            } else {
                names.rules.insert((package(module), name.split('.').next().unwrap_or_default().into()));
            }
        }
    }
    for module in modules {
        let inputs = vec!["input".into()];
        let mut file = File { names: &mut names, package: package(module), imports: BTreeMap::new(), inputs };
        for import in &module.imports {
            let target = path(&import.refr).0;
            if target.starts_with("data.") {
                file.imports.insert(alias(import), target.clone());
            } else if target == "input" {
                file.inputs.push(alias(import));
            }
            file.note_review(&import.refr, &target);
        }
        for rule in &module.policy {
            if let Rule::Spec { head: RuleHead::Compr { refr, assign: Some(assign), .. }, .. } = &**rule {
                file.assignment(refr, &assign.value);
            }
        }
        module.policy.iter().try_for_each(|rule| file.rule(rule))?;
    }
    for pattern in names.patterns.iter().filter_map(|name| names.constants.get(name)).flatten() {
        patterns::prepare(pattern.as_string()?).ok(); // another variable may have the same name
    }
    Ok(names)
}

/// Returns the names of a file's imports, and of the rules in its package.
pub fn globals(module: &Module, modules: &[Ref<Module>]) -> BTreeSet<String> {
    let package = modules.iter().filter(|other| path(&other.package.refr) == path(&module.package.refr));
    let rules = package.flat_map(|file| &file.policy).filter_map(|rule| head(rule).0.split('.').next().map(String::from));
    rules.chain(module.imports.iter().map(alias)).collect()
}

/// Returns the name that an import defines.
pub fn alias(import: &Import) -> String {
    import.r#as.as_ref().map_or_else(|| last_name(&import.refr), |alias| alias.text().into())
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
pub fn path(expr: &Expr) -> (String, bool) {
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

fn last_name(expr: &Expr) -> String {
    path(expr).0.rsplit('.').next().unwrap_or_default().into()
}

/// Returns the value of a string, of null, or of a list of those.
fn literal(expr: &Expr) -> Option<Value> {
    match expr {
        Expr::String { value, .. } | Expr::RawString { value, .. } | Expr::Null { value, .. } => Some(value.clone()),
        Expr::Array { items, .. } => items.iter().map(|item| literal(item)).collect::<Option<Vec<_>>>().map(Value::from),
        _ => None,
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
    /// `input`, and its aliases in the file and in the current rule.
    inputs: Vec<String>,
}

impl File<'_> {
    fn rule(&mut self, rule: &Rule) -> Result<()> {
        let global = self.inputs.len();
        let (exprs, queries) = rule_parts(rule);
        queries.into_iter().try_for_each(|query| self.query(query))?;
        self.all(exprs)?; // the head uses the variables of the body
        self.inputs.truncate(global);
        Ok(())
    }

    /// Notes the line of an expression if the name that it reads is in the request of Gatekeeper.
    fn note_review(&mut self, expr: &Expr, name: &str) {
        if self.inputs.iter().any(|input| is_within(name, &format!("{input}.review"))) {
            self.names.review = self.names.review.into_iter().chain([expr.span().line]).min();
        }
    }

    fn assignment(&mut self, name: &Expr, value: &Expr) {
        if let Some(text @ Value::String(_)) = literal(value) {
            self.names.constants.entry(last_name(name)).or_default().push(text);
        }
        if matches!(path(value), (source, true) if self.inputs.contains(&source)) {
            self.inputs.push(path(name).0);
        }
    }

    fn query(&mut self, query: &Query) -> Result<()> {
        for statement in &query.stmts {
            self.all(statement.with_mods.iter().map(|with| &*with.r#as))?;
            match &statement.literal {
                Literal::SomeVars { .. } => {}
                Literal::SomeIn { collection, .. } => self.expr(collection)?,
                Literal::Expr { expr, .. } | Literal::NotExpr { expr, .. } => self.expr(expr)?,
                Literal::Every { domain, query, .. } => self.expr(domain).and(self.query(query))?,
            }
        }
        Ok(())
    }

    fn all<'e>(&mut self, exprs: impl IntoIterator<Item = &'e Expr>) -> Result<()> {
        exprs.into_iter().try_for_each(|expr| self.expr(expr))
    }

    fn expr(&mut self, expr: &Expr) -> Result<()> {
        let name = self.expand(expr);
        if name.starts_with("data.")
            && !self.names.defined.iter().any(|rule| is_within(rule, &name) || is_within(&name, rule))
        {
            let advice = "put data in a file named data.yaml or data.json, and pass the directory as the settings";
            return Err(expr.span().error(&format!("the policy does not define {name}: {advice}")));
        }
        self.note_review(expr, &name);
        match expr {
            Expr::Call { fcn, params, .. } => self.call(fcn, params)?,
            Expr::AssignExpr { lhs, rhs, .. } => self.assignment(lhs, rhs),
            _ => {}
        }
        let (exprs, query) = parts(expr);
        self.all(exprs)?;
        query.into_iter().try_for_each(|query| self.query(query))
    }

    fn call(&mut self, function: &Expr, params: &[Ref<Expr>]) -> Result<()> {
        let (name, arguments) = (self.expand(function), params.len());
        let functions = &self.names.functions;
        match functions.get(&format!("{}.{name}", self.package)).or(functions.get(&name)) {
            _ if name == "print" => {}
            Some(&arity) if arguments == arity || arguments == arity + 1 => {} // an extra argument receives the result
            Some(arity) => return Err(function.span().error(&format!("{name} takes {arity} arguments, not {arguments}"))),
            None if functions.contains_key(&format!("{name}After")) && name.starts_with("grove.") => {
                let text = format!("{name} does not say which state it reads: write {name}After to see the result of the transaction");
                return Err(function.span().error(&format!("{text}, or {name}Before")));
            }
            None => return Err(function.span().error(&format!("the function {name} is undefined or not supported"))),
        }
        let pattern = match patterns::argument(&name) {
            Some(index) => {
                self.names.patterns.insert(last_name(&params[index]));
                literal(&params[index])
            }
            None if name == "glob.match" => literal(&params[0])
                .zip(literal(&params[1]))
                .and_then(|(glob, delimiters)| patterns::glob(&glob, &delimiters).ok().map(Value::from)),
            None => None,
        };
        if let Some(Value::String(pattern)) = pattern {
            patterns::prepare(&pattern).map_err(|error| function.span().error(&error.to_string()))?;
        }
        if let ("object.get", [object, key, ..]) = (name.as_str(), params) {
            let first = if let Expr::Array { items, .. } = &**key { items.first() } else { Some(key) };
            if let ((object, true), Some(Value::String(key))) = (path(object), first.and_then(|key| literal(key))) {
                self.note_review(function, &format!("{object}.{key}"));
            }
        }
        if name == "yaml.marshal" {
            self.names.yaml_marshal.insert(function.span().line);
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
