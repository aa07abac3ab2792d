// go-redis with its defaults: does its job for each line of input, and prints its count.
package main

import (
	"bufio"
	"context"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/redis/go-redis/v9"
)

var own = fmt.Sprint("go:", os.Getpid())

var count = redis.NewScript("return redis.call('INCR', KEYS[1])")

func useVectors(ctx context.Context, client *redis.Client) error {
	key := own + ":vectors"
	east := &redis.VectorValues{Val: []float64{1, 0}}
	client.Del(ctx, key)
	got := fmt.Sprintln(
		client.VAdd(ctx, key, "a", east).Val(),
		client.VAdd(ctx, key, "b", &redis.VectorValues{Val: []float64{0, 2}}).Val(),
		client.VSetAttr(ctx, key, "b", `{"n":2}`).Val(),
		client.VSimWithScores(ctx, key, &redis.VectorRef{Name: "a"}).Val(),
		client.VSimWithArgs(ctx, key, east, &redis.VSimArgs{Filter: ".n > 1"}).Val(),
		len(client.VSimWithArgsWithScoresWithAttribs(ctx, key, east, &redis.VSimArgs{}).Val()),
		client.VEmb(ctx, key, "b", false).Val(),
		client.VLinksWithScores(ctx, key, "a").Err(),
		client.VInfo(ctx, key).Val()["size"],
		client.VRem(ctx, key, "a").Val(),
		client.VIsMember(ctx, key, "b").Val(),
		client.VRange(ctx, key, "-", "+", 10).Val(),
	)
	if got != "true true true [{a 1} {b 0.5}] [b] 2 [0 2] <nil> 2 true true [b]\n" {
		return fmt.Errorf("a vector set gives %q", got)
	}
	return nil
}

func job(ctx context.Context, client *redis.Client) (int, error) {
	if err := client.Get(ctx, "go:none").Err(); err != redis.Nil {
		return 0, fmt.Errorf("a missing key gives %v", err)
	}
	if err := client.ClientInfo(ctx).Err(); err != nil {
		return 0, err
	}
	if err := client.Command(ctx).Err(); err != nil {
		return 0, err
	}
	if err := useVectors(ctx, client); err != nil {
		return 0, err
	}
	transaction := client.TxPipeline()
	transaction.Set(ctx, "go:text", "v", time.Hour)
	text := transaction.Get(ctx, "go:text")
	if _, err := transaction.Exec(ctx); err != nil || text.Val() != "v" {
		return 0, fmt.Errorf("a transaction gives %v, %v", text, err)
	}
	return count.Run(ctx, client, []string{own + ":count"}).Int()
}

func connect(url string, hasSentinels bool) *redis.Client {
	options, err := redis.ParseURL(url)
	if err != nil {
		panic(err)
	}
	if !hasSentinels {
		return redis.NewClient(options)
	}
	addresses := []string{options.Addr}
	for follower := range strings.FieldsSeq(os.Getenv("FOLLOWERS")) {
		addresses = append(addresses, follower[strings.LastIndexAny(follower, "@/")+1:])
	}
	return redis.NewFailoverClient(&redis.FailoverOptions{
		MasterName:       "mymaster",
		SentinelAddrs:    addresses,
		SentinelUsername: options.Username,
		SentinelPassword: options.Password,
		Username:         options.Username,
		Password:         options.Password,
		TLSConfig:        options.TLSConfig,
	})
}

func main() {
	client := connect(os.Args[len(os.Args)-1], os.Args[1] == "sentinel")
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		if n, err := job(context.Background(), client); err == nil {
			fmt.Println(n)
		} else {
			fmt.Println(err)
		}
	}
}
