// Connecting, routing, and connections that break.

package envelopedb

import (
	"context"
	"io"
	"math"
	"net"
	"testing"
	"time"

	"envelopedb.example/envelopedb/internal/pb"
)

var unauthenticated = refusal(&pb.Error{Code: pb.ErrorCode_ERROR_CODE_UNAUTHENTICATED})

func hangUp(net.Conn) {}

func connectBoth(one, two *fakeNode) *Client {
	db := connectTo(one.t, one.listener.Addr().String()+","+two.listener.Addr().String())
	eventually(one.t, func() bool { return len(db.pool.routes.Load().open) == 2 })
	return db
}

func TestConnectFailsWhenEveryAddressHasFailed(t *testing.T) {
	down := "envelopedb://" + listen(t, hangUp).Addr().String()
	fails(t, errorFrom(Connect(background, down)), ErrConnection, notApplied)

	node := newFakeNode(t, 1)
	connectTo(t, listen(t, hangUp).Addr().String()+","+node.listener.Addr().String())
	node.change(func() { node.refusal = unauthenticated })
	fails(t, errorFrom(Connect(background, down+","+node.listener.Addr().String())), ErrUnauthenticated, notApplied)
}

func TestHelloCarriesTheOptions(t *testing.T) {
	node := newFakeNode(t, 1)
	for credentials, want := range map[string]string{"": "ada one app", "bob:two@": "bob two app"} {
		connectTo(t, credentials+node.listener.Addr().String(), WithCredentials("ada", "one"), WithName("app"))
		node.change(func() { equal(t, node.hello.User+" "+string(node.hello.Password)+" "+node.hello.ClientName, want) })
	}
}

func TestServerThatIsNotEnvelopeDB(t *testing.T) {
	other := listen(t, func(socket net.Conn) {
		io.WriteString(socket, "-ERR unknown command\r\n")
		io.Copy(io.Discard, socket)
	})
	fails(t, errorFrom(Connect(background, "envelopedb://"+other.Addr().String())), ErrProtocol, notApplied)
}

func TestConnectToASilentServerCanBeCanceled(t *testing.T) {
	ctx, cancel := context.WithCancel(background)
	hungUp := make(chan struct{}, 1)
	silent := listen(t, func(socket net.Conn) {
		cancel()
		io.Copy(io.Discard, socket)
		signal(hungUp)
	})
	fails(t, errorFrom(Connect(ctx, "envelopedb://"+silent.Addr().String())), context.Canceled, notApplied)
	wait(t, hungUp)
}

func TestChangedPasswordFailsWaitingCalls(t *testing.T) {
	node := newFakeNode(t, 1)
	db := node.connect()
	done := increment(background, db)
	node.change(func() { node.refusal = unauthenticated })
	node.next().socket.Close()
	fails(t, wait(t, done), ErrUnauthenticated, mayHaveApplied)

	node.change(func() { node.refusal = nil })
	done = get(background, db, "k")
	node.next().reply(found("v", 1))
	check(t, wait(t, done))
}

func TestSilentNodeIsPingedAndGivenUp(t *testing.T) {
	node := newFakeNode(t, 1)
	db := node.connect(pingAfter(20 * time.Millisecond))
	get(background, db, "k")
	ping := node.next()
	for ping.GetPing() == nil {
		ping = node.next()
	}
	// The call comes again on a new connection.
	for node.nextCall().socket == ping.socket {
	}
}

func TestOversizedResponseBreaksTheConnection(t *testing.T) {
	node := newFakeNode(t, 1)
	done := get(background, node.connect(), "k")
	first := node.next()
	io.WriteString(first.socket, "\x02\x00\x00\x01")
	second := node.next()
	equal(t, first.socket == second.socket, false)
	second.send(0, &pb.Response{})
	second.send(second.Id+1, found("for nobody", 1))
	second.reply(result(&pb.Result{}))
	equal(t, wait(t, done), ErrNotFound)
}

