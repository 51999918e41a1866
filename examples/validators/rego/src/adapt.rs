//! Rewrites the text of the expressions that the engine evaluates differently from OPA. Each statement keeps its lines.
//!
//! | written | evaluated | because in OPA |
//! |---|---|---|
//! | `not f(a.b)` | `__1 := a.b; not f(__1)` | a missing operand makes the negation undefined, not true |
//! | `not a[x]` | `not a[__same(x)]` | a negation waits for its variables, and binds none |
//! | `not f(a.b)` with `future.keywords.not` | `[1 \| f(a.b)] == []` | that import negates the operands too |
//! | `lib.a` after `import data.lib` | `data.lib.a` | an import belongs to one file, and evaluates nothing |
//! | `some x in a` | `some x in __items(a)` | a scalar has no items, and is no error |
//! | `a + b` | `__add(a, b)` | an operand of another type makes the result undefined, and is no error |
//! | `y := x in a` | `y := __member(x, a)` | a missing operand makes the result undefined, not false |
//! | `s contains a.b if c` | `s contains __1 if { c; __1 := a.b }` | a missing value in a head skips one result, and is no error |
//!
//! The engine can reorder a body with `=`, with `y := x` or with a result in a function's last argument. There:
//!
//! | written | evaluated | because in OPA |
//! |---|---|---|
//! | `some x in a; b[x]` | `some x in a; b[__same(x)]` | an index waits for a declared variable |
//! | `every y in a { f(x) }` | `every y in [a, x][0] { f(x) }` | `every` waits for the variables of its body |

use std::collections::{BTreeMap, BTreeSet};
use std::mem;
use std::ops::Range;

use anyhow::Result;
use regorus::unstable::{
    ArithOp, BinOp, BoolOp, Expr, Lexer, Literal, LiteralStmt, Module, Query, Ref, Rule, RuleHead, Span, TokenKind,
};
use regorus::Value;

use crate::builtins::Function;
use crate::syntax::{
    declared, has_variable, indexes, is_reordered, is_scalar, iterates, parts, root, rule_parts, visible_at,
};
use crate::{imports, names};

/// The functions that the rewritten text calls.
pub const FUNCTIONS: &[Function] = &[
    ("__items", 1, |mut args| Ok(args.pop().filter(is_collection).unwrap_or(Value::Undefined))),
    ("__same", 1, |mut args| Ok(args.remove(0))),
    ("__member", 2, |args| Ok(contains(&args[1], &args[0]).into())),
    ("__member_at", 3, |args| Ok((args[2][&args[0]] == args[1]).into())),
];

fn is_collection(value: &Value) -> bool {
    matches!(value, Value::Array(_) | Value::Set(_) | Value::Object(_))
}

fn contains(collection: &Value, item: &Value) -> bool {
    match collection {
        Value::Array(items) => items.contains(item),
        Value::Set(items) => items.contains(item),
        Value::Object(fields) => fields.iter().any(|(_, value)| value == item),
        _ => false,
    }
}

/// Returns the rewritten text of one of the modules.
pub fn rewrite(module: &Module, modules: &[Ref<Module>]) -> Result<String> {
    let source = &module.package.span.source;
    let mut imported = module.imports.iter().map(|import| names::path(&import.refr).0);
    let negates_operands = imported.any(|name| matches!(&*name, "future.keywords" | "future.keywords.not" | "rego.v2"));
    let globals = names::globals(module, modules);
    let mut file = File { text: source.contents(), globals, negates_operands, v1: module.rego_v1, ..File::default() };
    let mut lexer = Lexer::new(source);
    loop {
        let token = lexer.next_token()?;
        let quote = usize::from(matches!(token.0, TokenKind::String | TokenKind::RawString));
        if token.0 == TokenKind::Eof {
            break;
        }
        file.tokens.push(token.1.start as usize - quote..token.1.end as usize + quote);
    }
    imports::uses(module).into_iter().for_each(|(range, name)| file.replace(range, name));
    module.policy.iter().for_each(|rule| file.rule(rule));
    Ok(file.take(0..file.text.len()))
}

/// Collects the edits of a file, from the innermost expression outwards. Ranges count bytes.
#[derive(Default)]
struct File<'a> {
    text: &'a str,
    /// Unlike the engine's spans, these include the quotes of a string.
    tokens: Vec<Range<usize>>,
    /// The end and the new text of each replaced range, by its start.
    edits: BTreeMap<usize, (usize, String)>,
    variables: usize,
    /// The names of the rules and imports. Unlike a local variable, these can be undefined.
    globals: BTreeSet<String>,
    /// The variables that the current body declares, if the engine can reorder that body.
    awaited: BTreeSet<String>,
    /// The variables of all enclosing bodies that the engine can reorder.
    visible: BTreeSet<String>,
    v1: bool,
    /// Whether an import makes `not` apply to the operands of its expression too.
    negates_operands: bool,
}

