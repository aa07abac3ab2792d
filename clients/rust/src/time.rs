//! Durations as the protocol counts them, deadlines, and the random pauses between attempts.

use std::time::Duration;

use tokio::time::Instant;

use crate::{Error, Result, random};

/// Longer waits are cut to this, so that `Duration::MAX` can mean "no limit" without overflowing an `Instant`.
const WAIT_MAX: Duration = Duration::from_secs(10 * 365 * 86_400);

pub fn after(start: Instant, wait: Duration) -> Instant {
    start + wait.min(WAIT_MAX)
}

/// Rounds up, because 0 has a meaning of its own in every field.
pub fn millis(duration: Duration) -> u32 {
    u32::try_from(duration.as_nanos().div_ceil(1_000_000)).unwrap_or(u32::MAX)
}

pub fn ttl_millis(ttl: Duration) -> Result<u64> {
    match u64::try_from(ttl.as_nanos().div_ceil(1_000_000)) {
        Ok(0) => Err(Error::invalid("a time to live must be longer than 0")),
        Ok(millis) => Ok(millis),
        Err(_) => Err(Error::invalid("the time to live is too long")),
    }
}

/// Each pause lies between half of a limit and all of it. The limit doubles up to a maximum.
pub struct Backoff {
    limit_ms: u64,
    max_ms: u64,
}

impl Backoff {
    pub const DIAL: Self = Self { limit_ms: 50, max_ms: 1000 };
    pub const RETRY: Self = Self { limit_ms: 5, max_ms: 200 };
    pub const CONFLICT: Self = Self { limit_ms: 2, max_ms: 200 };

    pub fn pause(&mut self) -> Duration {
        let half_us = self.limit_ms * 500;
        self.limit_ms = (self.limit_ms * 2).min(self.max_ms);
        Duration::from_micros(half_us + random() as u64 % half_us)
    }
}
