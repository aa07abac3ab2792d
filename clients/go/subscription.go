// Publishes messages and follows channels.

package envelopedb

import (
	"context"
	"iter"

	"envelopedb.example/envelopedb/internal/pb"
)

// Message is what a subscription reports.
type Message struct {
	Channel string
	Payload []byte
	// Gap stands alone. The subscription was interrupted and runs again, and messages may have been lost.
	Gap bool
}

// Subscription is a stream of messages. One goroutine at a time may use it. To interrupt it, cancel the context.
type Subscription struct {
	stream  stream
	waiting []*pb.ChannelMessage
	closed  bool
}

// Publish sends a message to the channel's subscribers, and returns their number. Buckets share channels.
func (c *Client) Publish(ctx context.Context, channel string, payload []byte) (int64, error) {
	at := collectionKey{c, channel}
	return decoded(asInteger)(at.write(ctx, at.words().text("PUBLISH").key().value(payload)))
}

// Subscribe follows these channels. The context applies to opening only.
func (c *Client) Subscribe(ctx context.Context, channels ...string) (*Subscription, error) {
	return c.subscribe(ctx, &pb.Subscribe{Channels: bytesOf(channels)})
}

// SubscribePatterns follows the channels that match these glob patterns.
func (c *Client) SubscribePatterns(ctx context.Context, patterns ...string) (*Subscription, error) {
	return c.subscribe(ctx, &pb.Subscribe{Channels: bytesOf(patterns), Patterns: true})
}

func (c *Client) subscribe(ctx context.Context, request *pb.Subscribe) (*Subscription, error) {
	s := &Subscription{stream: stream{client: c, request: &pb.Request{Body: &pb.Request_Subscribe{Subscribe: request}}}}
	if _, err := s.stream.next(c.budget(ctx)); err != nil {
		s.Close()
		return nil, err
	}
	return s, nil
}

// Next waits for a message, for as long as the context lasts. The subscription stays usable when the context ends.
func (s *Subscription) Next(ctx context.Context) (Message, error) {
	if s.closed || s.stream.client.session.closed.Load() {
		return Message{}, newError(ErrClosed, "the subscription or its client was closed")
	}
	if len(s.waiting) == 0 {
		response, err := s.stream.next(s.stream.client.unlimited(ctx))
		if err != nil {
			return Message{}, err
		}
		// Only the first response of an attempt is empty.
		if s.waiting = response.GetMessages().Messages; len(s.waiting) == 0 {
			return Message{Gap: true}, nil
		}
	}
	next := s.waiting[0]
	s.waiting = s.waiting[1:]
	return Message{Channel: string(next.Channel), Payload: present(next.Payload)}, nil
}

// Messages yields what [Subscription.Next] returns, up to the first error. Leaving the loop does not close it.
func (s *Subscription) Messages(ctx context.Context) iter.Seq2[Message, error] {
	return func(yield func(Message, error) bool) {
		for {
			if message, err := s.Next(ctx); !yield(message, err) || err != nil {
				return
			}
		}
	}
}

// Close ends the subscription. The error is always nil.
func (s *Subscription) Close() error {
	s.closed = true
	s.stream.close()
	return nil
}
