package envelopedb

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"envelopedb.example/envelopedb/internal/pb"
)

// movingDeadline lets a test decide how much time is left, so that no timer ends the call.
type movingDeadline struct {
	context.Context
	left *atomic.Int64
}

func (c movingDeadline) Deadline() (time.Time, bool) {
	return time.Now().Add(time.Duration(c.left.Load())), true
}

func TestWaitStartsNoRoundShortlyBeforeItsDeadline(t *testing.T) {
	node := newFakeNode(t, 1)
	db := node.connect()
	ctx := movingDeadline{background, &atomic.Int64{}}
	ctx.left.Store(int64(time.Hour))
	done := start(func() error { return errorFrom(db.List("b").WaitPopFront(ctx, time.Hour)) })
	nothing := &pb.Response{Body: &pb.Response_Reply{Reply: &pb.Value{}}}
	node.nextCall().reply(nothing)
	last := node.nextCall()
	equal(t, last.GetCommand().WaitMs, uint32(waitRound.Milliseconds()))
	ctx.left.Store(int64(waitMargin - time.Millisecond))
	last.reply(nothing)
	equal(t, wait(t, done), ErrNotFound)
	equal(t, len(node.requests), 0)
}
