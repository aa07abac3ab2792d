// Transactions and locks, in cases that are hard to provoke on a real cluster.

package envelopedb

import (
	"context"
	"errors"
	"testing"
	"time"

	"envelopedb.example/envelopedb/internal/pb"
)

func committed(result *pb.TransactionResult) *pb.Response {
	return &pb.Response{Body: &pb.Response_Transaction{Transaction: result}}
}

// acquired returns a lock that needs no renewal during a test, and its value.
func acquired(node *fakeNode, db *Client) (lock *Lock, value []byte) {
	done := start(func() (err error) { lock, err = db.Lock(background, "lock", TTL(time.Hour)); return err })
	put := node.next()
	put.reply(found("", 5))
	check(node.t, wait(node.t, done))
	equal(node.t, lock.Token(), 5)
	return lock, put.GetOperation().GetPut().Value
}

func TestCallbackThatFailedOnInconsistentReadsRunsAgain(t *testing.T) {
	node := newFakeNode(t, 1)
	db := node.connect().Reading(Stale(0))
	failure := errors.New("the sums differ")
	done := start(func() error {
		return db.Transaction(background, func(tx *Tx) error {
			tx.Get("a")
			tx.Bucket("default").Get("a")
			tx.Get("b")
			tx.Put("c", nil)
			return failure
		})
	})
	for _, held := range []bool{false, true} {
		for range 2 {
			read := node.next()
			equal(t, read.Consistency.GetLevel(), pb.ReadLevel_READ_LEVEL_UNSPECIFIED)
			read.reply(found("v", 3))
		}
		guards := node.next()
		equal(t, len(guards.GetTransaction().Guards), 2)
		equal(t, len(guards.GetTransaction().Success), 0)
		guards.reply(committed(&pb.TransactionResult{Succeeded: held}))
	}
	equal(t, wait(t, done), failure)
}

func TestFenceTellsAConflictFromALostLock(t *testing.T) {
	node := newFakeNode(t, 1)
	db := node.connect()
	lock, value := acquired(node, db)
	done := start(func() error {
		return db.Transaction(background, func(tx *Tx) error { tx.Delete("k"); return nil }, FencedBy(lock))
	})
	node.next().reply(committed(&pb.TransactionResult{Results: []*pb.Result{{Ok: true, Value: value}}}))
	node.next().reply(committed(&pb.TransactionResult{Results: []*pb.Result{{}}}))
	fails(t, wait(t, done), ErrLockLost, notApplied)
	equal(t, lock.Held(), false)
}

func TestCanceledAcquireIsReleased(t *testing.T) {
	node := newFakeNode(t, 1)
	db := node.connect()
	ctx, cancel := context.WithCancel(background)
	done := start(func() error { return errorFrom(db.Lock(ctx, "lock")) })
	value := node.next().GetOperation().GetPut().Value
	cancel()
	fails(t, wait(t, done), context.Canceled, mayHaveApplied)
	equal(t, string(node.nextCall().GetTransaction().Guards[0].GetValue()), string(value))
}

func TestUnlockWorksWithTheLocksOwnContext(t *testing.T) {
	node := newFakeNode(t, 1)
	lock, _ := acquired(node, node.connect())
	done := start(func() error { return lock.Unlock(lock.Context()) })
	node.next().reply(committed(&pb.TransactionResult{Succeeded: true}))
	check(t, wait(t, done))
	equal(t, context.Cause(lock.Context()), context.Canceled)
}

func TestSlowAcquireIsRenewedFirst(t *testing.T) {
	node := newFakeNode(t, 1)
	db := node.connect()
	done := start(func() error { return errorFrom(db.TryLock(background, "lock", TTL(time.Millisecond))) })
	// The pause before a retry exceeds the time to live.
	node.next().reply(unavailable)
	node.next().reply(found("", 5))
	renewal := node.next()
	equal(t, renewal.GetOperation().GetPut().GetIfValue() != nil, true)
	renewal.reply(result(&pb.Result{}))
	equal(t, wait(t, done), ErrLocked)
}

func TestLockIsLostWhenRenewalsGoUnanswered(t *testing.T) {
	node := newFakeNode(t, 1)
	db := node.connect()
	locks := make(chan *Lock, 1)
	go func() {
		lock, _ := db.Lock(background, "lock", TTL(50*time.Millisecond))
		locks <- lock
	}()
	for {
		select {
		case r := <-node.requests:
			// A renewal within Lock has the client's timeout, and a later one the lock's remaining time.
			if r.TimeoutMs > 50 {
				r.reply(found("", 5))
			}
		case lock := <-locks:
			wait(t, lock.Context().Done())
			fails(t, context.Cause(lock.Context()), ErrLockLost, notApplied)
			return
		}
	}
}
