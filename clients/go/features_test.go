package envelopedb

import (
	"context"
	"strings"
	"testing"
	"time"
)

var callsWithFeatures = map[string]func(context.Context, *Client) error{
	"wait": func(ctx context.Context, db *Client) error {
		return errorFrom(db.List("b").WaitPopFront(ctx, time.Hour))
	},
	"subscription": func(ctx context.Context, db *Client) error { return errorFrom(db.Subscribe(ctx, "c")) },
	"revision": func(ctx context.Context, db *Client) error {
		return db.Transaction(ctx, func(tx *Tx) error { return errorFrom(tx.List("b").Size()) })
	},
	"edit": func(ctx context.Context, db *Client) error {
		return db.Transaction(ctx, func(tx *Tx) error { tx.List("b").PushBack(nil); return nil })
	},
}

func TestCallGoesOnlyToNodeWithItsFeature(t *testing.T) {
	for name, call := range callsWithFeatures {
		t.Run(name, func(t *testing.T) {
			one, two := newFakeCluster(t)
			one.change(func() { one.earlier = true })
			db := one.connect()
			start(func() error { return call(background, db) })
			two.nextCall().reply(unavailable)
			two.nextCall()
			equal(t, len(one.requests), 0)
		})
	}
}

func TestCallTimesOutUnsentWhileNoNodeHasItsFeature(t *testing.T) {
	for name, call := range callsWithFeatures {
		t.Run(name, func(t *testing.T) {
			node := newFakeNode(t, 1)
			node.change(func() { node.earlier = true })
			db := node.connect()
			// On a slow machine, the time may be up before the first attempt.
			for timeout, named := 20*time.Millisecond, false; !named; timeout *= 2 {
				ctx, cancel := context.WithTimeout(background, timeout)
				err := call(ctx, db)
				cancel()
				fails(t, err, ErrTimeout, notApplied)
				named = strings.Contains(err.Error(), "no connected node has the feature")
				equal(t, len(node.requests), 0)
				equal(t, named || timeout < patience, true)
			}
		})
	}
}
