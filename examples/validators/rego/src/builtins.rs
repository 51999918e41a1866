//! Built-in functions of OPA that the engine lacks, or in which it differs.

use std::net::IpAddr;

use anyhow::{ensure, Result};
use ipnet::IpNet;
use regorus::unstable::{numbers, sets, ArithOp, Expr, Ref, Source, Span, BUILTINS};
use regorus::Value;

/// A function's name, number of arguments and implementation.
pub type Function = (&'static str, u8, fn(Vec<Value>) -> Result<Value>);

/// As in Conftest, an error in one of these functions makes its result undefined. So they must fail only where OPA does.
pub const FUNCTIONS: &[Function] = &[
    ("all", 1, |args| Ok(items(&args[0])?.iter().all(|item| **item == Value::Bool(true)).into())),
    ("any", 1, |args| Ok(items(&args[0])?.contains(&&Value::Bool(true)).into())),
    ("net.cidr_contains", 2, |args| Ok(network(&args[0])?.contains(&network(&args[1])?).into())),
    ("net.cidr_is_valid", 1, |args| Ok((network(&args[0]).is_ok() && args[0].as_string()?.contains('/')).into())),
    ("indexof", 2, |args| call_if(args[1] != "".into(), "indexof", &args)),
    ("json.marshal", 1, json_marshal),
    ("semver.compare", 2, |args| call("semver.compare", &[version(&args[0]), version(&args[1])])),
    ("semver.is_valid", 1, |args| call("semver.is_valid", &[version(&args[0])])),
    ("sprintf", 2, sprintf),
    ("substring", 3, |args| {
        call_if(args[1..].iter().all(|n| n.as_number().is_ok_and(|n| n.is_integer())), "substring", &args)
    }),
    // The operators, which the module adapt replaces with calls.
    ("__add", 2, |args| calculate(ArithOp::Add, args)),
    ("__subtract", 2, |args| match args[0] {
        Value::Set(_) => combine(sets::difference, args),
        _ => calculate(ArithOp::Sub, args),
    }),
    ("__multiply", 2, |args| calculate(ArithOp::Mul, args)),
    ("__divide", 2, |args| calculate(ArithOp::Div, args)),
    ("__remainder", 2, |args| calculate(ArithOp::Mod, args)),
    ("__union", 2, |args| combine(sets::union, args)),
    ("__intersection", 2, |args| combine(sets::intersection, args)),
];

thread_local! {
    /// The engine's functions need an expression as the position of their errors, which nobody reads here.
    static NOWHERE: Ref<Expr> = {
        let source = Source::from_contents(String::new(), " ".into()).expect("one blank is within the limits");
        Ref::new(Expr::Null { span: Span { source, line: 1, col: 1, start: 0, end: 0 }, value: Value::Null, eidx: 0 })
    };
}

pub fn items(collection: &Value) -> Result<Vec<&Value>> {
    match collection {
        Value::Set(items) => Ok(items.iter().collect()),
        _ => Ok(collection.as_array()?.iter().collect()),
    }
}

/// Calls a function of the engine.
pub fn call(name: &str, args: &[Value]) -> Result<Value> {
    NOWHERE.with(|at| BUILTINS[name].0(at.span(), &vec![at.clone(); args.len()], args, false))
}

/// Calls a function of the engine that accepts more arguments than OPA does.
fn call_if(is_valid: bool, name: &str, args: &[Value]) -> Result<Value> {
    ensure!(is_valid, "OPA refuses these arguments");
    call(name, args)
}

/// As in Go, the characters that are special in HTML are escaped.
fn json_marshal(args: Vec<Value>) -> Result<Value> {
    let text = call("json.marshal", &args)?.as_string()?.to_string();
    let escape = |text: String, c: char| text.replace(c, &format!("\\u{:04x}", u32::from(c)));
    Ok(['<', '>', '&', '\u{2028}', '\u{2029}'].into_iter().fold(text, escape).into())
}

/// Removes the `v` that OPA allows in front of a version.
fn version(value: &Value) -> Value {
    value.as_string().ok().and_then(|text| text.strip_prefix('v')).map_or(value.clone(), Value::from)
}

fn calculate(op: ArithOp, args: Vec<Value>) -> Result<Value> {
    NOWHERE.with(|at| numbers::arithmetic_operation(at.span(), &op, at, at, args[0].clone(), args[1].clone(), true))
}

fn combine(operation: fn(&Expr, &Expr, Value, Value) -> Result<Value>, args: Vec<Value>) -> Result<Value> {
    NOWHERE.with(|at| operation(at, at, args[0].clone(), args[1].clone()))
}

/// In OPA, a value that does not fit its verb only spoils the text. An undefined message would admit the write.
fn sprintf(args: Vec<Value>) -> Result<Value> {
    let (format, _) = (args[0].as_string()?, args[1].as_array()?);
    Ok(call("sprintf", &args).unwrap_or_else(|_| format!("{format} {}", args[1]).into()))
}

/// Parses an address or a range. As in Go, a length can have leading zeros, and `::ffff:10.0.0.1` is an IPv4 address.
fn network(value: &Value) -> Result<IpNet> {
    let text = value.as_string()?;
    let (address, length) = text.split_once('/').map_or((&**text, None), |(address, length)| (address, Some(length)));
    let address: IpAddr = address.parse()?;
    let Some(length) = length else { return Ok(address.to_canonical().into()) };
    ensure!(!length.starts_with('+'), "a length has no sign");
    let range = match (address.to_canonical(), length.parse::<u8>()?) {
        (mapped, length @ 96..) if mapped != address => IpNet::new(mapped, length - 96),
        (_, length) => IpNet::new(address, length),
    };
    range.map_err(anyhow::Error::msg)
}
