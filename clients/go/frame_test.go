// Seeded property tests of the frame parser.

package envelopedb

import (
	"bufio"
	"bytes"
	"io"
	"math/rand/v2"
	"strings"
	"testing"

	"envelopedb.example/envelopedb/internal/pb"
	"google.golang.org/protobuf/proto"
)

// pieces returns its bytes in reads of random lengths.
type pieces struct {
	rest   io.Reader
	random *rand.Rand
}

func (p pieces) Read(buffer []byte) (int, error) {
	return p.rest.Read(buffer[:1+p.random.IntN(len(buffer))])
}

func TestAnySplitAndTruncationYieldsExactlyTheWholeFrames(t *testing.T) {
	for seed := range uint64(20) {
		random := rand.New(rand.NewPCG(seed, 0))
		var stream []byte
		var sent []*pb.Response
		var ends []int
		for range 6 {
			// Some frames are empty, and some exceed the reader's buffer.
			response := &pb.Response{}
			if random.IntN(5) > 0 {
				response = found(strings.Repeat(string(rune('a'+len(sent))), random.IntN(100)), random.Uint64())
			}
			stream, _ = appendFrame(stream, response, responseBytesMax)
			sent, ends = append(sent, response), append(ends, len(stream))
		}
		for cut := range len(stream) + 1 {
			in := bufio.NewReaderSize(pieces{bytes.NewReader(stream[:cut]), random}, 16+random.IntN(100))
			var got []*pb.Response
			for next := (&pb.Response{}); readFrame(in, next) == nil; next = (&pb.Response{}) {
				got = append(got, next)
			}
			for i, end := range ends {
				if whole := end <= cut; whole != (i < len(got)) || whole && !proto.Equal(got[i], sent[i]) {
					t.Fatalf("seed %d, cut at %d: frame %d is wrong in %v", seed, cut, i, got)
				}
			}
		}
	}
}

func TestOversizedAndMalformedFramesAreRefused(t *testing.T) {
	for _, frame := range []string{"\x02\x00\x00\x01", "\xff\xff\xff\xff", "\x00\x00\x00\x01\xff"} {
		fails(t, readFrame(bufio.NewReader(strings.NewReader(frame)), &pb.Response{}), ErrProtocol, notApplied)
	}
}

func TestHelloHasTheBytesOfTheSpecification(t *testing.T) {
	hello := &pb.Request{Id: 1, Body: &pb.Request_Hello{Hello: &pb.Hello{Version: 1}}}
	frame, _ := appendFrame([]byte(preamble), hello, helloBytesMax)
	equal(t, string(frame), "\xC1\x45\x44\x0A\x00\x00\x00\x07\x08\x01\x82\x01\x02\x08\x01")
}
