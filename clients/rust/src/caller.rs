//! Repeats a call until it is answered or its time is up, so that a write takes effect once.

use std::sync::Arc;
use std::time::Duration;

use tokio::sync::{oneshot, watch};
use tokio::time::{Instant, sleep, timeout, timeout_at};

use crate::connection::{Connection, Waiter};
use crate::pool::{Pool, Route};
use crate::proto::{self, Consistency, Request, operation::Kind, request, response::Body};
use crate::routing::slot_of;
use crate::session::{Lane, Session};
use crate::time::{Backoff, millis};
use crate::{Code, Error, Result};

const CLOSE_WAIT: Duration = Duration::from_secs(1);

/// What all clones of a client share. Dropping it closes the client in the background.
pub struct Caller {
    pub pool: Arc<Pool>,
    session: Session,
    session_idle_ms: u32,
    /// Set by the first `close`. The channel closes when its task is done.
    closing: std::sync::OnceLock<watch::Receiver<()>>,
}

/// What the earlier attempts at a call or stream have left behind.
pub struct Retry {
    route: Route,
    backoff: Backoff,
    last: Option<Error>,
    /// An attempt is unanswered, or was answered with `may_have_applied`.
    in_doubt: bool,
    /// When the wait of a blocking command ends, once it was sent.
    wait_end: Option<Instant>,
}

impl Retry {
    pub fn new(slot: Option<u16>) -> Self {
        Self {
            route: Route { slot, avoid: None },
            backoff: Backoff::RETRY,
            last: None,
            in_doubt: false,
            wait_end: None,
        }
    }

    /// Returns the connection for the next attempt.
    pub async fn connection(&self, pool: &Arc<Pool>) -> Result<Arc<Connection>> {
        pool.connection(self.route).await
    }

    /// Pauses before the next attempt, or returns the error if there is to be none.
    pub async fn on_error(&mut self, node: u32, error: Error) -> Result<()> {
        if !error.retryable {
            return Err(error);
        }
        (self.route.avoid, self.last) = (Some(node), Some(error));
        sleep(self.backoff.pause()).await;
        Ok(())
    }

    pub fn timeout(&self, pool: &Pool) -> Error {
        Error::timeout(pool.outage().as_ref().or(self.last.as_ref()))
    }
}

impl Caller {
    pub fn new(pool: Arc<Pool>, session_idle_ms: u32) -> Self {
        Self { pool, session: Session::default(), session_idle_ms, closing: std::sync::OnceLock::new() }
    }

    /// Returns the answer as `read` converts it, which returns `None` for one of the wrong kind.
    pub async fn call<T>(
        &self,
        body: request::Body,
        consistency: Option<Consistency>,
        deadline: Instant,
        read: fn(Body) -> Option<T>,
    ) -> Result<T> {
        let lane = can_write(&body).then(|| self.session.take_lane());
        self.call_in(lane, body, consistency, deadline, read).await
    }

    /// Without a lane, the request must not write.
    pub async fn call_in<T>(
        &self,
        mut lane: Option<Lane<'_>>,
        body: request::Body,
        consistency: Option<Consistency>,
        deadline: Instant,
        read: fn(Body) -> Option<T>,
    ) -> Result<T> {
        let mut retry = Retry::new(slot_of(&body));
        let mut request = Request { consistency, body: Some(body), ..Request::default() };
        let attempts = async {
            loop {
                match (self.repeat(&mut request, lane.as_mut(), &mut retry, deadline).await, &lane) {
                    (Err(error), Some(lane)) if error.code() == Code::NoSession && !error.may_have_applied => {
                        // Boxed, because this rare path would double the size of every call's future.
                        Box::pin(async { lane.replace_session(self.open_session(deadline)).await }).await?;
                    }
                    (result, _) => return result,
                }
            }
        };
        let mut error = match timeout_at(deadline, attempts).await {
            Ok(Ok(body)) => match read(body) {
                Some(answer) => return Ok(answer),
                None => {
                    retry.in_doubt = true;
                    Error::unexpected()
                }
            },
            Ok(Err(error)) => error,
            Err(_) => retry.timeout(&self.pool),
        };
        error.may_have_applied = lane.is_some() && retry.in_doubt;
        Err(error)
    }

