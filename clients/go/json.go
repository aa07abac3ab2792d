// Typed access to JSON documents. A path looks like "$" (the whole document), "name" or "items[0].price".

package envelopedb

import (
	"bytes"
	"context"
	"encoding/json"

	"envelopedb.example/envelopedb/internal/pb"
)

// GetJSON decodes a part of the document at the key. It returns [ErrNotFound] if the key is missing.
func GetJSON[T any](ctx context.Context, c *Client, key, path string) (value T, err error) {
	kind := &pb.Operation_JsonGet{JsonGet: &pb.JsonGet{Path: path}}
	entry, err := entryOf(c.readKey(c.budget(ctx), key, &pb.Operation{Kind: kind}))
	if err != nil {
		return value, err
	}
	if err := json.Unmarshal(entry.Value, &value); err != nil {
		return value, newError(ErrInvalid, "cannot decode the document: %w", err)
	}
	return value, nil
}

// SetJSON encodes the value with encoding/json, and stores it as a part of the document at the key.
func (c *Client) SetJSON(ctx context.Context, key, path string, value any) error {
	text, err := encodeJSON(value)
	if err != nil {
		return err
	}
	kind := &pb.Operation_JsonSet{JsonSet: &pb.JsonSet{Path: path, Json: text}}
	_, err = c.writeKey(ctx, key, &pb.Operation{Kind: kind})
	return err
}

// DeleteJSON removes a part of the document at the key, and reports whether it existed.
func (c *Client) DeleteJSON(ctx context.Context, key, path string) (bool, error) {
	kind := &pb.Operation_JsonDelete{JsonDelete: &pb.JsonDelete{Path: path}}
	result, err := c.writeKey(ctx, key, &pb.Operation{Kind: kind})
	return result.GetOk(), err
}

// encodeJSON leaves <, > and & as they are, unlike json.Marshal.
func encodeJSON(value any) ([]byte, error) {
	var text bytes.Buffer
	encoder := json.NewEncoder(&text)
	encoder.SetEscapeHTML(false)
	if err := encoder.Encode(value); err != nil {
		return nil, newError(ErrInvalid, "cannot encode the value: %w", err)
	}
	return bytes.TrimSuffix(text.Bytes(), []byte("\n")), nil
}
