//! The connections of a client: at most one to each node, dialled when a call needs it.
//!
//! An address has one task while it is dialled or open. The pool owns these and the tasks of locks, and ends them
//! all when the client closes.

use std::sync::{Arc, Mutex};

use tokio::runtime::Handle;
use tokio::sync::Notify;
use tokio::task::JoinSet;
use tokio::time::Instant;

use crate::connection::Connection;
use crate::known_cluster::{KnownCluster, successor_in};
use crate::proto::{ShardMap, Welcome};
use crate::routing::leader_of;
use crate::time::Backoff;
use crate::transport::Dialer;
use crate::url::Address;
use crate::{Code, Error, Result, locked, random};

/// Which node an attempt should go to.
#[derive(Clone, Copy, Default)]
pub struct Route {
    pub slot: Option<u16>,
    /// The node that failed the previous attempt.
    pub avoid: Option<u32>,
}

pub struct Pool {
    pub runtime: Handle,
    dialer: Dialer,
    state: Mutex<State>,
    /// Notified when a dial or a connection ends, and when the client closes.
    changed: Notify,
    /// `None` once the client has closed.
    tasks: Mutex<Option<JoinSet<()>>>,
}

#[derive(Default)]
struct State {
    cluster: KnownCluster,
    /// The seeds, the addresses of the map and the standbys, and former ones that were in use when the map changed.
    peers: Vec<Peer>,
    open: Vec<Arc<Connection>>,
    map: ShardMap,
    has_connected: bool,
    is_closed: bool,
}

struct Peer {
    address: Address,
    /// The node that the map has at this address.
    node: Option<u32>,
    /// What that node's `Welcome` must say, or 0 for anything.
    identity: u64,
    has_task: bool,
    backoff: Backoff,
    not_before: Instant,
    /// When and why the last dial or connection ended.
    failure: Option<(Instant, Error)>,
}

impl Peer {
    fn is_member(&self, cluster: &KnownCluster) -> bool {
        self.node.is_some() || cluster.seeds.contains(&self.address)
    }

    fn failure_since(&self, start: Instant) -> Option<&Error> {
        self.failure.as_ref().filter(|(at, _)| *at >= start).map(|(_, error)| error)
    }
}

impl State {
    fn peer(&mut self, address: &Address) -> &mut Peer {
        let index = self.peers.iter().position(|peer| peer.address == *address).unwrap_or_else(|| {
            let (address, backoff, not_before) = (address.clone(), Backoff::DIAL, Instant::now());
            self.peers.push(Peer {
                address,
                node: None,
                identity: 0,
                has_task: false,
                backoff,
                not_before,
                failure: None,
            });
            self.peers.len() - 1
        });
        &mut self.peers[index]
    }

    fn connection_to(&self, node: u32) -> Option<Arc<Connection>> {
        self.open.iter().find(|connection| connection.node == node).cloned()
    }

    fn members(&self) -> impl Iterator<Item = &Peer> {
        self.peers.iter().filter(|peer| peer.is_member(&self.cluster))
    }

    fn is_member(&self, address: &Address) -> bool {
        self.members().any(|peer| peer.address == *address)
    }

    fn is_open(&self, connection: &Arc<Connection>) -> bool {
        self.open.iter().any(|open| Arc::ptr_eq(open, connection))
    }

    /// Leaves all nodes. The successor has the lane of each write that it has, so calls are simply repeated there.
    fn move_to(&mut self, seeds: Vec<Address>) {
        for connection in self.open.drain(..) {
            connection.end(&Error::lost("the cluster has moved"));
        }
        self.cluster = KnownCluster::successor(seeds);
        self.on_map(ShardMap::default());
    }

    fn on_map(&mut self, map: ShardMap) {
        if let Some(lineage) = &map.lineage {
            self.cluster.learn(lineage);
        }
        self.peers.iter_mut().for_each(|peer| peer.node = None);
        for node in &map.nodes {
            if let Ok(port) = u16::try_from(node.port) {
                let peer = self.peer(&Address { host: node.host.clone(), port });
                (peer.node, peer.identity) = (Some(node.id), node.identity);
            }
        }
        let others = [self.cluster.seeds.as_slice(), &self.cluster.standbys].concat();
        for address in &others {
            self.peer(address);
        }
        self.peers.retain(|peer| peer.node.is_some() || peer.has_task || others.contains(&peer.address));
        self.map = map;
    }

