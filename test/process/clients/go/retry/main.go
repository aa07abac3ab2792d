// go-redis with its defaults: sends one pipeline for each line of input, and prints its error.
package main

import (
	"bufio"
	"context"
	"fmt"
	"os"

	"github.com/redis/go-redis/v9"
)

func main() {
	ctx := context.Background()
	client := redis.NewClient(&redis.Options{Addr: os.Args[1]})
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		pipeline := client.Pipeline()
		pipeline.Set(ctx, "x", 1, 0)
		pipeline.Get(ctx, "x")
		pipeline.Incr(ctx, lines.Text())
		_, err := pipeline.Exec(ctx)
		fmt.Println(err)
	}
}
