//! Optimistic transactions: a callback reads and buffers writes, and runs again if a key that it read has changed.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use bytes::Bytes;
use tokio::time::{Instant, sleep_until};

use crate::batch::equals;
use crate::keys::put;
use crate::proto::{self, guard::Operand, operation::Kind};
use crate::time::Backoff;
use crate::{Client, Code, Entry, Error, Lock, Result, locked, owned};

/// One run of a transaction's callback. Reads see its earlier reads and writes, but are not a snapshot.
///
/// Writes after the callback has returned are ignored.
#[derive(Clone, Debug)]
pub struct Transaction {
    client: Client,
    deadline: Instant,
    log: Arc<Mutex<Log>>,
}

/// A bucket and a key.
type Place = (String, Bytes);

#[derive(Debug, Default)]
struct Log {
    reads: BTreeMap<Place, Option<Entry>>,
    /// Each is a `Put` or a `Delete`.
    writes: BTreeMap<Place, Kind>,
    /// A key's edits follow its write.
    edits: BTreeMap<Place, Vec<proto::Edit>>,
    /// One for each read of a collection.
    guards: Vec<proto::Guard>,
}

const READ_AFTER_WRITE: &str = "a transaction cannot read a collection that it has written: read it first";

impl Log {
    fn value(&self, place: &Place) -> Option<Option<Bytes>> {
        match self.writes.get(place) {
            Some(Kind::Put(put)) => Some(Some(put.value.clone())),
            Some(_) => Some(None),
            None => self.reads.get(place).map(|read| read.as_ref().map(|entry| entry.value.clone())),
        }
    }
}

impl Transaction {
    /// Returns a handle to the same transaction whose keys are in this bucket.
    #[must_use]
    pub fn bucket(&self, name: &str) -> Self {
        Self { client: self.client.bucket(name), ..self.clone() }
    }

    /// Returns the key's value. The transaction only commits if it is still the same.
    pub async fn get(&self, key: impl AsRef<[u8]>) -> Result<Option<Bytes>> {
        let place = self.place(key);
        if locked(&self.log).edits.contains_key(&place) {
            return Err(Error::invalid(READ_AFTER_WRITE));
        }
        if let Some(value) = locked(&self.log).value(&place) {
            return Ok(value);
        }
        let entry = self.reader().entry(&place.1).await?;
        // Of two concurrent reads of a key, both return what the first has found.
        let mut log = locked(&self.log);
        Ok(log.reads.entry(place).or_insert(entry).as_ref().map(|entry| entry.value.clone()))
    }

    /// Sets the key at the commit, without an expiry.
    pub fn put(&self, key: impl AsRef<[u8]>, value: impl AsRef<[u8]>) {
        self.write(self.place(key), Kind::Put(proto::Put { value: owned(value), ..Default::default() }));
    }

    /// Sets the key at the commit, to expire after `ttl`. It fails if that is 0.
    pub fn put_with_ttl(&self, key: impl AsRef<[u8]>, value: impl AsRef<[u8]>, ttl: Duration) -> Result<()> {
        self.write(self.place(key), put(owned(value), Some(ttl), None)?);
        Ok(())
    }

    /// Deletes the key at the commit.
    pub fn delete(&self, key: impl AsRef<[u8]>) {
        self.write(self.place(key), Kind::Delete(proto::Delete {}));
    }

    fn write(&self, place: Place, kind: Kind) {
        let mut log = locked(&self.log);
        log.edits.remove(&place);
        log.writes.insert(place, kind);
    }

    pub(crate) fn edit(&self, key: &[u8], edit: proto::Edit) {
        locked(&self.log).edits.entry(self.place(key)).or_default().push(edit);
    }

