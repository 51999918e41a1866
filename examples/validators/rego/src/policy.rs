//! Loads a policy and evaluates its rules by the conventions of Conftest.

use std::num::{NonZeroU32, NonZeroUsize};

use anyhow::{ensure, Error, Result};
use regorus::unstable::{Expr, Lexer, Module, Ref, Rule, RuleHead, Source, TokenKind};
use regorus::{Engine, PolicyLengthConfig, Value};

use crate::data::Data;
use crate::{adapt, builtins, fractions, names, parsers, patterns, request};

const FILE: &str = "policy";
/// The package that the module adds. Its rule `results` evaluates all checks together, so that they share other rules.
const ALL: &str = "__checks";
/// Begins the line that names a file, when the command line has joined the files of a directory.
const FILE_MARK: &str = "# grove:file ";

pub struct Policy {
    engine: Engine,
    /// Replaces `engine` after an error, which can leave the state of an unfinished evaluation behind.
    unused: Engine,
    checks: Vec<Check>,
    /// The policy as its author wrote it, for the positions of errors.
    text: String,
    /// Says where the policy probably does not do what its author expects.
    pub warnings: Vec<String>,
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
        let mut parser = Engine::new();
        for (index, file) in split(text)?.into_iter().enumerate() {
            add_file(&mut parser, format!("{FILE}{index}"), file)?;
        }
        let modules = parser.get_modules();
        let functions = [builtins::FUNCTIONS, parsers::FUNCTIONS, patterns::FUNCTIONS, request::FUNCTIONS].concat();
        let data = Data::load(text)?;
        let names = names::resolve(modules, &functions, &data)?;
        let mut checks = Vec::new();
        for (package, name) in &names.rules {
            if let Some((kind, suffix)) = kind_of_check(name) {
                let has_exceptions = names.rules.contains(&(package.clone(), "exception".into()));
                let exception = has_exceptions.then(|| (format!("{package}.exception"), suffix.into()));
                checks.push(Check { path: format!("{package}.{name}"), warns: kind == "warn", exception });
            }
        }
        ensure!(!checks.is_empty(), "the policy has no rule named deny, violation or warn, so it would admit every write");
        let mut warnings = ignored_by_conftest(modules);
        if names.rules.iter().any(|(_, name)| name == "violation") {
            warnings.extend(names.review.map(|line| (line, GATEKEEPER.into())));
        }
        warnings.extend(names.yaml_marshal.iter().map(|&line| (line, YAML_MARSHAL.into())));
        warnings.extend(fractions::warnings(modules));
        warnings.sort();
        let warnings = warnings.into_iter().map(|(line, warning)| format!("{}: {warning}", place(text, line)));
        let warnings = data.warnings.into_iter().chain(warnings).collect();
        let engine = new_engine(modules, &checks, data.value)?;
        let sees_all_operations = names.calls.contains("grove.operation");
        Ok(Policy { unused: engine.clone(), engine, checks, text: text.into(), warnings, sees_all_operations })
    }

    /// Returns the warnings about a document, or the reason to refuse it. An error counts as a message of its rule.
    pub fn check(&mut self, input: &Value) -> Result<Vec<String>, String> {
        let (mut denials, mut warnings) = (Vec::new(), Vec::new());
        let all = self.evaluate(input, format!("data.{ALL}.results"));
        for index in 0..self.checks.len() {
            // After an error, the checks run one by one, to find those that fail.
            let result = match &all {
                Ok(all) => Ok(all[index].clone()),
                Err(_) => self.evaluate(input, format!("data.{ALL}.check{index}")),
            };
            let check = &self.checks[index];
            let messages = match result {
                Ok(result) => check.messages(&result[0]),
                Err(error) => vec![format!("the policy failed: {}", one_line(&self.text, error))],
            };
            if check.warns { &mut warnings } else { &mut denials }.extend(messages);
        }
        if denials.is_empty() {
            Ok(warnings)
        } else {
            Err(denials.join("; "))
        }
    }

    fn evaluate(&mut self, input: &Value, rule: String) -> Result<Value> {
        self.engine.set_input(input.clone());
        let result = self.engine.eval_rule(rule);
        for line in self.engine.take_prints().unwrap_or_default() {
            grove_guest::log(line.split_once(": ").map_or(line.as_str(), |(_place, text)| text));
        }
        result.inspect_err(|_| self.engine = self.unused.clone())
    }
}

impl Check {
    /// Returns a comprehension whose only item is the rule's value. It is empty if the rule is undefined or excepted.
    fn expression(&self) -> String {
        let unless = |(path, name): &(String, Value)| format!("count([1 | {path}[_][_] == {name}]) == 0; ");
        format!("[value | {}value := {}]", self.exception.as_ref().map(unless).unwrap_or_default(), self.path)
    }

