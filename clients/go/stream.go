// A request with several responses, which starts again after a failure. Scans, feeds and subscriptions use it.

package envelopedb

import "envelopedb.example/envelopedb/internal/pb"

// stream is used by one goroutine at a time. After each response its owner changes the request, so that
// sending it again continues from there.
type stream struct {
	client  *Client
	request *pb.Request
	tries   retries
	attempt *attempt // on tries.conn; nil if none is running
	owed    bool     // the node has not got the credit for the last response
	expired []uint32 // the nodes that no longer have the feed's position
	expiry  *Error   // what the last of them said
}

// next waits for the next response. After an error of the budget, it may be called again.
func (s *stream) next(b budget) (*pb.Response, error) {
	for {
		response, err := s.try(b)
		if err == nil {
			s.tries, s.expired = retries{conn: s.tries.conn}, nil
			return response, nil
		}
		if err.Code == ErrFeedExpired && err != s.expiry {
			s.expired, s.expiry = append(s.expired, s.tries.conn.node), err
		} else if err = s.tries.pauseAfter(b, err); err != nil {
			return nil, err
		}
	}
}

func (s *stream) try(b budget) (*pb.Response, *Error) {
	if s.client.session.closed.Load() {
		return nil, closedError()
	}
	if err := b.spent(); err != nil {
		return nil, err
	}
	if s.attempt == nil {
		if err := s.start(b); err != nil {
			return nil, err
		}
	} else if s.owed {
		s.tries.conn.credit(s.attempt)
	}
	s.owed = false
	response, err := receive(b, s.attempt.responses)
	if err != nil {
		return nil, err
	}
	if response == nil {
		err = s.tries.conn.failure
	} else {
		err = errorIn(response, s.request)
	}
	if s.owed = err == nil; err != nil {
		s.close()
	}
	return response, err
}

func (s *stream) start(b budget) (err *Error) {
	if len(s.expired) == 0 {
		s.tries.conn, err = s.client.pool.pick(b, nil, s.tries.conn)
	} else if s.tries.conn, err = s.client.pool.await(b, s.expired, anyFailure); err != nil {
		if err.Code != ErrTimeout && err.Code != ErrCanceled && err.Code != ErrClosed {
			return s.expiry
		}
	}
	if err != nil {
		return err
	}
	a := &attempt{stream: true, responses: make(chan *pb.Response, streamResponsesMax)}
	if err = s.tries.conn.start(b, s.request, a); err == nil {
		s.attempt = a
	}
	return err
}

func (s *stream) close() {
	if s.attempt != nil {
		s.tries.conn.cancel(s.attempt)
		s.attempt = nil
	}
}
