//! Locks with fencing tokens. A lock is a key with an expiry, which a task renews while the `Lock` exists.

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use tokio::sync::watch;
use tokio::time::{Instant, sleep, sleep_until, timeout_at};

use crate::batch::equals;
use crate::client::as_result;
use crate::keys::as_entry;
use crate::proto::{self, guard::Operand, operation::Kind, put, request};
use crate::time::{Backoff, after, ttl_millis};
use crate::{Client, Code, Condition, Entry, Error, ReadLevel, Result, owned, random};

/// A lock's value is 32 hexadecimal digits and a space, and then its label.
pub(crate) const LABEL_OFFSET: usize = 33;
/// A node answers `AwaitChange` after this time even without a change.
const AWAIT_MAX: Duration = Duration::from_secs(10);

/// The settings of a lock or a campaign.
#[derive(Clone, Debug)]
#[must_use]
pub struct LockOptions {
    ttl: Duration,
    wait: Duration,
    label: Bytes,
}

impl Default for LockOptions {
    fn default() -> Self {
        Self { ttl: Duration::from_secs(10), wait: Duration::MAX, label: Bytes::new() }
    }
}

impl LockOptions {
    /// How long the lock outlives a holder that has died: 10 s by default.
    pub fn ttl(self, ttl: Duration) -> Self {
        Self { ttl, ..self }
    }

    /// Gives up with [`Code::Timeout`] after this time. By default there is no limit on waiting for another holder.
    pub fn wait(self, wait: Duration) -> Self {
        Self { wait, ..self }
    }

    /// Tells others who the holder is: [`Client::leader`] returns it.
    pub fn label(self, label: impl AsRef<[u8]>) -> Self {
        Self { label: owned(label), ..self }
    }
}

/// A lock that was acquired. It can be lost at any time, so fence what it protects: with
/// [`Client::fenced_transaction`], or in other systems with its [`token`](Self::token).
///
/// Dropping it releases it in the background. If the client or the runtime ends first, the lock expires instead.
#[must_use = "dropping a lock releases it"]
pub struct Lock {
    record: Arc<Record>,
    token: u64,
}

/// One attempt's claim to a lock's key.
struct Record {
    client: Client,
    name: Bytes,
    value: Bytes,
    ttl: Duration,
    state: watch::Sender<State>,
}

#[derive(Clone, Copy, PartialEq)]
enum State {
    HeldUntil(Instant),
    /// The key may have this record's value, but the holder must not rely on it.
    Unsure,
    /// The key does not have this record's value, so there is nothing to release.
    Gone,
}

impl State {
    fn is_held(&self) -> bool {
        matches!(*self, Self::HeldUntil(end) if Instant::now() < end)
    }
}

impl Record {
    async fn put(&self, condition: Condition<'_>, deadline: Instant) -> Result<Option<u64>> {
        self.client.until(deadline).put_if(&self.name, &self.value, condition, Some(self.ttl)).await
    }

    async fn put_in_turn(&self, ticket: Bytes, deadline: Instant) -> Result<proto::Result> {
        let (value, condition) = (self.value.clone(), Some(put::Condition::IfExists(false)));
        let put = proto::Put { value, ttl_ms: ttl_millis(self.ttl)?, condition, ticket: Some(ticket) };
        self.client.until(deadline).operate(self.name.clone(), Kind::Put(put)).await
    }

    /// The last tenth of the time to live allows for clocks that run at different rates.
    fn valid_until(&self, began: Instant) -> Instant {
        after(began, self.ttl / 10 * 9)
    }

    fn guard(&self) -> proto::Guard {
        equals(self.client.bucket_name(), self.name.clone(), Operand::Value(self.value.clone()))
    }

    fn set(&self, state: State) {
        self.state.send_replace(state);
    }

    fn give_up(&self) {
        self.state.send_if_modified(|state| {
            let was_held = matches!(state, State::HeldUntil(_));
            if was_held {
                *state = State::Unsure;
            }
            was_held
        });
    }

    /// Renews the lock until it is lost. `began` is when the last successful `Put` began.
    async fn renew(&self, mut began: Instant) {
        loop {
            sleep_until(after(began, self.ttl / 3)).await;
            let (end, mut backoff) = (self.valid_until(began), Backoff::RETRY);
            loop {
                began = Instant::now();
                match self.put(Condition::Value(&self.value), end).await {
                    Ok(Some(_)) => break,
                    Ok(None) => return self.set(State::Gone),
                    Err(error) if error.code() == Code::Closed || Instant::now() >= end => return,
                    Err(_) => sleep(backoff.pause()).await,
                }
            }
            // An answer that comes too late must not revive a lock that was reported as lost.
            self.state.send_if_modified(|state| {
                let is_held = state.is_held();
                if is_held {
                    *state = State::HeldUntil(self.valid_until(began));
                }
                is_held
            });
        }
    }

    async fn lost(&self) {
        let mut receiver = self.state.subscribe();
        loop {
            let state = *receiver.borrow_and_update();
            match state {
                State::HeldUntil(end) if state.is_held() => drop(timeout_at(end, receiver.changed()).await),
                _ => return,
            }
        }
    }

    async fn release(&self) -> Result<()> {
        self.give_up();
        if *self.state.borrow() != State::Gone {
            let success = vec![self.client.operation(self.name.clone(), Kind::Delete(proto::Delete {}))];
            self.client.commit(proto::Transaction { guards: vec![self.guard()], success, failure: Vec::new() }).await?;
            self.set(State::Gone);
        }
        Ok(())
    }
}

/// Marks the lock as lost when its renewals end, also if closing the client aborts them.
struct Renewals(Arc<Record>);

