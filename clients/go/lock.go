// Locks with fencing tokens. A lock is a key with a time to live, which its holder renews.
// All drivers use the same records: see "Locks and elections" in docs/protocol.md.

package envelopedb

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"errors"
	"sync"
	"time"

	"envelopedb.example/envelopedb/internal/pb"
)

const (
	defaultLockTTL = 10 * time.Second
	// A lock's value is this many hexadecimal digits, a space, and the holder's label.
	holderDigits = 32
)

// ErrLocked is what [Client.TryLock] returns if another holds the lock or waits for it.
var ErrLocked = errors.New("envelopedb: another holds the lock")

// Lock is a lock that was acquired, or a won election. Any number of goroutines may share it.
type Lock struct {
	client *Client
	name   string
	value  []byte
	ttl    time.Duration
	token  uint64
	ctx    context.Context
	end    context.CancelCauseFunc

	mu      sync.Mutex
	renewed time.Time // when the last successful put began
}

// Lock waits for its turn at the lock, for as long as the context lasts. The context applies to acquiring only.
func (c *Client) Lock(ctx context.Context, name string, options ...WriteOption) (*Lock, error) {
	return c.Campaign(ctx, name, nil, options...)
}

// TryLock acquires the lock, or returns [ErrLocked].
func (c *Client) TryLock(ctx context.Context, name string, options ...WriteOption) (*Lock, error) {
	return c.acquire(ctx, name, nil, new([]byte), options)
}

// acquire tries once. With [ErrLocked] it stores the ticket to wait with, which is empty at first.
func (c *Client) acquire(
	ctx context.Context, name string, label []byte, ticket *[]byte, options []WriteOption,
) (*Lock, error) {
	put, err := newPut(nil, append([]WriteOption{TTL(defaultLockTTL)}, options...))
	if err != nil {
		return nil, err
	}
	var holder [holderDigits / 2]byte
	if _, err := rand.Read(holder[:]); err != nil {
		return nil, newError(ErrInternal, "no random bytes: %w", err)
	}
	value := append(append(hex.AppendEncode(nil, holder[:]), ' '), label...)
	l := &Lock{client: c, name: name, value: value, ttl: durationOf(put.TtlMs), renewed: time.Now()}
	put.Value, put.Ticket = value, present(*ticket)
	IfMissing()(put)
	result, err := c.writeKey(ctx, name, &pb.Operation{Kind: &pb.Operation_Put{Put: put}})
	stored := result.GetOk()
	if failure := (*Error)(nil); errors.As(err, &failure) && !failure.MayHaveApplied {
		return nil, err
	}
	if stored && time.Since(l.renewed) > l.ttl/3 {
		l.renewed = time.Now()
		_, stored, err = c.PutIf(ctx, name, value, IfValue(value), TTL(l.ttl))
	}
	if err != nil {
		// The key may be ours. The caller's time is up, so it does not wait for the release.
		c.pool.spawn(func() { _ = l.release(context.Background()) })
		return nil, err
	}
	if !stored {
		*ticket = result.Value
		return nil, ErrLocked
	}
	l.token = result.Revision
	l.ctx, l.end = context.WithCancelCause(context.WithoutCancel(ctx))
	if !c.pool.spawn(l.keep) {
		return nil, closedError().applied(true)
	}
	return l, nil
}

// keep renews the lock until it is released or lost.
func (l *Lock) keep() {
	defer l.end(l.lostError())
	for pause := time.Until(l.renewed.Add(l.ttl / 3)); l.client.unlimited(l.ctx).sleep(pause) == nil; {
		began := time.Now()
		ctx, cancel := context.WithDeadline(l.ctx, l.validUntil())
		_, stored, err := l.client.PutIf(ctx, l.name, l.value, IfValue(l.value), TTL(l.ttl))
		cancel()
		switch {
		case !l.Held() || err == nil && !stored:
			return
		case err != nil:
			pause = min(retryBackoff.last, time.Until(l.validUntil()))
		default:
			l.mu.Lock()
			l.renewed = began
			l.mu.Unlock()
			pause = time.Until(began.Add(l.ttl / 3))
		}
	}
}

// validUntil leaves a tenth of the time to live for clocks that run at different rates.
func (l *Lock) validUntil() time.Time {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.renewed.Add(l.ttl - l.ttl/10)
}

// Token returns the fencing token. Each later holder of the lock has a higher one.
func (l *Lock) Token() uint64 { return l.token }

// Context ends when the lock is lost or released. After a loss, its [context.Cause] matches [ErrLockLost].
func (l *Lock) Context() context.Context { return l.ctx }

// Held reports whether the lock is still held, without a request. Once it is false, it stays so.
func (l *Lock) Held() bool {
	if time.Until(l.validUntil()) <= 0 {
		l.end(l.lostError())
	}
	return l.ctx.Err() == nil
}

// Unlock releases the lock, or resigns. It is harmless if the lock is already lost or released.
// If it fails, the key expires. Only the context's deadline counts, so a deferred Unlock works after a cancel.
func (l *Lock) Unlock(ctx context.Context) error {
	l.end(nil)
	return l.release(ctx)
}

func (l *Lock) release(ctx context.Context) error {
	b := l.client.budget(ctx)
	b.ctx = context.Background()
	_, err := l.client.commit(b, l.client.Batch().IfValue(l.name, l.value).Delete(l.name).plan, nil)
	return err
}

func (l *Lock) lostError() *Error {
	return newError(ErrLockLost, "the lock %q is no longer held", l.name)
}
