//! Scans of a range of keys, which go on from their last page after a failure.

use bytes::Bytes;
use tokio::time::timeout_at;

use crate::caller::Retry;
use crate::proto::{self, request, response::Body};
use crate::stream::{Responses, Source};
use crate::{Client, Error, Items, Result, owned};

/// The keys that [`Client::scan`] visits.
#[derive(Clone, Debug, Default)]
#[must_use]
pub struct Scan {
    range: proto::Scan,
    limit: Option<u32>,
}

impl Scan {
    /// All keys of the bucket.
    pub fn all() -> Self {
        Self::default()
    }

    /// The keys that begin with the prefix.
    pub fn prefix(prefix: impl AsRef<[u8]>) -> Self {
        Self { range: proto::Scan { prefix: owned(prefix), ..Default::default() }, limit: None }
    }

    /// Leaves out the keys before this one.
    pub fn start(mut self, key: impl AsRef<[u8]>) -> Self {
        self.range.start = owned(key);
        self
    }

    /// Leaves out this key and those after it.
    pub fn end(mut self, key: impl AsRef<[u8]>) -> Self {
        self.range.end = Some(owned(key));
        self
    }

    /// Visits the last key first.
    pub fn reverse(mut self) -> Self {
        self.range.reverse = true;
        self
    }

    /// Stops after this many keys.
    pub fn limit(self, limit: u32) -> Self {
        Self { limit: Some(limit), ..self }
    }
}

struct Pages<T> {
    responses: Responses,
    /// What has not been fetched yet. Its limit is 0 at the end.
    rest: Scan,
    convert: fn(proto::Entry) -> T,
}

impl<T: 'static> Source for Pages<T> {
    type Item = T;

    async fn fetch(&mut self) -> Result<Option<Vec<T>>> {
        let Scan { range, limit } = &mut self.rest;
        if *limit == Some(0) {
            return Ok(None);
        }
        let resume = request::Body::Scan(proto::Scan { limit: limit.unwrap_or(0), ..range.clone() });
        let mut retry = Retry::new(None);
        let answer = timeout_at(self.responses.client.deadline(), self.responses.next(&resume, &mut retry)).await;
        let Body::Page(page) = answer.map_err(|_| retry.timeout(&self.responses.client.caller.pool))?? else {
            return Err(Error::unexpected());
        };
        *limit = limit.map(|limit| limit.saturating_sub(page.entries.len() as u32));
        match page.next {
            Some(next) if range.reverse => range.end = Some(next),
            Some(next) => range.start = next,
            None => *limit = Some(0),
        }
        Ok(Some(page.entries.into_iter().map(self.convert).collect()))
    }
}

impl Client {
    /// Streams keys with their values, in byte order. A key that holds a collection has no value. The timeout applies
    /// to each wait for a page.
    pub fn scan(&self, scan: Scan) -> Items<(Bytes, Option<Bytes>)> {
        self.pages(scan, |entry| (entry.key, entry.value))
    }

    /// Like [`scan`](Self::scan), without the values.
    pub fn scan_keys(&self, mut scan: Scan) -> Items<Bytes> {
        scan.range.keys_only = true;
        self.pages(scan, |entry| entry.key)
    }

    fn pages<T: 'static>(&self, mut rest: Scan, convert: fn(proto::Entry) -> T) -> Items<T> {
        rest.range.bucket = self.bucket_name();
        Items::new(Vec::new(), Pages { responses: Responses::new(self.clone()), rest, convert })
    }
}
