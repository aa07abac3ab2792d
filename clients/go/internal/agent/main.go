// The conformance agent: it turns lines of JSON into calls of the driver's public API.
// clients/conformance/README.md describes the lines.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"log"
	"os"
	"sync"
	"time"

	"envelopedb.example/envelopedb"
)

// request has the arguments of all operations. The steps, checks and writes have the same shape.
type request struct {
	ID                           int
	Op                           string
	Client, Feed, Lock, Observer string
	URL, Path, Filter, Index     string
	Position, Level              string
	Bucket                       *string
	Key, Name, Element           latin1
	Start, Prefix                latin1
	Value, IfValue, End          *latin1
	Keys, Words                  []latin1
	Revision, IfRevision         *uint64
	IfExists                     *bool
	MinRevision                  uint64
	TimeoutMs, CancelAfterMs     *float64
	TTLMs, SessionIdleMs         *float64
	MaxAgeMs                     float64
	By                           int64 `json:",string"`
	Repeat, Take                 *int
	Limit, Count                 uint32
	Reverse, KeysOnly, Exact     bool
	JSON, Attributes             json.RawMessage
	Vector                       []float32
	Collection, Call             string
	Args                         []any
	IsRead                       bool
	Subscription                 string
	Channels                     []string
	Patterns                     bool
	Checks, Writes, Steps        []request
}

type object = map[string]any

// latin1 is bytes that JSON holds as one character each.
type latin1 string

func (l *latin1) UnmarshalText(text []byte) error {
	var raw []byte
	for _, character := range string(text) {
		raw = append(raw, byte(character))
	}
	*l = latin1(raw)
	return nil
}

func (l latin1) MarshalText() ([]byte, error) {
	characters := make([]rune, len(l))
	for i := range len(l) {
		characters[i] = rune(l[i])
	}
	return []byte(string(characters)), nil
}

func nullable(value []byte) any {
	if value == nil {
		return nil
	}
	return latin1(value)
}

func duration(ms float64) time.Duration { return time.Duration(ms * float64(time.Millisecond)) }

var errCallback = errors.New("the callback failed")

func main() {
	in, out := json.NewDecoder(os.Stdin), json.NewEncoder(os.Stdout)
	var output sync.Mutex
	for {
		var r request
		if err := in.Decode(&r); err == io.EOF {
			return
		} else if err != nil {
			log.Fatal(err)
		}
		go func() {
			line := answer(r)
			output.Lock()
			defer output.Unlock()
			if err := out.Encode(line); err != nil {
				log.Fatal(err)
			}
		}()
	}
}

func answer(r request) object {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	if r.CancelAfterMs != nil {
		defer time.AfterFunc(duration(*r.CancelAfterMs), cancel).Stop()
	}
	if r.TimeoutMs != nil {
		var stop context.CancelFunc
		ctx, stop = context.WithTimeout(ctx, duration(*r.TimeoutMs))
		defer stop()
	}
	result, err := run(ctx, r)
	if err == nil {
		return object{"id": r.ID, "result": result}
	}
	if errors.Is(err, envelopedb.ErrNotFound) || errors.Is(err, envelopedb.ErrLocked) {
		return object{"id": r.ID, "result": nil}
	}
	failure := &envelopedb.Error{Code: "AGENT"}
	if errors.Is(err, errCallback) {
		failure.Code = "CALLBACK"
	} else {
		errors.As(err, &failure)
	}
	details := object{"code": failure.Code, "mayHaveApplied": failure.MayHaveApplied, "message": err.Error()}
	return object{"id": r.ID, "error": details}
}