impl Drop for Renewals {
    fn drop(&mut self) {
        self.0.give_up();
    }
}

impl Lock {
    /// The fencing token. Each later holder of this lock has a higher one.
    pub fn token(&self) -> u64 {
        self.token
    }

    /// Whether the lock is still held, by the local clock and without a request. A lost lock stays lost.
    pub fn is_held(&self) -> bool {
        self.record.state.borrow().is_held()
    }

    /// Waits until the lock is lost or released.
    pub async fn lost(&self) {
        self.record.lost().await;
    }

    /// Releases the lock, or resigns from an election. It does nothing to a lock that another holds by now.
    pub async fn release(&self) -> Result<()> {
        self.record.release().await
    }

    /// Makes the transaction depend on this lock. If it fails, its first result is the one for `confirm`.
    pub(crate) fn fence(&self, transaction: &mut proto::Transaction) -> Result<()> {
        transaction.guards.push(self.record.guard());
        transaction.failure.push(self.record.client.operation(self.record.name.clone(), Kind::Get(proto::Get {})));
        if self.is_held() { Ok(()) } else { Err(lock_lost()) }
    }

    /// Fails unless this read of the lock's key shows that it is still held.
    pub(crate) fn confirm(&self, read: &proto::Result) -> Result<()> {
        if read.ok && read.value == self.record.value {
            return Ok(());
        }
        self.record.set(State::Gone);
        Err(lock_lost())
    }
}

fn lock_lost() -> Error {
    Error::new(Code::LockLost, "the lock that fences the transaction is no longer held")
}

impl Drop for Lock {
    fn drop(&mut self) {
        self.record.give_up();
        if *self.record.state.borrow() != State::Gone {
            let record = self.record.clone();
            self.record.client.caller.pool.spawn(async move { drop(record.release().await) });
        }
    }
}

impl fmt::Debug for Lock {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Lock").field("name", &self.record.name).field("token", &self.token).finish_non_exhaustive()
    }
}

impl Client {
    /// Waits for its turn at the lock at this key. The client's timeout applies to each request, and
    /// [`LockOptions::wait`] to the whole call.
    pub async fn lock(&self, name: impl AsRef<[u8]>, options: LockOptions) -> Result<Lock> {
        let (name, end) = (owned(name), after(Instant::now(), options.wait));
        let client = self.with_read_level(ReadLevel::Linearizable);
        let mut ticket = Bytes::new();
        loop {
            if let Some(lock) = client.acquire(&name, &options, &mut ticket, end.min(client.deadline())).await? {
                return Ok(lock);
            }
            let vacancy = async {
                // No key has this revision, so a node that keeps no queue answers at once.
                let mut revision = u64::MAX;
                while let Some(entry) = client.await_change(&name, revision, ticket.clone()).await? {
                    revision = entry.revision;
                }
                Ok::<_, Error>(())
            };
            let late = |_| Error::new(Code::Timeout, "the call timed out: another holds the lock");
            timeout_at(end, vacancy).await.map_err(late)??;
        }
    }

    /// Acquires the lock at this key, or returns `None` if another holds it or waits for it.
    pub async fn try_lock(&self, name: impl AsRef<[u8]>, options: LockOptions) -> Result<Option<Lock>> {
        self.acquire(&owned(name), &options, &mut Bytes::new(), self.deadline()).await
    }

    /// Tries once. If it is refused, it stores the ticket to wait with, which is empty at first.
    async fn acquire(
        &self,
        name: &Bytes,
        options: &LockOptions,
        ticket: &mut Bytes,
        deadline: Instant,
    ) -> Result<Option<Lock>> {
        let ttl = Duration::from_millis(ttl_millis(options.ttl)?);
        let value = [format!("{:032x} ", random()).as_bytes(), &options.label].concat().into();
        let state = watch::Sender::new(State::Unsure);
        let record = Arc::new(Record { client: self.clone(), name: name.clone(), value, ttl, state });
        // It exists before the first request, so that a call that fails or is cancelled releases what it may hold.
        let mut lock = Lock { record: record.clone(), token: 0 };
        let mut began = Instant::now();
        let mut token = record.put_in_turn(ticket.clone(), deadline).await.map(|result| {
            *ticket = result.value;
            result.ok.then_some(result.revision)
        });
        while matches!(token, Ok(Some(_))) && began.elapsed() > ttl / 3 {
            began = Instant::now();
            if record.put(Condition::Value(&record.value), deadline).await?.is_none() {
                token = Ok(None);
            }
        }
        let Ok(Some(token)) = token else {
            if !token.as_ref().is_err_and(Error::may_have_applied) {
                record.set(State::Gone);
            }
            return token.map(|_| None);
        };
        lock.token = token;
        record.set(State::HeldUntil(record.valid_until(began)));
        let renewals = Renewals(record);
        self.caller.pool.spawn(async move {
            let record = &renewals.0;
            tokio::select! {
                biased;
                () = record.lost() => {}
                () = record.renew(began) => {}
            }
            drop(renewals);
        });
        Ok(Some(lock))
    }

    /// Reads the key once it no longer has this revision, or after some time all the same. With a ticket, the key
    /// counts as missing only at that ticket's turn.
    pub(crate) async fn await_change(&self, key: &Bytes, revision: u64, ticket: Bytes) -> Result<Option<Entry>> {
        let wait = proto::AwaitChange { bucket: self.bucket_name(), key: key.clone(), revision, ticket };
        let deadline = self.deadline() + AWAIT_MAX;
        self.caller.call(request::Body::AwaitChange(wait), None, deadline, as_result).await.map(as_entry)
    }
}
