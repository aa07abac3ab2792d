//! Writes that take effect together, if some checks hold.

use std::time::Duration;

use bytes::Bytes;

use crate::keys::put;
use crate::proto::{self, guard::Operand, operation::Kind, request, response::Body};
use crate::{Client, Result, owned};

/// The checks and writes of [`Client::batch`]: at most 10,000 in all.
#[derive(Clone, Debug, Default)]
#[must_use]
pub struct Batch {
    /// The bucket of the next steps; `None` for the client's.
    bucket: Option<String>,
    checks: Vec<(Option<String>, Bytes, Operand)>,
    writes: Vec<(Option<String>, Bytes, Result<Kind>)>,
}

impl Batch {
    /// An empty batch.
    pub fn new() -> Self {
        Self::default()
    }

    /// Puts the keys of the following steps in this bucket instead of the client's.
    pub fn bucket(self, name: &str) -> Self {
        Self { bucket: Some(name.into()), ..self }
    }

    /// Requires that the key has this revision. A missing key has 0.
    pub fn check_revision(self, key: impl AsRef<[u8]>, revision: u64) -> Self {
        self.check(owned(key), Operand::Revision(revision))
    }

    /// Requires that the key has this value.
    pub fn check_value(self, key: impl AsRef<[u8]>, value: impl AsRef<[u8]>) -> Self {
        self.check(owned(key), Operand::Value(owned(value)))
    }

    /// Sets the key, without an expiry.
    pub fn put(self, key: impl AsRef<[u8]>, value: impl AsRef<[u8]>) -> Self {
        self.write(owned(key), put(owned(value), None, None))
    }

    /// Sets the key to expire after `ttl`, which must not be 0.
    pub fn put_with_ttl(self, key: impl AsRef<[u8]>, value: impl AsRef<[u8]>, ttl: Duration) -> Self {
        self.write(owned(key), put(owned(value), Some(ttl), None))
    }

    /// Deletes the key.
    pub fn delete(self, key: impl AsRef<[u8]>) -> Self {
        self.write(owned(key), Ok(Kind::Delete(proto::Delete {})))
    }

    fn check(mut self, key: Bytes, operand: Operand) -> Self {
        self.checks.push((self.bucket.clone(), key, operand));
        self
    }

    fn write(mut self, key: Bytes, kind: Result<Kind>) -> Self {
        self.writes.push((self.bucket.clone(), key, kind));
        self
    }
}

pub(crate) fn equals(bucket: String, key: Bytes, operand: Operand) -> proto::Guard {
    proto::Guard { bucket, key, operand: Some(operand), ..Default::default() }
}

impl Client {
    /// Applies all writes atomically if all checks hold, and returns whether they did.
    pub async fn batch(&self, batch: Batch) -> Result<bool> {
        let named = |bucket: Option<String>| bucket.unwrap_or_else(|| self.bucket_name());
        let mut transaction = proto::Transaction::default();
        for (bucket, key, operand) in batch.checks {
            transaction.guards.push(equals(named(bucket), key, operand));
        }
        for (bucket, key, kind) in batch.writes {
            transaction.success.push(proto::Operation { bucket: named(bucket), key, kind: Some(kind?) });
        }
        Ok(self.commit(transaction).await?.succeeded)
    }

    pub(crate) async fn commit(&self, transaction: proto::Transaction) -> Result<proto::TransactionResult> {
        self.call(request::Body::Transaction(transaction), |body| match body {
            Body::Transaction(result) => Some(result),
            _ => None,
        })
        .await
    }
}
