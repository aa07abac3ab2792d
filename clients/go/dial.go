// Opens a connection: TCP, TLS, the preamble and Hello.

package envelopedb

import (
	"bufio"
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"time"

	"envelopedb.example/envelopedb/internal/pb"
)

const (
	helloBytesMax = 16 << 10
	dialTimeout   = 3 * time.Second
	// Checking a password is slow on purpose.
	dialTimeoutWithPassword = 10 * time.Second
	// A name's next address is dialled too if none has answered after this long.
	nextAddressDelay = 500 * time.Millisecond
)

// dial fails with an error that is retryable unless it will recur until somebody changes the setup.
func dial(ctx context.Context, config *config, address string) (*conn, *pb.ShardMap, *Error) {
	host, port, _ := net.SplitHostPort(address)
	lookup, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	targets, err := net.DefaultResolver.LookupHost(lookup, host)
	if err != nil {
		return nil, nil, dialError(address, err)
	}
	for i, ip := range targets {
		targets[i] = net.JoinHostPort(ip, port)
	}
	first := dialFirst(ctx, config, address, targets)
	return first.conn, first.shardMap, first.failure
}

type dialled struct {
	conn     *conn
	shardMap *pb.ShardMap
	failure  *Error
}

// dialFirst returns the first welcome or refusal from a name's addresses, or else the last failure.
// net.Dialer would stay with an address that accepts the connection and is then silent.
func dialFirst(ctx context.Context, config *config, address string, targets []string) (result dialled) {
	ctx, cancel := context.WithCancel(ctx)
	results, running := make(chan dialled), 0
	defer func() {
		cancel()
		for range running {
			if late := <-results; late.conn != nil {
				late.conn.socket.Close()
			}
		}
	}()
	for len(targets) > 0 || running > 0 {
		var next <-chan time.Time
		if len(targets) > 0 {
			go func(target string) { results <- dialTarget(ctx, config, address, target) }(targets[0])
			targets, running, next = targets[1:], running+1, time.After(nextAddressDelay)
		}
		select {
		case result = <-results:
			if running--; result.failure == nil || !result.failure.retryable {
				return result
			}
		case <-next:
		}
	}
	return result
}

func dialTarget(ctx context.Context, config *config, address, target string) dialled {
	timeout := dialTimeout
	if config.password != nil {
		timeout = dialTimeoutWithPassword
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	socket, err := new(net.Dialer).DialContext(ctx, "tcp", target)
	if err != nil {
		return dialled{failure: dialError(address, err)}
	}
	c := newConn(address, socket, config)
	stop := context.AfterFunc(ctx, func() { socket.Close() })
	welcome, err := c.hello()
	if !stop() {
		err = errors.New("no answer within " + timeout.String())
	}
	if err != nil {
		socket.Close()
		return dialled{failure: dialError(address, err)}
	}
	c.node, c.identity, c.requestBytesMax = welcome.NodeId, welcome.Identity, int(welcome.RequestBytesMax)
	return dialled{conn: c, shardMap: welcome.ShardMap}
}

func (c *conn) hello() (*pb.Welcome, error) {
	if c.config.tls != nil {
		settings := c.config.tls.Clone()
		if settings.ServerName == "" {
			settings.ServerName, _, _ = net.SplitHostPort(c.address)
		}
		c.stream = tls.Client(c.socket, settings)
	}
	c.in = bufio.NewReaderSize(c, readBufferBytes)
	hello := &pb.Hello{
		Version:        1,
		Features:       []string{"shard-map"},
		User:           c.config.user,
		Password:       c.config.password,
		ClientName:     c.config.name,
		LibraryName:    "envelopedb-go",
		LibraryVersion: version,
	}
	request := &pb.Request{Id: c.newID(), Body: &pb.Request_Hello{Hello: hello}}
	first, invalid := appendFrame([]byte(preamble), request, helloBytesMax)
	if invalid != nil {
		return nil, invalid
	}
	if _, err := c.stream.Write(first); err != nil {
		return nil, err
	}
	var greeting [len(preamble)]byte
	if n, err := io.ReadFull(c.in, greeting[:]); string(greeting[:n]) != preamble[:n] {
		return nil, newError(ErrProtocol, "the server is not EnvelopeDB")
	} else if err != nil {
		return nil, err
	}
	for {
		response := &pb.Response{}
		if err := readFrame(c.in, response); err != nil {
			return nil, err
		}
		switch {
		case response.GetError() != nil:
			return nil, errorOf(response.GetError())
		case response.GetWelcome().GetVersion() == hello.Version:
			return response.GetWelcome(), nil
		case response.Id == request.Id:
			return nil, newError(ErrProtocol, "the server does not speak version %d", hello.Version)
		}
	}
}

func dialError(address string, err error) *Error {
	if refusal := (*Error)(nil); errors.As(err, &refusal) {
		failure := newError(refusal.Code, "%s: %s", address, refusal.Message)
		failure.retryable = refusal.Code != ErrUnauthenticated && refusal.Code != ErrProtocol
		return failure
	}
	var untrusted *tls.CertificateVerificationError
	var operation *net.OpError
	// This is how crypto/tls reports an alert, such as the node's refusal of our certificate.
	alert := errors.As(err, &operation) && operation.Op == "remote error"
	failure := newError(ErrConnection, "%s: %w", address, err)
	failure.retryable = !alert && !errors.As(err, &untrusted)
	return failure
}