    /// The error for a call that has waited since `start`, if waiting longer is pointless.
    fn refusal(&self, start: Instant) -> Option<Error> {
        let failures = self.members().map(|peer| peer.failure_since(start)).collect::<Option<Vec<_>>>()?;
        if self.has_connected && failures.iter().any(|error| error.retryable) {
            return None;
        }
        let code = failures.iter().find(|error| !error.retryable).map_or(Code::Connection, |error| error.code());
        let messages: Vec<_> = failures.iter().map(|error| error.message()).collect();
        Some(Error::new(code, format!("cannot connect to {}", messages.join("; "))))
    }
}

impl Pool {
    pub fn new(dialer: Dialer, seeds: Vec<Address>) -> Arc<Self> {
        let mut state = State { cluster: KnownCluster::first(seeds), ..State::default() };
        state.on_map(ShardMap::default());
        let (state, tasks) = (Mutex::new(state), Mutex::new(Some(JoinSet::new())));
        Arc::new(Self { runtime: Handle::current(), dialer, state, changed: Notify::new(), tasks })
    }

    /// Returns the best open connection, and waits only if there is none.
    pub async fn connection(self: &Arc<Self>, route: Route) -> Result<Arc<Connection>> {
        if let Some(found) = self.pick(&mut locked(&self.state), route) {
            return found;
        }
        let start = Instant::now();
        self.wait(|state| self.pick(state, route).or_else(|| state.refusal(start).map(Err))).await
    }

    /// Returns the connection to this node of the map, or fails if one dial does.
    pub async fn connection_to(self: &Arc<Self>, node: u32) -> Result<Arc<Connection>> {
        let start = Instant::now();
        self.wait(|state| {
            if state.is_closed {
                return Some(Err(Error::closed()));
            }
            if let Some(connection) = state.connection_to(node) {
                return Some(Ok(connection));
            }
            match state.peers.iter_mut().find(|peer| peer.node == Some(node)) {
                Some(peer) if peer.failure_since(start).is_none() => self.dial(peer),
                _ => return Some(Err(Error::lost(format!("cannot connect to node {node}")))),
            }
            None
        })
        .await
    }

    async fn wait<T>(&self, check: impl Fn(&mut State) -> Option<T>) -> T {
        loop {
            let changed = self.changed.notified();
            if let Some(found) = check(&mut locked(&self.state)) {
                return found;
            }
            changed.await;
        }
    }

    /// Also starts the dials that would give a later call a better choice.
    fn pick(self: &Arc<Self>, state: &mut State, route: Route) -> Option<Result<Arc<Connection>>> {
        if state.is_closed {
            return Some(Err(Error::closed()));
        }
        let leader = route.slot.and_then(|slot| leader_of(&state.map, slot));
        if let Some(leader) = leader.filter(|&leader| Some(leader) != route.avoid) {
            if let Some(connection) = state.connection_to(leader) {
                return Some(Ok(connection));
            }
            state.peers.iter_mut().filter(|peer| peer.node == Some(leader)).for_each(|peer| self.dial(peer));
        }
        if let (None, Some(connection)) = (route.avoid, state.open.first()) {
            return Some(Ok(connection.clone()));
        }
        // After a failure every node gets a chance, or a call could alternate between two that are cut off.
        for peer in &mut state.peers {
            let is_standby = state.cluster.standbys.contains(&peer.address);
            if peer.is_member(&state.cluster) || (is_standby && state.open.is_empty()) {
                self.dial(peer);
            }
        }
        let others: Vec<_> = state.open.iter().filter(|connection| Some(connection.node) != route.avoid).collect();
        let other = others.get(random() as usize % others.len().max(1)).copied();
        other.or(state.open.first()).cloned().map(Ok)
    }

    fn dial(self: &Arc<Self>, peer: &mut Peer) {
        if !std::mem::replace(&mut peer.has_task, true) {
            self.spawn(self.clone().serve(peer.address.clone(), peer.not_before));
        }
    }

