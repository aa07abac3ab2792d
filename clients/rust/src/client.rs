//! The `Client`: connecting, closing, and the settings that each handle has for itself.

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use tokio::time::{Instant, timeout_at};

use crate::caller::Caller;
use crate::pool::{Pool, Route};
use crate::proto::{self, Consistency, operation::Kind, request, response::Body};
use crate::time::{after, millis};
use crate::transport::Dialer;
use crate::url::Url;
use crate::{Error, Result};

/// The settings of [`Client::connect_with`].
#[derive(Clone, Debug)]
pub struct Options {
    timeout: Duration,
    session_idle: Duration,
    name: String,
}

impl Default for Options {
    fn default() -> Self {
        Self { timeout: Duration::from_secs(30), session_idle: Duration::from_secs(600), name: String::new() }
    }
}

impl Options {
    /// How long connecting and each call may take, with all attempts: 30 s by default.
    pub fn timeout(self, timeout: Duration) -> Self {
        Self { timeout, ..self }
    }

    /// How long the cluster remembers an idle client's writes: at least 1 s, and ten minutes by default.
    pub fn session_idle(self, session_idle: Duration) -> Self {
        Self { session_idle, ..self }
    }

    /// The name in `CLIENT LIST`. It may hold visible ASCII only.
    pub fn name(self, name: impl Into<String>) -> Self {
        Self { name: name.into(), ..self }
    }
}

/// How fresh a read must be.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum ReadLevel {
    /// The read sees every write that was acknowledged before it.
    #[default]
    Linearizable,
    /// The same while the nodes' clocks run at about the same rate, without a round trip to the followers.
    Lease,
    /// Any node that is fresh enough answers from its own copy.
    Stale {
        /// The read sees every write that was acknowledged this long before it.
        max_age: Duration,
        /// It also sees every write up to this revision.
        min_revision: u64,
    },
}

/// A handle to a cluster. Clones are cheap and share the connections, so give one to each task.
///
/// Writes take effect exactly once, even if the driver has to repeat them. Dropping the future of a call cancels it;
/// a write may then still take effect. Dropping the last clone, stream and lock closes the client in the background.
///
/// The client's own tasks run on the tokio runtime that connected it, which needs I/O and time enabled.
#[derive(Clone)]
pub struct Client {
    pub(crate) caller: Arc<Caller>,
    /// Empty for `default`.
    pub(crate) bucket: Arc<str>,
    pub(crate) timeout: Duration,
    pub(crate) consistency: Option<Consistency>,
}

impl Client {
    /// Connects to `envelopedb://user:password@host1:9001,host2/bucket`, where all but one host is optional, or with
    /// TLS to `envelopedbs://host?ca=FILE&cert=FILE&key=FILE`. It fails once every address has failed.
    pub async fn connect(url: &str) -> Result<Self> {
        Self::connect_with(url, Options::default()).await
    }

    /// Like [`connect`](Self::connect), with other settings.
    pub async fn connect_with(url: &str, options: Options) -> Result<Self> {
        let mut url = Url::parse(url)?;
        if options.session_idle < Duration::from_secs(1) {
            return Err(Error::invalid("a session's idle time must be at least 1 s"));
        }
        if !options.name.bytes().all(|byte| byte.is_ascii_graphic()) {
            return Err(Error::invalid("a client's name may hold visible ASCII only"));
        }
        let pool = Pool::new(Dialer::new(&mut url, options.name).await?, url.addresses);
        let caller = Arc::new(Caller::new(pool.clone(), millis(options.session_idle)));
        let client = Self { caller, bucket: url.bucket.into(), timeout: options.timeout, consistency: None };
        let opened = timeout_at(client.deadline(), pool.connection(Route::default())).await;
        if let Err(error) = opened.unwrap_or_else(|_| Err(Error::timeout(pool.outage().as_ref()))) {
            client.close().await;
            return Err(error);
        }
        Ok(client)
    }

    /// Closes the session and the connections of all clones, within about a second. Calls fail with
    /// [`Closed`](crate::Code::Closed) from then on, and locks count as lost.
    pub async fn close(&self) {
        let _ = self.caller.close().changed().await;
    }

    /// Returns a handle whose keys are in this bucket.
    #[must_use]
    pub fn bucket(&self, name: &str) -> Self {
        Self { bucket: name.into(), ..self.clone() }
    }

    /// Returns a handle whose calls have this timeout. Unlike `tokio::time::timeout`, it tells the node, and its
    /// error tells whether a write may have taken effect.
    #[must_use]
    pub fn with_timeout(&self, timeout: Duration) -> Self {
        Self { timeout, ..self.clone() }
    }

    /// Returns a handle that reads at this level. Transactions, locks and observers are always linearizable.
    #[must_use]
    pub fn with_read_level(&self, level: ReadLevel) -> Self {
        let of = |level: proto::ReadLevel, max_age_ms, min_revision| {
            Some(Consistency { level: level.into(), max_age_ms, min_revision })
        };
        let consistency = match level {
            ReadLevel::Linearizable => None,
            ReadLevel::Lease => of(proto::ReadLevel::Lease, 0, 0),
            ReadLevel::Stale { max_age, min_revision } => {
                of(proto::ReadLevel::Stale, millis(max_age).max(1), min_revision)
            }
        };
        Self { consistency, ..self.clone() }
    }

    pub(crate) fn deadline(&self) -> Instant {
        after(Instant::now(), self.timeout)
    }

    /// A linearizable handle whose next call ends at the deadline.
    pub(crate) fn until(&self, deadline: Instant) -> Self {
        Self { timeout: deadline.saturating_duration_since(Instant::now()), consistency: None, ..self.clone() }
    }

    pub(crate) fn bucket_name(&self) -> String {
        String::from(&*self.bucket)
    }

    pub(crate) fn call<T>(&self, body: request::Body, read: fn(Body) -> Option<T>) -> impl Future<Output = Result<T>> {
        self.caller.call(body, self.consistency, self.deadline(), read)
    }

    pub(crate) fn operation(&self, key: Bytes, kind: Kind) -> proto::Operation {
        proto::Operation { bucket: self.bucket_name(), key, kind: Some(kind) }
    }

    pub(crate) fn operate(&self, key: Bytes, kind: Kind) -> impl Future<Output = Result<proto::Result>> {
        self.call(request::Body::Operation(self.operation(key, kind)), as_result)
    }
}

pub(crate) fn as_result(body: Body) -> Option<proto::Result> {
    if let Body::Result(result) = body { Some(result) } else { None }
}

impl fmt::Debug for Client {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Client").field("bucket", &self.bucket).field("timeout", &self.timeout).finish_non_exhaustive()
    }
}
