//! The JSON of calls, results and errors.

use std::time::Duration;

use envelopedb::{Error, Value};
use serde::Deserialize;
use serde_json::{Value as Json, json};

/// Bytes, written with one character from U+0000 to U+00FF for each.
#[derive(Clone, Default, Deserialize)]
#[serde(from = "String")]
pub struct Binary(pub Vec<u8>);

impl From<String> for Binary {
    fn from(text: String) -> Self {
        Self(text.chars().map(|character| character as u8).collect())
    }
}

impl AsRef<[u8]> for Binary {
    fn as_ref(&self) -> &[u8] {
        &self.0
    }
}

pub fn text(bytes: impl AsRef<[u8]>) -> Json {
    bytes.as_ref().iter().copied().map(char::from).collect::<String>().into()
}

/// The arguments of all operations. A step of a transaction, and a check or write of a batch, has a subset of them.
#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Call {
    pub id: u64,
    pub op: String,
    pub client: String,
    pub url: String,
    pub session_idle_ms: Option<u64>,
    pub bucket: Option<String>,
    pub timeout_ms: Option<u64>,
    pub cancel_after_ms: Option<u64>,
    pub level: Option<String>,
    pub max_age_ms: Option<u64>,
    pub min_revision: u64,
    pub key: Binary,
    pub keys: Vec<Binary>,
    pub value: Option<Binary>,
    pub repeat: Option<usize>,
    pub ttl_ms: Option<f64>,
    pub revision: Option<u64>,
    pub if_revision: Option<u64>,
    pub if_value: Option<Binary>,
    pub if_exists: Option<bool>,
    pub by: String,
    pub path: String,
    pub json: Json,
    pub element: Binary,
    pub vector: Vec<f32>,
    pub attributes: Option<Json>,
    pub index: Option<String>,
    pub count: Option<u32>,
    pub filter: String,
    pub exact: bool,
    pub words: Vec<Binary>,
    pub start: Binary,
    pub end: Option<Binary>,
    pub prefix: Binary,
    pub reverse: bool,
    pub keys_only: bool,
    pub limit: Option<u32>,
    pub take: Option<usize>,
    pub checks: Vec<Call>,
    pub writes: Vec<Call>,
    pub steps: Vec<Call>,
    pub collection: String,
    pub call: String,
    pub args: Vec<Json>,
    pub is_read: bool,
    pub subscription: String,
    pub channels: Vec<String>,
    pub patterns: bool,
    pub feed: String,
    pub position: String,
    pub lock: Option<String>,
    pub name: Binary,
    pub observer: String,
}

impl Call {
    pub fn value(&self) -> Vec<u8> {
        self.value.as_ref().map_or_else(Vec::new, |value| value.0.repeat(self.repeat.unwrap_or(1)))
    }

    /// A `Duration` cannot be negative, so such a time becomes 0, which the driver refuses too.
    pub fn ttl(&self) -> Option<Duration> {
        self.ttl_ms.map(|ms| Duration::from_nanos((ms * 1e6) as u64))
    }

    pub fn timeout(&self) -> Duration {
        self.timeout_ms.map_or(Duration::MAX, Duration::from_millis)
    }
}

pub enum Failure {
    Driver(Error),
    /// A code that the agent reports itself.
    Own(&'static str),
}

impl From<Error> for Failure {
    fn from(error: Error) -> Self {
        Self::Driver(error)
    }
}

impl Failure {
    pub fn to_json(&self) -> Json {
        match self {
            Self::Own(code) => json!({ "code": code, "mayHaveApplied": false, "message": code }),
            Self::Driver(error) => {
                let code = format!("{:?}", error.code());
                let words = code.chars().flat_map(|c| c.is_uppercase().then_some('_').into_iter().chain([c]));
                let code = words.skip(1).collect::<String>().to_uppercase();
                json!({ "code": code, "mayHaveApplied": error.may_have_applied(), "message": error.to_string() })
            }
        }
    }
}

pub fn reply(value: Value) -> Json {
    match value {
        Value::Null => Json::Null,
        Value::Flag(flag) => flag.into(),
        Value::Data(data) => json!({ "data": text(data) }),
        Value::Text(text) => json!({ "text": text }),
        Value::Integer(integer) => json!({ "integer": integer.to_string() }),
        Value::Real(real) => json!({ "real": real }),
        Value::List(items) => json!({ "list": items.into_iter().map(reply).collect::<Json>() }),
        Value::Map(pairs) => {
            json!({ "map": pairs.into_iter().map(|(name, value)| json!([reply(name), reply(value)])).collect::<Json>() })
        }
        Value::Error(error) => json!({ "error": Failure::from(error).to_json() }),
    }
}
