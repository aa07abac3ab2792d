// One connection, which carries any number of calls at once.
//
// Callers append their frames to a buffer. Three goroutines serve them all: the writer sends the whole buffer
// in one write, the reader hands each response to its caller, and the watchdog pings and ends overdue calls.

package envelopedb

import (
	"bufio"
	"io"
	"net"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"envelopedb.example/envelopedb/internal/pb"
)

const (
	// Callers wait while this much is unsent, so a node that does not read cannot exhaust our memory.
	unsentBytesMax = 1 << 20
	// A stream may have two responses and an error waiting.
	streamResponsesMax = 3
)

type conn struct {
	address         string
	config          *config
	node            uint32
	identity        uint64 // of the node's data directory
	requestBytesMax int
	socket          net.Conn      // closed directly, because closing TLS can block
	stream          io.ReadWriter // the socket, or TLS over it
	in              *bufio.Reader
	heard           atomic.Bool   // bytes have arrived since the watchdog's last tick
	ready           chan struct{} // wakes the writer
	room            chan struct{} // wakes one caller that waits for room in unsent
	broken          chan struct{} // closed when failure is set

	mu      sync.Mutex
	unsent  []byte
	lastID  uint32
	pending map[uint32]*attempt
	failure *Error
}

// attempt is a request that waits for its responses.
type attempt struct {
	id       uint32
	stream   bool      // it stays pending until it is canceled
	deadline time.Time // zero if the watchdog need not end it
	// Sends and the close happen under conn.mu. It is closed when the connection breaks.
	responses chan *pb.Response
}

// overdue is the response that the watchdog gives to an attempt after its deadline.
var overdue = &pb.Response{}

var attempts = sync.Pool{New: func() any { return &attempt{responses: make(chan *pb.Response, 1)} }}

func newConn(address string, socket net.Conn, config *config) *conn {
	return &conn{
		address: address,
		config:  config,
		socket:  socket,
		stream:  socket,
		ready:   make(chan struct{}, 1),
		room:    make(chan struct{}, 1),
		broken:  make(chan struct{}),
		pending: map[uint32]*attempt{},
	}
}

// exchange sends a request and waits for its response, which may be an Error. If it returns an error instead,
// MayHaveApplied says whether the request may have been sent.
func (c *conn) exchange(b budget, request *pb.Request) (*pb.Response, *Error) {
	a := attempts.Get().(*attempt)
	a.deadline = b.deadline
	if err := c.start(b, request, a); err != nil {
		return nil, err
	}
	var response *pb.Response
	if done := b.ctx.Done(); done == nil {
		response = <-a.responses
	} else {
		select {
		case response = <-a.responses:
		case <-done:
			c.cancel(a)
			return nil, b.spent().applied(true)
		}
	}
	switch response {
	case nil:
		return nil, c.failure.applied(true)
	case overdue:
		return nil, timeoutError().applied(true)
	}
	attempts.Put(a)
	return response, nil
}

// start gives the request an id and queues it. After an error, nothing was sent.
func (c *conn) start(b budget, request *pb.Request, a *attempt) *Error {
	c.mu.Lock()
	defer c.mu.Unlock()
	for c.failure == nil && len(c.unsent) >= unsentBytesMax {
		c.mu.Unlock()
		_, err := receive(b, c.room)
		c.mu.Lock()
		if err != nil {
			return err
		}
	}
	defer c.offerRoom()
	if c.failure != nil {
		return c.failure
	}
	if !a.deadline.IsZero() {
		request.TimeoutMs = milliseconds32(time.Until(a.deadline))
	}
	a.id = c.newID()
	request.Id = a.id
	if err := c.queue(request); err != nil {
		return err
	}
	c.pending[a.id] = a
	return nil
}

// offerRoom wakes the next waiting caller, which does the same in turn. The caller holds mu.
func (c *conn) offerRoom() {
	if len(c.unsent) < unsentBytesMax {
		signal(c.room)
	}
}

// newID skips 0 and the ids in use when the counter wraps around. The caller holds mu.
func (c *conn) newID() uint32 {
	for c.lastID++; c.lastID == 0 || c.pending[c.lastID] != nil; {
		c.lastID++
	}
	return c.lastID
}

// queue appends a frame for the writer. It cannot fail for Cancel, Credit and Ping. The caller holds mu.
func (c *conn) queue(request *pb.Request) (err *Error) {
	if len(c.unsent) == 0 {
		signal(c.ready)
	}
	c.unsent, err = appendFrame(c.unsent, request, c.requestBytesMax)
	return err
}

