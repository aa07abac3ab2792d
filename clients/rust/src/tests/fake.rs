//! A fake node on loopback. The test plays its part: it reads each request and chooses the answer.

use std::time::Duration;

use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinHandle;

use crate::frame::{self, PREAMBLE, Parser};
use crate::proto::{self, ErrorCode, Request, Response, ShardMap, request, response::Body};
use crate::{Client, transport};

pub const REQUEST_BYTES_MAX: usize = 8 << 20;

pub struct Node {
    id: u32,
    listener: TcpListener,
    pub identity: u64,
    pub map: ShardMap,
}

impl Node {
    pub async fn new(id: u32) -> Self {
        Self {
            id,
            identity: u64::from(id) + 100,
            listener: TcpListener::bind("127.0.0.1:0").await.unwrap(),
            map: ShardMap::default(),
        }
    }

    /// Nodes from 1 to `N`, of which 1 leads all slots.
    pub async fn cluster<const N: usize>() -> [Self; N] {
        let mut map = ShardMap { shards: vec![proto::Shard { first_slot: 0, leader: 1 }], ..ShardMap::default() };
        let mut nodes = Vec::new();
        for id in 1..=N as u32 {
            let node = Self::new(id).await;
            map.nodes.push(proto::Node { id, host: "127.0.0.1".into(), port: node.port(), identity: node.identity });
            nodes.push(node);
        }
        std::array::from_fn(|_| Self { map: map.clone(), ..nodes.remove(0) })
    }

    pub fn port(&self) -> u32 {
        self.listener.local_addr().unwrap().port().into()
    }

    pub fn url(&self) -> String {
        format!("envelopedb://127.0.0.1:{}", self.port())
    }

    /// Accepts a connection and reads its `Hello`.
    pub async fn accept(&self) -> Peer {
        let socket = soon(self.listener.accept()).await.unwrap().0;
        socket.set_nodelay(true).unwrap();
        let mut peer = Peer { socket, parser: Parser::default() };
        assert!(matches!(peer.request().await.body, Some(request::Body::Hello(_))));
        peer
    }

    pub async fn welcome(&self) -> Peer {
        let mut peer = self.accept().await;
        let welcome = proto::Welcome {
            version: 1,
            node_id: self.id,
            identity: self.identity,
            shard_map: Some(self.map.clone()),
            request_bytes_max: REQUEST_BYTES_MAX as u32,
            ..Default::default()
        };
        peer.write(&PREAMBLE).await;
        peer.send(1, Body::Welcome(welcome)).await;
        peer
    }

    pub async fn refuse(&self, code: ErrorCode) {
        let mut peer = self.accept().await;
        peer.write(&PREAMBLE).await;
        peer.send(1, error(code)).await;
    }

    pub async fn connect(&self) -> (Client, Peer) {
        let url = self.url();
        let (client, peer) = tokio::join!(Client::connect(&url), self.welcome());
        (client.unwrap(), peer)
    }
}

pub async fn start() -> (Node, Client, Peer) {
    let node = Node::new(1).await;
    let (client, peer) = node.connect().await;
    (node, client, peer)
}

/// The node's end of a connection.
pub struct Peer {
    socket: TcpStream,
    parser: Parser,
}

impl Peer {
    /// Returns the next frame, or `None` once the client has closed the connection.
    pub async fn frame(&mut self) -> Option<Request> {
        loop {
            if let Some(request) = self.parser.next().unwrap() {
                return Some(request);
            }
            soon(self.parser.read(&mut self.socket)).await.ok()?;
        }
    }

    /// Like `frame`, but it answers pings.
    pub async fn next(&mut self) -> Option<Request> {
        soon(async {
            loop {
                match self.frame().await? {
                    Request { id, body: Some(request::Body::Ping(_)), .. } => {
                        self.send(id, Body::Pong(proto::Pong {})).await
                    }
                    request => return Some(request),
                }
            }
        })
        .await
    }

    pub async fn request(&mut self) -> Request {
        self.next().await.expect("a request")
    }

    /// Answers the next request, and returns it.
    pub async fn answer(&mut self, body: Body) -> Request {
        let request = self.request().await;
        self.send(request.id, body).await;
        request
    }

    /// Refuses the next write for its session and opens a new one. Returns the write.
    pub async fn open_session(&mut self, session: i64) -> Request {
        let write = self.answer(error(ErrorCode::NoSession)).await;
        assert!(matches!(self.answer(number(session)).await.body, Some(request::Body::OpenSession(_))));
        write
    }

    pub async fn send(&mut self, id: u32, body: Body) {
        let mut bytes = Vec::new();
        frame::encode(&Response { id, body: Some(body) }, &mut bytes);
        self.write(&bytes).await;
    }

    pub async fn write(&mut self, bytes: &[u8]) {
        transport::write(&mut self.socket, bytes).await.unwrap();
    }
}

/// Turns a hang into a failure.
pub async fn soon<T>(future: impl Future<Output = T>) -> T {
    tokio::time::timeout(Duration::from_secs(60), future).await.expect("no hang")
}

/// Starts a call in a task, which also shows that its future is `Send`.
pub fn spawn<F>(client: &Client, call: impl FnOnce(Client) -> F) -> JoinHandle<F::Output>
where
    F: Future<Output: Send> + Send + 'static,
{
    tokio::spawn(soon(call(client.clone())))
}

pub fn number(number: i64) -> Body {
    Body::Result(proto::Result { ok: true, number, ..Default::default() })
}

pub fn found(value: &'static str, revision: u64) -> Body {
    Body::Result(proto::Result { ok: true, value: value.into(), revision, number: 0 })
}

pub fn missing() -> Body {
    Body::Result(proto::Result::default())
}

pub fn committed(succeeded: bool) -> Body {
    Body::Transaction(proto::TransactionResult { succeeded, results: Vec::new() })
}

pub fn error(code: ErrorCode) -> Body {
    let retryable = code == ErrorCode::Unavailable;
    Body::Error(proto::Error { code: code.into(), message: "staged".into(), may_have_applied: false, retryable })
}

pub fn doubt(code: ErrorCode, retryable: bool) -> Body {
    Body::Error(proto::Error { code: code.into(), message: "staged".into(), may_have_applied: true, retryable })
}

pub fn outcome<T>(result: crate::Result<T>) -> (crate::Code, bool) {
    result.err().map(|error| (error.code(), error.may_have_applied())).expect("an error")
}
