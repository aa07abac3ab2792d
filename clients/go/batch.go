// Writes that take effect together, if checks hold.

package envelopedb

import (
	"bytes"
	"cmp"
	"context"

	"envelopedb.example/envelopedb/internal/pb"
)

// Batch collects checks and writes. It copies the values. One goroutine at a time may use it.
type Batch struct {
	client *Client
	plan   *plan // shared with the views of other buckets
}

type plan struct {
	guards []*pb.Guard
	writes []*pb.Operation
	err    error // of the first bad argument
}

// Batch starts an empty batch.
func (c *Client) Batch() *Batch { return &Batch{c, &plan{}} }

// Bucket returns a view of the same batch, whose checks and writes are in another bucket.
func (b *Batch) Bucket(name string) *Batch { return &Batch{b.client.Bucket(name), b.plan} }

// IfRevision checks that the key has this revision. A missing key has revision 0.
func (b *Batch) IfRevision(key string, revision uint64) *Batch {
	return b.check(key, &pb.Guard{Operand: &pb.Guard_Revision{Revision: revision}})
}

// IfValue checks that the key has this value.
func (b *Batch) IfValue(key string, value []byte) *Batch {
	return b.check(key, &pb.Guard{Operand: &pb.Guard_Value{Value: bytes.Clone(value)}})
}

// Put stores a value. If an option is invalid, Commit fails.
func (b *Batch) Put(key string, value []byte, options ...WriteOption) *Batch {
	put, err := newPut(bytes.Clone(value), options)
	b.plan.err = cmp.Or(b.plan.err, err)
	return b.add(key, &pb.Operation{Kind: &pb.Operation_Put{Put: put}})
}

// Delete removes a key.
func (b *Batch) Delete(key string) *Batch {
	return b.add(key, &pb.Operation{Kind: &pb.Operation_Delete{Delete: &pb.Delete{}}})
}

// Commit makes all writes if all checks hold, and reports whether they did.
func (b *Batch) Commit(ctx context.Context) (bool, error) {
	result, err := b.client.commit(b.client.budget(ctx), b.plan, nil)
	return result.GetSucceeded(), err
}

func (b *Batch) check(key string, guard *pb.Guard) *Batch {
	guard.Bucket, guard.Key = b.client.bucket, []byte(key)
	b.plan.guards = append(b.plan.guards, guard)
	return b
}

func (b *Batch) add(key string, operation *pb.Operation) *Batch {
	operation.Bucket, operation.Key = b.client.bucket, []byte(key)
	b.plan.writes = append(b.plan.writes, operation)
	return b
}

// commit runs the plan, or the other operations if a guard fails.
func (c *Client) commit(b budget, p *plan, otherwise []*pb.Operation) (*pb.TransactionResult, error) {
	var key []byte
	switch {
	case p.err != nil:
		return nil, p.err
	case len(p.guards) > 0:
		key = p.guards[0].Key
	case len(p.writes) > 0:
		key = p.writes[0].Key
	default:
		return &pb.TransactionResult{Succeeded: true}, nil
	}
	transaction := &pb.Transaction{Guards: p.guards, Success: p.writes, Failure: otherwise}
	response, err := c.write(b, &pb.Request{Body: &pb.Request_Transaction{Transaction: transaction}}, key)
	return response.GetTransaction(), err
}
