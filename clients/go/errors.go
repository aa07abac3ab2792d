// The errors that callers see.

package envelopedb

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"envelopedb.example/envelopedb/internal/pb"
)

// ErrNotFound is what a read returns for a missing key.
var ErrNotFound = errors.New("envelopedb: key not found")

// Code is the kind of an [Error]. Each code is also a target for [errors.Is].
type Code string

// The codes of the protocol, followed by those of the driver.
const (
	ErrInvalid         Code = "INVALID"         // a bad argument, or one that does not suit the stored value
	ErrWrongType       Code = "WRONG_TYPE"      // the key holds another kind of value
	ErrAborted         Code = "ABORTED"         // an operation of a batch failed, so none took effect
	ErrUnavailable     Code = "UNAVAILABLE"     // there is no leader, or the node is stopping
	ErrOverloaded      Code = "OVERLOADED"      // the node lacks memory or has too many connections
	ErrUnknownOutcome  Code = "UNKNOWN_OUTCOME" // nobody can tell whether the write took effect
	ErrTimeout         Code = "TIMEOUT"         // also matches context.DeadlineExceeded
	ErrUnauthenticated Code = "UNAUTHENTICATED" // a wrong password, or the node needs TLS or a certificate
	ErrDenied          Code = "DENIED"          // the user lacks the right
	ErrNoSession       Code = "NO_SESSION"      // the session expired while a write's outcome was unknown
	ErrFeedExpired     Code = "FEED_EXPIRED"    // no node still has the changes after the position
	ErrScript          Code = "SCRIPT"          // a script raised an error and wrote nothing, or returned one and keeps its writes
	ErrCorruption      Code = "CORRUPTION"      // stored bytes are damaged
	ErrInternal        Code = "INTERNAL"        // a failed disk or a defect
	ErrProtocol        Code = "PROTOCOL"        // the server is not EnvelopeDB, or does not know the request

	ErrConnection Code = "CONNECTION" // no address could be reached at first, or a certificate is bad
	ErrClosed     Code = "CLOSED"     // the client or feed was closed
	ErrLockLost   Code = "LOCK_LOST"  // the lock is no longer held
	ErrCanceled   Code = "CANCELLED"  // also matches context.Canceled
)

func (c Code) Error() string { return "envelopedb: " + string(c) }

// Error is the failure of a call.
type Error struct {
	Code    Code
	Message string
	// MayHaveApplied is set if the write has taken effect or still may. Otherwise it has changed nothing.
	MayHaveApplied bool

	cause     error
	retryable bool
}

func (e *Error) Error() string {
	if e.MayHaveApplied {
		return e.Code.Error() + ": " + e.Message + " (the write may have taken effect)"
	}
	return e.Code.Error() + ": " + e.Message
}

// Is matches the error's code, and the matching error of package context.
func (e *Error) Is(target error) bool {
	return target == e.Code ||
		target == context.DeadlineExceeded && e.Code == ErrTimeout ||
		target == context.Canceled && e.Code == ErrCanceled
}

// Unwrap returns the underlying error, such as a failure of TLS or the context's cause, or nil.
func (e *Error) Unwrap() error { return e.cause }

// newError formats like [fmt.Errorf], so %w names the cause.
func newError(code Code, format string, args ...any) *Error {
	err := fmt.Errorf(format, args...)
	return &Error{Code: code, Message: err.Error(), cause: errors.Unwrap(err)}
}

func errorOf(sent *pb.Error) *Error {
	return &Error{
		Code:           Code(strings.TrimPrefix(sent.Code.String(), "ERROR_CODE_")),
		Message:        sent.Message,
		MayHaveApplied: sent.MayHaveApplied,
		retryable:      sent.Retryable,
	}
}

func closedError() *Error { return newError(ErrClosed, "the client was closed") }

// after returns the error with the failure that preceded it in its message, if it is a timeout.
func (e *Error) after(last *Error) *Error {
	if e.Code != ErrTimeout || last == nil {
		return e
	}
	named := *e
	named.Message += "; the last failure was " + string(last.Code) + ": " + last.Message
	return &named
}

// applied returns a copy with this MayHaveApplied. Errors are shared among calls, so they are never changed.
func (e *Error) applied(may bool) *Error {
	marked := *e
	marked.MayHaveApplied = may
	return &marked
}
