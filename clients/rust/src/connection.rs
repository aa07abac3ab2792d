//! One open connection, shared by all callers.
//!
//! A caller appends its frame to a buffer and waits on a channel. One task writes whatever has gathered in the
//! buffer, hands each response to the channel of its id, and pings the node when it is quiet.

use std::collections::HashMap;
use std::mem;
use std::sync::atomic::{AtomicU32, Ordering::Relaxed};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use prost::Message;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::sync::{Notify, Semaphore, mpsc, oneshot};

use crate::frame::{self, BUFFER_BYTES_KEPT, Parser};
use crate::proto::{self, Request, Response, ShardMap, Welcome, request, response::Body};
use crate::transport::{self, Link};
use crate::{Error, Result, locked};

/// Silence is counted in ticks and not in time, so a process that was suspended does not blame the node.
const TICK: Duration = Duration::from_millis(250);
const PING_TICKS: u32 = 4;
const DEAD_TICKS: u32 = 12;
/// Callers wait while this much is unwritten, so a node that stops reading cannot fill the memory.
const UNSENT_BYTES_MAX: usize = 4 << 20;

/// Where the responses to a request go.
pub enum Waiter {
    Call(oneshot::Sender<Result<Body>>),
    /// Credits bound this channel.
    Stream(mpsc::UnboundedSender<Result<Body>>),
}

pub struct Connection {
    pub node: u32,
    request_bytes_max: usize,
    state: Mutex<State>,
    has_output: Notify,
    has_ended: Notify,
    /// One permit for each byte that may still be appended to the output.
    room: Semaphore,
    quiet_ticks: AtomicU32,
}

#[derive(Default)]
struct State {
    output: Vec<u8>,
    /// The permits of `room` that `output` holds.
    permits: usize,
    waiters: HashMap<u32, Waiter>,
    last_id: u32,
    ended: Option<Error>,
}

impl State {
    fn free_id(&mut self) -> u32 {
        loop {
            self.last_id = self.last_id.wrapping_add(1);
            if self.last_id != 0 && !self.waiters.contains_key(&self.last_id) {
                return self.last_id;
            }
        }
    }
}

impl Connection {
    pub fn new(welcome: &Welcome) -> Arc<Self> {
        Arc::new(Self {
            node: welcome.node_id,
            request_bytes_max: welcome.request_bytes_max as usize,
            state: Mutex::default(),
            has_output: Notify::new(),
            has_ended: Notify::new(),
            room: Semaphore::new(UNSENT_BYTES_MAX),
            quiet_ticks: AtomicU32::new(0),
        })
    }

    /// Queues the request under a new id. After an error, nothing was sent.
    pub async fn send(self: Arc<Self>, request: &mut Request, waiter: Waiter) -> Result<InFlight> {
        request.id = u32::MAX; // The longest id, for the check of the length.
        let (length, max) = (request.encoded_len(), self.request_bytes_max);
        if length > max {
            return Err(Error::invalid(format!("the request has {length} bytes, and the node accepts {max}")));
        }
        let permits = length.min(UNSENT_BYTES_MAX);
        // This only fails when the connection has ended, which the state then says.
        let _ = self.room.acquire_many(permits as u32).await.map(|permit| permit.forget());
        let mut state = locked(&self.state);
        if let Some(error) = &state.ended {
            return Err(error.clone());
        }
        request.id = state.free_id();
        state.waiters.insert(request.id, waiter);
        state.permits += permits;
        self.append(&mut state, request);
        drop(state);
        Ok(InFlight { connection: self, id: request.id, is_answered: false })
    }

    fn append(&self, state: &mut State, request: &Request) {
        if state.output.is_empty() {
            self.has_output.notify_one();
        }
        frame::encode(request, &mut state.output);
    }

    /// Carries the frames until the connection fails, and returns why it did.
    pub async fn run(&self, link: Link, on_map: impl Fn(ShardMap)) -> Error {
        let (input, output) = tokio::io::split(link.socket);
        let Err(error) = tokio::select! {
            biased;
            result = self.read(input, link.parser, on_map) => result,
            result = self.write(output) => result,
            result = self.watch() => result,
            () = self.has_ended.notified() => Err(Error::lost("the client has left the node")),
        };
        error
    }

