// Builds and sends the commands of the generated collections (see clients/collections).

package envelopedb

import (
	"bytes"
	"context"
	"maps"
	"slices"
	"strconv"
	"time"

	"envelopedb.example/envelopedb/internal/pb"
)

// A long wait is made of calls that wait this long. They keep the session open, and a repeat prolongs only one.
const waitRound = 5 * time.Second

// A wait starts no further round this close to its context's deadline, at which a pop in flight could lose its
// element. The node ends each round within half of the time that is left.
const waitMargin = 250 * time.Millisecond

type collectionKey struct {
	client *Client
	key    string
}

func (k collectionKey) words() *words { return &words{name: k.key} }

func (k collectionKey) request(w *words, waitMs uint32) *pb.Request {
	command := &pb.Command{Bucket: k.client.bucket, Words: w.list, WaitMs: waitMs}
	return &pb.Request{Body: &pb.Request_Command{Command: command}}
}

func (k collectionKey) read(ctx context.Context, w *words) (*pb.Value, error) {
	return k.readWithin(k.client.budget(ctx), w)
}

func (k collectionKey) readWithin(b budget, w *words) (*pb.Value, error) {
	response, err := k.client.read(b, k.request(w, 0), []byte(k.key))
	return response.GetReply(), err
}

func (k collectionKey) write(ctx context.Context, w *words) (*pb.Value, error) {
	response, err := k.client.write(k.client.budget(ctx), k.request(w, 0), []byte(k.key))
	return response.GetReply(), err
}

// wait gives each round the client's timeout beyond its wait, unless the context has a deadline.
func (k collectionKey) wait(ctx context.Context, w *words, wait time.Duration) (*pb.Value, error) {
	for start := time.Now(); ; {
		round := min(waitRound, max(wait, 0)-time.Since(start))
		b := k.client.unlimited(ctx)
		if b.deadline.IsZero() {
			b.deadline = time.Now().Add(round).Add(k.client.pool.config.timeout)
		}
		response, err := k.client.write(b, k.request(w, milliseconds32(round)), []byte(k.key))
		deadline, hasDeadline := ctx.Deadline()
		isLast := time.Since(start) >= wait || (hasDeadline && time.Until(deadline) < waitMargin)
		if err != nil || response.GetReply().GetKind() != nil || isLast {
			return response.GetReply(), err
		}
	}
}

type keyInTransaction struct {
	tx  *Tx
	key string
}

func (k keyInTransaction) words() *words { return &words{name: k.key} }

func (k keyInTransaction) read(w *words) (*pb.Value, error) {
	tx, client := k.tx, k.tx.batch.client
	if _, written := tx.edited[tx.locate(k.key)]; written {
		return nil, readAfterWriteError()
	}
	result, err := client.readKey(tx.budget, k.key, &pb.Operation{Kind: &pb.Operation_Revision{Revision: &pb.Revision{}}})
	if err != nil {
		return nil, err
	}
	tx.batch.check(k.key, &pb.Guard{Operand: &pb.Guard_Revision{Revision: result.Revision}, UntilMs: uint64(result.Number)})
	if !result.Ok {
		// A missing key is not read: it could be created and deleted again, which its guard would not notice.
		return nil, nil
	}
	return collectionKey{client, k.key}.readWithin(tx.budget, w)
}

func (k keyInTransaction) write(w *words) {
	k.tx.batch.add(k.key, &pb.Operation{Kind: &pb.Operation_Edit{Edit: &pb.Edit{Words: w.list}}})
	k.tx.edited[k.tx.locate(k.key)] = true
}

func readAfterWriteError() *Error {
	return newError(ErrInvalid, "a transaction cannot read a collection that it has written: read it first")
}

// words builds a command. It copies the values.
type words struct {
	name string // of the key
	list [][]byte
}

func (w *words) text(text string) *words {
	w.list = append(w.list, []byte(text))
	return w
}

func (w *words) value(value []byte) *words {
	w.list = append(w.list, bytes.Clone(value))
	return w
}

func (w *words) texts(texts []string) *words {
	w.list = append(w.list, bytesOf(texts)...)
	return w
}

func (w *words) key() *words                     { return w.text(w.name) }
func (w *words) field(field string) *words       { return w.text(field) }
func (w *words) member(member string) *words     { return w.text(member) }
func (w *words) fields(fields []string) *words   { return w.texts(fields) }
func (w *words) members(members []string) *words { return w.texts(members) }
func (w *words) integer(n int64) *words          { return w.text(strconv.FormatInt(n, 10)) }
func (w *words) real(x float64) *words           { return w.text(strconv.FormatFloat(x, 'g', -1, 64)) }
func (w *words) duration(d time.Duration) *words { return w.integer(d.Milliseconds()) }

func (w *words) values(values [][]byte) *words {
	for _, value := range values {
		w.value(value)
	}
	return w
}

// pairs sorts the fields, because a stream's entry keeps their order.
func (w *words) pairs(pairs map[string][]byte) *words {
	for _, field := range slices.Sorted(maps.Keys(pairs)) {
		w.text(field).value(pairs[field])
	}
	return w
}

func (w *words) scores(scores map[string]float64) *words {
	for member, score := range scores {
		w.real(score).text(member)
	}
	return w
}
