// Any command that has no method of its own.

package envelopedb

import (
	"context"

	"envelopedb.example/envelopedb/internal/pb"
)

// Pair is an entry of a map in a command's reply.
type Pair struct{ Name, Value any }

// Command runs a command given as its words, such as "APPEND", "log", "started".
// The reply is nil, or a []byte, string (a status or text), int64, float64, bool, []any or [][Pair].
// An error inside a list is an [*Error].
func (c *Client) Command(ctx context.Context, words ...string) (any, error) {
	command := &pb.Command{Bucket: c.bucket, Words: bytesOf(words)}
	var key []byte
	if len(words) > 1 {
		key = command.Words[1]
	}
	request := &pb.Request{Consistency: c.consistency, Body: &pb.Request_Command{Command: command}}
	response, err := c.write(c.budget(ctx), request, key)
	return replyOf(response.GetReply()), err
}

func replyOf(value *pb.Value) any {
	switch kind := value.GetKind().(type) {
	case *pb.Value_Data:
		return present(kind.Data)
	case *pb.Value_Text:
		return kind.Text
	case *pb.Value_Integer:
		return kind.Integer
	case *pb.Value_Real:
		return kind.Real
	case *pb.Value_Flag:
		return kind.Flag
	case *pb.Value_List:
		list := make([]any, len(kind.List.Items))
		for i, item := range kind.List.Items {
			list[i] = replyOf(item)
		}
		return list
	case *pb.Value_Map:
		pairs := make([]Pair, len(kind.Map.Items)/2)
		for i := range pairs {
			pairs[i] = Pair{replyOf(kind.Map.Items[2*i]), replyOf(kind.Map.Items[2*i+1])}
		}
		return pairs
	case *pb.Value_Error:
		return errorOf(kind.Error)
	}
	return nil
}
