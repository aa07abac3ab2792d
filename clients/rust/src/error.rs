//! The error of every call: a code to branch on, and whether a write may have taken effect.

use std::io;

use tokio_rustls::rustls;

use crate::proto::{self, ErrorCode};

/// The result of a call.
pub type Result<T, E = Error> = std::result::Result<T, E>;

/// Why a call failed. The driver has already repeated what was safe to repeat.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{code:?}: {message}{}", if *.may_have_applied { " (the write may have taken effect)" } else { "" })]
pub struct Error {
    code: Code,
    message: String,
    pub(crate) may_have_applied: bool,
    pub(crate) retryable: bool,
}

/// The kind of an [`Error`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum Code {
    /// The URL or request is wrong or exceeds a limit, or does not suit the stored value.
    Invalid,
    /// The key holds another kind of value.
    WrongType,
    /// An operation of a transaction failed, so none took effect.
    Aborted,
    /// There is no leader, or the node is stopping.
    Unavailable,
    /// The node lacks memory or has too many connections or streams.
    Overloaded,
    /// Nobody can tell whether the write took effect.
    UnknownOutcome,
    /// The call's time is up.
    Timeout,
    /// The password is wrong or missing, or the node needs TLS or a certificate.
    Unauthenticated,
    /// The user lacks the right to the command, key or bucket.
    Denied,
    /// The session expired while the outcome of a write was unknown.
    NoSession,
    /// No node has the changes after the feed's position any more.
    FeedExpired,
    /// A script failed. If it raised the error it wrote nothing; if it returned the error its writes stay.
    Script,
    /// Stored bytes are damaged.
    Corruption,
    /// A failed disk, a defect, or a code that this driver does not know.
    Internal,
    /// The server does not speak this protocol, or does not know the request.
    Protocol,
    /// No address could be reached at first, or a certificate is bad.
    Connection,
    /// The client was closed.
    Closed,
    /// The lock that fences a transaction is no longer held.
    LockLost,
}

impl Error {
    /// The kind of the error.
    pub fn code(&self) -> Code {
        self.code
    }

    /// A description for people. It may change.
    pub fn message(&self) -> &str {
        &self.message
    }

    /// Whether the write may have taken effect, or may still do so. Otherwise the call has changed nothing.
    pub fn may_have_applied(&self) -> bool {
        self.may_have_applied
    }

    pub(crate) fn new(code: Code, message: impl Into<String>) -> Self {
        Self { code, message: message.into(), may_have_applied: false, retryable: false }
    }

    pub(crate) fn invalid(message: impl Into<String>) -> Self {
        Self::new(Code::Invalid, message)
    }

    pub(crate) fn closed() -> Self {
        Self::new(Code::Closed, "the client is closed")
    }

    pub(crate) fn unexpected() -> Self {
        Self::new(Code::Protocol, "the node's answer does not suit the request")
    }

    /// A connection has failed, and another attempt may succeed.
    pub(crate) fn lost(message: impl Into<String>) -> Self {
        Self { retryable: true, ..Self::new(Code::Connection, message) }
    }

    pub(crate) fn timeout(last: Option<&Error>) -> Self {
        let cause = last.map_or("no node has answered", Error::message);
        Self::new(Code::Timeout, format!("the call timed out: {cause}"))
    }
}

impl From<proto::Error> for Error {
    fn from(error: proto::Error) -> Self {
        let code = match error.code() {
            ErrorCode::Invalid => Code::Invalid,
            ErrorCode::WrongType => Code::WrongType,
            ErrorCode::Aborted => Code::Aborted,
            ErrorCode::Unavailable => Code::Unavailable,
            ErrorCode::Overloaded => Code::Overloaded,
            ErrorCode::UnknownOutcome => Code::UnknownOutcome,
            ErrorCode::Timeout => Code::Timeout,
            ErrorCode::Unauthenticated => Code::Unauthenticated,
            ErrorCode::Denied => Code::Denied,
            ErrorCode::NoSession => Code::NoSession,
            ErrorCode::FeedExpired => Code::FeedExpired,
            ErrorCode::Script => Code::Script,
            ErrorCode::Corruption => Code::Corruption,
            ErrorCode::Internal | ErrorCode::Unspecified => Code::Internal,
            ErrorCode::Protocol => Code::Protocol,
        };
        Self { code, message: error.message, may_have_applied: error.may_have_applied, retryable: error.retryable }
    }
}

/// Converts the error of a socket. Another attempt may succeed, unless TLS has refused the connection.
pub(crate) fn io_error(error: io::Error) -> Error {
    match error.get_ref().and_then(|inner| inner.downcast_ref::<rustls::Error>()) {
        Some(refusal) => Error::new(Code::Connection, format!("TLS failed: {refusal}")),
        None => Error::lost(error.to_string()),
    }
}
