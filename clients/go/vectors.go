// Vector sets and indexes.

package envelopedb

import (
	"context"

	"envelopedb.example/envelopedb/internal/pb"
)

// VectorQuery asks for the nearest vectors in a set or an index.
type VectorQuery struct {
	Key    string // of a vector set
	Index  string // an index that VINDEX CREATE made, instead of Key
	Vector []float32
	Count  uint32 // 0 for 10
	Filter string // an expression such as ".year > 1990"
	Effort uint32 // the number of candidates; 0 for the default
	Exact  bool   // compares the query with every vector
}

// Hit is an element of a set with its attributes, or a key of an index with its value.
type Hit struct {
	Name  string
	Score float64
	Value []byte
}

// VectorAdd stores an element in the vector set at the key, and reports whether it is new.
// The attributes are nil, or a value that encodes as a JSON object.
func (c *Client) VectorAdd(ctx context.Context, key, element string, vector []float32, attributes any) (bool, error) {
	add := &pb.VectorAdd{Element: []byte(element), Vector: vector}
	text, err := encodeJSON(attributes)
	if err != nil {
		return false, err
	}
	if string(text) != "null" {
		add.Attributes = text
	}
	result, err := c.writeKey(ctx, key, &pb.Operation{Kind: &pb.Operation_VectorAdd{VectorAdd: add}})
	return result.GetOk(), err
}

// VectorRemove removes an element from the vector set at the key, and reports whether it existed.
func (c *Client) VectorRemove(ctx context.Context, key, element string) (bool, error) {
	kind := &pb.Operation_VectorRemove{VectorRemove: &pb.VectorRemove{Element: []byte(element)}}
	result, err := c.writeKey(ctx, key, &pb.Operation{Kind: kind})
	return result.GetOk(), err
}

// VectorSearch returns the hits, the nearest first.
func (c *Client) VectorSearch(ctx context.Context, query VectorQuery) ([]Hit, error) {
	search := &pb.VectorSearch{
		Bucket: c.bucket,
		Vector: query.Vector,
		Count:  query.Count,
		Filter: query.Filter,
		Effort: query.Effort,
		Exact:  query.Exact,
	}
	switch {
	case query.Index == "":
		search.Source = &pb.VectorSearch_Key{Key: []byte(query.Key)}
	case query.Key == "":
		search.Source = &pb.VectorSearch_Index{Index: query.Index}
	default:
		return nil, newError(ErrInvalid, "a vector query has a key or an index, not both")
	}
	request := &pb.Request{Body: &pb.Request_VectorSearch{VectorSearch: search}}
	response, err := c.read(c.budget(ctx), request, search.GetKey())
	var hits []Hit
	for _, hit := range response.GetHits().GetHits() {
		hits = append(hits, Hit{string(hit.Name), hit.Score, hit.Value})
	}
	return hits, err
}
