// Frames: a length of four bytes, big-endian, and a Protocol Buffers message of that length.

package envelopedb

import (
	"bufio"
	"encoding/binary"
	"io"

	"google.golang.org/protobuf/proto"
)

const (
	preamble         = "\xC1ED\n"
	lengthBytes      = 4
	responseBytesMax = 32 << 20
	readBufferBytes  = 64 << 10
)

// appendFrame returns the buffer unchanged if the message is invalid or longer than bytesMax.
func appendFrame(buffer []byte, message proto.Message, bytesMax int) ([]byte, *Error) {
	size := proto.Size(message)
	if size > bytesMax {
		return buffer, newError(ErrInvalid, "the request has %d bytes, and the node reads at most %d", size, bytesMax)
	}
	framed := binary.BigEndian.AppendUint32(buffer, uint32(size))
	framed, err := proto.MarshalOptions{UseCachedSize: true}.MarshalAppend(framed, message)
	if err != nil {
		return buffer, newError(ErrInvalid, "cannot encode the request: %w", err)
	}
	return framed, nil
}

// readFrame decodes the next frame. It reads from the socket only when the buffer holds no whole frame.
func readFrame(in *bufio.Reader, message proto.Message) error {
	header, err := in.Peek(lengthBytes)
	if err != nil {
		return err
	}
	length := binary.BigEndian.Uint32(header)
	if length > responseBytesMax {
		return newError(ErrProtocol, "a frame of %d bytes exceeds the limit of %d", length, responseBytesMax)
	}
	var frame []byte
	if size := lengthBytes + int(length); size <= in.Size() {
		if frame, err = in.Peek(size); err == nil {
			_, err = in.Discard(size) // the bytes stay valid until the next read
		}
	} else {
		frame = make([]byte, size)
		_, err = io.ReadFull(in, frame)
	}
	if err != nil {
		return err
	}
	if err := proto.Unmarshal(frame[lengthBytes:], message); err != nil {
		return newError(ErrProtocol, "a frame is malformed: %w", err)
	}
	return nil
}
