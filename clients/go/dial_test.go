// Names with several addresses.

package envelopedb

import (
	"io"
	"net"
	"testing"
)

func TestDialPassesOverSilentAndBrokenAddresses(t *testing.T) {
	dropped := make(chan error, 1)
	silent := listen(t, func(socket net.Conn) { dropped <- errorFrom(io.Copy(io.Discard, socket)) })
	broken := listen(t, func(net.Conn) {})
	node := newFakeNode(t, 7)
	targets := []string{silent.Addr().String(), broken.Addr().String(), node.listener.Addr().String()}
	first := dialFirst(background, &config{}, "name:9001", targets)
	if first.failure != nil {
		t.Fatal(first.failure)
	}
	defer first.conn.socket.Close()
	equal(t, first.conn.node, 7)
	check(t, wait(t, dropped))
	equal(t, dialFirst(background, &config{}, "name:9001", targets[1:2]).failure.Code, ErrConnection)
}