    async fn repeat(
        &self,
        request: &mut Request,
        mut lane: Option<&mut Lane<'_>>,
        retry: &mut Retry,
        deadline: Instant,
    ) -> Result<Body> {
        loop {
            let connection = retry.connection(&self.pool).await?;
            request.timeout_ms = millis(deadline.saturating_duration_since(Instant::now()));
            if request.timeout_ms == 0 {
                return Err(retry.timeout(&self.pool));
            }
            shorten_wait(request, &mut retry.wait_end);
            let (node, repeated) = (connection.node, retry.in_doubt);
            request.once = lane.as_mut().map(|lane| lane.attempt(repeated));
            let (sender, receiver) = oneshot::channel();
            let error = match connection.send(request, Waiter::Call(sender)).await {
                Err(unsent) => unsent,
                Ok(in_flight) => {
                    retry.in_doubt = true;
                    match in_flight.answer(receiver).await {
                        Ok(Body::Error(refusal)) => {
                            let mut error = Error::from(refusal);
                            error.retryable &= error.code() != Code::NoSession;
                            // A final answer speaks for the earlier attempts too.
                            retry.in_doubt = error.may_have_applied || (repeated && error.retryable);
                            error
                        }
                        Ok(body) => return Ok(body),
                        Err(lost) => lost,
                    }
                }
            };
            retry.on_error(node, error).await?;
        }
    }

    async fn open_session(&self, deadline: Instant) -> Result<u64> {
        let body = request::Body::OpenSession(proto::OpenSession { idle_ms: self.session_idle_ms });
        let mut request = Request { body: Some(body), ..Request::default() };
        match self.repeat(&mut request, None, &mut Retry::new(None), deadline).await? {
            Body::Result(result) if result.number > 0 => Ok(result.number as u64),
            _ => Err(Error::unexpected()),
        }
    }

    /// Starts closing, in a task, so that it completes even if nobody waits. The channel closes when it has.
    pub fn close(&self) -> watch::Receiver<()> {
        let start = || {
            let (pool, session, connection) = (self.pool.clone(), self.session.id(), self.pool.refuse_calls());
            let (done, closing) = watch::channel(());
            self.pool.runtime.spawn(async move {
                if let Some(connection) = connection.filter(|_| session != 0) {
                    let body = request::Body::CloseSession(proto::CloseSession { session });
                    let mut request = Request { body: Some(body), ..Request::default() };
                    let (sender, receiver) = oneshot::channel();
                    let call =
                        async { connection.send(&mut request, Waiter::Call(sender)).await?.answer(receiver).await };
                    // If this fails, the session expires by itself.
                    let _ = timeout(CLOSE_WAIT, call).await;
                }
                pool.shut_down().await;
                drop(done);
            });
            closing
        };
        self.closing.get_or_init(start).clone()
    }
}

impl Drop for Caller {
    fn drop(&mut self) {
        self.close();
    }
}

fn can_write(body: &request::Body) -> bool {
    match body {
        request::Body::Operation(operation) => !matches!(
            operation.kind,
            Some(Kind::Get(_) | Kind::Exists(_) | Kind::TimeToLive(_) | Kind::JsonGet(_) | Kind::Revision(_))
        ),
        request::Body::Transaction(_) | request::Body::Command(_) => true,
        _ => false,
    }
}

/// Leaves a repeated blocking command only the rest of its wait. The first attempt sets `end`.
fn shorten_wait(request: &mut Request, end: &mut Option<Instant>) {
    let Some(request::Body::Command(command)) = &mut request.body else { return };
    if command.wait_ms > 0 {
        let now = Instant::now();
        let end = end.get_or_insert(now + Duration::from_millis(command.wait_ms.into()));
        command.wait_ms = millis(end.saturating_duration_since(now)).max(1);
    }
}