    /// Fails the requests in flight, and all later ones.
    pub fn end(&self, error: &Error) {
        let waiters = {
            let mut state = locked(&self.state);
            state.ended = Some(error.clone());
            state.output = Vec::new();
            mem::take(&mut state.waiters)
        };
        self.room.close();
        self.has_ended.notify_one();
        for waiter in waiters.into_values() {
            match waiter {
                Waiter::Call(sender) => drop(sender.send(Err(error.clone()))),
                Waiter::Stream(sender) => drop(sender.send(Err(error.clone()))),
            }
        }
    }

    async fn read(
        &self,
        mut input: impl AsyncRead + Unpin,
        mut parser: Parser,
        on_map: impl Fn(ShardMap),
    ) -> Result<Never> {
        loop {
            while let Some(Response { id, body }) = parser.next()? {
                match (id, body) {
                    (0, Some(Body::Error(error))) => return Err(error.into()),
                    (0, Some(Body::ShardMap(map))) => on_map(map),
                    (0, _) => {}
                    (id, body) => self.deliver(id, body.ok_or_else(Error::unexpected)),
                }
            }
            parser.read(&mut input).await?;
            self.quiet_ticks.store(0, Relaxed);
        }
    }

    /// A waiter whose caller has left is gone or has a closed channel. Either way the response is dropped.
    fn deliver(&self, id: u32, body: Result<Body>) {
        let mut state = locked(&self.state);
        match state.waiters.remove(&id) {
            Some(Waiter::Call(sender)) => {
                drop(state);
                drop(sender.send(body));
            }
            Some(Waiter::Stream(sender)) => {
                let goes_on = matches!(
                    body,
                    Ok(Body::Changes(_) | Body::Messages(_) | Body::Page(proto::Page { next: Some(_), .. }))
                );
                drop(sender.send(body));
                if goes_on {
                    state.waiters.insert(id, Waiter::Stream(sender));
                }
            }
            None => {}
        }
    }

    async fn write(&self, mut output: impl AsyncWrite + Unpin) -> Result<Never> {
        let mut bytes = Vec::new();
        loop {
            self.has_output.notified().await;
            // The other callers that are ready run first, so that their requests share this write.
            tokio::task::yield_now().await;
            let permits = {
                let mut state = locked(&self.state);
                mem::swap(&mut bytes, &mut state.output);
                mem::take(&mut state.permits)
            };
            transport::write(&mut output, &bytes).await?;
            self.room.add_permits(permits);
            bytes.clear();
            bytes.shrink_to(BUFFER_BYTES_KEPT);
        }
    }

    async fn watch(&self) -> Result<Never> {
        loop {
            tokio::time::sleep(TICK).await;
            match self.quiet_ticks.fetch_add(1, Relaxed) + 1 {
                PING_TICKS => {
                    let mut state = locked(&self.state);
                    let ping = signal(state.free_id(), request::Body::Ping(proto::Ping {}));
                    self.append(&mut state, &ping);
                }
                ticks if ticks > DEAD_TICKS => return Err(Error::lost("the node has been silent for 3 s")),
                _ => {}
            }
        }
    }
}

type Never = std::convert::Infallible;

fn signal(id: u32, body: request::Body) -> Request {
    Request { id, body: Some(body), ..Request::default() }
}

/// A request that was sent. Dropping it before its last response cancels it.
pub struct InFlight {
    connection: Arc<Connection>,
    id: u32,
    is_answered: bool,
}

impl InFlight {
    /// Waits for the only response of a call.
    pub async fn answer(mut self, receiver: oneshot::Receiver<Result<Body>>) -> Result<Body> {
        let answer = receiver.await;
        self.is_answered = true;
        answer.unwrap_or_else(|_| Err(Error::closed()))
    }

    /// Lets a stream send one more response.
    pub fn credit(&self) {
        let mut state = locked(&self.connection.state);
        if state.waiters.contains_key(&self.id) {
            self.connection.append(&mut state, &signal(self.id, request::Body::Credit(proto::Credit { responses: 1 })));
        }
    }
}

impl Drop for InFlight {
    fn drop(&mut self) {
        if self.is_answered {
            return;
        }
        let mut state = locked(&self.connection.state);
        if state.waiters.remove(&self.id).is_some() {
            self.connection.append(&mut state, &signal(self.id, request::Body::Cancel(proto::Cancel {})));
        }
    }
}
