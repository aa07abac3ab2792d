// go-redis' ClusterClient with its defaults: counts the keys, publishes, and flushes all masters.
package main

import (
	"context"
	"fmt"
	"os"
	"sync/atomic"

	"github.com/redis/go-redis/v9"
)

func must[T any](value T, err error) T {
	check(err)
	return value
}

func check(err error) {
	if err != nil {
		panic(err)
	}
}

func main() {
	ctx := context.Background()
	client := redis.NewClusterClient(must(redis.ParseClusterURL(os.Args[1])))
	var scanned, listed atomic.Int64
	check(client.ForEachMaster(ctx, func(ctx context.Context, master *redis.Client) error {
		listed.Add(int64(len(must(master.Keys(ctx, "*").Result()))))
		keys := master.Scan(ctx, 0, "", 0).Iterator()
		for keys.Next(ctx) {
			scanned.Add(1)
		}
		return keys.Err()
	}))
	size := must(client.DBSize(ctx).Result())
	receivers := must(client.Publish(ctx, "news", "hello").Result())
	check(client.ForEachMaster(ctx, func(ctx context.Context, master *redis.Client) error {
		return master.FlushAll(ctx).Err()
	}))
	fmt.Printf(`{"size":%d,"scanned":%d,"listed":%d,"receivers":%d}`, size, scanned.Load(), listed.Load(), receivers)
}
