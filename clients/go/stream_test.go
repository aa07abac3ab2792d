// Scans and feeds: credit, resuming and positions.

package envelopedb

import (
	"context"
	"fmt"
	"testing"

	"envelopedb.example/envelopedb/internal/pb"
)

func page(next []byte, keys ...string) *pb.Response {
	p := &pb.Page{Next: next}
	for _, key := range keys {
		p.Entries = append(p.Entries, &pb.Entry{Key: []byte(key)})
	}
	return &pb.Response{Body: &pb.Response_Page{Page: p}}
}

func changes(position string, keys ...string) *pb.Response {
	c := &pb.Changes{Position: position}
	for _, key := range keys {
		c.Changes = append(c.Changes, &pb.Change{Type: pb.ChangeType_CHANGE_TYPE_PUT, Key: []byte(key)})
	}
	return &pb.Response{Body: &pb.Response_Changes{Changes: c}}
}

func TestScanResumesWithTheRestOfItsLimit(t *testing.T) {
	for reverse, want := range map[bool]string{false: `"m" "z" 3`, true: `"a" "m" 3`} {
		node := newFakeNode(t, 1)
		db := node.connect()
		keys := ""
		done := start(func() error {
			options := []ScanOption{Start("a"), End("z"), Limit(5)}
			if reverse {
				options = append(options, Reverse())
			}
			for entry, err := range db.Scan(background, "", options...) {
				if err != nil {
					return err
				}
				keys += entry.Key
			}
			return nil
		})
		first := node.next()
		first.reply(page([]byte("m"), "1", "2"))
		equal(t, node.next().GetCredit().GetResponses(), 1)
		first.socket.Close()
		second := node.next()
		scan := second.GetScan()
		equal(t, fmt.Sprintf("%q %q %d", scan.Start, scan.End, scan.Limit), want)
		second.reply(page(nil, "3"))
		check(t, wait(t, done))
		equal(t, keys, "123")
	}
}

func TestLeavingAScanCancelsIt(t *testing.T) {
	node := newFakeNode(t, 1)
	db := node.connect()
	go func() {
		for range db.Scan(background, "") {
			break
		}
	}()
	scan := node.next()
	scan.reply(page([]byte("c"), "a", "b"))
	sent := node.next()
	equal(t, sent.GetCancel() != nil && sent.Id == scan.Id, true)
}

func TestFeedResumesAndItsPositionsMissNothing(t *testing.T) {
	node := newFakeNode(t, 1)
	db := node.connect()
	var feed *Feed
	opened := start(func() (err error) { feed, err = db.Feed(background, ""); return err })
	first := node.next()
	first.reply(changes("p0"))
	check(t, wait(t, opened))
	equal(t, feed.Position(), "p0")

	canceled, cancel := context.WithCancel(background)
	cancel()
	fails(t, errorFrom(feed.Next(canceled)), context.Canceled, notApplied)

	seen := make(chan string, 4)
	done := start(func() error {
		for change, err := range feed.Changes(background) {
			if seen <- change.Key + " " + change.Position; err != nil || change.Key == "c" {
				return err
			}
		}
		return nil
	})
	first.reply(changes("p1"))
	first.reply(changes("p2", "a", "b"))
	equal(t, wait(t, seen), "a p1")
	equal(t, wait(t, seen), "b p2")
	first.reply(unavailable)
	second := node.nextCall()
	equal(t, second.GetFeed().Position, "p2")
	second.reply(changes("p3", "c"))
	check(t, wait(t, done))

	check(t, feed.Close())
	equal(t, node.next().GetCancel() != nil, true)
	fails(t, errorFrom(feed.Next(background)), ErrClosed, notApplied)
}

func TestExpiredFeedTriesEachOtherNodeOnce(t *testing.T) {
	expired := refusal(&pb.Error{Code: pb.ErrorCode_ERROR_CODE_FEED_EXPIRED})
	open := func(db *Client) <-chan error {
		return start(func() error { return errorFrom(db.Feed(background, "", From("old"))) })
	}
	one, two := newFakeCluster(t)
	done := open(one.connect())
	one.next().reply(expired)
	two.next().reply(changes("new"))
	check(t, wait(t, done))

	done = open(one.connect())
	one.next().reply(expired)
	two.next().reply(expired)
	fails(t, wait(t, done), ErrFeedExpired, notApplied)

	two.change(func() { two.refusal = unavailable })
	done = open(one.connect())
	one.next().reply(expired)
	fails(t, wait(t, done), ErrFeedExpired, notApplied)
}
