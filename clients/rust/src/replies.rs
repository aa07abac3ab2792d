//! Decodes the replies of the generated collections. Null decodes as the answer for a missing key.

use std::collections::BTreeMap;

use bytes::Bytes;

use crate::Value;

/// A member of a [`SortedSet`](crate::SortedSet).
#[derive(Clone, Debug, PartialEq)]
pub struct Scored {
    /// The member.
    pub member: Bytes,
    /// Its score.
    pub score: f64,
}

/// An entry of a [`Stream`](crate::Stream).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StreamEntry {
    /// Such as `1700000000000-0`.
    pub id: String,
    /// Its fields and their values.
    pub fields: BTreeMap<Bytes, Bytes>,
}

/// A part of a collection.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Page<T> {
    /// Where the next call continues.
    pub cursor: String,
    /// What this call has found.
    pub items: T,
}

fn items(reply: Value) -> Vec<Value> {
    match reply {
        Value::List(items) => items,
        Value::Map(pairs) => pairs.into_iter().flat_map(|(name, value)| [name, value]).collect(),
        _ => Vec::new(),
    }
}

fn first_two(items: impl IntoIterator<Item = Value>) -> (Value, Value) {
    let mut items = items.into_iter();
    (items.next().unwrap_or(Value::Null), items.next().unwrap_or(Value::Null))
}

pub fn value(reply: Value) -> Bytes {
    if let Value::Data(data) = reply { data } else { Bytes::new() }
}

pub use {value as field, value as member};

pub fn text(reply: Value) -> String {
    if let Value::Text(text) = reply { text } else { String::from_utf8_lossy(&value(reply)).into_owned() }
}

pub fn integer(reply: Value) -> i64 {
    if let Value::Integer(integer) = reply { integer } else { 0 }
}

pub fn real(reply: Value) -> f64 {
    if let Value::Real(real) = reply { real } else { 0.0 }
}

pub fn flag(reply: Value) -> bool {
    reply == Value::Flag(true) || integer(reply) != 0
}

pub fn nothing(_: Value) {}

pub fn pairs(reply: Value) -> BTreeMap<Bytes, Bytes> {
    let mut items = items(reply).into_iter().map(value);
    std::iter::from_fn(|| items.next().zip(items.next())).collect()
}

/// Reads the last two items, because the reply of a pop that waits begins with the key.
pub fn scored(reply: Value) -> Scored {
    let (score, member) = first_two(items(reply).into_iter().rev());
    Scored { member: value(member), score: real(score) }
}

pub fn entry(reply: Value) -> StreamEntry {
    let (id, fields) = first_two(items(reply));
    StreamEntry { id: text(id), fields: pairs(fields) }
}

pub fn maybe<T>(decode: impl Fn(Value) -> T) -> impl Fn(Value) -> Option<T> {
    move |reply| match reply {
        Value::Null => None,
        Value::List(items) if items.is_empty() => None,
        reply => Some(decode(reply)),
    }
}

pub fn list<T>(decode: impl Fn(Value) -> T) -> impl Fn(Value) -> Vec<T> {
    move |reply| items(reply).into_iter().map(&decode).collect()
}

pub fn second<T>(decode: impl Fn(Value) -> T) -> impl Fn(Value) -> T {
    move |reply| decode(first_two(items(reply)).1)
}

pub fn page<T>(decode: impl Fn(Value) -> T) -> impl Fn(Value) -> Page<T> {
    move |reply| {
        let (cursor, found) = first_two(items(reply));
        Page { cursor: text(cursor), items: decode(found) }
    }
}
