//! The Rust driver for EnvelopeDB, a replicated key-value store. Start at [`Client`].
//!
//! ```no_run
//! # async fn example() -> envelopedb::Result<()> {
//! let db = envelopedb::Client::connect("envelopedb://127.0.0.1:9001").await?;
//! db.put("greeting", "hello").await?;
//! assert_eq!(db.get("greeting").await?.unwrap(), "hello");
//! # Ok(())
//! # }
//! ```

// The layers, from the top: `client` and the modules of its methods build requests. `caller` and `stream` repeat
// them until they are answered. `pool` picks a node, and `connection` carries the frames.

#![forbid(unsafe_code)]
#![warn(missing_docs, missing_debug_implementations)]

mod batch;
mod caller;
mod client;
mod collection_key;
#[rustfmt::skip]
mod collections;
mod command;
mod connection;
mod election;
mod error;
mod feed;
mod frame;
mod json;
mod keys;
mod known_cluster;
mod lock;
mod pool;
#[allow(clippy::enum_variant_names, dead_code, reason = "generated")]
mod proto;
mod replies;
mod routing;
mod scan;
mod session;
mod stream;
mod subscription;
#[cfg(test)]
mod tests;
mod time;
mod transaction;
mod transport;
mod url;
mod vectors;

pub use batch::Batch;
pub use bytes::Bytes;
pub use client::{Client, Options, ReadLevel};
pub use collections::{
    Hash, HashInTransaction, List, ListInTransaction, Set, SetInTransaction, SortedSet, SortedSetInTransaction, Stream,
    StreamInTransaction,
};
pub use command::Value;
pub use error::{Code, Error, Result};
pub use feed::{Change, ChangeKind, Feed};
pub use keys::{Condition, Entry, Ttl};
pub use lock::{Lock, LockOptions};
pub use replies::{Page, Scored, StreamEntry};
pub use scan::Scan;
pub use stream::Items;
pub use subscription::Message;
pub use transaction::Transaction;
pub use vectors::{Hit, Search};

/// Locks a mutex. No code of the user runs under one, so a panic elsewhere is no reason to refuse it.
fn locked<T>(mutex: &std::sync::Mutex<T>) -> std::sync::MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(std::sync::PoisonError::into_inner)
}

fn owned(bytes: impl AsRef<[u8]>) -> Bytes {
    Bytes::copy_from_slice(bytes.as_ref())
}

fn random() -> u128 {
    let bytes = ring::rand::generate(&ring::rand::SystemRandom::new()).expect("the system provides random bytes");
    u128::from_le_bytes(bytes.expose())
}
