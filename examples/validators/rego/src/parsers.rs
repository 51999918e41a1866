//! Built-in functions that parse a text. An undefined result can admit a write, so they return it only where OPA surely
//! fails too. If only the engine's parser may fail, they return an error, which refuses the write.

use anyhow::{anyhow, ensure, Result};
use regorus::Value;
use serde::de::{Deserialize, IgnoredAny};

use crate::builtins::{call, Function};
use crate::document;

pub const FUNCTIONS: &[Function] = &[
    ("base64.decode", 1, |args| parse(&args[0], base64)),
    ("base64.is_valid", 1, |args| is_valid(&args[0], base64)),
    ("base64url.decode", 1, |args| parse(&args[0], base64url)),
    ("json.is_valid", 1, |args| is_valid(&args[0], json)),
    ("json.unmarshal", 1, |args| parse(&args[0], json)),
    ("regex.template_match", 4, |args| match args.iter().all(|arg| arg.as_string().is_ok()) {
        true => require("regex.template_match", &args),
        false => Ok(Value::Undefined),
    }),
    ("to_number", 1, |args| match &args[0] {
        Value::String(text) => number(text),
        _ => call("to_number", &args).or(Ok(Value::Undefined)),
    }),
    ("units.parse", 1, |args| parse(&args[0], |text| quantity("units.parse", text, &["", "i"]))),
    ("units.parse_bytes", 1, |args| parse(&args[0], |text| quantity("units.parse_bytes", text, &["", "i", "b", "ib"]))),
    ("yaml.is_valid", 1, |args| is_valid(&args[0], yaml)),
    ("yaml.unmarshal", 1, |args| parse(&args[0], yaml)),
];

type Parser = fn(&str) -> Result<Value>;

fn parse(value: &Value, parser: Parser) -> Result<Value> {
    value.as_string().map_or(Ok(Value::Undefined), |text| parser(text))
}

fn is_valid(value: &Value, parser: Parser) -> Result<Value> {
    Ok((parse(value, parser)? != Value::Undefined).into())
}

/// Calls a function of the engine with arguments for which OPA may have a result.
fn require(name: &str, args: &[Value]) -> Result<Value> {
    let result = call(name, args).ok().filter(|result| *result != Value::Undefined);
    result.ok_or_else(|| anyhow!("{name} cannot parse {}", args[0]))
}

/// Accepts what Go's ParseFloat does, such as `+1`, `01`, `.5`, `1.` and `1_000`.
fn number(text: &str) -> Result<Value> {
    let lower = text.trim_start_matches(['+', '-']).to_ascii_lowercase();
    ensure!(!(lower.starts_with("0x") && lower.contains('p')), "to_number cannot parse the hexadecimal number {text}");
    let is_digit = |c: char| c.is_ascii_digit();
    let separates_digits = |(at, _): (usize, &str)| text[..at].ends_with(is_digit) && text[at + 1..].starts_with(is_digit);
    let plain = text.replace('_', "");
    if !text.match_indices('_').all(separates_digits) || !plain.parse::<f64>().is_ok_and(f64::is_finite) {
        return Ok(Value::Undefined);
    }
    plain.parse().map(Value::Number).map_err(|_| anyhow!("to_number cannot parse {text}"))
}

/// Parses an amount with a unit, which is empty, or a prefix such as `k` followed by one of the endings.
fn quantity(name: &str, text: &str, endings: &[&str]) -> Result<Value> {
    let text = text.replace('"', "");
    ensure!(text.is_ascii(), "{name} cannot parse {text}");
    let (amount, unit) = text.split_at(text.trim_end_matches(|c: char| c.is_ascii_alphabetic()).len());
    let lower = unit.to_ascii_lowercase();
    let ending = lower.strip_prefix(['k', 'm', 'g', 't', 'p', 'e']);
    if amount.parse::<f64>().is_err() || !(unit.is_empty() || ending.is_some_and(|ending| endings.contains(&ending))) {
        return Ok(Value::Undefined);
    }
    let (mantissa, exponent) = amount.split_once(['e', 'E']).unwrap_or((amount, "0"));
    let decimals = mantissa.split_once('.').map_or(0, |(_, fraction)| fraction.len() as i64);
    let decimals = decimals.saturating_sub(exponent.parse().unwrap_or(0));
    if name == "units.parse_bytes" && decimals > 0 {
        let unit = require(name, &[format!("1{unit}").into()])?.as_u64()?;
        return whole_bytes(&mantissa.replace('.', ""), decimals, unit).ok_or_else(|| anyhow!("{name} cannot parse {text}"));
    }
    require(name, &[format!("{}{unit}", amount.trim_end_matches('.')).into()])
}

