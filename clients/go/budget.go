// The time that a call may take, and the pauses between its attempts.

package envelopedb

import (
	"context"
	"math/rand/v2"
	"time"
)

// budget says when a call must end. It replaces context.WithTimeout, which would cost every call a timer.
type budget struct {
	ctx      context.Context
	deadline time.Time       // zero for none
	closed   <-chan struct{} // the client's
}

// budget lasts until the context's deadline, or for the client's timeout if it has none.
func (c *Client) budget(ctx context.Context) budget {
	b := c.unlimited(ctx)
	if b.deadline.IsZero() {
		b.deadline = time.Now().Add(c.pool.config.timeout)
	}
	return b
}

// unlimited lasts as long as the context.
func (c *Client) unlimited(ctx context.Context) budget {
	b := budget{ctx: ctx, closed: c.pool.ctx.Done()}
	if deadline, ok := ctx.Deadline(); ok {
		b.deadline = deadline
	}
	return b
}

// spent returns why the call must end, or nil if it may go on.
func (b budget) spent() *Error {
	switch err := b.ctx.Err(); {
	case err == context.Canceled:
		return newError(ErrCanceled, "%w", context.Cause(b.ctx))
	case err != nil:
		return newError(ErrTimeout, "%w", context.Cause(b.ctx))
	case !b.deadline.IsZero() && time.Until(b.deadline) <= 0:
		return timeoutError()
	}
	return nil
}

func timeoutError() *Error { return newError(ErrTimeout, "the call's time is up") }

// receive waits for the channel, within the budget. It costs a timer, so a plain call avoids it.
func receive[T any](b budget, channel <-chan T) (value T, err *Error) {
	var expired <-chan time.Time
	if !b.deadline.IsZero() {
		timer := time.NewTimer(time.Until(b.deadline))
		defer timer.Stop()
		expired = timer.C
	}
	select {
	case value = <-channel:
	case <-b.ctx.Done():
		err = b.spent()
	case <-expired:
		err = timeoutError()
	case <-b.closed:
		err = closedError()
	}
	return value, err
}

func (b budget) sleep(d time.Duration) *Error {
	timer := time.NewTimer(d)
	defer timer.Stop()
	_, err := receive(b, timer.C)
	return err
}

// backoff gives random pauses that double from the first to the last.
type backoff struct{ first, last time.Duration }

var (
	dialBackoff     = backoff{50 * time.Millisecond, time.Second}
	retryBackoff    = backoff{5 * time.Millisecond, 200 * time.Millisecond}
	conflictBackoff = backoff{2 * time.Millisecond, 200 * time.Millisecond}
)

// pause returns the pause that follows this many earlier ones.
func (b backoff) pause(earlier int) time.Duration {
	limit := min(b.first<<min(earlier, 10), b.last)
	return limit/2 + rand.N(limit/2)
}
