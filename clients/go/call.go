// Repeats a request until it has an answer, and makes a write take effect at most once.
//
// A write holds a lane of the client's session while it runs. The cluster stores each lane's last number and
// answer along with the write, and answers a repeat from there. See "Exactly once" in docs/protocol.md.

package envelopedb

import (
	"sync"
	"sync/atomic"
	"time"

	"envelopedb.example/envelopedb/internal/pb"
)

type session struct {
	id        atomic.Uint64 // 0 until the cluster first asks for one
	turn      chan struct{} // holds a token while no call is opening a session
	closed    atomic.Bool
	closeOnce sync.Once

	mu         sync.Mutex
	free       []uint32 // the most recently freed lane is last
	lanes      uint32
	lastNumber uint64
}

func newSession() *session {
	s := &session{turn: make(chan struct{}, 1)}
	signal(s.turn)
	return s
}

func (s *session) takeLane() *pb.Once {
	once := &pb.Once{}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.lastNumber++
	once.Number = s.lastNumber
	if last := len(s.free) - 1; last >= 0 {
		once.Lane, s.free = s.free[last], s.free[:last]
	} else {
		once.Lane = s.lanes
		s.lanes++
	}
	return once
}

func (s *session) freeLane(lane uint32) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.free = append(s.free, lane)
}

// replaceSession opens a session, unless another call has already replaced the refused one.
func (c *Client) replaceSession(b budget, refused uint64) *Error {
	if _, err := receive(b, c.session.turn); err != nil {
		return err
	}
	defer signal(c.session.turn)
	if c.session.id.Load() != refused {
		return nil
	}
	open := &pb.OpenSession{IdleMs: milliseconds32(c.pool.config.sessionIdle)}
	response, err := c.call(b, &pb.Request{Body: &pb.Request_OpenSession{OpenSession: open}}, nil)
	if err == nil {
		c.session.id.Store(uint64(response.GetResult().Number))
	}
	return err
}

// read runs a request that cannot write, at the client's read level.
func (c *Client) read(b budget, request *pb.Request, key []byte) (*pb.Response, error) {
	request.Consistency = c.consistency
	response, err := c.call(b, request, key)
	if err != nil {
		return nil, err
	}
	return response, nil
}

// write runs a request that can write.
func (c *Client) write(b budget, request *pb.Request, key []byte) (*pb.Response, error) {
	request.Once = c.session.takeLane()
	defer c.session.freeLane(request.Once.Lane)
	response, err := c.call(b, request, key)
	if err != nil {
		return nil, err
	}
	return response, nil
}

// call repeats the request within the budget. The response has the body that the request asks for.
func (c *Client) call(b budget, request *pb.Request, key []byte) (*pb.Response, *Error) {
	once := request.Once
	var tries retries
	for {
		if once != nil && !once.Repeated {
			once.Session = c.session.id.Load()
		}
		response, err := c.try(b, request, key, &tries)
		if err == nil {
			return response, nil
		}
		if once != nil && err.Code == ErrNoSession && !err.MayHaveApplied {
			once.Repeated = false
			if err := c.replaceSession(b, once.Session); err != nil {
				return nil, err
			}
			continue
		}
		if response.GetError() != nil && (!err.retryable || err.Code == ErrNoSession) {
			// The node's MayHaveApplied covers the earlier attempts too.
			return nil, err.after(tries.last)
		}
		if once != nil && err.MayHaveApplied {
			once.Repeated = true
		}
		if err = tries.pauseAfter(b, err); err != nil {
			return nil, err.applied(once.GetRepeated())
		}
	}
}

// try makes one attempt. If the node answers with an error, it returns both.
func (c *Client) try(b budget, request *pb.Request, key []byte, tries *retries) (*pb.Response, *Error) {
	if c.session.closed.Load() && request.GetCloseSession() == nil {
		return nil, closedError()
	}
	err := b.spent()
	if err != nil {
		return nil, err
	}
	if tries.conn, err = c.pool.pick(b, key, tries.conn); err != nil {
		return nil, err
	}
	tries.shortenWait(request.GetCommand())
	response, err := tries.conn.exchange(b, request)
	if err != nil {
		return nil, err
	}
	return response, errorIn(response, request)
}

// retries is what a call remembers of its failed attempts.
type retries struct {
	conn    *conn // of the last attempt
	last    *Error
	pauses  int
	waitEnd time.Time // of a blocking command, once it was sent
}

// shortenWait leaves a repeated blocking command only the rest of its wait.
func (r *retries) shortenWait(command *pb.Command) {
	if command.GetWaitMs() == 0 {
		return
	}
	if r.waitEnd.IsZero() {
		r.waitEnd = time.Now().Add(time.Duration(command.WaitMs) * time.Millisecond)
	} else {
		command.WaitMs = milliseconds32(time.Until(r.waitEnd))
	}
}

// pauseAfter returns nil when it is time for the next attempt, or else the error that ends the call.
func (r *retries) pauseAfter(b budget, err *Error) *Error {
	if !err.retryable {
		return err.after(r.last)
	}
	r.last = err
	r.pauses++
	if err := b.sleep(retryBackoff.pause(r.pauses - 1)); err != nil {
		return err.after(r.last)
	}
	return nil
}

// errorIn returns nil only if the response has the body that answers the request.
func errorIn(response *pb.Response, request *pb.Request) *Error {
	if sent := response.GetError(); sent != nil {
		return errorOf(sent)
	}
	var fits bool
	switch request.Body.(type) {
	case *pb.Request_Transaction:
		fits = response.GetTransaction() != nil
	case *pb.Request_GetMany, *pb.Request_Scan:
		fits = response.GetPage() != nil
	case *pb.Request_Feed:
		fits = response.GetChanges() != nil
	case *pb.Request_Subscribe:
		fits = response.GetMessages() != nil
	case *pb.Request_VectorSearch:
		fits = response.GetHits() != nil
	case *pb.Request_Command:
		fits = response.GetReply() != nil
	default:
		fits = response.GetResult() != nil
	}
	if !fits {
		return newError(ErrProtocol, "the response does not fit the request").applied(request.Once != nil)
	}
	return nil
}
