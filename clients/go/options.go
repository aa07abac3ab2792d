// The options of clients, reads and writes, and their defaults.

package envelopedb

import (
	"crypto/tls"
	"math"
	"time"

	"envelopedb.example/envelopedb/internal/pb"
)

type config struct {
	addresses   []string
	bucket      string
	user        string
	password    []byte // nil if there is none
	name        string
	tls         *tls.Config
	timeout     time.Duration
	sessionIdle time.Duration
	// A connection that is silent for this long gets a ping, and is given up after three times as long.
	pingAfter time.Duration
}

// Option is an option of [Connect].
type Option func(*config)

// WithTimeout sets the timeout of calls whose context has no deadline. The default is 30 s.
func WithTimeout(timeout time.Duration) Option { return func(c *config) { c.timeout = timeout } }

// WithCredentials sets the user and password, unless the URL has them.
func WithCredentials(user, password string) Option {
	return func(c *config) { c.user, c.password = user, []byte(password) }
}

// WithTLS sets the TLS configuration for an envelopedbs URL. The URL's files take precedence.
func WithTLS(settings *tls.Config) Option { return func(c *config) { c.tls = settings.Clone() } }

// WithName sets the name that CLIENT LIST shows. It may hold visible ASCII only.
func WithName(name string) Option { return func(c *config) { c.name = name } }

// WithSessionIdle sets how long the cluster keeps the answers to an idle client's writes.
// The default is ten minutes, and the minimum is one second.
func WithSessionIdle(idle time.Duration) Option { return func(c *config) { c.sessionIdle = idle } }

func newConfig(url string, options []Option) (*config, error) {
	c := &config{timeout: 30 * time.Second, sessionIdle: 10 * time.Minute, pingAfter: time.Second}
	for _, option := range options {
		option(c)
	}
	if c.timeout <= 0 {
		return nil, newError(ErrInvalid, "the timeout must be positive, got %v", c.timeout)
	}
	if c.sessionIdle < time.Second {
		return nil, newError(ErrInvalid, "the session's idle time must be at least 1s, got %v", c.sessionIdle)
	}
	if err := c.parseURL(url); err != nil {
		return nil, newError(ErrInvalid, "bad URL: %w", err)
	}
	return c, nil
}

// ReadOption is an option of [Client.Reading].
type ReadOption func(*pb.Consistency)

// Lease lets the leader answer without asking a quorum. It relies on clocks that run at similar rates.
func Lease() ReadOption {
	return func(c *pb.Consistency) { c.Level = pb.ReadLevel_READ_LEVEL_LEASE }
}

// Stale lets any node answer that has every write acknowledged maxAge ago. Zero stands for 10 s.
func Stale(maxAge time.Duration) ReadOption {
	return func(c *pb.Consistency) {
		c.Level = pb.ReadLevel_READ_LEVEL_STALE
		if maxAge != 0 {
			c.MaxAgeMs = milliseconds32(maxAge)
		}
	}
}

// MinRevision makes a stale read see every write up to this revision.
func MinRevision(revision uint64) ReadOption {
	return func(c *pb.Consistency) { c.MinRevision = revision }
}

// WriteOption is an option of a put or a lock.
type WriteOption func(*pb.Put) error

// TTL makes the key expire after this time, which must be positive.
// By default a key never expires, and a lock does so 10 s after its last renewal.
func TTL(ttl time.Duration) WriteOption {
	return func(put *pb.Put) (err error) {
		put.TtlMs, err = ttlMilliseconds(ttl)
		return err
	}
}

func newPut(value []byte, options []WriteOption) (*pb.Put, error) {
	put := &pb.Put{Value: value}
	for _, option := range options {
		if err := option(put); err != nil {
			return nil, err
		}
	}
	return put, nil
}

func ttlMilliseconds(ttl time.Duration) (uint64, error) {
	if ttl <= 0 {
		return 0, newError(ErrInvalid, "the time to live must be positive, got %v", ttl)
	}
	return milliseconds(ttl), nil
}

// milliseconds rounds up, and never returns 0, which has a special meaning in every field.
func milliseconds(d time.Duration) uint64 { return uint64((max(d, 1)-1)/time.Millisecond) + 1 }

func milliseconds32(d time.Duration) uint32 { return uint32(min(milliseconds(d), math.MaxUint32)) }
