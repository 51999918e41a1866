//! Regular expressions and globs with the syntax and the results of Go, which OPA uses.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::rc::Rc;

use anyhow::{anyhow, Result};
use regex::{Captures, Error, Regex, RegexBuilder};
use regorus::Value;

use crate::builtins::{items, Function};

pub const FUNCTIONS: &[Function] = &[
    ("glob.match", 3, |args| is_match(&glob(&args[0], &args[1]).map_or(Value::Null, Value::from), &args[2])),
    ("re_match", 2, |args| is_match(&args[0], &args[1])),
    ("regex.match", 2, |args| is_match(&args[0], &args[1])),
    ("regex.is_valid", 1, |args| args[0].as_string().map_or(Ok(false), |pattern| is_valid(pattern)).map(Value::from)),
    ("regex.find_n", 3, |args| find(&args, |found| found[0].into())),
    ("regex.find_all_string_submatch_n", 3, |args| {
        find(&args, |found| found.iter().map(|group| group.map_or("", |m| m.as_str()).into()).collect::<Vec<Value>>().into())
    }),
    ("regex.replace", 3, |args| {
        apply(&args[1], &args[0], |regex, text| Some(regex.replace_all(text, &**args[2].as_string().ok()?).as_ref().into()))
    }),
    ("regex.split", 2, |args| apply(&args[0], &args[1], |regex, text| Some(split(regex, text).into()))),
];

/// Bytes of a compiled pattern: enough for `.{1,1000}`, the longest repeat that Go allows.
const MAX_SIZE: usize = 2 << 20;
/// How many patterns stay compiled besides those in the policy's text.
const MAX_COMPUTED: usize = 64;

thread_local! {
    static LITERAL: RefCell<BTreeMap<String, Rc<Regex>>> = RefCell::default();
    static COMPUTED: RefCell<BTreeMap<String, Rc<Regex>>> = RefCell::default();
}

/// Returns the index of the argument that is a regular expression, if the function has one.
pub fn argument(function: &str) -> Option<usize> {
    match function {
        "re_match" | "regex.match" | "regex.find_n" | "regex.find_all_string_submatch_n" | "regex.split" => Some(0),
        "regex.replace" => Some(1),
        _ => None,
    }
}

/// Compiles a pattern of the policy's text, so that no write pays for that.
pub fn prepare(pattern: &str) -> Result<()> {
    if !LITERAL.with_borrow(|known| known.contains_key(pattern)) {
        let regex = compile(pattern)?;
        regex.is_match("a"); // allocates the state of a search
        LITERAL.with_borrow_mut(|known| known.insert(pattern.into(), regex));
    }
    Ok(())
}

fn build(pattern: &str) -> Result<Regex, Error> {
    RegexBuilder::new(&translate(pattern)).octal(true).size_limit(MAX_SIZE).build()
}

/// A pattern that does not compile is an error, not undefined, because Go may accept it.
fn compile(pattern: &str) -> Result<Rc<Regex>> {
    build(pattern).map(Rc::new).map_err(|error| match error {
        Error::CompiledTooBig(_) => anyhow!("the pattern {pattern} is too large: check the length with count"),
        _ => anyhow!("the pattern {pattern} is invalid or not supported"),
    })
}

/// Returns false only for the mistakes that Go refuses too.
fn is_valid(pattern: &str) -> Result<bool> {
    let Err(error) = lookup(pattern) else { return Ok(true) };
    let mistakes = ["error: unclosed group", "error: unopened group", "error: unclosed character class"];
    let is_unbalanced = build(pattern).is_err_and(|error| mistakes.iter().any(|end| error.to_string().ends_with(end)));
    if is_unbalanced || pattern.starts_with(['*', '+', '?']) {
        return Ok(false);
    }
    Err(error)
}

fn lookup(pattern: &str) -> Result<Rc<Regex>> {
    let known = [&LITERAL, &COMPUTED].iter().find_map(|cache| cache.with_borrow(|known| known.get(pattern).cloned()));
    if let Some(regex) = known {
        return Ok(regex);
    }
    let regex = compile(pattern)?;
    COMPUTED.with_borrow_mut(|known| {
        if known.len() == MAX_COMPUTED {
            known.pop_last();
        }
        known.insert(pattern.into(), regex.clone());
    });
    Ok(regex)
}

/// Searches a text. As in OPA, the result is undefined for an argument that is no string.
fn apply(pattern: &Value, text: &Value, search: impl Fn(&Regex, &str) -> Option<Value>) -> Result<Value> {
    let (Value::String(pattern), Value::String(text)) = (pattern, text) else { return Ok(Value::Undefined) };
    Ok(search(&*lookup(pattern)?, text).unwrap_or(Value::Undefined))
}

fn is_match(pattern: &Value, text: &Value) -> Result<Value> {
    apply(pattern, text, |regex, text| Some(regex.is_match(text).into()))
}

