// Command jobs uses asynq: `features URL URL` checks its features, and `produce URL` and `work URL` are its side of
// failover_run.ts. `housekeeping URL COMMAND` is for test/jobs/grown_queues.
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"strconv"
	"sync"

	"github.com/hibiken/asynq"
)

const (
	producers = 20
	// A server dequeues one task at a time, so several are needed to keep the cluster busy.
	servers = 8
)

func must[T any](value T, err error) T {
	check(err)
	return value
}

func check(err error) {
	if err != nil {
		log.Panic(err)
	}
}

func produce(redis asynq.RedisConnOpt) {
	client := asynq.NewClient(redis)
	numbers := make(chan int)
	var group sync.WaitGroup
	for range producers {
		group.Go(func() {
			for number := range numbers {
				if _, err := client.Enqueue(asynq.NewTask("count", []byte(strconv.Itoa(number)))); err != nil {
					log.Print(err)
					fmt.Println("refused", number)
				} else {
					fmt.Println("added", number)
				}
			}
		})
	}
	for {
		var first, end int
		if _, err := fmt.Scanln(&first, &end); err != nil {
			break
		}
		for number := first; number < end; number++ {
			numbers <- number
		}
	}
	close(numbers)
	group.Wait()
}

func work(redis asynq.RedisConnOpt) {
	count := func(_ context.Context, task *asynq.Task) error {
		fmt.Printf("done %s\n", task.Payload())
		return nil
	}
	for range servers {
		check(asynq.NewServer(redis, asynq.Config{}).Start(asynq.HandlerFunc(count)))
	}
	select {}
}

func main() {
	redis := must(asynq.ParseRedisURI(os.Args[2]))
	switch os.Args[1] {
	case "features":
		checkFeatures(redis, must(asynq.ParseRedisURI(os.Args[3])))
	case "produce":
		produce(redis)
	case "housekeeping":
		keepHouse(redis.(asynq.RedisClientOpt), os.Args[3])
	case "work":
		work(redis)
	}
}
