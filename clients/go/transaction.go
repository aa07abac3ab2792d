// Optimistic transactions: a batch that checks the revision of each key that a callback has read.

package envelopedb

import (
	"bytes"
	"cmp"
	"context"
	"errors"

	"envelopedb.example/envelopedb/internal/pb"
)

// Tx is one run of a transaction's callback. One goroutine at a time may use it, until the callback returns.
type Tx struct {
	batch  *Batch
	budget budget
	seen   map[bucketKey][]byte // what was read or written; nil for a missing key
	edited map[bucketKey]bool   // has each written key; true if its last write was to a collection
}

type bucketKey struct{ bucket, key string }

// TxOption is an option of [Client.Transaction].
type TxOption func(*txConfig)

type txConfig struct{ fence *Lock }

// FencedBy makes a transaction fail with [ErrLockLost] unless the lock is held at the moment of its commit.
func FencedBy(lock *Lock) TxOption { return func(c *txConfig) { c.fence = lock } }

// Transaction runs the callback, and then makes its writes atomically if nothing that it read has changed.
// Otherwise it runs the callback again, so that should have no other effects. If the callback returns an
// error, nothing is written and Transaction returns that error. The timeout applies to all runs together.
func (c *Client) Transaction(ctx context.Context, callback func(*Tx) error, options ...TxOption) error {
	var config txConfig
	for _, option := range options {
		option(&config)
	}
	b := c.budget(ctx)
	for conflicts := 0; ; conflicts++ {
		if c.session.closed.Load() {
			return closedError()
		}
		if config.fence != nil && !config.fence.Held() {
			return config.fence.lostError()
		}
		tx := &Tx{c.Reading().Batch(), b, map[bucketKey][]byte{}, map[bucketKey]bool{}}
		if done, err := tx.finish(callback(tx), config.fence); done {
			return err
		}
		if err := b.sleep(conflictBackoff.pause(conflicts)); err != nil {
			return err.after(newError(ErrAborted, "another client changed a key that the transaction read"))
		}
	}
}

// finish returns false after a conflict.
func (tx *Tx) finish(failure error, fence *Lock) (done bool, err error) {
	client, p := tx.batch.client, tx.batch.plan
	if failure != nil {
		if len(p.guards) < 2 {
			return true, failure
		}
		// The reads are no snapshot, so the callback may have failed on a state that never existed.
		result, err := client.commit(tx.budget, &plan{guards: p.guards}, nil)
		if unchecked := (*Error)(nil); errors.As(err, &unchecked) {
			return true, errors.Join(failure, unchecked.applied(false))
		}
		return result.Succeeded, failure
	}
	var otherwise []*pb.Operation
	if fence != nil {
		tx.batch.Bucket(fence.client.bucket).IfValue(fence.name, fence.value)
		get := &pb.Operation_Get{Get: &pb.Get{}}
		otherwise = []*pb.Operation{{Bucket: fence.client.bucket, Key: []byte(fence.name), Kind: get}}
	}
	result, err := client.commit(tx.budget, p, otherwise)
	if err != nil || result.Succeeded {
		return true, err
	}
	if fence != nil && (len(result.Results) == 0 || !bytes.Equal(result.Results[0].Value, fence.value)) {
		fence.end(fence.lostError())
		return true, fence.lostError()
	}
	return false, nil
}

// Bucket returns a view of the same transaction that uses another bucket.
func (tx *Tx) Bucket(name string) *Tx {
	return &Tx{tx.batch.Bucket(name), tx.budget, tx.seen, tx.edited}
}

// Get returns the key's value, or [ErrNotFound]. It sees the transaction's own writes and earlier reads.
func (tx *Tx) Get(key string) ([]byte, error) {
	if tx.edited[tx.locate(key)] {
		return nil, readAfterWriteError()
	}
	value, known := tx.seen[tx.locate(key)]
	if !known {
		entry, err := tx.batch.client.entry(tx.budget, key)
		if err != nil && err != ErrNotFound {
			return nil, err
		}
		tx.batch.IfRevision(key, entry.Revision)
		value = entry.Value
		tx.seen[tx.locate(key)] = value
	}
	if value == nil {
		return nil, ErrNotFound
	}
	return bytes.Clone(value), nil
}

// Put stores a value at the commit. If an option is invalid, the transaction fails.
func (tx *Tx) Put(key string, value []byte, options ...WriteOption) {
	tx.batch.Put(key, value, options...)
	tx.edited[tx.locate(key)] = false
	tx.seen[tx.locate(key)] = present(bytes.Clone(value))
}

// Delete removes a key at the commit.
func (tx *Tx) Delete(key string) {
	tx.batch.Delete(key)
	tx.edited[tx.locate(key)] = false
	tx.seen[tx.locate(key)] = nil
}

func (tx *Tx) locate(key string) bucketKey {
	return bucketKey{cmp.Or(tx.batch.client.bucket, "default"), key}
}