/// Lists matches. The arguments are the pattern, the text, and the number of matches, which is negative for all.
fn find(args: &[Value], result: fn(Captures) -> Value) -> Result<Value> {
    apply(&args[0], &args[1], |regex, text| {
        let limit = usize::try_from(args[2].as_i64().ok()?).unwrap_or(usize::MAX);
        Some(regex.captures_iter(text).take(limit).map(result).collect::<Vec<_>>().into())
    })
}

/// Splits as Go does, where an empty match at either end of the text adds no piece.
fn split(regex: &Regex, text: &str) -> Vec<Value> {
    if text.is_empty() && !regex.as_str().is_empty() {
        return vec!["".into()];
    }
    let (mut pieces, mut start, mut end) = (Vec::new(), 0, 0);
    for found in regex.find_iter(text) {
        end = found.start();
        if found.end() > 0 {
            pieces.push(text[start..end].into());
        }
        start = found.end();
    }
    if end < text.len() {
        pieces.push(text[start..].into());
    }
    pieces
}

/// Translates Go's syntax to Rust's. In Go, \d, \s, \w and \b are ASCII, a brace that starts no repeat is a character, and
/// classes neither nest nor have operators such as `--`.
fn translate(pattern: &str) -> String {
    let (mut result, mut rest, mut in_class) = (String::new(), pattern, false);
    let mut last = Item::Other;
    while let Some(c) = rest.chars().next() {
        let mut length = c.len_utf8();
        let mut item = if in_class && last != Item::Dash { Item::Character } else { Item::Other };
        match c {
            '\\' if rest.starts_with(r"\Q") => {
                let (quoted, after) = rest[2..].split_once(r"\E").unwrap_or((&rest[2..], ""));
                result += &regex::escape(quoted);
                length = rest.len() - after.len();
            }
            '\\' => {
                length = escape_length(rest);
                if rest[1..].starts_with(['d', 'D', 's', 'S', 'w', 'W', 'p', 'P']) {
                    item = Item::Other;
                }
                result += match &rest[1..length] {
                    "d" => "[0-9]",
                    "D" => "[^0-9]",
                    "s" => r"[\t\n\f\r ]",
                    "S" => r"[^\t\n\f\r ]",
                    "w" => "[0-9A-Za-z_]",
                    "W" => "[^0-9A-Za-z_]",
                    "b" => r"(?-u:\b)",
                    "B" => r"(?-u:\B)",
                    literal @ ("<" | ">") => literal,
                    _ => &rest[..length],
                };
            }
            '[' if !in_class => {
                in_class = true;
                length += usize::from(rest[length..].starts_with('^'));
                result += &rest[..length];
                if rest[length..].starts_with(']') {
                    (length, item) = (length + 1, Item::Character);
                    result += r"\]";
                }
            }
            '[' if rest.starts_with("[:") && rest[2..].contains(":]") => {
                length = rest[2..].find(":]").unwrap_or_default() + 4;
                item = Item::Other;
                result += &rest[..length];
            }
            '-' if in_class && last == Item::Character && !rest.starts_with("-]") => {
                item = Item::Dash;
                result.push(c);
            }
            '[' | '&' | '~' | '-' if in_class => result.extend(['\\', c]),
            '{' if !starts_repeat(rest) => result += r"\{",
            _ => {
                in_class &= c != ']';
                result.push(c);
            }
        }
        (rest, last) = (&rest[length..], item);
    }
    result
}

/// A part of a class. Only a dash after a single character makes a range.
#[derive(PartialEq)]
enum Item {
    Character,
    Dash,
    Other,
}

/// Returns the length of the escape sequence with which a text starts.
fn escape_length(text: &str) -> usize {
    let digits = |radix| text[2..].chars().take(2).take_while(|c| c.is_digit(radix)).count();
    match text[1..].chars().next() {
        Some('p' | 'P' | 'x') if text[2..].starts_with('{') => text.find('}').map_or(2, |end| end + 1),
        Some('p' | 'P') => 2 + text[2..].chars().next().map_or(0, char::len_utf8),
        Some('x') => 2 + digits(16),
        Some('0'..='7') => 2 + digits(8),
        next => 1 + next.map_or(0, char::len_utf8),
    }
}

/// Reports whether a text starts with `{n}`, `{n,}` or `{n,m}`.
fn starts_repeat(text: &str) -> bool {
    let Some((counts, _)) = text[1..].split_once('}') else { return false };
    let (least, most) = counts.split_once(',').unwrap_or((counts, ""));
    !least.is_empty() && least.chars().chain(most.chars()).all(|c| c.is_ascii_digit())
}

/// Translates a glob to a regular expression. The engine's own `*` matches the delimiter `:`.
pub fn glob(pattern: &Value, delimiters: &Value) -> Result<String> {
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
