// Decodes the replies of the generated collections. Null decodes as the answer for a missing key.

package envelopedb

import "envelopedb.example/envelopedb/internal/pb"

// Scored is a member of a [SortedSet].
type Scored struct {
	Member string
	Score  float64
}

// StreamEntry is an entry of a [Stream].
type StreamEntry struct {
	ID     string
	Fields map[string][]byte
}

// Page is a part of a collection, and the cursor at which the next call continues.
type Page[T any] struct {
	Cursor string
	Items  T
}

func failureOf(_ *pb.Value, err error) error { return err }

func decoded[T any](decode func(*pb.Value) T) func(*pb.Value, error) (T, error) {
	return func(reply *pb.Value, err error) (none T, _ error) {
		if err != nil {
			return none, err
		}
		return decode(reply), nil
	}
}

// ifPresent is like decoded, but reports an absent result as ErrNotFound.
func ifPresent[T any](decode func(*pb.Value) T) func(*pb.Value, error) (T, error) {
	return func(reply *pb.Value, err error) (T, error) {
		if err == nil && isAbsent(reply) {
			err = ErrNotFound
		}
		return decoded(decode)(reply, err)
	}
}

func isAbsent(reply *pb.Value) bool {
	return reply.GetKind() == nil || reply.GetList() != nil && len(itemsOf(reply)) == 0
}

func itemsOf(reply *pb.Value) []*pb.Value {
	if pairs := reply.GetMap(); pairs != nil {
		return pairs.Items
	}
	return reply.GetList().GetItems()
}

func itemAt(reply *pb.Value, at int) *pb.Value {
	if items := itemsOf(reply); at >= 0 && at < len(items) {
		return items[at]
	}
	return nil
}

func asValue(reply *pb.Value) []byte  { return present(reply.GetData()) }
func asText(reply *pb.Value) string   { return reply.GetText() + string(reply.GetData()) }
func asField(reply *pb.Value) string  { return asText(reply) }
func asMember(reply *pb.Value) string { return asText(reply) }
func asInteger(reply *pb.Value) int64 { return reply.GetInteger() }
func asReal(reply *pb.Value) float64  { return reply.GetReal() }
func asFlag(reply *pb.Value) bool     { return reply.GetFlag() || reply.GetInteger() != 0 }

func asPairs(reply *pb.Value) map[string][]byte {
	items := itemsOf(reply)
	pairs := make(map[string][]byte, len(items)/2)
	for i := 0; i+1 < len(items); i += 2 {
		pairs[asText(items[i])] = asValue(items[i+1])
	}
	return pairs
}

// asScored reads the last two items, because the reply of a pop that waits begins with the key.
func asScored(reply *pb.Value) Scored {
	last := len(itemsOf(reply)) - 1
	return Scored{asText(itemAt(reply, last-1)), asReal(itemAt(reply, last))}
}

func asEntry(reply *pb.Value) StreamEntry {
	return StreamEntry{asText(itemAt(reply, 0)), asPairs(itemAt(reply, 1))}
}

func asMaybe[T any](decode func(*pb.Value) T) func(*pb.Value) T {
	return func(reply *pb.Value) (none T) {
		if isAbsent(reply) {
			return none
		}
		return decode(reply)
	}
}

func asList[T any](decode func(*pb.Value) T) func(*pb.Value) []T {
	return func(reply *pb.Value) (list []T) {
		for _, item := range itemsOf(reply) {
			list = append(list, decode(item))
		}
		return list
	}
}

func asSecond[T any](decode func(*pb.Value) T) func(*pb.Value) T {
	return func(reply *pb.Value) T { return decode(itemAt(reply, 1)) }
}

func asPage[T any](decode func(*pb.Value) T) func(*pb.Value) Page[T] {
	return func(reply *pb.Value) Page[T] { return Page[T]{asText(itemAt(reply, 0)), decode(itemAt(reply, 1))} }
}