func (c *conn) cancel(a *attempt) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.pending[a.id] == a {
		delete(c.pending, a.id)
		c.queue(&pb.Request{Id: a.id, Body: &pb.Request_Cancel{Cancel: &pb.Cancel{}}})
	}
}

func (c *conn) credit(a *attempt) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.pending[a.id] == a {
		c.queue(&pb.Request{Id: a.id, Body: &pb.Request_Credit{Credit: &pb.Credit{Responses: 1}}})
	}
}

// fail breaks the connection and ends its attempts. Only the first reason counts.
func (c *conn) fail(reason any) {
	c.mu.Lock()
	if c.failure == nil {
		c.failure = newError(ErrConnection, "lost the connection to %s: %v", c.address, reason)
		c.failure.retryable = true
		for _, a := range c.pending {
			close(a.responses)
		}
		c.pending, c.unsent = nil, nil
		close(c.broken)
		c.offerRoom()
	}
	c.mu.Unlock()
	c.socket.Close()
}

// serve runs the connection until it breaks and its goroutines have ended.
func (c *conn) serve(onMap func(*pb.ShardMap)) {
	var others sync.WaitGroup
	others.Add(2)
	go func() { defer others.Done(); c.write() }()
	go func() { defer others.Done(); c.watch() }()
	c.fail(c.read(onMap))
	others.Wait()
}

func (c *conn) write() {
	var batch []byte
	for {
		select {
		case <-c.ready:
		case <-c.broken:
			return
		}
		// The callers that one read has woken get to add their next requests to this write.
		runtime.Gosched()
		c.mu.Lock()
		batch, c.unsent = c.unsent, batch[:0]
		c.offerRoom()
		c.mu.Unlock()
		if len(batch) == 0 {
			continue
		}
		if _, err := c.stream.Write(batch); err != nil {
			c.fail(err)
			return
		}
		if cap(batch) > 2*unsentBytesMax {
			batch = nil
		}
	}
}

// Read feeds c.in. Any bytes count as a sign of life, even a part of a long frame.
func (c *conn) Read(buffer []byte) (int, error) {
	n, err := c.stream.Read(buffer)
	c.heard.Store(true)
	return n, err
}

func (c *conn) read(onMap func(*pb.ShardMap)) error {
	for {
		response := &pb.Response{}
		if err := readFrame(c.in, response); err != nil {
			return err
		}
		switch {
		case response.Id != 0:
			if err := c.deliver(response); err != nil {
				return err
			}
		case response.GetShardMap() != nil:
			onMap(response.GetShardMap())
		case response.GetError() != nil:
			return errorOf(response.GetError())
		}
	}
}

func (c *conn) deliver(response *pb.Response) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	a := c.pending[response.Id]
	if a == nil {
		return nil
	}
	page := response.GetPage()
	if !a.stream || response.GetError() != nil || page != nil && page.Next == nil {
		delete(c.pending, a.id)
	}
	select {
	case a.responses <- response:
		return nil
	default:
		c.pending[a.id] = a // so that fail ends it
		return newError(ErrProtocol, "a stream sent more responses than it had credit for")
	}
}

// watch counts ticks instead of reading the clock, so a pause of this process is not taken for silence.
func (c *conn) watch() {
	tick := max(min(c.config.pingAfter, c.config.timeout)/10, time.Millisecond)
	pingTicks := int(c.config.pingAfter / tick)
	ticker := time.NewTicker(tick)
	defer ticker.Stop()
	for silentTicks := 0; silentTicks < 3*pingTicks; {
		select {
		case <-ticker.C:
		case <-c.broken:
			return
		}
		if silentTicks++; c.heard.Swap(false) {
			silentTicks = 0
		}
		now := time.Now()
		c.mu.Lock()
		if silentTicks == pingTicks {
			c.queue(&pb.Request{Id: c.newID(), Body: &pb.Request_Ping{Ping: &pb.Ping{}}})
		}
		for id, a := range c.pending {
			if !a.deadline.IsZero() && now.After(a.deadline) {
				delete(c.pending, id)
				c.queue(&pb.Request{Id: id, Body: &pb.Request_Cancel{Cancel: &pb.Cancel{}}})
				a.responses <- overdue
			}
		}
		c.mu.Unlock()
	}
	c.fail("the node is silent")
}

// signal fills a channel of capacity 1, if it is empty.
func signal(channel chan struct{}) {
	select {
	case channel <- struct{}{}:
	default:
	}
}
