//! Feeds of changes, which go on from their last position after a failure.

use std::pin::Pin;
use std::task::{Context, Poll, ready};

use bytes::Bytes;
use futures_core::Stream;
use tokio::time::timeout_at;

use crate::caller::Retry;
use crate::proto::{self, ChangeType, request, response::Body};
use crate::stream::{Responses, Source};
use crate::{Client, Code, Error, Items, Result, owned};

/// A change of a key. If a key changes again before it is reported, only its last change is.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Change {
    /// What happened.
    pub kind: ChangeKind,
    /// The key.
    pub key: Bytes,
    /// The revision of the change.
    pub revision: u64,
    /// A feed from here misses no later change, but may repeat this one and some before it.
    pub position: String,
}

/// What a [`Change`] did.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum ChangeKind {
    /// The key has this value now.
    Put(Bytes),
    /// The key holds a changed collection of this type, such as `hash`. Read it with commands.
    Collection(String),
    /// The key was deleted or has expired.
    Delete,
    /// The whole bucket was emptied.
    Drop,
}

/// A [`Stream`] of changes. It only ends after an error, and dropping it cancels it.
#[derive(Debug)]
#[must_use = "a stream does nothing unless it is polled"]
pub struct Feed {
    events: Items<Event>,
    position: String,
}

enum Event {
    Changed(Change),
    /// The position has moved without a change.
    Moved(String),
}

impl Feed {
    /// The position from which [`Client::feed_from`] misses nothing that this feed has not returned yet.
    pub fn position(&self) -> &str {
        &self.position
    }

    /// Waits for the next change, like `TryStreamExt::try_next`. Cancelling this call loses no change.
    pub async fn try_next(&mut self) -> Result<Option<Change>> {
        std::future::poll_fn(|context| Pin::new(&mut *self).poll_next(context)).await.transpose()
    }
}

impl Stream for Feed {
    type Item = Result<Change>;

    fn poll_next(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Option<Result<Change>>> {
        loop {
            match ready!(Pin::new(&mut self.events).poll_next(context)?) {
                Some(Event::Moved(position)) => self.position = position,
                Some(Event::Changed(change)) => {
                    self.position.clone_from(&change.position);
                    return Poll::Ready(Some(Ok(change)));
                }
                None => return Poll::Ready(None),
            }
        }
    }
}

struct Follower {
    responses: Responses,
    /// Its position is that of the last response.
    feed: proto::Feed,
}

impl Follower {
    async fn events(&mut self, retry: &mut Retry) -> Result<Vec<Event>> {
        let resume = request::Body::Feed(self.feed.clone());
        let body = match self.responses.next(&resume, retry).await {
            Err(expired) if expired.code() == Code::FeedExpired => self.try_others(&resume).await?.ok_or(expired)?,
            body => body?,
        };
        let Body::Changes(proto::Changes { changes, position }) = body else { return Err(Error::unexpected()) };
        let previous = std::mem::replace(&mut self.feed.position, position);
        if changes.is_empty() {
            return Ok(vec![Event::Moved(self.feed.position.clone())]);
        }
        let last = changes.len() - 1;
        let events = changes.into_iter().enumerate().map(|(index, change)| {
            let kind = match change.r#type() {
                ChangeType::Put if !change.collection.is_empty() => ChangeKind::Collection(change.collection),
                ChangeType::Put => ChangeKind::Put(change.value),
                ChangeType::Delete => ChangeKind::Delete,
                ChangeType::Drop => ChangeKind::Drop,
                ChangeType::Unspecified => return Err(Error::unexpected()),
            };
            let position = if index == last { &self.feed.position } else { &previous }.clone();
            Ok(Event::Changed(Change { kind, key: change.key, revision: change.revision, position }))
        });
        events.collect()
    }

    /// A node that has restarted has no older changes, but another may still have them.
    async fn try_others(&mut self, resume: &request::Body) -> Result<Option<Body>> {
        let (pool, expired) = (self.responses.client.caller.pool.clone(), self.responses.node);
        for node in pool.nodes().into_iter().filter(|&node| node != expired) {
            if let Ok(connection) = pool.connection_to(node).await
                && let Ok(body) = self.responses.attempt(Some(connection), resume).await
            {
                return Ok(Some(body));
            }
        }
        pool.check_open().map(|()| None)
    }
}

impl Source for Follower {
    type Item = Event;

    async fn fetch(&mut self) -> Result<Option<Vec<Event>>> {
        self.events(&mut Retry::new(None)).await.map(Some)
    }
}

impl Client {
    /// Streams the changes of the keys that begin with the prefix, from now on. The timeout applies to this call. The
    /// feed itself outlasts any failure of the cluster.
    pub async fn feed(&self, prefix: impl AsRef<[u8]>) -> Result<Feed> {
        self.feed_from(prefix, "").await
    }

    /// Like [`feed`](Self::feed), from the position of an earlier change or feed.
    pub async fn feed_from(&self, prefix: impl AsRef<[u8]>, position: &str) -> Result<Feed> {
        let feed = proto::Feed { bucket: self.bucket_name(), prefix: owned(prefix), position: position.into() };
        let (mut follower, mut retry) = (Follower { responses: Responses::new(self.clone()), feed }, Retry::new(None));
        let first = timeout_at(self.deadline(), follower.events(&mut retry)).await;
        let first = first.map_err(|_| retry.timeout(&self.caller.pool))??;
        let position = if position.is_empty() { follower.feed.position.clone() } else { position.into() };
        Ok(Feed { events: Items::new(first, follower), position })
    }
}
