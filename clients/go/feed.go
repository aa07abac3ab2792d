// Follows the changes of a bucket, through any failure.

package envelopedb

import (
	"context"
	"iter"

	"envelopedb.example/envelopedb/internal/pb"
)

// ChangeType says what happened to a key.
type ChangeType string

// The types of changes.
const (
	ChangePut    ChangeType = "put"
	ChangeDelete ChangeType = "delete" // the key was deleted or has expired
	ChangeDrop   ChangeType = "drop"   // the whole bucket was emptied
)

var changeTypes = map[pb.ChangeType]ChangeType{
	pb.ChangeType_CHANGE_TYPE_PUT:    ChangePut,
	pb.ChangeType_CHANGE_TYPE_DELETE: ChangeDelete,
	pb.ChangeType_CHANGE_TYPE_DROP:   ChangeDrop,
}

// Change is a key's latest change. Earlier ones that the feed had not yet read are skipped.
type Change struct {
	Type     ChangeType
	Key      string
	Value    []byte // nil unless Type is ChangePut and Collection is empty
	Revision uint64
	// A feed from this position misses no later change, but may repeat some.
	Position string
	// If a put's key holds no string, its type, such as "hash".
	Collection string
}

// FeedOption is an option of [Client.Feed].
type FeedOption func(*pb.Feed)

// From starts a feed at the position of an earlier one. The default, and the empty position, is now.
func From(position string) FeedOption { return func(f *pb.Feed) { f.Position = position } }

// Feed is a stream of changes. One goroutine at a time may use it. To interrupt it, cancel the context.
type Feed struct {
	stream   stream
	request  *pb.Feed // its position is the one after all received changes
	waiting  []*pb.Change
	position string // the one before the waiting changes
	closed   bool
}

// Feed follows the keys that begin with the prefix. The context applies to opening only.
func (c *Client) Feed(ctx context.Context, prefix string, options ...FeedOption) (*Feed, error) {
	request := &pb.Feed{Bucket: c.bucket, Prefix: []byte(prefix)}
	for _, option := range options {
		option(request)
	}
	f := &Feed{request: request, position: request.Position}
	f.stream = stream{client: c, request: &pb.Request{Body: &pb.Request_Feed{Feed: request}}}
	if err := f.fetch(c.budget(ctx)); err != nil {
		f.Close()
		return nil, err
	}
	return f, nil
}

func (f *Feed) fetch(b budget) error {
	response, err := f.stream.next(b)
	if err != nil {
		return err
	}
	f.waiting, f.request.Position = response.GetChanges().Changes, response.GetChanges().Position
	if len(f.waiting) == 0 || f.position == "" {
		f.position = f.request.Position
	}
	return nil
}

// Position returns where a new feed would continue after the changes that this one has reported.
func (f *Feed) Position() string { return f.position }

// Next waits for a change, for as long as the context lasts. The feed stays usable when the context ends.
func (f *Feed) Next(ctx context.Context) (Change, error) {
	if f.closed || f.stream.client.session.closed.Load() {
		return Change{}, newError(ErrClosed, "the feed or its client was closed")
	}
	for len(f.waiting) == 0 {
		if err := f.fetch(f.stream.client.unlimited(ctx)); err != nil {
			return Change{}, err
		}
	}
	next := f.waiting[0]
	if f.waiting = f.waiting[1:]; len(f.waiting) == 0 {
		f.position = f.request.Position
	}
	change := Change{changeTypes[next.Type], string(next.Key), nil, next.Revision, f.position, next.Collection}
	if change.Type == ChangePut && change.Collection == "" {
		change.Value = present(next.Value)
	}
	return change, nil
}

// Changes yields what [Feed.Next] returns, up to the first error. Leaving the loop does not close the feed.
func (f *Feed) Changes(ctx context.Context) iter.Seq2[Change, error] {
	return func(yield func(Change, error) bool) {
		for {
			if change, err := f.Next(ctx); !yield(change, err) || err != nil {
				return
			}
		}
	}
}

// Close ends the feed. The error is always nil.
func (f *Feed) Close() error {
	f.closed = true
	f.stream.close()
	return nil
}
