//! Any command as its words, for those that have no method.

use bytes::Bytes;

use crate::proto::{self, request, response::Body, value::Kind};
use crate::{Client, Error, Result, owned};

/// The reply to a command, in the shape that RESP3 gives it.
#[derive(Clone, Debug, PartialEq)]
pub enum Value {
    /// Nothing, such as the value of a missing key.
    Null,
    /// Stored bytes.
    Data(Bytes),
    /// A status such as `OK`, or text for people.
    Text(String),
    /// A whole number.
    Integer(i64),
    /// A floating-point number.
    Real(f64),
    /// True or false.
    Flag(bool),
    /// A list or a set.
    List(Vec<Value>),
    /// Names with their values.
    Map(Vec<(Value, Value)>),
    /// An error inside a list.
    Error(Error),
}

fn convert(value: proto::Value) -> Value {
    match value.kind {
        None => Value::Null,
        Some(Kind::Data(data)) => Value::Data(data),
        Some(Kind::Text(text)) => Value::Text(text),
        Some(Kind::Integer(integer)) => Value::Integer(integer),
        Some(Kind::Real(real)) => Value::Real(real),
        Some(Kind::Flag(flag)) => Value::Flag(flag),
        Some(Kind::List(list)) => Value::List(list.items.into_iter().map(convert).collect()),
        Some(Kind::Map(map)) => {
            let mut items = map.items.into_iter().map(convert);
            Value::Map(std::iter::from_fn(|| items.next().zip(items.next())).collect())
        }
        Some(Kind::Error(error)) => Value::Error(error.into()),
    }
}

pub(crate) fn as_reply(body: Body) -> Option<Value> {
    if let Body::Reply(value) = body { Some(convert(value)) } else { None }
}

impl Client {
    /// Runs a command such as `["APPEND", "log", "line"]`. Its writes take effect once. `PUBLISH` or an
    /// administrative command whose answer is lost fails with [`UnknownOutcome`](crate::Code::UnknownOutcome).
    pub async fn command(&self, words: impl IntoIterator<Item = impl AsRef<[u8]>>) -> Result<Value> {
        let words = words.into_iter().map(owned).collect();
        let command = proto::Command { bucket: self.bucket_name(), words, wait_ms: 0 };
        self.call(request::Body::Command(command), as_reply).await
    }
}
