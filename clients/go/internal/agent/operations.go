// The agent's operations.

package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"strconv"
	"sync"

	"envelopedb.example/envelopedb"
)

// The objects that the runner has named.
var clients, feeds, locks, observers, subscriptions sync.Map

func named[T any](objects *sync.Map, name string) T {
	found, _ := objects.Load(name)
	return found.(T)
}

func run(ctx context.Context, r request) (any, error) {
	switch r.Op {
	case "connect":
		var options []envelopedb.Option
		if r.SessionIdleMs != nil {
			options = append(options, envelopedb.WithSessionIdle(duration(*r.SessionIdleMs)))
		}
		db, err := envelopedb.Connect(ctx, r.URL, options...)
		if err == nil {
			clients.Store(r.Client, db)
		}
		return nil, err
	case "feedNext":
		c, err := named[*envelopedb.Feed](&feeds, r.Feed).Next(ctx)
		return object{
			"type": c.Type, "key": latin1(c.Key), "value": nullable(c.Value),
			"revision": c.Revision, "position": c.Position, "collection": c.Collection,
		}, err
	case "feedClose":
		return nil, named[*envelopedb.Feed](&feeds, r.Feed).Close()
	case "messageNext":
		message, err := named[*envelopedb.Subscription](&subscriptions, r.Subscription).Next(ctx)
		if message.Gap {
			return "gap", nil
		}
		return []latin1{latin1(message.Channel), latin1(message.Payload)}, err
	case "unsubscribe":
		return nil, named[*envelopedb.Subscription](&subscriptions, r.Subscription).Close()
	case "isHeld":
		return named[*envelopedb.Lock](&locks, r.Lock).Held(), nil
	case "awaitLost":
		select {
		case <-named[*envelopedb.Lock](&locks, r.Lock).Context().Done():
			return nil, nil
		case <-ctx.Done():
			return nil, ended(ctx)
		}
	case "unlock":
		return nil, named[*envelopedb.Lock](&locks, r.Lock).Unlock(ctx)
	case "observeNext":
		return named[*observer](&observers, r.Observer).next(ctx)
	case "observeClose":
		named[*observer](&observers, r.Observer).stop()
		return nil, nil
	}
	db := named[*envelopedb.Client](&clients, r.Client)
	if r.Bucket != nil {
		db = db.Bucket(*r.Bucket)
	}
	switch r.Level {
	case "lease":
		db = db.Reading(envelopedb.Lease())
	case "stale":
		db = db.Reading(envelopedb.Stale(duration(r.MaxAgeMs)), envelopedb.MinRevision(r.MinRevision))
	}
	return runOn(ctx, db, r)
}

