// The load of `npm run bench -- drivers`, through this driver or go-redis.
// test/drivers/toolchain.ts describes its arguments and output.
package main

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log"
	"math/rand/v2"
	"os"
	"strconv"
	"strings"
	"sync"
	"time"

	"envelopedb.example/envelopedb"
	"github.com/redis/go-redis/v9"
)

type store struct {
	put, get func(key string) error
	close    func() error
}

type report struct {
	Operations int     `json:"operations"`
	Errors     int     `json:"errors"`
	Seconds    float64 `json:"seconds"`
	LongestMs  float64 `json:"longestMs"`
}

func main() {
	if len(os.Args) != 6 {
		log.Fatal("usage: bench driver|redis|redis-cluster URL CALLERS SECONDS CLIENTS")
	}
	callers, seconds := must(strconv.Atoi(os.Args[3])), must(strconv.ParseFloat(os.Args[4], 64))
	stores := make([]store, must(strconv.Atoi(os.Args[5])))
	for i := range stores {
		stores[i] = must(connect(os.Args[1], os.Args[2]))
		defer stores[i].close()
	}
	keys := make([]string, 10_000)
	for i := range keys {
		keys[i] = "key:" + strconv.Itoa(i)
	}
	fmt.Println("ready")
	must(bufio.NewReader(os.Stdin).ReadString('\n'))

	began := time.Now()
	end := began.Add(time.Duration(seconds * float64(time.Second)))
	reports := make([]report, callers)
	var running sync.WaitGroup
	for i := range reports {
		running.Go(func() { reports[i] = load(stores[i%len(stores)], keys, end) })
	}
	running.Wait()
	total := report{Seconds: time.Since(began).Seconds()}
	for _, r := range reports {
		total.Operations += r.Operations
		total.Errors += r.Errors
		total.LongestMs = max(total.LongestMs, r.LongestMs)
	}
	fmt.Println(string(must(json.Marshal(total))))
}

func load(s store, keys []string, end time.Time) (r report) {
	calls := [2]func(string) error{s.put, s.get}
	for turn, began := 0, time.Now(); began.Before(end); turn++ {
		if err := calls[turn%2](keys[rand.IntN(len(keys))]); err == nil {
			r.Operations++
		} else {
			r.Errors++
		}
		now := time.Now()
		r.LongestMs, began = max(r.LongestMs, now.Sub(began).Seconds()*1000), now
	}
	return r
}

func connect(kind, url string) (store, error) {
	ctx, value := context.Background(), []byte(strings.Repeat("v", 100))
	var client redis.UniversalClient
	switch kind {
	case "driver":
		db, err := envelopedb.Connect(ctx, url)
		return store{
			put:   func(key string) error { _, err := db.Put(ctx, key, value); return err },
			get:   func(key string) error { _, err := db.Get(ctx, key); return unless(err, envelopedb.ErrNotFound) },
			close: func() error { return db.Close() },
		}, err
	case "redis":
		client = redis.NewClient(must(redis.ParseURL(url)))
	case "redis-cluster":
		client = redis.NewClusterClient(must(redis.ParseClusterURL(url)))
	default:
		return store{}, fmt.Errorf("unknown client %q", kind)
	}
	return store{
		put:   func(key string) error { return client.Set(ctx, key, value, 0).Err() },
		get:   func(key string) error { return unless(client.Get(ctx, key).Err(), redis.Nil) },
		close: client.Close,
	}, client.Ping(ctx).Err()
}

func unless(err, expected error) error {
	if errors.Is(err, expected) {
		return nil
	}
	return err
}

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}