    /// The task of an address.
    async fn serve(self: Arc<Self>, address: Address, not_before: Instant) {
        if not_before > Instant::now() {
            tokio::time::sleep_until(not_before).await;
        }
        let (link, welcome) = match self.dialer.dial(&address).await {
            Ok(opened) => opened,
            Err(error) => return drop(self.on_failure(&address, None, &error)),
        };
        let connection = Connection::new(&welcome);
        if let Err(error) = self.on_open(&address, &connection, welcome) {
            return drop(self.on_failure(&address, None, &error));
        }
        let on_map = |map| {
            let mut state = locked(&self.state);
            // A move may have left the connection behind.
            if state.is_open(&connection) {
                state.on_map(map);
            }
        };
        let cause = connection.run(link, on_map).await;
        connection.end(&self.on_failure(&address, Some(&connection), &Error::lost(cause.message())));
    }

    fn on_open(&self, address: &Address, connection: &Arc<Connection>, welcome: Welcome) -> Result<()> {
        let mut state = locked(&self.state);
        let map = welcome.shard_map.unwrap_or_default();
        let lineage = map.lineage.clone().unwrap_or_default();
        if state.cluster.is_succeeded_by(&lineage) {
            state.move_to(vec![address.clone()]);
        } else if let Some(objection) = state.cluster.objection_to(&lineage) {
            return Err(Error::lost(objection));
        } else if !state.is_member(address) {
            return Err(Error::lost("it is neither a member nor the successor"));
        }
        // Behind a forwarded port, an address of the map may lead to another cluster. The seeds are trusted.
        if ![0, welcome.identity].contains(&state.peer(address).identity) && !state.cluster.seeds.contains(address) {
            return Err(Error::lost("it leads to another node than the cluster's map says"));
        }
        if state.connection_to(connection.node).is_some() {
            return Err(Error::lost("its node is connected at another address"));
        }
        state.open.push(connection.clone());
        state.has_connected = true;
        let peer = state.peer(address);
        (peer.backoff, peer.failure) = (Backoff::DIAL, None);
        state.on_map(map);
        self.changed.notify_waiters();
        Ok(())
    }

    /// Returns the error with the address in its message.
    fn on_failure(&self, address: &Address, connection: Option<&Arc<Connection>>, cause: &Error) -> Error {
        let mut error = Error::new(cause.code(), format!("{address}: {}", cause.message()));
        error.retryable = cause.retryable;
        let mut state = locked(&self.state);
        state.open.retain(|open| connection.is_none_or(|ended| !Arc::ptr_eq(open, ended)));
        let (peer, now) = (state.peer(address), Instant::now());
        peer.has_task = false;
        peer.not_before = now + peer.backoff.pause();
        peer.failure = Some((now, error.clone()));
        let successor = successor_in(cause);
        // The successor's name may still lead to the retired cluster.
        if !successor.is_empty() && !successor.contains(address) && state.is_member(address) {
            state.move_to(successor);
        }
        self.changed.notify_waiters();
        error
    }

    pub fn check_open(&self) -> Result<()> {
        if locked(&self.state).is_closed { Err(Error::closed()) } else { Ok(()) }
    }

    pub fn nodes(&self) -> Vec<u32> {
        locked(&self.state).map.nodes.iter().map(|node| node.id).collect()
    }

    /// Why no connection is open, if none is.
    pub fn outage(&self) -> Option<Error> {
        let state = locked(&self.state);
        let latest = state.members().filter_map(|peer| peer.failure.as_ref()).max_by_key(|(at, _)| *at);
        latest.filter(|_| state.open.is_empty()).map(|(_, error)| error.clone())
    }

    /// Runs a task until it ends or the client closes.
    pub fn spawn(&self, task: impl Future<Output = ()> + Send + 'static) {
        if let Some(tasks) = locked(&self.tasks).as_mut() {
            while tasks.try_join_next().is_some() {}
            tasks.spawn_on(task, &self.runtime);
        }
    }

    /// Refuses all further attempts, and returns a connection for the last request.
    pub fn refuse_calls(&self) -> Option<Arc<Connection>> {
        let mut state = locked(&self.state);
        state.is_closed = true;
        self.changed.notify_waiters();
        state.open.first().cloned()
    }

    /// Fails the calls in flight, and waits until all tasks and sockets are gone.
    pub async fn shut_down(&self) {
        let tasks = locked(&self.tasks).take();
        if let Some(mut tasks) = tasks {
            tasks.shutdown().await;
        }
        let open = std::mem::take(&mut locked(&self.state).open);
        open.iter().for_each(|connection| connection.end(&Error::closed()));
    }
}