func runOn(ctx context.Context, db *envelopedb.Client, r request) (any, error) {
	key := string(r.Key)
	switch r.Op {
	case "close":
		return nil, db.Close()
	case "get":
		value, err := db.Get(ctx, key)
		return latin1(value), err
	case "length":
		value, err := db.Get(ctx, key)
		return len(value), err
	case "entry":
		entry, err := db.Entry(ctx, key)
		return object{"value": latin1(entry.Value), "revision": entry.Revision}, err
	case "has":
		return db.Has(ctx, key)
	case "getMany":
		values, err := db.GetMany(ctx, each(r.Keys, plain)...)
		return each(values, nullable), err
	case "put":
		return db.Put(ctx, key, r.value(), r.ttl()...)
	case "putIf":
		_, stored, err := db.PutIf(ctx, key, r.value(), r.condition(), r.ttl()...)
		return stored, err
	case "delete":
		return db.Delete(ctx, key)
	case "increment":
		sum, err := db.Increment(ctx, key, r.By)
		return strconv.FormatInt(sum, 10), err
	case "expire":
		return db.Expire(ctx, key, duration(*r.TTLMs))
	case "persist":
		return db.Persist(ctx, key)
	case "ttl":
		ttl, err := db.TTL(ctx, key)
		if ttl == envelopedb.NoExpiry {
			return -1, err
		}
		return ttl.Milliseconds(), err
	case "jsonGet":
		part, err := envelopedb.GetJSON[json.RawMessage](ctx, db, key, r.Path)
		return object{"json": part}, err
	case "jsonSet":
		return nil, db.SetJSON(ctx, key, r.Path, r.JSON)
	case "jsonDelete":
		return db.DeleteJSON(ctx, key, r.Path)
	case "vectorAdd":
		return db.VectorAdd(ctx, key, string(r.Element), r.Vector, r.Attributes)
	case "vectorRemove":
		return db.VectorRemove(ctx, key, string(r.Element))
	case "vectorSearch":
		hits, err := db.VectorSearch(ctx, envelopedb.VectorQuery{
			Key: key, Index: r.Index, Vector: r.Vector, Count: r.Count, Filter: r.Filter, Exact: r.Exact,
		})
		return each(hits, func(hit envelopedb.Hit) object {
			return object{"name": latin1(hit.Name), "score": hit.Score, "value": latin1(hit.Value)}
		}), err
	case "command":
		reply, err := db.Command(ctx, each(r.Words, plain)...)
		return tagged(reply), err
	case "collection":
		return callOn(db, r, reflect.ValueOf(ctx))
	case "scan":
		return scan(ctx, db, r)
	case "batch":
		return batch(ctx, db, r)
	case "transaction":
		return transaction(ctx, db, r)
	case "feedOpen":
		feed, err := db.Feed(ctx, string(r.Prefix), envelopedb.From(r.Position))
		if err != nil {
			return nil, err
		}
		feeds.Store(r.Feed, feed)
		return feed.Position(), nil
	case "publish":
		return db.Publish(ctx, string(r.Name), r.value())
	case "subscribe":
		subscribe := db.Subscribe
		if r.Patterns {
			subscribe = db.SubscribePatterns
		}
		subscription, err := subscribe(ctx, r.Channels...)
		subscriptions.Store(r.Subscription, subscription)
		return nil, err
	case "lock":
		return r.hold(db.Lock(ctx, string(r.Name), r.ttl()...))
	case "tryLock":
		return r.hold(db.TryLock(ctx, string(r.Name), r.ttl()...))
	case "campaign":
		return r.hold(db.Campaign(ctx, string(r.Name), r.value(), r.ttl()...))
	case "leader":
		value, err := db.Leader(ctx, string(r.Name))
		return latin1(value), err
	case "observeOpen":
		observers.Store(r.Observer, observe(db, string(r.Name)))
		return nil, nil
	}
	return nil, fmt.Errorf("unknown operation %q", r.Op)
}

func (r request) value() []byte {
	if r.Repeat != nil {
		return bytes.Repeat([]byte(*r.Value), *r.Repeat)
	}
	return []byte(*r.Value)
}

func (r request) ttl() []envelopedb.WriteOption {
	if r.TTLMs == nil {
		return nil
	}
	return []envelopedb.WriteOption{envelopedb.TTL(duration(*r.TTLMs))}
}

func (r request) condition() envelopedb.Condition {
	switch {
	case r.IfRevision != nil:
		return envelopedb.IfRevision(*r.IfRevision)
	case r.IfValue != nil:
		return envelopedb.IfValue([]byte(*r.IfValue))
	case *r.IfExists:
		return envelopedb.IfExists()
	}
	return envelopedb.IfMissing()
}

func (r request) hold(lock *envelopedb.Lock, err error) (any, error) {
	if err != nil {
		return nil, err
	}
	locks.Store(r.Lock, lock)
	return lock.Token(), nil
}

func plain(text latin1) string { return string(text) }

func each[T, U any](items []T, convert func(T) U) []U {
	converted := make([]U, len(items))
	for i, item := range items {
		converted[i] = convert(item)
	}
	return converted
}

func tagged(reply any) any {
	switch reply := reply.(type) {
	case []byte:
		return object{"data": latin1(reply)}
	case string:
		return object{"text": reply}
	case int64:
		return object{"integer": strconv.FormatInt(reply, 10)}
	case float64:
		return object{"real": reply}
	case []any:
		return object{"list": each(reply, tagged)}
	case []envelopedb.Pair:
		return object{"map": each(reply, func(p envelopedb.Pair) any { return []any{tagged(p.Name), tagged(p.Value)} })}
	}
	return reply
}

