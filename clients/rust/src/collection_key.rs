//! Builds and sends the commands of the generated collections (see `clients/collections`).

use std::time::Duration;

use bytes::Bytes;
use tokio::time::Instant;

use crate::command::as_reply;
use crate::proto::{self, request};
use crate::time::{after, millis};
use crate::{Client, Result, Transaction, Value, owned};

/// A long wait is made of calls that wait this long. They keep the session open, and a repeat prolongs only one.
const ROUND: Duration = Duration::from_secs(5);

#[derive(Clone, Debug)]
pub struct CollectionKey {
    client: Client,
    key: Bytes,
}

impl CollectionKey {
    pub fn new(client: &Client, key: impl AsRef<[u8]>) -> Self {
        Self { client: client.clone(), key: owned(key) }
    }

    pub fn words(&self) -> Words {
        Words { key: self.key.clone(), list: Vec::new() }
    }

    pub async fn read(&self, words: Words) -> Result<Value> {
        let Client { caller, consistency, .. } = &self.client;
        caller.call_in(None, self.body(words.list, 0), *consistency, self.client.deadline(), as_reply).await
    }

    pub async fn write(&self, words: Words) -> Result<Value> {
        self.client.call(self.body(words.list, 0), as_reply).await
    }

    /// The client's timeout is the time that a round may take beyond its wait.
    pub async fn wait(&self, words: Words, wait: Duration) -> Result<Value> {
        let end = after(Instant::now(), wait);
        loop {
            let round = ROUND.min(end.saturating_duration_since(Instant::now()));
            let body = self.body(words.list.clone(), millis(round).max(1));
            let reply = self.client.caller.call(body, None, self.client.deadline() + round, as_reply).await?;
            if reply != Value::Null || Instant::now() >= end {
                return Ok(reply);
            }
        }
    }

    fn body(&self, words: Vec<Bytes>, wait_ms: u32) -> request::Body {
        request::Body::Command(proto::Command { bucket: self.client.bucket_name(), words, wait_ms })
    }
}

#[derive(Clone, Debug)]
pub struct KeyInTransaction {
    transaction: Transaction,
    key: Bytes,
}

impl KeyInTransaction {
    pub fn new(transaction: &Transaction, key: impl AsRef<[u8]>) -> Self {
        Self { transaction: transaction.clone(), key: owned(key) }
    }

    pub fn words(&self) -> Words {
        Words { key: self.key.clone(), list: Vec::new() }
    }

    pub async fn read(&self, words: Words) -> Result<Value> {
        // A missing key is not read: it could be created and deleted again, which its guard would not notice.
        if !self.transaction.guard(&self.key).await? {
            return Ok(Value::Null);
        }
        CollectionKey::new(&self.transaction.reader(), &self.key).read(words).await
    }

    pub fn write(&self, words: Words) {
        self.transaction.edit(&self.key, proto::Edit { words: words.list });
    }
}

/// Builds a command.
pub struct Words {
    key: Bytes,
    list: Vec<Bytes>,
}

impl Words {
    pub fn key(mut self) -> Self {
        self.list.push(self.key.clone());
        self
    }

    pub fn value(mut self, value: impl AsRef<[u8]>) -> Self {
        self.list.push(owned(value));
        self
    }

    pub fn field(self, field: impl AsRef<[u8]>) -> Self {
        self.value(field)
    }

    pub fn member(self, member: impl AsRef<[u8]>) -> Self {
        self.value(member)
    }

    pub fn text(self, text: &str) -> Self {
        self.value(text)
    }

    pub fn integer(self, integer: i64) -> Self {
        self.value(integer.to_string())
    }

    /// Unlike `Display`, `Debug` gives a very large or small number an exponent.
    pub fn real(self, real: f64) -> Self {
        self.value(format!("{real:?}"))
    }

    pub fn duration(self, duration: Duration) -> Self {
        self.value(duration.as_millis().to_string())
    }

    pub fn values(self, values: impl IntoIterator<Item = impl AsRef<[u8]>>) -> Self {
        values.into_iter().fold(self, Self::value)
    }

    pub fn fields(self, fields: impl IntoIterator<Item = impl AsRef<[u8]>>) -> Self {
        self.values(fields)
    }

    pub fn members(self, members: impl IntoIterator<Item = impl AsRef<[u8]>>) -> Self {
        self.values(members)
    }

    pub fn texts(self, texts: impl IntoIterator<Item = impl AsRef<[u8]>>) -> Self {
        self.values(texts)
    }

    pub fn pairs(self, pairs: impl IntoIterator<Item = (impl AsRef<[u8]>, impl AsRef<[u8]>)>) -> Self {
        pairs.into_iter().fold(self, |words, (field, value)| words.value(field).value(value))
    }

    pub fn scores(self, scores: impl IntoIterator<Item = (impl AsRef<[u8]>, f64)>) -> Self {
        scores.into_iter().fold(self, |words, (member, score)| words.real(score).value(member))
    }
}