    fn messages(&self, value: &Value) -> Vec<String> {
        let message = |result: &Value| match (result, &result["msg"]) {
            (Value::String(text), _) | (_, Value::String(text)) => text.to_string(),
            _ => format!("{} is {result}", self.path),
        };
        results(value).iter().map(message).collect()
    }
}

/// Returns the kind and the suffix of a rule's name, if the rule gives messages.
fn kind_of_check(name: &str) -> Option<(&str, &str)> {
    Some(name.split_once('_').unwrap_or((name, ""))).filter(|(kind, _)| matches!(*kind, "deny" | "violation" | "warn"))
}

/// Returns an engine with the adapted files, the data, the functions and the package that evaluates the checks.
fn new_engine(modules: &[Ref<Module>], checks: &[Check], data: Value) -> Result<Engine> {
    let mut engine = Engine::new();
    engine.add_data(data)?;
    engine.set_strict_builtin_errors(false);
    engine.set_gather_prints(true);
    // The parser has applied the limits to the text that the author wrote.
    let (max_col, max_file_bytes, max_lines) = (NonZeroU32::MAX, NonZeroUsize::MAX, NonZeroUsize::MAX);
    engine.set_policy_length_config(PolicyLengthConfig { max_col, max_file_bytes, max_lines });
    for (index, module) in modules.iter().enumerate() {
        add_file(&mut engine, format!("{FILE}{index}"), adapt::rewrite(module, modules)?)?;
    }
    let expressions: Vec<_> = checks.iter().map(Check::expression).collect();
    let mut all = format!("package {ALL}\nresults := [{}]\n", expressions.join(",\n"));
    all.extend(expressions.iter().enumerate().map(|(index, expression)| format!("check{index} := {expression}\n")));
    add_file(&mut engine, ALL.into(), all)?;
    for &(name, arity, function) in builtins::FUNCTIONS {
        engine.add_extension(name.into(), arity, Box::new(move |args| function(args).or(Ok(Value::Undefined))))?;
    }
    for (name, arity, function) in [adapt::FUNCTIONS, parsers::FUNCTIONS, patterns::FUNCTIONS, request::FUNCTIONS].concat() {
        engine.add_extension(name.into(), arity, Box::new(function))?;
    }
    engine.eval_query("true".into(), false)?; // analyses the policy, and finds undefined variables
    Ok(engine)
}

const GATEKEEPER: &str = "only Gatekeeper has input.review, so this check admits ordinary documents: \
    write input for input.review.object, and grove.params() for input.parameters";

const YAML_MARSHAL: &str =
    "yaml.marshal indents and quotes differently in OPA: if the verdict depends on the text, write json.marshal";

/// Returns a line and a warning for each check that may be no set or list.
fn ignored_by_conftest(modules: &[Ref<Module>]) -> Vec<(u32, String)> {
    let warning = |rule: &Ref<Rule>| {
        let Rule::Spec { head: RuleHead::Compr { refr, assign, .. }, .. } = &**rule else { return None };
        let name = names::head(rule).0;
        let is_collection = assign.as_ref().is_some_and(|assign| {
            matches!(*assign.value, Expr::Array { .. } | Expr::Set { .. } | Expr::ArrayCompr { .. } | Expr::SetCompr { .. })
        });
        let ignored = matches!(**refr, Expr::RefBrack { .. }) || !is_collection;
        let text = format!("Grove applies this rule, but Conftest only if it is a set: write '{name} contains MESSAGE if'");
        (ignored && kind_of_check(&name).is_some()).then_some((rule.span().line, text))
    };
    modules.iter().flat_map(|module| &module.policy).filter_map(warning).collect()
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
        let token = lexer.next_token().map_err(|error| name_interpolation(&source, error))?;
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

/// Replaces the lexer's error about the `$` in front of a string.
fn name_interpolation(source: &Source, error: Error) -> Error {
    let Some((line, column)) = position(&error).filter(|_| cause(&error) == "invalid character") else { return error };
    if !["$\"", "$`"].iter().any(|start| source.line(line - 1).contains(start)) {
        return error;
    }
    source.error(line, column, "string interpolation is not supported: write sprintf or concat")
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
fn cause(error: &Error) -> String {
    let text = format!("{error:#}");
    let message = text.split_once("\nerror: ").map_or(text.as_str(), |(_, message)| message);
    message.trim().lines().next().unwrap_or_default().into()
}

/// Returns an error of the engine with its place in the text of the policy.
pub fn one_line(text: &str, error: Error) -> String {
    match position(&error) {
        Some((line, _)) => format!("{}: {}", place(text, line), cause(&error)),
        None => cause(&error),
    }
}

/// Names a line of the text, and its file if the text has the files of a directory.
fn place(text: &str, line: u32) -> String {
    let before = text.lines().zip(1..line);
    match before.filter_map(|(text, number)| Some((text.strip_prefix(FILE_MARK)?, number))).last() {
        Some((file, mark)) => format!("{file}: line {}", line - mark),
        None => format!("line {line}"),
    }
}
