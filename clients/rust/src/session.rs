//! The session, lanes and numbers with which the cluster recognises a repeated write.

use std::sync::Mutex;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

use crate::proto::Once;
use crate::{Result, locked};

#[derive(Default)]
pub struct Session {
    /// 0 until a write has needed one.
    id: AtomicU64,
    lanes: Mutex<Lanes>,
    /// Held by the call that opens a session.
    opening: tokio::sync::Mutex<()>,
}

#[derive(Default)]
struct Lanes {
    /// The most recently freed is last. Reusing it keeps the cluster's table as small as the number of writers.
    free: Vec<u32>,
    count: u32,
    last_number: u64,
}

/// A lane and a number, which belong to one call until it drops them.
pub struct Lane<'a> {
    session: &'a Session,
    once: Once,
}

impl Session {
    pub fn id(&self) -> u64 {
        self.id.load(Relaxed)
    }

    pub fn take_lane(&self) -> Lane<'_> {
        let mut lanes = locked(&self.lanes);
        let lane = lanes.free.pop().unwrap_or_else(|| {
            lanes.count += 1;
            lanes.count - 1
        });
        lanes.last_number += 1;
        Lane { session: self, once: Once { session: 0, lane, number: lanes.last_number, repeated: false } }
    }
}

impl Lane<'_> {
    /// What the next attempt carries. Once an attempt may have taken effect, only its session can tell.
    pub fn attempt(&mut self, repeated: bool) -> Once {
        if !repeated {
            self.once.session = self.session.id();
        }
        Once { repeated, ..self.once }
    }

    /// Replaces the session of the last attempt, unless another call has done so.
    pub async fn replace_session(&self, open: impl Future<Output = Result<u64>>) -> Result<()> {
        let _opening = self.session.opening.lock().await;
        if self.session.id() == self.once.session {
            self.session.id.store(open.await?, Relaxed);
        }
        Ok(())
    }
}

impl Drop for Lane<'_> {
    fn drop(&mut self) {
        locked(&self.session.lanes).free.push(self.once.lane);
    }
}
