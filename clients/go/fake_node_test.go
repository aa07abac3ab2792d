// A node on loopback whose answers the test writes, one request at a time.

package envelopedb

import (
	"bufio"
	"context"
	"errors"
	"io"
	"net"
	"sync"
	"testing"
	"time"

	"envelopedb.example/envelopedb/internal/pb"
)

// patience only catches hangs.
const patience = time.Minute

var background = context.Background()

// fakeNode answers Hello and CloseSession by itself, and passes all other requests to the test.
type fakeNode struct {
	t        *testing.T
	id       uint32
	listener *net.TCPListener
	requests chan received

	mu       sync.Mutex
	identity uint64
	shardMap *pb.ShardMap
	refusal  *pb.Response // answers Hello
	hello    *pb.Hello    // the last one
	closed   []uint64     // sessions
}

type received struct {
	*pb.Request
	socket net.Conn
}

// listen serves each connection with the function, until the test ends.
func listen(t *testing.T, serve func(net.Conn)) *net.TCPListener {
	listener, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	check(t, err)
	t.Cleanup(func() { listener.Close() })
	go func() {
		for {
			socket, err := listener.Accept()
			if err != nil {
				return
			}
			go func() {
				defer socket.Close()
				serve(socket)
			}()
		}
	}()
	return listener
}

func newFakeNode(t *testing.T, id uint32) *fakeNode {
	n := &fakeNode{t: t, id: id, identity: uint64(id), requests: make(chan received, 20_000)}
	n.listener = listen(t, n.serve)
	return n
}

// newFakeCluster has two nodes, and two shards that they lead. Key "b" is in the first, and "a" in the second.
func newFakeCluster(t *testing.T) (*fakeNode, *fakeNode) {
	one, two := newFakeNode(t, 1), newFakeNode(t, 2)
	shardMap := &pb.ShardMap{Shards: []*pb.Shard{{Leader: 1}, {FirstSlot: 8192, Leader: 2}}}
	for _, n := range []*fakeNode{one, two} {
		port := uint32(n.listener.Addr().(*net.TCPAddr).Port)
		shardMap.Nodes = append(shardMap.Nodes, &pb.Node{Id: n.id, Host: "127.0.0.1", Port: port, Identity: n.identity})
		n.change(func() { n.shardMap = shardMap })
	}
	return one, two
}

func (n *fakeNode) change(change func()) {
	n.mu.Lock()
	defer n.mu.Unlock()
	change()
}

func (n *fakeNode) serve(socket net.Conn) {
	in := bufio.NewReader(socket)
	in.Discard(len(preamble))
	io.WriteString(socket, preamble)
	for {
		r := received{&pb.Request{}, socket}
		if readFrame(in, r.Request) != nil {
			return
		}
		n.change(func() {
			switch {
			case r.GetHello() != nil && n.refusal != nil:
				r.reply(n.refusal)
			case r.GetHello() != nil:
				n.hello = r.GetHello()
				welcome := &pb.Welcome{
					Version: 1, NodeId: n.id, Identity: n.identity, ShardMap: n.shardMap, RequestBytesMax: 1 << 20,
				}
				r.reply(&pb.Response{Body: &pb.Response_Welcome{Welcome: welcome}})
			case r.GetCloseSession() != nil:
				n.closed = append(n.closed, r.GetCloseSession().Session)
				r.reply(result(&pb.Result{}))
			default:
				n.requests <- r
			}
		})
	}
}

func (n *fakeNode) connect(options ...Option) *Client {
	return connectTo(n.t, n.listener.Addr().String(), options...)
}

// connectTo returns a client that neither pings nor times out on a slow machine, unless the options say so.
func connectTo(t *testing.T, hosts string, options ...Option) *Client {
	ctx, cancel := context.WithTimeout(background, patience)
	defer cancel()
	options = append([]Option{pingAfter(time.Hour), WithTimeout(patience)}, options...)
	db, err := Connect(ctx, "envelopedb://"+hosts, options...)
	check(t, err)
	t.Cleanup(func() { db.Close() })
	return db
}

func pingAfter(d time.Duration) Option { return func(c *config) { c.pingAfter = d } }

func (n *fakeNode) next() received {
	n.t.Helper()
	return wait(n.t, n.requests)
}

// nextCall skips the requests that need no answer.
func (n *fakeNode) nextCall() received {
	n.t.Helper()
	for {
		if r := n.next(); r.GetCancel() == nil && r.GetCredit() == nil && r.GetPing() == nil {
			return r
		}
	}
}

func (r received) reply(response *pb.Response) { r.send(r.Id, response) }

func (r received) send(id uint32, response *pb.Response) {
	frame, _ := appendFrame(nil, &pb.Response{Id: id, Body: response.Body}, responseBytesMax)
	r.socket.Write(frame)
}

func result(r *pb.Result) *pb.Response { return &pb.Response{Body: &pb.Response_Result{Result: r}} }

func found(value string, revision uint64) *pb.Response {
	return result(&pb.Result{Ok: true, Value: []byte(value), Revision: revision})
}

func refusal(e *pb.Error) *pb.Response { return &pb.Response{Body: &pb.Response_Error{Error: e}} }

var (
	noSession   = refusal(&pb.Error{Code: pb.ErrorCode_ERROR_CODE_NO_SESSION})
	unavailable = refusal(&pb.Error{Code: pb.ErrorCode_ERROR_CODE_UNAVAILABLE, Retryable: true})
)

// start runs a call while the test plays the node.
func start(call func() error) <-chan error {
	done := make(chan error, 1)
	go func() { done <- call() }()
	return done
}

func increment(ctx context.Context, db *Client) <-chan error {
	return start(func() error { return errorFrom(db.Increment(ctx, "b", 1)) })
}

func get(ctx context.Context, db *Client, key string) <-chan error {
	return start(func() error { return errorFrom(db.Get(ctx, key)) })
}

func errorFrom[T any](_ T, err error) error { return err }

func wait[T any](t *testing.T, channel <-chan T) T {
	t.Helper()
	select {
	case value := <-channel:
		return value
	case <-time.After(patience):
		t.Fatal("nothing happened")
		panic("unreachable")
	}
}

func eventually(t *testing.T, holds func() bool) {
	t.Helper()
	for end := time.Now().Add(patience); !holds(); time.Sleep(time.Millisecond) {
		if time.Now().After(end) {
			t.Fatal("the condition never held")
		}
	}
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func equal[T comparable](t *testing.T, got, want T) {
	t.Helper()
	if got != want {
		t.Fatalf("got %v, want %v", got, want)
	}
}

type outcome bool

const (
	mayHaveApplied outcome = true
	notApplied     outcome = false
)

func fails(t *testing.T, err, target error, want outcome) {
	t.Helper()
	var failure *Error
	if !errors.Is(err, target) || !errors.As(err, &failure) || outcome(failure.MayHaveApplied) != want {
		t.Fatalf("got %v, want %v with MayHaveApplied %v", err, target, want)
	}
}
