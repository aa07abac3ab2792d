// Retries, exactly-once writes, timeouts, cancellation and Close.

package envelopedb

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"strconv"
	"strings"
	"testing"
	"time"

	"envelopedb.example/envelopedb/internal/pb"
)

func onceOf(r received) string {
	o := r.Once
	return fmt.Sprintf("session %d lane %d number %d repeated %v", o.Session, o.Lane, o.Number, o.Repeated)
}

// openSession refuses the write, and grants the session that the client then asks for.
func (n *fakeNode) openSession(write received, session int64) {
	write.reply(noSession)
	open := n.next()
	equal(n.t, open.GetOpenSession() != nil, true)
	open.reply(result(&pb.Result{Number: session}))
}

func TestLostReplyIsRepeatedWithTheSameOnce(t *testing.T) {
	node := newFakeNode(t, 1)
	done := increment(background, node.connect())
	node.openSession(node.next(), 7)
	first := node.next()
	equal(t, onceOf(first), "session 7 lane 0 number 1 repeated false")
	first.socket.Close()
	second := node.next()
	equal(t, onceOf(second), "session 7 lane 0 number 1 repeated true")
	equal(t, 0 < second.TimeoutMs && second.TimeoutMs < first.TimeoutMs, true)
	second.reply(result(&pb.Result{}))
	check(t, wait(t, done))
}

func TestRefusalThatChangedNothingIsRetriedAsNew(t *testing.T) {
	node := newFakeNode(t, 1)
	done := increment(background, node.connect())
	node.next().reply(unavailable)
	second := node.next()
	equal(t, onceOf(second), "session 0 lane 0 number 1 repeated false")
	second.reply(refusal(&pb.Error{Code: pb.ErrorCode_ERROR_CODE_WRONG_TYPE}))
	fails(t, wait(t, done), ErrWrongType, notApplied)
}

func TestRepeatKeepsItsSessionUntilTheNodeRefusesIt(t *testing.T) {
	node := newFakeNode(t, 1)
	db := node.connect()
	slow := increment(background, db)
	held := node.next()
	quick := increment(background, db)
	node.openSession(node.next(), 7)
	node.next().reply(result(&pb.Result{}))
	check(t, wait(t, quick))

	held.reply(refusal(&pb.Error{Code: pb.ErrorCode_ERROR_CODE_UNKNOWN_OUTCOME, MayHaveApplied: true, Retryable: true}))
	repeat := node.next()
	equal(t, onceOf(repeat), "session 0 lane 0 number 1 repeated true")
	repeat.reply(noSession)
	// The other call has replaced the session, so no second one is opened.
	last := node.next()
	equal(t, onceOf(last), "session 7 lane 0 number 1 repeated false")
	last.reply(refusal(&pb.Error{Code: pb.ErrorCode_ERROR_CODE_NO_SESSION, MayHaveApplied: true}))
	fails(t, wait(t, slow), ErrNoSession, mayHaveApplied)

	increment(background, db)
	equal(t, onceOf(node.next()), "session 7 lane 0 number 3 repeated false")
	db.Close()
	eventually(t, func() (closed bool) {
		node.change(func() { closed = fmt.Sprint(node.closed) == "[7]" })
		return closed
	})
}

func TestNodesAnswerSettlesALostReply(t *testing.T) {
	node := newFakeNode(t, 1)
	done := increment(background, node.connect())
	node.next().socket.Close()
	node.next().reply(refusal(&pb.Error{Code: pb.ErrorCode_ERROR_CODE_WRONG_TYPE}))
	fails(t, wait(t, done), ErrWrongType, notApplied)
}

func TestCancelIsSentAndTheLateAnswerIgnored(t *testing.T) {
	node := newFakeNode(t, 1)
	db := node.connect()
	ctx, cancel := context.WithCancel(background)
	done := increment(ctx, db)
	write := node.next()
	cancel()
	fails(t, wait(t, done), context.Canceled, mayHaveApplied)
	sent := node.next()
	equal(t, sent.GetCancel() != nil && sent.Id == write.Id, true)
	fails(t, wait(t, increment(ctx, db)), ErrCanceled, notApplied)

	done = get(background, db, "k")
	write.reply(found("late", 1))
	node.next().reply(result(&pb.Result{}))
	equal(t, wait(t, done), ErrNotFound)
}

