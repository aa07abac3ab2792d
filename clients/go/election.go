// Leader election. An election is a lock whose label is the leader's value.

package envelopedb

import (
	"bytes"
	"context"
	"iter"
	"math"

	"envelopedb.example/envelopedb/internal/pb"
)

// Campaign waits until this caller is the leader, for as long as the context lasts. Others see the value,
// such as the leader's address. To resign, call [Lock.Unlock].
func (c *Client) Campaign(ctx context.Context, name string, value []byte, options ...WriteOption) (*Lock, error) {
	c = c.Reading()
	var ticket []byte
	for {
		lock, err := c.acquire(ctx, name, value, &ticket, options)
		if err != ErrLocked {
			return lock, err
		}
		// No key has this revision, so a node that keeps no queue answers at once.
		entry := Entry{Revision: math.MaxUint64}
		for err = nil; err == nil; {
			entry, err = c.awaitChange(ctx, name, entry.Revision, ticket)
		}
		if err != ErrNotFound {
			return nil, err
		}
	}
}

// Leader returns the leader's value, or [ErrNotFound].
func (c *Client) Leader(ctx context.Context, name string) ([]byte, error) {
	value, err := c.Get(ctx, name)
	return labelOf(value), err
}

// Observe yields the value of the current leader and of each later one, or nil while there is none.
// It may skip a leader whose term was short. An error ends the loop.
func (c *Client) Observe(ctx context.Context, name string) iter.Seq2[[]byte, error] {
	c = c.Reading()
	return func(yield func([]byte, error) bool) {
		entry, err := c.Entry(ctx, name)
		var reported []byte
		for first := true; err == nil || err == ErrNotFound; first = false {
			if (first || !bytes.Equal(entry.Value, reported)) && !yield(labelOf(entry.Value), nil) {
				return
			}
			reported = entry.Value
			entry, err = c.awaitChange(ctx, name, entry.Revision, nil)
		}
		yield(nil, err)
	}
}

func labelOf(value []byte) []byte {
	return bytes.Clone(value[min(holderDigits+1, len(value)):])
}

// awaitChange returns the key's entry when its revision differs, or after at most 10 s.
// With a ticket, the key counts as missing only at that ticket's turn.
func (c *Client) awaitChange(ctx context.Context, key string, revision uint64, ticket []byte) (Entry, error) {
	await := &pb.AwaitChange{Bucket: c.bucket, Key: []byte(key), Revision: revision, Ticket: ticket}
	request := &pb.Request{Body: &pb.Request_AwaitChange{AwaitChange: await}}
	response, err := c.read(c.unlimited(ctx), request, await.Key)
	return entryOf(response.GetResult(), err)
}