func scan(ctx context.Context, db *envelopedb.Client, r request) (any, error) {
	found := []any{}
	options := []envelopedb.ScanOption{envelopedb.Start(string(r.Start)), envelopedb.Limit(r.Limit)}
	if r.End != nil {
		options = append(options, envelopedb.End(string(*r.End)))
	}
	if r.Reverse {
		options = append(options, envelopedb.Reverse())
	}
	if r.KeysOnly {
		options = append(options, envelopedb.KeysOnly())
	}
	for entry, err := range db.Scan(ctx, string(r.Prefix), options...) {
		if err != nil {
			return nil, err
		}
		if r.KeysOnly {
			found = append(found, latin1(entry.Key))
		} else {
			found = append(found, []any{latin1(entry.Key), nullable(entry.Value)})
		}
		if r.Take != nil && len(found) >= *r.Take {
			break
		}
	}
	return found, nil
}

// in returns the view for the step's bucket.
func in[T interface{ Bucket(string) T }](view T, step request) T {
	if step.Bucket != nil {
		return view.Bucket(*step.Bucket)
	}
	return view
}

func batch(ctx context.Context, db *envelopedb.Client, r request) (any, error) {
	b := db.Batch()
	for _, check := range r.Checks {
		if check.Revision != nil {
			in(b, check).IfRevision(string(check.Key), *check.Revision)
		} else {
			in(b, check).IfValue(string(check.Key), check.value())
		}
	}
	for _, write := range r.Writes {
		if write.Value == nil {
			in(b, write).Delete(string(write.Key))
		} else {
			in(b, write).Put(string(write.Key), write.value(), write.ttl()...)
		}
	}
	return b.Commit(ctx)
}

func transaction(ctx context.Context, db *envelopedb.Client, r request) (any, error) {
	var options []envelopedb.TxOption
	if r.Lock != "" {
		options = append(options, envelopedb.FencedBy(named[*envelopedb.Lock](&locks, r.Lock)))
	}
	var read []any
	err := db.Transaction(ctx, func(tx *envelopedb.Tx) error {
		read = []any{}
		for _, step := range r.Steps {
			tx, key := in(tx, step), string(step.Key)
			switch step.Op {
			case "get", "add":
				value, err := tx.Get(key)
				if err != nil && !errors.Is(err, envelopedb.ErrNotFound) {
					return err
				}
				if step.Op == "get" {
					read = append(read, nullable(value))
					continue
				}
				number, _ := strconv.ParseInt(string(value), 10, 64)
				tx.Put(key, strconv.AppendInt(nil, number+step.By, 10))
			case "put":
				tx.Put(key, step.value(), step.ttl()...)
			case "delete":
				tx.Delete(key)
			case "collection":
				result, err := callOn(tx, step)
				if err != nil && !errors.Is(err, envelopedb.ErrNotFound) {
					return err
				}
				if step.IsRead {
					read = append(read, result)
				}
			default:
				return errCallback
			}
		}
		return nil
	}, options...)
	return read, err
}

// observer runs the driver's loop in the background, so that one wait can time out without ending it.
type observer struct {
	seen chan observation
	stop context.CancelFunc
}

type observation struct {
	leader []byte
	err    error
}

func observe(db *envelopedb.Client, name string) *observer {
	ctx, stop := context.WithCancel(context.Background())
	o := &observer{make(chan observation, 1024), stop}
	go func() {
		for leader, err := range db.Observe(ctx, name) {
			o.seen <- observation{leader, err}
		}
	}()
	return o
}

func (o *observer) next(ctx context.Context) (any, error) {
	select {
	case seen := <-o.seen:
		return nullable(seen.leader), seen.err
	case <-ctx.Done():
		return nil, ended(ctx)
	}
}

func ended(ctx context.Context) error {
	if ctx.Err() == context.Canceled {
		return &envelopedb.Error{Code: envelopedb.ErrCanceled}
	}
	return &envelopedb.Error{Code: envelopedb.ErrTimeout}
}