func TestUnansweredCallsTimeOut(t *testing.T) {
	db := newFakeNode(t, 1).connect(WithTimeout(20 * time.Millisecond))
	fails(t, wait(t, get(background, db, "k")), context.DeadlineExceeded, notApplied)
	ctx, cancel := context.WithTimeout(background, time.Millisecond)
	defer cancel()
	fails(t, wait(t, get(ctx, db, "k")), ErrTimeout, notApplied)
	// On a busy machine the time may be up before the write is sent.
	eventually(t, func() bool {
		var failure *Error
		err := wait(t, increment(background, db))
		return errors.Is(err, ErrTimeout) && errors.As(err, &failure) && failure.MayHaveApplied
	})
}

func TestTimeoutNamesTheLastFailure(t *testing.T) {
	node := newFakeNode(t, 1)
	done := get(background, node.connect(), "k")
	node.next().reply(unavailable)
	node.next().reply(refusal(&pb.Error{Code: pb.ErrorCode_ERROR_CODE_TIMEOUT}))
	err := wait(t, done)
	fails(t, err, context.DeadlineExceeded, notApplied)
	equal(t, strings.Contains(err.Error(), "UNAVAILABLE"), true)
}

func TestBadRequestIsRefusedAndTheConnectionStays(t *testing.T) {
	node := newFakeNode(t, 1)
	db := node.connect()
	fails(t, errorFrom(db.Put(background, "k", make([]byte, 1<<20))), ErrInvalid, notApplied)
	fails(t, errorFrom(db.Bucket("\xff").Get(background, "k")), ErrInvalid, notApplied)
	done := increment(background, db)
	node.next().reply(&pb.Response{})
	fails(t, wait(t, done), ErrProtocol, mayHaveApplied)
}

func TestTenThousandCallersGetTheirOwnAnswers(t *testing.T) {
	node := newFakeNode(t, 1)
	db := node.connect()
	const callers = 10_000
	done := make(chan bool, callers)
	for i := range int64(callers) {
		go func() {
			sum, err := db.Increment(background, strconv.FormatInt(i, 10), i)
			done <- err == nil && sum == i
		}()
	}
	byLane := map[uint32]received{}
	for range callers {
		r := node.next()
		byLane[r.Once.Lane] = r
	}
	equal(t, len(byLane), callers)
	for _, r := range byLane {
		r.reply(result(&pb.Result{Number: r.GetOperation().GetIncrement().By}))
	}
	for range callers {
		equal(t, wait(t, done), true)
	}
}

func TestCloseEndsCallsAndGoroutines(t *testing.T) {
	node := newFakeNode(t, 1)
	db := node.connect()
	lock, _ := acquired(node, db)
	write, read := increment(background, db), get(background, db, "k")
	scan := start(func() (last error) {
		for _, last = range db.Scan(background, "") {
		}
		return last
	})
	for range 3 {
		node.next()
	}
	check(t, db.Close())
	fails(t, context.Cause(lock.Context()), ErrLockLost, notApplied)
	fails(t, wait(t, write), ErrClosed, mayHaveApplied)
	fails(t, wait(t, read), ErrClosed, notApplied)
	fails(t, wait(t, scan), ErrClosed, notApplied)
	fails(t, wait(t, increment(background, db.Bucket("other"))), ErrClosed, notApplied)
	check(t, db.Close())
	eventually(t, func() bool {
		stacks := make([]byte, 1<<20)
		running := string(stacks[:runtime.Stack(stacks, true)])
		return !strings.Contains(running, "(*pool)") && !strings.Contains(running, "(*conn)") &&
			!strings.Contains(running, "(*fakeNode).serve")
	})
}
