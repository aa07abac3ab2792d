// Reads and writes of single keys, with conditions and expiry.

package envelopedb

import (
	"context"
	"math"
	"time"

	"envelopedb.example/envelopedb/internal/pb"
)

// NoExpiry is the time to live of a key that never expires.
const NoExpiry time.Duration = -1

// Entry is a key's value, and the revision of the write that stored it.
type Entry struct {
	Value    []byte
	Revision uint64
}

// Get returns the key's value, or [ErrNotFound].
func (c *Client) Get(ctx context.Context, key string) ([]byte, error) {
	entry, err := c.Entry(ctx, key)
	return entry.Value, err
}

// Entry returns the key's value and revision, or [ErrNotFound] and revision 0.
func (c *Client) Entry(ctx context.Context, key string) (Entry, error) {
	return c.entry(c.budget(ctx), key)
}

func (c *Client) entry(b budget, key string) (Entry, error) {
	return entryOf(c.readKey(b, key, &pb.Operation{Kind: &pb.Operation_Get{Get: &pb.Get{}}}))
}

func entryOf(result *pb.Result, err error) (Entry, error) {
	if err != nil {
		return Entry{}, err
	}
	if !result.Ok {
		return Entry{}, ErrNotFound
	}
	return Entry{present(result.Value), result.Revision}, nil
}

// present turns an empty value, which Protocol Buffers decode as nil, into an empty slice.
func present(value []byte) []byte {
	if value == nil {
		return []byte{}
	}
	return value
}

// GetMany reads the keys at one moment. A value is nil if its key is missing or holds a collection.
func (c *Client) GetMany(ctx context.Context, keys ...string) ([][]byte, error) {
	if len(keys) == 0 {
		return nil, nil
	}
	many := &pb.GetMany{Bucket: c.bucket, Keys: bytesOf(keys)}
	response, err := c.read(c.budget(ctx), &pb.Request{Body: &pb.Request_GetMany{GetMany: many}}, many.Keys[0])
	if err != nil {
		return nil, err
	}
	values := make([][]byte, 0, len(keys))
	for _, entry := range response.GetPage().Entries {
		values = append(values, entry.Value)
	}
	return values, nil
}

func bytesOf(words []string) [][]byte {
	converted := make([][]byte, len(words))
	for i, word := range words {
		converted[i] = []byte(word)
	}
	return converted
}

// Has reports whether the key exists.
func (c *Client) Has(ctx context.Context, key string) (bool, error) {
	result, err := c.readKey(c.budget(ctx), key, &pb.Operation{Kind: &pb.Operation_Exists{Exists: &pb.Exists{}}})
	return result.GetOk(), err
}

// Put stores the value and returns its revision.
func (c *Client) Put(ctx context.Context, key string, value []byte, options ...WriteOption) (uint64, error) {
	revision, _, err := c.PutIf(ctx, key, value, nil, options...)
	return revision, err
}

// Condition is the condition of [Client.PutIf].
type Condition func(*pb.Put)

// IfRevision holds if the key has this revision. A missing key has revision 0.
func IfRevision(revision uint64) Condition {
	return func(put *pb.Put) { put.Condition = &pb.Put_IfRevision{IfRevision: revision} }
}

// IfValue holds if the key has this value.
func IfValue(value []byte) Condition {
	return func(put *pb.Put) { put.Condition = &pb.Put_IfValue{IfValue: value} }
}

// IfExists holds if the key exists.
func IfExists() Condition {
	return func(put *pb.Put) { put.Condition = &pb.Put_IfExists{IfExists: true} }
}

// IfMissing holds if the key does not exist.
func IfMissing() Condition {
	return func(put *pb.Put) { put.Condition = &pb.Put_IfExists{IfExists: false} }
}

// PutIf stores the value if the condition holds, and then returns its revision and true.
func (c *Client) PutIf(
	ctx context.Context, key string, value []byte, condition Condition, options ...WriteOption,
) (revision uint64, stored bool, err error) {
	put, err := newPut(value, options)
	if err != nil {
		return 0, false, err
	}
	if condition != nil {
		condition(put)
	}
	result, err := c.writeKey(ctx, key, &pb.Operation{Kind: &pb.Operation_Put{Put: put}})
	return result.GetRevision(), result.GetOk(), err
}

// Delete removes the key, and reports whether it existed.
func (c *Client) Delete(ctx context.Context, key string) (bool, error) {
	result, err := c.writeKey(ctx, key, &pb.Operation{Kind: &pb.Operation_Delete{Delete: &pb.Delete{}}})
	return result.GetOk(), err
}

// Increment adds to the decimal number at the key, and returns the sum. A missing key counts as 0.
func (c *Client) Increment(ctx context.Context, key string, by int64) (int64, error) {
	kind := &pb.Operation_Increment{Increment: &pb.Increment{By: by}}
	result, err := c.writeKey(ctx, key, &pb.Operation{Kind: kind})
	return result.GetNumber(), err
}

// Expire makes the key expire after a positive time, and reports whether it exists.
func (c *Client) Expire(ctx context.Context, key string, ttl time.Duration) (bool, error) {
	ms, err := ttlMilliseconds(ttl)
	if err != nil {
		return false, err
	}
	result, err := c.writeKey(ctx, key, &pb.Operation{Kind: &pb.Operation_Expire{Expire: &pb.Expire{TtlMs: ms}}})
	return result.GetOk(), err
}

// Persist removes the key's expiry, and reports whether it had one.
func (c *Client) Persist(ctx context.Context, key string) (bool, error) {
	result, err := c.writeKey(ctx, key, &pb.Operation{Kind: &pb.Operation_Expire{Expire: &pb.Expire{}}})
	return result.GetOk(), err
}

// TTL returns the time until the key expires, or [NoExpiry], or [ErrNotFound].
func (c *Client) TTL(ctx context.Context, key string) (time.Duration, error) {
	kind := &pb.Operation_TimeToLive{TimeToLive: &pb.TimeToLive{}}
	switch result, err := c.readKey(c.budget(ctx), key, &pb.Operation{Kind: kind}); {
	case err != nil:
		return 0, err
	case !result.Ok:
		return 0, ErrNotFound
	case result.Number < 0:
		return NoExpiry, nil
	default:
		return durationOf(uint64(result.Number)), nil
	}
}

// durationOf stops at the longest Duration, which is 292 years.
func durationOf(ms uint64) time.Duration {
	return time.Duration(min(ms, uint64(math.MaxInt64/time.Millisecond))) * time.Millisecond
}

func (c *Client) readKey(b budget, key string, operation *pb.Operation) (*pb.Result, error) {
	operation.Bucket, operation.Key = c.bucket, []byte(key)
	response, err := c.read(b, &pb.Request{Body: &pb.Request_Operation{Operation: operation}}, operation.Key)
	return response.GetResult(), err
}

func (c *Client) writeKey(ctx context.Context, key string, operation *pb.Operation) (*pb.Result, error) {
	operation.Bucket, operation.Key = c.bucket, []byte(key)
	request := &pb.Request{Body: &pb.Request_Operation{Operation: operation}}
	response, err := c.write(c.budget(ctx), request, operation.Key)
	return response.GetResult(), err
}
