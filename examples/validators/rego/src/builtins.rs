//! Built-in functions of OPA that the engine lacks, or in which it differs.

use std::cell::RefCell;
use std::collections::BTreeMap;

use anyhow::{anyhow, Result};
use ipnet::IpNet;
use regex::{Regex, RegexBuilder};
use regorus::unstable::{Expr, Ref, Source, Span, BUILTINS};
use regorus::Value;

/// A function's name, number of arguments and implementation.
pub type Function = (&'static str, u8, fn(Vec<Value>) -> Result<Value>);

pub const FUNCTIONS: &[Function] = &[
    ("all", 1, |args| Ok(items(&args[0])?.iter().all(|item| **item == Value::Bool(true)).into())),
    ("any", 1, |args| Ok(items(&args[0])?.contains(&&Value::Bool(true)).into())),
    ("glob.match", 3, |args| is_match(&glob(&args[0], &args[1])?, &args[2])),
    ("net.cidr_contains", 2, |args| Ok(network(&args[0])?.contains(&network(&args[1])?).into())),
    ("net.cidr_is_valid", 1, |args| Ok(args[0].as_string().is_ok_and(|text| text.parse::<IpNet>().is_ok()).into())),
    ("re_match", 2, |args| is_match(args[0].as_string()?, &args[1])),
    ("regex.find_all_string_submatch_n", 3, |args| regex("regex.find_all_string_submatch_n", 0, args)),
    ("regex.find_n", 3, |args| regex("regex.find_n", 0, args)),
    ("regex.match", 2, |args| is_match(args[0].as_string()?, &args[1])),
    ("regex.replace", 3, |args| regex("regex.replace", 1, args)),
    ("regex.split", 2, |args| regex("regex.split", 0, args)),
];

fn items(collection: &Value) -> Result<Vec<&Value>> {
    match collection {
        Value::Set(items) => Ok(items.iter().collect()),
        _ => Ok(collection.as_array()?.iter().collect()),
    }
}

/// Matches with a cached pattern. The engine's cache returns a clone, which allocates its search state again for each match.
fn is_match(pattern: &str, text: &Value) -> Result<Value> {
    const MAX_PATTERNS: usize = 64;
    thread_local!(static PATTERNS: RefCell<BTreeMap<String, Regex>> = RefCell::default());
    PATTERNS.with_borrow_mut(|patterns| {
        if !patterns.contains_key(pattern) {
            if patterns.len() == MAX_PATTERNS {
                patterns.pop_last();
            }
            let compiled = RegexBuilder::new(&ascii_classes(pattern)).size_limit(100 << 10).build();
            patterns.insert(pattern.into(), compiled.map_err(|_| anyhow!("the pattern {pattern} is invalid or too large"))?);
        }
        Ok(patterns[pattern].is_match(text.as_string()?).into())
    })
}

/// Calls a function of the engine whose argument at the index `pattern` is a regular expression.
fn regex(name: &str, pattern: usize, mut args: Vec<Value>) -> Result<Value> {
    args[pattern] = ascii_classes(args[pattern].as_string()?).into();
    // The function needs a position for its errors. The engine adds the real position afterwards.
    let span = Span { source: Source::from_contents(String::new(), " ".into())?, line: 1, col: 1, start: 0, end: 0 };
    let params = vec![Ref::new(Expr::Null { span: span.clone(), value: Value::Null, eidx: 0 }); args.len()];
    BUILTINS[name].0(&span, &params, &args, true).map_err(|error| anyhow!(crate::policy::cause(&error)))
}

/// Limits \d, \s, \w and \b to ASCII, as in OPA. With Unicode they match more, and `\w{8}` is too large to compile.
fn ascii_classes(pattern: &str) -> String {
    let mut result = String::new();
    let mut chars = pattern.chars();
    while let Some(c) = chars.next() {
        match if c == '\\' { chars.next() } else { None } {
            Some('d') => result += "[0-9]",
            Some('D') => result += "[^0-9]",
            Some('s') => result += r"[\t\n\f\r ]",
            Some('S') => result += r"[^\t\n\f\r ]",
            Some('w') => result += "[0-9A-Za-z_]",
            Some('W') => result += "[^0-9A-Za-z_]",
            Some('b') => result += r"(?-u:\b)",
            Some(literal @ ('<' | '>')) => result.push(literal),
            Some(escaped) => result.extend([c, escaped]),
            None => result.push(c),
        }
    }
    result
}

/// Translates a glob to a regular expression. The engine's own `*` matches the delimiter `:`.
fn glob(pattern: &Value, delimiters: &Value) -> Result<String> {
    let mut any = String::from(".");
    if *delimiters != Value::Null {
        let escaped = items(delimiters)?.into_iter().map(|item| Ok(regex::escape(item.as_string()?)));
        let excluded = escaped.collect::<Result<String>>()?;
        any = format!("[^{}]", if excluded.is_empty() { "." } else { &excluded });
    }
    let (mut result, mut braces, mut in_class) = (String::new(), 0, false);
    let mut chars = pattern.as_string()?.chars().peekable();
    while let Some(c) = chars.next() {
        match (c, in_class) {
            ('\\', _) => result += &regex::escape(&chars.next().unwrap_or(c).to_string()),
            ('[', false) => {
                in_class = true;
                result += if chars.next_if_eq(&'!').is_some() { "[^" } else { "[" };
            }
            (']' | '-', true) => {
                in_class = c != ']';
                result.push(c);
            }
            ('*', false) if chars.next_if_eq(&'*').is_some() => result += ".*",
            ('*', false) => result += &format!("{any}*"),
            ('?', false) => result += &any,
            ('{', false) => {
                braces += 1;
                result += "(?:";
            }
            (',', false) if braces > 0 => result.push('|'),
            ('}', false) if braces > 0 => {
                braces -= 1;
                result.push(')');
            }
            _ => result += &regex::escape(&c.to_string()),
        }
    }
    Ok(format!("(?s)^{result}$"))
}

fn network(value: &Value) -> Result<IpNet> {
    let text = value.as_string()?;
    let address = text.parse::<std::net::IpAddr>().map(IpNet::from);
    address.or_else(|_| text.parse()).map_err(|_| anyhow!("{value} is neither an IP address nor a CIDR range"))
}