    /// Makes the commit depend on a collection's revision, and returns whether the key exists.
    pub(crate) async fn guard(&self, key: &[u8]) -> Result<bool> {
        let place = self.place(key);
        let is_written = {
            let log = locked(&self.log);
            log.writes.contains_key(&place) || log.edits.contains_key(&place)
        };
        if is_written {
            return Err(Error::invalid(READ_AFTER_WRITE));
        }
        let result = self.reader().operate(owned(key), Kind::Revision(proto::Revision {})).await?;
        let guard = equals(place.0, place.1, Operand::Revision(result.revision));
        locked(&self.log).guards.push(proto::Guard { until_ms: result.number.unsigned_abs(), ..guard });
        Ok(result.ok)
    }

    pub(crate) fn reader(&self) -> Client {
        self.client.until(self.deadline)
    }

    /// The default bucket has two names, which must not make two places.
    fn place(&self, key: impl AsRef<[u8]>) -> Place {
        (if &*self.client.bucket == "default" { String::new() } else { self.client.bucket_name() }, owned(key))
    }

    /// Returns whether the reads still hold, in which case the writes have taken effect.
    async fn commit(&self, Log { reads, writes, edits, guards }: Log, fence: Option<&Lock>) -> Result<bool> {
        if writes.is_empty() && edits.is_empty() && reads.len() + guards.len() < 2 && fence.is_none() {
            return Ok(true);
        }
        let mut transaction = proto::Transaction { guards, ..Default::default() };
        for ((bucket, key), entry) in reads {
            transaction.guards.push(equals(bucket, key, Operand::Revision(entry.map_or(0, |entry| entry.revision))));
        }
        for ((bucket, key), kind) in writes {
            transaction.success.push(proto::Operation { bucket, key, kind: Some(kind) });
        }
        for ((bucket, key), edits) in edits {
            let operation =
                |edit| proto::Operation { bucket: bucket.clone(), key: key.clone(), kind: Some(Kind::Edit(edit)) };
            transaction.success.extend(edits.into_iter().map(operation));
        }
        if let Some(lock) = fence {
            lock.fence(&mut transaction)?;
        }
        let result = self.client.until(self.deadline).commit(transaction).await?;
        if let Some(lock) = fence.filter(|_| !result.succeeded) {
            lock.confirm(result.results.first().ok_or_else(Error::unexpected)?)?;
        }
        Ok(result.succeeded)
    }
}

impl Client {
    /// Runs the callback and commits its writes atomically. After a conflict it runs the callback again, until the
    /// timeout, so the callback should have no other effects. If the callback fails, nothing is written.
    pub async fn transaction<T, E, F>(&self, callback: impl FnMut(Transaction) -> F) -> Result<T, E>
    where
        F: Future<Output = Result<T, E>>,
        E: From<Error>,
    {
        self.transact(None, callback).await
    }

    /// Like [`transaction`](Self::transaction), but it only commits while the lock is held, as the cluster sees it.
    /// Otherwise it fails with [`Code::LockLost`].
    pub async fn fenced_transaction<T, E, F>(&self, lock: &Lock, callback: impl FnMut(Transaction) -> F) -> Result<T, E>
    where
        F: Future<Output = Result<T, E>>,
        E: From<Error>,
    {
        self.transact(Some(lock), callback).await
    }

    async fn transact<T, E, F>(&self, fence: Option<&Lock>, mut callback: impl FnMut(Transaction) -> F) -> Result<T, E>
    where
        F: Future<Output = Result<T, E>>,
        E: From<Error>,
    {
        self.caller.pool.check_open()?;
        let (deadline, mut backoff) = (self.deadline(), Backoff::CONFLICT);
        loop {
            let run = Transaction { client: self.clone(), deadline, log: Arc::default() };
            let outcome = callback(run.clone()).await;
            let mut log = std::mem::take(&mut *locked(&run.log));
            // A callback may have failed only because its reads did not fit together, so they are checked too.
            if outcome.is_err() {
                log.writes.clear();
                log.edits.clear();
            }
            if run.commit(log, fence.filter(|_| outcome.is_ok())).await? {
                return outcome;
            }
            drop(outcome);
            sleep_until(deadline.min(Instant::now() + backoff.pause())).await;
            if Instant::now() >= deadline {
                return Err(Error::new(Code::Timeout, "the transaction timed out: its keys kept changing").into());
            }
        }
    }
}
