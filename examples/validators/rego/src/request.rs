//! The functions by which a policy sees the write and the tree.

use std::cell::RefCell;
use std::collections::BTreeMap;

use anyhow::{anyhow, Result};
use grove_guest::{Kind, Node, Text, Tree, Write};
use regorus::Value;

use crate::{builtins::Function, document};

pub const FUNCTIONS: &[Function] = &[
    ("grove.operation", 0, |_| CURRENT.with_borrow(|op| Ok(op.kind.into()))),
    ("grove.write", 0, |_| CURRENT.with_borrow(|op| Ok(op.write.clone().into()))),
    ("grove.old", 0, |_| CURRENT.with_borrow(old)),
    ("grove.params", 0, |_| params()),
    ("grove.getAfter", 1, |args| value(&tree(|op| op.after)?.get(path(&args[0])?))),
    ("grove.getBefore", 1, |args| value(&tree(|op| op.before)?.get(path(&args[0])?))),
    ("grove.existsAfter", 1, |args| Ok(tree(|op| op.after)?.get(path(&args[0])?).present.into())),
    ("grove.existsBefore", 1, |args| Ok(tree(|op| op.before)?.get(path(&args[0])?).present.into())),
    ("grove.childrenAfter", 1, |args| children(tree(|op| op.after)?, &args[0])),
    ("grove.childrenBefore", 1, |args| children(tree(|op| op.before)?, &args[0])),
    ("time.now_ns", 0, |_| CURRENT.with_borrow(|op| Ok((op.millis * 1_000_000).into()))),
];

#[derive(Default)]
struct Operation {
    index: usize,
    kind: &'static str,
    millis: i64,
    write: BTreeMap<Value, Value>,
    old: Option<Node<'static>>,
    before: Option<&'static dyn Tree>,
    after: Option<&'static dyn Tree>,
}

thread_local!(static CURRENT: RefCell<Operation> = RefCell::default());

/// Makes the functions describe one operation of a write.
pub fn begin(write: &Write, index: usize) {
    let op = &write.ops[index];
    let acl = op.acl.iter().map(|entry| {
        let identity = format!("{}:{}", entry.who.scheme, entry.who.id);
        BTreeMap::<Value, Value>::from([("identity".into(), identity.into()), ("perms".into(), entry.perms.into())]).into()
    });
    let fields = [
        ("path", op.path.to_string().into()),
        ("text", Text(op.data()).to_string().into()),
        ("ephemeral", op.mode.ephemeral().into()),
        ("sequential", op.mode.sequential().into()),
        ("acl", acl.collect::<Vec<Value>>().into()),
        ("identities", strings(write.identities.iter().map(|who| format!("{}:{}", who.scheme, who.id)))),
    ];
    CURRENT.set(Operation {
        index,
        kind: match op.kind {
            Kind::SET_DATA => "set",
            Kind::DELETE => "delete",
            Kind::SET_ACL => "acl",
            _ => "create",
        },
        millis: write.time,
        write: fields.into_iter().map(|(key, value)| (key.into(), value)).collect(),
        old: op.old.as_ref().map(|old| Node { data: Some(old.data().to_vec().into()), ..*old }),
        before: grove_guest::before(write),
        after: grove_guest::after(write),
    });
}

fn strings(items: impl Iterator<Item = impl ToString>) -> Value {
    items.map(|item| item.to_string().into()).collect::<Vec<Value>>().into()
}

fn path(argument: &Value) -> Result<&[u8]> {
    match argument {
        Value::String(path) if path.starts_with('/') => Ok(path.as_bytes()),
        _ => Err(anyhow!("{argument} is not an absolute path")),
    }
}

fn tree(state: fn(&Operation) -> Option<&'static dyn Tree>) -> Result<&'static dyn Tree> {
    CURRENT.with_borrow(state).ok_or(anyhow!("the rule needs --reads tree"))
}

fn children(tree: &dyn Tree, parent: &Value) -> Result<Value> {
    Ok(strings(tree.children(path(parent)?).iter().flatten().map(|name| Text(name))))
}

fn params() -> Result<Value> {
    let node = grove_guest::params(CURRENT.with_borrow(|op| op.index)).ok_or(anyhow!("the rule needs --params"))?;
    anyhow::ensure!(node.present, "the node with the rule's parameters does not exist");
    value(&node)
}

/// Data that does not parse is a string, since an error would refuse the write that repairs the node.
fn old(op: &Operation) -> Result<Value> {
    let node = op.old.as_ref().ok_or(anyhow!("the rule needs --reads old"))?;
    Ok(value(node).unwrap_or_else(|_| Text(node.data()).to_string().into()))
}

fn value(node: &Node) -> Result<Value> {
    if !node.present {
        return Ok(Value::Undefined);
    }
    document::parse(node.data()).map_err(|error| anyhow!("in the stored node, {error}"))
}