impl File<'_> {
    /// Moves the operands of a rule's head to the end of its body, as OPA's compiler does.
    fn rule(&mut self, rule: &Rule) {
        let Rule::Spec { span, head, bodies } = rule else { return };
        self.awaited = bodies.iter().flat_map(|body| awaited(&body.query)).collect();
        rule_parts(rule).0.into_iter().for_each(|expr| self.expr(expr));
        let (name, value) = match head {
            RuleHead::Set { refr, key, .. } => (refr, key.as_ref()),
            RuleHead::Compr { refr, assign, .. } | RuleHead::Func { refr, assign, .. } => {
                (refr, assign.as_ref().map(|assign| &assign.value))
            }
        };
        let terms = [indexes(name), value.map(|value| &**value).into_iter().collect()].concat();
        if bodies.is_empty() && terms.iter().any(|term| iterates(term, &|name| !self.globals.contains(name))) {
            let (last, range) = (self.hoist(&terms, ""), self.widen(span));
            let text = format!("{} {}{{ {} }}", self.take(range.clone()), if self.v1 { "if " } else { "" }, last.join("; "));
            self.replace(range, text);
        }
        let shared = if bodies.is_empty() { Vec::new() } else { self.hoist(&terms, "") };
        for body in bodies {
            let last = match &body.assign {
                _ if !body.is_else => shared.clone(),
                Some(assign) if !body.query.stmts.is_empty() => self.hoist(&[&assign.value], ""),
                _ => Vec::new(),
            };
            self.query(&body.query, &last);
        }
    }

    /// Rewrites the statements of a body, and appends others.
    fn query(&mut self, query: &Query, appended: &[String]) {
        let (hoisted, outer) = (self.variables, mem::replace(&mut self.awaited, awaited(query)));
        let visible = self.visible.clone();
        for (index, statement) in query.stmts.iter().enumerate() {
            if is_reordered(query) {
                self.visible.extend(visible_at(query, index));
            }
            statement.with_mods.iter().for_each(|with| self.expr(&with.r#as));
            match &statement.literal {
                Literal::SomeVars { .. } => {}
                Literal::SomeIn { collection, .. } => {
                    self.expr(collection);
                    self.enclose(collection, "__items(", ")");
                }
                Literal::Expr { expr, .. } if matches!(**expr, Expr::Membership { key: None, .. }) => self.inside(expr),
                Literal::Expr { expr, .. } => self.expr(expr),
                Literal::NotExpr { expr, .. } if self.negates_operands => self.negated_body(expr),
                Literal::NotExpr { expr, .. } => self.negation(statement, expr),
                Literal::Every { domain, query, .. } => {
                    self.expr(domain);
                    self.query(query, &[]);
                    self.wait_for_variables(statement, domain);
                }
            }
        }
        (self.awaited, self.visible) = (outer, visible);
        let (Some(first), Some(last)) = (query.stmts.first(), query.stmts.last()) else { return };
        if self.variables > hoisted || !appended.is_empty() {
            let range = self.widen(&first.span).start..self.widen(&last.span).end;
            let text = [&[self.take(range.clone())], appended].concat().join("; ");
            let needs_braces = self.token(self.token_at(range.start) - 1) == "if";
            self.replace(range, if needs_braces { format!("{{ {text} }}") } else { text });
        }
    }

    /// Adds the outer variables that the body of an `every` reads to its domain, where the engine sees them.
    fn wait_for_variables(&mut self, statement: &LiteralStmt, domain: &Expr) {
        let body = self.token_at(self.extent(domain).end)..self.token_at(self.widen(&statement.span).end);
        let names = body.map(|token| self.token(token)).filter(|name| !matches!(*name, "_" | "input" | "data"));
        let names: Vec<_> = names.filter(|name| self.visible.contains(*name) && !self.globals.contains(*name)).collect();
        if !names.is_empty() {
            self.enclose(domain, "[", &format!(", {}][0]", names.join(", ")));
        }
    }

    /// Replaces the operands that can be undefined with variables, and returns the statements that assign those.
    fn hoist(&mut self, terms: &[&Expr], modifiers: &str) -> Vec<String> {
        let mut statements = Vec::new();
        for term in terms {
            match term {
                Expr::Var { span, .. } if !self.globals.contains(span.text()) => {}
                Expr::ArrayCompr { .. } | Expr::SetCompr { .. } | Expr::ObjectCompr { .. } => {}
                Expr::Array { .. } | Expr::Set { .. } | Expr::Object { .. } => {
                    statements.extend(self.hoist(&parts(term).0, modifiers))
                }
                _ if is_scalar(term) => {}
                _ => {
                    if matches!(term, Expr::Var { .. }) {
                        self.enclose(term, "__same(", ")"); // a local variable may hide the rule
                    }
                    self.variables += 1;
                    let (range, variable) = (self.extent(term), format!("__{}", self.variables));
                    statements.push(format!("{variable} := {}{modifiers}", self.take(range.clone())));
                    self.replace(range, variable);
                }
            }
        }
        statements
    }

    fn inside(&mut self, expr: &Expr) {
        let (exprs, query) = parts(expr);
        let Some(query) = query else { return exprs.into_iter().for_each(|expr| self.expr(expr)) };
        let outer = mem::replace(&mut self.awaited, awaited(query));
        exprs.iter().for_each(|expr| self.expr(expr));
        self.awaited = outer;
        let has_loop = exprs.iter().any(|term| iterates(term, &|name| name == "_"));
        let last = if has_loop { self.hoist(&exprs, "") } else { Vec::new() };
        self.query(query, &last);
    }

    /// Replaces each operator that needs it with a function.
    fn expr(&mut self, expr: &Expr) {
        self.inside(expr);
        let (function, left) = match expr {
            Expr::ArithExpr { op: ArithOp::Add, lhs, .. } => ("__add", lhs),
            Expr::ArithExpr { op: ArithOp::Sub, lhs, .. } => ("__subtract", lhs),
            Expr::ArithExpr { op: ArithOp::Mul, lhs, .. } => ("__multiply", lhs),
            Expr::ArithExpr { op: ArithOp::Div, lhs, .. } => ("__divide", lhs),
            Expr::ArithExpr { op: ArithOp::Mod, lhs, .. } => ("__remainder", lhs),
            Expr::BinExpr { op: BinOp::Union, lhs, .. } => ("__union", lhs),
            Expr::BinExpr { op: BinOp::Intersection, lhs, .. } => ("__intersection", lhs),
            Expr::Membership { key: None, value, .. } => ("__member", value),
            Expr::Membership { value, .. } => ("__member_at", value),
            Expr::RefBrack { index, .. } if is_lookup(index, &self.awaited) => return self.enclose(index, "__same(", ")"),
            _ => return,
        };
        let whole = self.extent(expr);
        let mut operator = self.token_at(self.extent(left).end);
        while self.token(operator) == ")" {
            operator += 1;
        }
        // The operator of `a -1` is a part of the number's token.
        let (at, length) = (self.tokens[operator].start, if self.token(operator) == "in" { 2 } else { 1 });
        let text = format!("{function}({},{})", self.take(whole.start..at), self.take(at + length..whole.end));
        self.replace(whole, text);
    }

    /// Moves the operands of a negation into statements in front of it, as OPA's compiler does.
    fn negation(&mut self, statement: &LiteralStmt, expr: &Expr) {
        if matches!(expr, Expr::Membership { .. }) {
            self.inside(expr);
        } else {
            self.expr(expr);
        }
        // A side of an equation, or all that follows `not`, may itself be missing.
        let (mut operands, sides) = match expr {
            Expr::BoolExpr { op: BoolOp::Eq, .. } | Expr::AssignExpr { .. } => (Vec::new(), parts(expr).0),
            Expr::Call { .. } | Expr::BoolExpr { .. } | Expr::Membership { .. } => (parts(expr).0, Vec::new()),
            _ => (Vec::new(), vec![expr]),
        };
        let keys: Vec<_> = sides.iter().flat_map(|side| indexes(side)).collect();
        operands.extend(sides.into_iter().map(root).filter(|root| !matches!(root, Expr::Var { .. })));
        operands.extend(&keys);
        let not = self.not_before(expr);
        let start = self.tokens[not].start;
        let negated = self.balance(start..self.extent(expr).end);
        let end =
            statement.with_mods.last().map_or(negated.end, |with| self.balance(start..self.extent(&with.r#as).end).end);
        let mut statements = self.hoist(&operands, &self.flatten(negated.end..end));
        for key in keys.into_iter().filter(|key| !is_scalar(key) && !has_variable(key, &|name| name == "_")) {
            self.enclose(key, "__same(", ")");
        }
        statements.push(self.take(start..end));
        self.replace(start..end, statements.join("; "));
    }

    /// Makes a negation true if its expression has no result. Braces enclose a body here, not a set.
    fn negated_body(&mut self, expr: &Expr) {
        self.expr(expr);
        let not = self.tokens[self.not_before(expr)].clone();
        let body = self.balance(not.end..self.extent(expr).end);
        let mut text = self.take(body.clone());
        if matches!(expr, Expr::Set { .. }) {
            text = text.trim().strip_prefix('{').and_then(|rest| rest.strip_suffix('}')).unwrap_or(&text).into();
        }
        self.replace(not.start..body.end, format!("[1 | {text}] == []"));
    }

    /// Returns the index of the token that negates an expression.
    fn not_before(&self, expr: &Expr) -> usize {
        (0..self.token_at(self.extent(expr).start)).rfind(|&index| self.token(index) == "not").unwrap_or_default()
    }

    /// Returns the range of an expression. The engine's span can lack a quote or a bracket at either end.
    fn extent(&self, expr: &Expr) -> Range<usize> {
        let mut range = self.widen(expr.span());
        let inner = parts(expr).0;
        for part in inner.first().into_iter().chain(inner.last().filter(|_| inner.len() > 1)) {
            let part = self.extent(part);
            range = range.start.min(part.start)..range.end.max(part.end);
        }
        self.balance(range)
    }

    /// Returns the range of a span with the quotes at its ends.
    fn widen(&self, span: &Span) -> Range<usize> {
        let (start, end) = (span.start as usize, span.end as usize);
        let (first, last) = (self.token_at(start), self.tokens.partition_point(|token| token.start < end) - 1);
        let is_string = self.token(first).starts_with(['"', '`']);
        (if is_string { self.tokens[first].start } else { start })..self.tokens[last].end
    }

    /// Extends a range until it has the partner of each bracket.
    fn balance(&self, mut range: Range<usize>) -> Range<usize> {
        let step = |token| match self.token(token) {
            "(" | "[" | "{" => 1,
            ")" | "]" | "}" => -1,
            _ => 0,
        };
        let (mut first, mut next) = (self.token_at(range.start), self.token_at(range.end));
        let (mut depth, mut lowest) = (0, 0);
        for token in first..next {
            depth += step(token);
            lowest = depth.min(lowest);
        }
        depth -= lowest;
        while lowest < 0 {
            first -= 1;
            lowest += step(first);
            range.start = self.tokens[first].start;
        }
        while depth > 0 {
            depth += step(next);
            range.end = self.tokens[next].end;
            next += 1;
        }
        range
    }

    /// Returns the index of the first token that ends after a position.
    fn token_at(&self, position: usize) -> usize {
        self.tokens.partition_point(|token| token.end <= position)
    }

    fn token(&self, index: usize) -> &str {
        &self.text[self.tokens[index].clone()]
    }

    /// Returns the tokens of a range in one line.
    fn flatten(&self, range: Range<usize>) -> String {
        let (mut text, mut end) = (String::new(), range.start);
        for index in self.token_at(range.start)..self.token_at(range.end) {
            text = text + if self.tokens[index].start > end { " " } else { "" } + self.token(index);
            end = self.tokens[index].end;
        }
        text
    }

    fn enclose(&mut self, expr: &Expr, before: &str, after: &str) {
        let range = self.extent(expr);
        let text = format!("{before}{}{after}", self.take(range.clone()));
        self.replace(range, text);
    }

    fn replace(&mut self, range: Range<usize>, text: String) {
        self.edits.insert(range.start, (range.end, text));
    }

    /// Returns the text of a range with its edits, and removes those.
    fn take(&mut self, range: Range<usize>) -> String {
        let (mut text, mut position) = (String::new(), range.start);
        for (start, (end, new)) in self.edits.extract_if(range.clone(), |_, _| true) {
            text = text + &self.text[position..start] + &new;
            position = end;
        }
        text + &self.text[position..range.end]
    }
}

fn awaited(query: &Query) -> BTreeSet<String> {
    declared(if is_reordered(query) { &query.stmts } else { &[] })
}

/// Reports whether an index has variables, and all of them are known.
fn is_lookup(index: &Expr, known: &BTreeSet<String>) -> bool {
    has_variable(index, &|_| true) && !has_variable(index, &|name| name == "_" || !known.contains(name))
}
