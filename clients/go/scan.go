// Iterates over a range of keys.

package envelopedb

import (
	"context"
	"iter"

	"envelopedb.example/envelopedb/internal/pb"
)

// ScanOption is an option of [Client.Scan].
type ScanOption func(*pb.Scan)

// Start leaves out the keys below this one.
func Start(key string) ScanOption { return func(s *pb.Scan) { s.Start = []byte(key) } }

// End leaves out this key and those above it.
func End(key string) ScanOption { return func(s *pb.Scan) { s.End = []byte(key) } }

// Reverse begins with the highest key.
func Reverse() ScanOption { return func(s *pb.Scan) { s.Reverse = true } }

// KeysOnly leaves out the values.
func KeysOnly() ScanOption { return func(s *pb.Scan) { s.KeysOnly = true } }

// Limit ends the scan after this many keys. Zero stands for no limit.
func Limit(keys uint32) ScanOption { return func(s *pb.Scan) { s.Limit = keys } }

// KeyValue is an entry of a scan. Value is nil with KeysOnly, and if the key holds a collection.
type KeyValue struct {
	Key   string
	Value []byte
}

// Scan yields the keys that begin with the prefix, in byte order. It goes on at another node after a failure.
// An error ends the loop. If the context has no deadline, the client's timeout applies to each wait for a page.
func (c *Client) Scan(ctx context.Context, prefix string, options ...ScanOption) iter.Seq2[KeyValue, error] {
	return func(yield func(KeyValue, error) bool) {
		scan := &pb.Scan{Bucket: c.bucket, Prefix: []byte(prefix)}
		for _, option := range options {
			option(scan)
		}
		s := stream{client: c, request: &pb.Request{Consistency: c.consistency, Body: &pb.Request_Scan{Scan: scan}}}
		defer s.close()
		for {
			response, err := s.next(c.budget(ctx))
			if err != nil {
				yield(KeyValue{}, err)
				return
			}
			page := response.GetPage()
			for _, entry := range page.Entries {
				if !yield(KeyValue{string(entry.Key), entry.Value}, nil) || scan.Limit == 1 {
					return
				}
				if scan.Limit > 0 {
					scan.Limit--
				}
			}
			switch {
			case page.Next == nil:
				return
			case scan.Reverse:
				scan.End = page.Next
			default:
				scan.Start = page.Next
			}
		}
	}
}