func TestCallsFollowTheMap(t *testing.T) {
	one, two := newFakeCluster(t)
	db := one.connect()
	// The leader is dialled meanwhile.
	done := get(background, db, "a")
	r := one.next()
	r.reply(found("v", 1))
	check(t, wait(t, done))
	eventually(t, func() bool { return len(db.pool.routes.Load().open) == 2 })
	get(background, db, "a")
	two.next()

	done = get(background, db, "b")
	r = one.next()
	r.send(0, &pb.Response{Body: &pb.Response_ShardMap{ShardMap: &pb.ShardMap{Shards: []*pb.Shard{{Leader: 2}}}}})
	r.reply(found("v", 1))
	check(t, wait(t, done))
	get(background, db, "b")
	equal(t, string(two.next().GetOperation().Key), "b")
}

func TestMapAddressThatLeadsToAnotherClusterIsNotUsed(t *testing.T) {
	one, two := newFakeCluster(t)
	two.change(func() { two.identity = 99 })
	db := one.connect()
	// This waits for node 2.
	_, err := db.pool.await(db.budget(background), []uint32{1}, anyFailure)
	if err == nil {
		t.Fatal("the connection was used")
	}
	get(background, db, "a")
	one.next()

	one.change(func() { one.identity = 98 })
	get(background, one.connect(), "b")
	one.next().socket.Close()
	// The URL's address may lead anywhere.
	one.next()
}

func TestRetryPrefersAnotherNode(t *testing.T) {
	one, two := newFakeCluster(t)
	done := get(background, connectBoth(one, two), "b")
	one.next().reply(unavailable)
	two.next().reply(found("v", 1))
	check(t, wait(t, done))
}

func TestRetryReachesANodeThatWasNotInUse(t *testing.T) {
	one, two := newFakeCluster(t)
	three := newFakeNode(t, 3)
	port := uint32(three.listener.Addr().(*net.TCPAddr).Port)
	shardMap := &pb.ShardMap{Nodes: []*pb.Node{{Id: 3, Host: "127.0.0.1", Port: port}}}
	for _, n := range []*fakeNode{one, two, three} {
		n.change(func() { n.shardMap = shardMap })
	}
	done := get(background, connectBoth(one, two), "k")
	for {
		select {
		case r := <-one.requests:
			r.reply(unavailable)
		case r := <-two.requests:
			r.reply(unavailable)
		case r := <-three.requests:
			r.reply(found("v", 1))
		case err := <-done:
			check(t, err)
			return
		}
	}
}

// pipeConn is a connection whose peer reads nothing until the test does.
func pipeConn(t *testing.T) (*conn, net.Conn) {
	ours, theirs := net.Pipe()
	c := newConn("pipe", ours, &config{})
	c.requestBytesMax = math.MaxInt32
	t.Cleanup(func() { c.fail("the test has ended") })
	return c, theirs
}

func TestCallersWaitWhileTheNodeDoesNotRead(t *testing.T) {
	c, peer := pipeConn(t)
	send := func(b budget) error {
		put := &pb.Operation{Key: make([]byte, unsentBytesMax)}
		request := &pb.Request{Body: &pb.Request_Operation{Operation: put}}
		if err := c.start(b, request, attempts.New().(*attempt)); err != nil {
			return err
		}
		return nil
	}
	check(t, send(budget{ctx: background}))
	fails(t, send(budget{ctx: background, deadline: time.Now()}), ErrTimeout, notApplied)
	var waiting []<-chan error
	for range 5 {
		waiting = append(waiting, start(func() error { return send(budget{ctx: background}) }))
	}
	go c.write()
	go io.Copy(io.Discard, peer)
	for _, done := range waiting {
		check(t, wait(t, done))
	}
}

func TestIDsSkipZeroAndThoseInUse(t *testing.T) {
	c, _ := pipeConn(t)
	c.lastID, c.pending[1] = math.MaxUint32, attempts.New().(*attempt)
	equal(t, c.newID(), 2)
}
