//! Leader election: a lock whose label is the leader's value.

use bytes::Bytes;

use crate::lock::LABEL_OFFSET;
use crate::stream::Source;
use crate::{Client, Code, Entry, Items, Lock, LockOptions, ReadLevel, Result, owned};

fn label(record: &Bytes) -> Bytes {
    record.slice(LABEL_OFFSET.min(record.len())..)
}

fn revision(read: &Option<Entry>) -> u64 {
    read.as_ref().map_or(0, |entry| entry.revision)
}

struct Observer {
    client: Client,
    name: Bytes,
    /// The last read of the key; `None` before the first.
    seen: Option<Option<Entry>>,
}

impl Source for Observer {
    type Item = Option<Bytes>;

    async fn fetch(&mut self) -> Result<Option<Vec<Option<Bytes>>>> {
        let read = match &self.seen {
            None => self.client.entry(&self.name).await?,
            Some(seen) => match self.client.await_change(&self.name, revision(seen), Bytes::new()).await {
                Err(error) if error.code() == Code::Timeout => return Ok(Some(Vec::new())),
                read => read?,
            },
        };
        let record = read.as_ref().map(|entry| entry.value.clone());
        // A renewal changes only the revision.
        let is_known = self.seen.replace(read).is_some_and(|seen| seen.map(|entry| entry.value) == record);
        Ok(Some(if is_known { Vec::new() } else { vec![record.as_ref().map(label)] }))
    }
}

impl Client {
    /// Waits until it leads the election at this key, with this value. [`Lock::release`] resigns.
    pub async fn campaign(
        &self,
        name: impl AsRef<[u8]>,
        value: impl AsRef<[u8]>,
        options: LockOptions,
    ) -> Result<Lock> {
        self.lock(name, options.label(value)).await
    }

    /// Returns the value of the election's leader, if it has one.
    pub async fn leader(&self, name: impl AsRef<[u8]>) -> Result<Option<Bytes>> {
        Ok(self.get(name).await?.as_ref().map(label))
    }

    /// Streams the value of the election's leader: first the current one, then each change. It may skip a leader that
    /// is soon replaced. The timeout applies to the first item only.
    pub fn observe(&self, name: impl AsRef<[u8]>) -> Items<Option<Bytes>> {
        let client = self.with_read_level(ReadLevel::Linearizable);
        Items::new(Vec::new(), Observer { client, name: owned(name), seen: None })
    }
}