/// Multiplies a decimal fraction by a unit as OPA does: it rounds the fraction and the product to 64 significant bits, and
/// then truncates the product. The engine would round to the nearest byte.
fn whole_bytes(digits: &str, decimals: i64, unit: u64) -> Option<Value> {
    let digits: i64 = digits.parse().ok()?;
    let numerator = u128::from(digits.unsigned_abs());
    let denominator = u128::from(10u64.checked_pow(decimals.try_into().ok()?)?);
    if numerator == 0 {
        return Some(0u64.into());
    }
    let shift = 63 + denominator.ilog2() - numerator.ilog2();
    let shift = shift + u32::from((numerator << shift) / denominator < 1 << 63);
    let product = ((numerator << shift) + denominator / 2) / denominator * u128::from(unit);
    let last_bit = 1u128 << (product.ilog2() - 63);
    let bytes = ((product + last_bit / 2) / last_bit * last_bit) >> shift;
    Some((bytes as i128 * i128::from(digits.signum())).into())
}

/// As in Go, line breaks do not count.
fn base64(text: &str) -> Result<Value> {
    let text = text.replace(['\r', '\n'], "");
    let data = text.trim_end_matches('=');
    let in_alphabet = data.bytes().all(|c| c.is_ascii_alphanumeric() || c == b'+' || c == b'/');
    if !in_alphabet || text.len() % 4 != 0 || text.len() - data.len() > 2 {
        return Ok(Value::Undefined);
    }
    require("base64.decode", &[text.into()])
}

/// The padding is optional.
fn base64url(text: &str) -> Result<Value> {
    if text.contains(['+', '/']) {
        return Ok(Value::Undefined);
    }
    let padding = if text.ends_with('=') { 0 } else { text.len().next_multiple_of(4) - text.len() };
    base64(&(text.replace('-', "+").replace('_', "/") + &"=".repeat(padding)))
}

/// OPA also accepts deeper nesting, larger numbers, half of a surrogate pair, and `null` after the document.
fn json(text: &str) -> Result<Value> {
    require("json.unmarshal", &[text.into()]).or_else(|error| {
        let mut reader = serde_json::Deserializer::from_str(text);
        let may_be_valid = IgnoredAny::deserialize(&mut reader).is_ok() && (reader.end().is_ok() || text.contains("null"));
        if may_be_valid {
            Err(error)
        } else {
            Ok(Value::Undefined)
        }
    })
}

/// Parts of the errors that OPA's parser also reports. Both parsers derive from LibYAML.
const YAML_ERRORS: &[&str] = &[
    document::INVALID_KEY,
    "block sequence entries are not allowed",
    "could not find expected ':'",
    "did not find expected ',' or",
    "did not find expected '-'",
    "did not find expected <document start>",
    "did not find expected alphabetic",
    "did not find expected comment",
    "did not find expected key",
    "did not find expected node content",
    "found a tab character",
    "found character that cannot start any token",
    "found unexpected end of stream",
    "mapping values are not allowed",
];

fn yaml(text: &str) -> Result<Value> {
    document::first_yaml(text).or_else(|error| {
        let message = error.to_string();
        // OPA accepts some tabs in front of comments and between them.
        let may_be_valid = text.contains('\t') && text.contains('#');
        let is_invalid = !may_be_valid && YAML_ERRORS.iter().any(|known| message.contains(known));
        ensure!(is_invalid, "yaml.unmarshal cannot parse the text: {message}");
        Ok(Value::Undefined)
    })
}
