//! Loads a policy and evaluates its rules by the conventions of Conftest.

use anyhow::{ensure, Error, Result};
use regorus::unstable::{Lexer, Source, TokenKind};
use regorus::{Engine, Value};

use crate::{builtins, names, request};

const FILE: &str = "policy";

pub struct Policy {
    engine: Engine,
    /// Replaces `engine` after an error, which can leave the state of an unfinished evaluation behind.
    unused: Engine,
    checks: Vec<Check>,
    /// A policy that cannot tell a delete from a set would refuse deletes for their missing fields.
    pub sees_all_operations: bool,
}

/// A rule that gives messages.
struct Check {
    path: String,
    warns: bool,
    /// The path of the package's `exception` rule, and the name by which it lists this rule.
    exception: Option<(String, Value)>,
}

impl Policy {
    pub fn load(text: &str) -> Result<Policy> {
        let mut engine = Engine::new();
        for (index, file) in split(text)?.into_iter().enumerate() {
            add_file(&mut engine, format!("{FILE}{index}"), file)?;
        }
        let functions = [builtins::FUNCTIONS, request::FUNCTIONS].concat();
        for &(name, arity, function) in &functions {
            engine.add_extension(name.into(), arity, Box::new(function))?;
        }
        let names = names::resolve(engine.get_modules(), &functions)?;
        let mut checks = Vec::new();
        for (package, name) in &names.rules {
            let (kind, suffix) = name.split_once('_').unwrap_or((name, ""));
            if matches!(kind, "deny" | "violation" | "warn") {
                let has_exceptions = names.rules.contains(&(package.clone(), "exception".into()));
                let exception = has_exceptions.then(|| (format!("{package}.exception"), suffix.into()));
                checks.push(Check { path: format!("{package}.{name}"), warns: kind == "warn", exception });
            }
        }
        ensure!(!checks.is_empty(), "the policy has no rule named deny, violation or warn, so it would admit every write");
        engine.eval_query("true".into(), false)?; // analyses the policy, and finds undefined variables
        Ok(Policy { unused: engine.clone(), engine, checks, sees_all_operations: names.calls.contains("grove.operation") })
    }

    /// Returns the warnings about a document, or the reason to refuse it. An error counts as a message of its rule.
    pub fn check(&mut self, input: &Value) -> Result<Vec<String>, String> {
        let (mut denials, mut warnings) = (Vec::new(), Vec::new());
        for check in &self.checks {
            self.engine.set_input(input.clone());
            let messages = check.evaluate(&mut self.engine).unwrap_or_else(|error| {
                self.engine = self.unused.clone();
                vec![format!("the policy failed: {}", one_line(error))]
            });
            if check.warns { &mut warnings } else { &mut denials }.extend(messages);
        }
        if denials.is_empty() {
            Ok(warnings)
        } else {
            Err(denials.join("; "))
        }
    }
}

impl Check {
    fn evaluate(&self, engine: &mut Engine) -> Result<Vec<String>> {
        if let Some((path, name)) = &self.exception {
            if results(&engine.eval_rule(path.clone())?).iter().any(|names| results(names).contains(name)) {
                return Ok(Vec::new());
            }
        }
        let message = |result: &Value| match (result, &result["msg"]) {
            (Value::String(text), _) | (_, Value::String(text)) => text.to_string(),
            _ => format!("{} is {result}", self.path),
        };
        Ok(results(&engine.eval_rule(self.path.clone())?).iter().map(message).collect())
    }
}

/// Lists the results of a rule. In Rego v1, `deny[msg] if` gives an object whose keys are the messages.
fn results(value: &Value) -> Vec<Value> {
    match value {
        Value::Undefined | Value::Bool(false) => Vec::new(),
        Value::Set(items) => items.iter().cloned().collect(),
        Value::Array(items) => items.iter().cloned().collect(),
        Value::Object(fields) if value["msg"] == Value::Undefined => fields.iter().map(|(key, _)| key.clone()).collect(),
        _ => vec![value.clone()],
    }
}

/// Splits concatenated files at their `package` lines. Empty lines in front of each file keep its line numbers.
fn split(text: &str) -> Result<Vec<String>> {
    let source = Source::from_contents(FILE.into(), text.into())?;
    let mut lexer = Lexer::new(&source);
    let (mut files, mut file, mut start, mut first) = (Vec::new(), String::new(), 0, true);
    loop {
        let token = lexer.next_token()?;
        if token.0 == TokenKind::Eof {
            files.push(file + &text[start..]);
            return Ok(files);
        }
        if !first && token.0 == TokenKind::Ident && token.1.col == 1 && token.1.text() == "package" {
            files.push(file + &text[start..token.1.start as usize]);
            (file, start) = ("\n".repeat(token.1.line as usize - 1), token.1.start as usize);
        }
        first = false;
    }
}

/// Adds a file in Rego v1 or v0. If both fail, the parser that got further has found the author's mistake.
fn add_file(engine: &mut Engine, name: String, text: String) -> Result<()> {
    engine.set_rego_v0(false);
    let Err(v1) = engine.add_policy(name.clone(), text.clone()) else { return Ok(()) };
    engine.set_rego_v0(true);
    let Err(v0) = engine.add_policy(name, text) else {
        // Without an import, v0 reads `deny contains msg if {…}` as four rules.
        let keyword = |rule: &_| matches!(names::head(rule).0.as_str(), "if" | "contains") && names::head(rule).1.is_none();
        let misread = engine.get_modules().last().is_some_and(|module| module.policy.iter().any(|rule| keyword(rule)));
        return if misread { Err(v1) } else { Ok(()) };
    };
    let line = |error| position(error).map(|(line, _)| line);
    let written_in_v0 = line(&v0) == line(&v1) && cause(&v1).contains("keyword is required");
    Err(if written_in_v0 || position(&v0) > position(&v1) { v0 } else { v1 })
}

/// Returns the line and the column that an error of the engine names.
fn position(error: &Error) -> Option<(u32, u32)> {
    let text = format!("{error:#}");
    let mut fields = text.split_once(&format!("--> {FILE}"))?.1.lines().next()?.split(':').skip(1);
    Some((fields.next()?.parse().ok()?, fields.next()?.parse().ok()?))
}

/// Returns the message of an error without the source that the engine quotes.
pub fn cause(error: &Error) -> String {
    let text = format!("{error:#}");
    let message = text.split_once("\nerror: ").map_or(text.as_str(), |(_, message)| message);
    message.trim().lines().next().unwrap_or_default().into()
}

pub fn one_line(error: Error) -> String {
    match position(&error) {
        Some((line, _)) => format!("line {line}: {}", cause(&error)),
        None => cause(&error),
    }
}
