// The first example of rueidis, whose cache is on by default. The argument is the port of a node or a proxy.
package main

import (
	"context"
	"fmt"
	"os"
	"time"

	"github.com/redis/rueidis"
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func main() {
	ctx := context.Background()
	options := rueidis.ClientOption{InitAddress: []string{"127.0.0.1:" + os.Args[1]}}
	client, writer := must(rueidis.NewClient(options)), must(rueidis.NewClient(options))
	set := func(value string) { must(writer.Do(ctx, writer.B().Set().Key("town").Value(value).Build()).ToString()) }
	get := func() rueidis.RedisResult {
		return client.DoCache(ctx, client.B().Get().Key("town").Cache(), time.Hour)
	}
	await := func(isThere func() bool) {
		for deadline := time.Now().Add(10 * time.Second); !isThere(); time.Sleep(10 * time.Millisecond) {
			if time.Now().After(deadline) {
				panic("the cache has not changed in time")
			}
		}
	}
	set("Oslo")
	await(func() bool { return get().IsCacheHit() })
	fmt.Println(must(get().ToString()))
	set("Lima")
	await(func() bool { return must(get().ToString()) != "Oslo" })
	fmt.Println(must(get().ToString()))
}
