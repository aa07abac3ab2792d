//! What scans, feeds and observers share: a stream of responses that restarts after a failure, and `Items`, which
//! turns batches into a `Stream`.

use std::fmt;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};

use futures_core::{FusedStream, Stream};
use tokio::sync::mpsc;

use crate::caller::Retry;
use crate::connection::{Connection, InFlight, Waiter};
use crate::proto::{Request, request, response::Body};
use crate::{Client, Code, Error, Result};

/// The responses to a `Scan`, a `Feed` or a `Subscribe`.
pub(crate) struct Responses {
    pub client: Client,
    /// The node that serves the stream, or was the last to.
    pub node: u32,
    running: Option<(InFlight, mpsc::UnboundedReceiver<Result<Body>>)>,
}

impl Responses {
    pub fn new(client: Client) -> Self {
        Self { client, node: 0, running: None }
    }

    /// Waits for the next response, which counts the previous one as consumed. If no stream runs or it fails, this
    /// starts one with `resume`.
    pub async fn next(&mut self, resume: &request::Body, retry: &mut Retry) -> Result<Body> {
        loop {
            let connection = match &self.running {
                Some(_) => None,
                None => Some(retry.connection(&self.client.caller.pool).await?),
            };
            match self.attempt(connection, resume).await {
                Err(error) if error.code() == Code::FeedExpired => return Err(error),
                Err(error) => retry.on_error(self.node, error).await?,
                body => return body,
            }
        }
    }

    /// Waits for one response: of a new stream on this connection, or else of the running one.
    pub async fn attempt(&mut self, connection: Option<Arc<Connection>>, resume: &request::Body) -> Result<Body> {
        if let Some(connection) = connection {
            self.node = connection.node;
            let (consistency, body) = (self.client.consistency, Some(resume.clone()));
            let mut request = Request { consistency, body, ..Request::default() };
            let (sender, receiver) = mpsc::unbounded_channel();
            self.running = Some((connection.send(&mut request, Waiter::Stream(sender)).await?, receiver));
        } else if let Some((in_flight, _)) = &self.running {
            in_flight.credit();
        }
        let (in_flight, mut receiver) = self.running.take().ok_or_else(Error::closed)?;
        match receiver.recv().await.ok_or_else(Error::closed)?? {
            Body::Error(error) => Err(error.into()),
            body => {
                self.running = Some((in_flight, receiver));
                Ok(body)
            }
        }
    }
}

/// Produces the items of an `Items` in batches.
pub(crate) trait Source: Send + 'static {
    type Item;

    /// Returns `None` at the end.
    fn fetch(&mut self) -> impl Future<Output = Result<Option<Vec<Self::Item>>>> + Send;
}

/// A batch, and the future that owns the source and fetches the next one.
struct Batch<T>(Vec<T>, Fetch<T>);

type Fetch<T> = Pin<Box<dyn Future<Output = Result<Option<Batch<T>>>> + Send>>;

fn fetch<S: Source>(mut source: S) -> Fetch<S::Item> {
    Box::pin(async move { Ok(source.fetch().await?.map(|items| Batch(items, fetch(source)))) })
}

/// The [`Stream`] of a scan, a subscription or an observer. It ends after an error, and dropping it cancels it.
#[must_use = "a stream does nothing unless it is polled"]
pub struct Items<T> {
    ready: std::vec::IntoIter<T>,
    /// `None` after the end.
    fetch: Option<Fetch<T>>,
}

impl<T> Items<T> {
    pub(crate) fn new(ready: Vec<T>, source: impl Source<Item = T>) -> Self {
        Self { ready: ready.into_iter(), fetch: Some(fetch(source)) }
    }

    /// Returns the next item, like `TryStreamExt::try_next`. Cancelling this call loses no item.
    pub async fn try_next(&mut self) -> Result<Option<T>> {
        std::future::poll_fn(|context| Pin::new(&mut *self).poll_next(context)).await.transpose()
    }
}

impl<T> Unpin for Items<T> {}

impl<T> Stream for Items<T> {
    type Item = Result<T>;

    fn poll_next(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Option<Result<T>>> {
        loop {
            if let Some(item) = self.ready.next() {
                return Poll::Ready(Some(Ok(item)));
            }
            let Some(fetch) = &mut self.fetch else { return Poll::Ready(None) };
            let fetched = ready!(fetch.as_mut().poll(context));
            self.fetch = None;
            if let Some(Batch(items, fetch)) = fetched? {
                (self.ready, self.fetch) = (items.into_iter(), Some(fetch));
            }
        }
    }
}

impl<T> FusedStream for Items<T> {
    fn is_terminated(&self) -> bool {
        self.fetch.is_none()
    }
}

impl<T> fmt::Debug for Items<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Items").finish_non_exhaustive()
    }
}
