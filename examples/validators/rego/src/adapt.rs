//! Rewrites the text of the expressions that the engine evaluates differently from OPA. Each statement keeps its lines.
//!
//! | written | evaluated | because in OPA |
//! |---|---|---|
//! | `not f(a.b)` | `__1 := a.b; not f(__1)` | a missing operand makes the negation undefined, not true |
//! | `not f(a.b)` with `future.keywords.not` | `count([1 \| f(a.b)]) == 0` | that import negates the operands too |
//! | `lib.a` after `import data.lib` | `data.lib.a` | an import belongs to one file, and evaluates nothing |
//! | `some x in a` | `some x in __items(a)` | a scalar has no items, and is no error |
//! | `a + b` | `__add(a, b)` | an operand of another type makes the result undefined, and is no error |
//! | `y := x in a` | `y := __member(x, a)` | a missing operand makes the result undefined, not false |

use std::collections::BTreeMap;
use std::ops::Range;

use anyhow::Result;
use regorus::unstable::{ArithOp, BinOp, BoolOp, Expr, Lexer, Literal, LiteralStmt, Module, Query, Span, TokenKind};
use regorus::Value;

use crate::builtins::Function;
use crate::syntax::{parts, rule_parts};
use crate::{imports, names};

/// The functions that the rewritten text calls.
pub const FUNCTIONS: &[Function] = &[
    ("__items", 1, |mut args| Ok(args.pop().filter(is_collection).unwrap_or(Value::Undefined))),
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

/// Returns the rewritten text of a file.
pub fn rewrite(module: &Module) -> Result<String> {
    let source = &module.package.span.source;
    let mut imported = module.imports.iter().map(|import| names::path(&import.refr).0);
    let negates_operands = imported.any(|name| matches!(&*name, "future.keywords" | "future.keywords.not" | "rego.v2"));
    let mut file =
        File { text: source.contents(), tokens: Vec::new(), edits: BTreeMap::new(), variables: 0, negates_operands };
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
    for rule in &module.policy {
        let (exprs, queries) = rule_parts(rule);
        exprs.into_iter().for_each(|expr| file.expr(expr));
        queries.into_iter().for_each(|query| file.query(query));
    }
    Ok(file.take(0..file.text.len()))
}

/// Collects the edits of a file, from the innermost expression outwards. Ranges count bytes.
struct File<'a> {
    text: &'a str,
    /// Unlike the engine's spans, these include the quotes of a string.
    tokens: Vec<Range<usize>>,
    /// The end and the new text of each replaced range, by its start.
    edits: BTreeMap<usize, (usize, String)>,
    variables: usize,
    /// Whether an import makes `not` apply to the operands of its expression too.
    negates_operands: bool,
}

impl File<'_> {
    fn query(&mut self, query: &Query) {
        for statement in &query.stmts {
            statement.with_mods.iter().for_each(|with| self.expr(&with.r#as));
            match &statement.literal {
                Literal::SomeVars { .. } => {}
                Literal::SomeIn { collection, .. } => {
                    self.expr(collection);
                    let range = self.extent(collection);
                    let text = format!("__items({})", self.take(range.clone()));
                    self.replace(range, text);
                }
                Literal::Expr { expr, .. } if matches!(**expr, Expr::Membership { key: None, .. }) => self.inside(expr),
                Literal::Expr { expr, .. } => self.expr(expr),
                Literal::NotExpr { expr, .. } if self.negates_operands => self.negated_body(expr),
                Literal::NotExpr { expr, .. } => self.negation(statement, expr),
                Literal::Every { domain, query, .. } => {
                    self.expr(domain);
                    self.query(query);
                }
            }
        }
    }

    fn inside(&mut self, expr: &Expr) {
        let (exprs, query) = parts(expr);
        exprs.into_iter().for_each(|expr| self.expr(expr));
        query.into_iter().for_each(|query| self.query(query));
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
        let mut operands = Vec::new();
        match expr {
            Expr::BoolExpr { op: BoolOp::Eq, lhs, rhs, .. } | Expr::AssignExpr { lhs, rhs, .. } => {
                operands_within(lhs, &mut operands);
                operands_within(rhs, &mut operands);
            }
            Expr::Call { .. } | Expr::BoolExpr { .. } | Expr::Membership { .. } => {
                parts(expr).0.into_iter().for_each(|part| operand(part, &mut operands))
            }
            _ => operands_within(expr, &mut operands),
        }
        if operands.is_empty() {
            return self.inside(expr);
        }
        let not = self.not_before(expr);
        let start = self.tokens[not].start;
        let negated = self.balance(start..self.extent(expr).end);
        let end =
            statement.with_mods.last().map_or(negated.end, |with| self.balance(start..self.extent(&with.r#as).end).end);
        let modifiers = self.take(negated.end..end);
        let mut text = String::new();
        for operand in operands {
            self.expr(operand);
            self.variables += 1;
            let (range, variable) = (self.extent(operand), format!("__{}", self.variables));
            text += &format!("{variable} := {}{}; ", self.take(range.clone()), self.flatten(negated.end..end));
            self.replace(range, variable);
        }
        text = text + &self.take(negated) + &modifiers;
        self.replace(start..end, if self.token(not - 1) == "if" { format!("{{ {text} }}") } else { text });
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
        self.replace(not.start..body.end, format!("count([1 | {text}]) == 0"));
    }

    /// Returns the index of the token that negates an expression.
    fn not_before(&self, expr: &Expr) -> usize {
        (0..self.token_at(self.extent(expr).start)).rfind(|&index| self.token(index) == "not").unwrap_or_default()
    }

    /// Returns the range of an expression. The engine's span can lack a quote or a bracket at either end.
    fn extent(&self, expr: &Expr) -> Range<usize> {
        let widen = |span: &Span| {
            let (start, end) = (span.start as usize, span.end as usize);
            let (first, last) = (self.token_at(start), self.tokens.partition_point(|token| token.start < end) - 1);
            let is_string = self.token(first).starts_with(['"', '`']);
            (if is_string { self.tokens[first].start } else { start })..self.tokens[last].end
        };
        let mut range = widen(expr.span());
        let inner = parts(expr).0;
        for part in inner.first().into_iter().chain(inner.last().filter(|_| inner.len() > 1)) {
            let part = self.extent(part);
            range = range.start.min(part.start)..range.end.max(part.end);
        }
        self.balance(range)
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

/// Adds an operand, or its items if it is a literal collection.
fn operand<'e>(expr: &'e Expr, found: &mut Vec<&'e Expr>) {
    match expr {
        Expr::Var { span, .. } if matches!(span.text(), "_" | "input") => {}
        Expr::String { .. } | Expr::RawString { .. } | Expr::Number { .. } | Expr::Bool { .. } | Expr::Null { .. } => {}
        Expr::Array { .. } | Expr::Set { .. } | Expr::Object { .. } => {
            parts(expr).0.into_iter().for_each(|item| operand(item, found))
        }
        _ => found.push(expr),
    }
}

/// Adds the operands of a term that may itself be missing: a side of an equation, or all that follows `not`.
fn operands_within<'e>(expr: &'e Expr, found: &mut Vec<&'e Expr>) {
    match expr {
        Expr::Var { .. } => {}
        Expr::RefDot { refr, .. } => operands_within(refr, found),
        Expr::RefBrack { refr, index, .. } => {
            operands_within(refr, found);
            operand(index, found);
        }
        _ => operand(expr, found),
    }
}
