// go-redis with its defaults: does its job for each line of input, and prints its count.
package main

import (
	"bufio"
	"context"
	"fmt"
	"os"
	"time"

	"github.com/redis/go-redis/v9"
)

var count = redis.NewScript("return redis.call('INCR', KEYS[1])")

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
	transaction := client.TxPipeline()
	transaction.Set(ctx, "go:text", "v", time.Hour)
	text := transaction.Get(ctx, "go:text")
	if _, err := transaction.Exec(ctx); err != nil || text.Val() != "v" {
		return 0, fmt.Errorf("a transaction gives %v, %v", text, err)
	}
	return count.Run(ctx, client, []string{"go:count"}).Int()
}

func main() {
	options, err := redis.ParseURL(os.Args[1])
	if err != nil {
		panic(err)
	}
	client := redis.NewClient(options)
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		if n, err := job(context.Background(), client); err == nil {
			fmt.Println(n)
		} else {
			fmt.Println(err)
		}
	}
}
