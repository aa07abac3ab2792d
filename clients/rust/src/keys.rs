//! Reads and writes of plain keys: values, conditions, counters and expiry.

use std::time::Duration;

use bytes::Bytes;

use crate::proto::{self, operation::Kind, put, request, response::Body};
use crate::time::ttl_millis;
use crate::{Client, Result, owned};

/// A value with its revision.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Entry {
    /// The value.
    pub value: Bytes,
    /// Grows with each write of the key.
    pub revision: u64,
}

/// When [`Client::put_if`] writes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Condition<'a> {
    /// The key exists.
    Exists,
    /// The key does not exist.
    Missing,
    /// The key has this revision. A missing key has 0.
    Revision(u64),
    /// The key has this value.
    Value(&'a [u8]),
}

/// How long a key will live.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Ttl {
    /// It does not expire.
    Forever,
    /// It expires after this time.
    Remaining(Duration),
}

pub(crate) fn put(value: Bytes, ttl: Option<Duration>, condition: Option<put::Condition>) -> Result<Kind> {
    Ok(Kind::Put(proto::Put { value, ttl_ms: ttl.map_or(Ok(0), ttl_millis)?, condition, ticket: None }))
}

pub(crate) fn as_entry(result: proto::Result) -> Option<Entry> {
    result.ok.then_some(Entry { value: result.value, revision: result.revision })
}

impl Client {
    /// Returns the key's value.
    pub async fn get(&self, key: impl AsRef<[u8]>) -> Result<Option<Bytes>> {
        Ok(self.entry(key).await?.map(|entry| entry.value))
    }

    /// Returns the key's value and revision.
    pub async fn entry(&self, key: impl AsRef<[u8]>) -> Result<Option<Entry>> {
        self.operate(owned(key), Kind::Get(proto::Get {})).await.map(as_entry)
    }

    /// Returns whether the key exists.
    pub async fn has(&self, key: impl AsRef<[u8]>) -> Result<bool> {
        Ok(self.operate(owned(key), Kind::Exists(proto::Exists {})).await?.ok)
    }

    /// Reads the keys at one moment, and returns their values in the same order.
    pub async fn get_many(&self, keys: impl IntoIterator<Item = impl AsRef<[u8]>>) -> Result<Vec<Option<Bytes>>> {
        let get = proto::GetMany { bucket: self.bucket_name(), keys: keys.into_iter().map(owned).collect() };
        if get.keys.is_empty() {
            return self.caller.pool.check_open().map(|()| Vec::new());
        }
        self.call(request::Body::GetMany(get), |body| match body {
            Body::Page(page) => Some(page.entries.into_iter().map(|entry| entry.value).collect()),
            _ => None,
        })
        .await
    }

    /// Sets the key, without an expiry, and returns its new revision.
    pub async fn put(&self, key: impl AsRef<[u8]>, value: impl AsRef<[u8]>) -> Result<u64> {
        Ok(self.operate(owned(key), put(owned(value), None, None)?).await?.revision)
    }

    /// Sets the key to expire after `ttl`, which must not be 0, and returns its new revision.
    pub async fn put_with_ttl(&self, key: impl AsRef<[u8]>, value: impl AsRef<[u8]>, ttl: Duration) -> Result<u64> {
        Ok(self.operate(owned(key), put(owned(value), Some(ttl), None)?).await?.revision)
    }

    /// Sets the key and returns its new revision if the condition holds. Otherwise it returns `None`.
    pub async fn put_if(
        &self,
        key: impl AsRef<[u8]>,
        value: impl AsRef<[u8]>,
        condition: Condition<'_>,
        ttl: Option<Duration>,
    ) -> Result<Option<u64>> {
        let condition = match condition {
            Condition::Exists => put::Condition::IfExists(true),
            Condition::Missing => put::Condition::IfExists(false),
            Condition::Revision(revision) => put::Condition::IfRevision(revision),
            Condition::Value(value) => put::Condition::IfValue(owned(value)),
        };
        let result = self.operate(owned(key), put(owned(value), ttl, Some(condition))?).await?;
        Ok(result.ok.then_some(result.revision))
    }

    /// Deletes the key, and returns whether it existed.
    pub async fn delete(&self, key: impl AsRef<[u8]>) -> Result<bool> {
        Ok(self.operate(owned(key), Kind::Delete(proto::Delete {})).await?.ok)
    }

    /// Adds to the key's decimal number and returns the sum. A missing key counts as 0.
    pub async fn increment(&self, key: impl AsRef<[u8]>, by: i64) -> Result<i64> {
        Ok(self.operate(owned(key), Kind::Increment(proto::Increment { by })).await?.number)
    }

    /// Lets the key expire after `ttl`, which must not be 0. Returns whether the key exists.
    pub async fn expire(&self, key: impl AsRef<[u8]>, ttl: Duration) -> Result<bool> {
        Ok(self.operate(owned(key), Kind::Expire(proto::Expire { ttl_ms: ttl_millis(ttl)? })).await?.ok)
    }

    /// Removes the key's expiry, and returns whether it had one.
    pub async fn persist(&self, key: impl AsRef<[u8]>) -> Result<bool> {
        Ok(self.operate(owned(key), Kind::Expire(proto::Expire { ttl_ms: 0 })).await?.ok)
    }

    /// Returns how long the key will live, or `None` if it is missing.
    pub async fn ttl(&self, key: impl AsRef<[u8]>) -> Result<Option<Ttl>> {
        let result = self.operate(owned(key), Kind::TimeToLive(proto::TimeToLive {})).await?;
        let ttl = u64::try_from(result.number).map_or(Ttl::Forever, |ms| Ttl::Remaining(Duration::from_millis(ms)));
        Ok(result.ok.then_some(ttl))
    }
}
