// Package envelopedb is the Go driver of EnvelopeDB, a replicated key-value store.
//
// A [Client] sends each call to the leader of its key, and repeats it after a failure. Every write takes
// effect at most once, however often it is repeated. A call ends at its context's deadline, or after the
// client's timeout if the context has none.
//
// Keys are strings and may hold any bytes. Failures are of type [*Error], except for [ErrNotFound].
package envelopedb

//go:generate npx buf generate

import (
	"context"
	"time"

	"envelopedb.example/envelopedb/internal/pb"
)

const (
	version = "2.0.0"
	// closeTimeout is how long Close waits for the cluster to drop the session.
	closeTimeout = time.Second
)

// Client reads and writes one bucket of a cluster. Any number of goroutines may share it.
type Client struct {
	pool        *pool
	session     *session
	bucket      string
	consistency *pb.Consistency // nil for linearizable reads
}

// Connect opens a client for a URL such as envelopedb://user:password@host1:9001,host2/bucket.
// It fails when every address has failed once. The context applies to connecting only.
func Connect(ctx context.Context, url string, options ...Option) (*Client, error) {
	config, err := newConfig(url, options)
	if err != nil {
		return nil, err
	}
	c := &Client{pool: newPool(config), session: newSession(), bucket: config.bucket}
	if _, err := c.pool.await(c.budget(ctx), nil, anyFailure); err != nil {
		c.pool.close()
		return nil, err
	}
	return c, nil
}

// Bucket returns a view of the client that uses another bucket. It shares the client's connections.
func (c *Client) Bucket(name string) *Client {
	view := *c
	view.bucket = name
	return &view
}

// Reading returns a view of the client whose reads have this level; without options they are linearizable.
// It shares the client's connections. Transactions and locks ignore the level.
func (c *Client) Reading(options ...ReadOption) *Client {
	view := *c
	view.consistency = &pb.Consistency{}
	for _, option := range options {
		option(view.consistency)
	}
	return &view
}

// Close ends the client and all its views, and waits for its goroutines. Calls in flight fail with
// [ErrClosed]. Locks that are still held count as lost, and their keys expire. The error is always nil.
func (c *Client) Close() error {
	c.session.closeOnce.Do(func() {
		c.session.closed.Store(true)
		if id := c.session.id.Load(); id != 0 && len(c.pool.routes.Load().open) > 0 {
			body := &pb.Request_CloseSession{CloseSession: &pb.CloseSession{Session: id}}
			b := budget{context.Background(), time.Now().Add(closeTimeout), c.pool.ctx.Done()}
			// If this fails, the session expires.
			_, _ = c.call(b, &pb.Request{Body: body}, nil)
		}
		c.pool.close()
	})
	return nil
}
