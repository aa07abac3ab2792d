package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"time"

	"github.com/hibiken/asynq"
)

const queue = "default"

// handle runs a task as its type says.
func handle(ctx context.Context, task *asynq.Task) error {
	switch task.Type() {
	case "fail":
		return errors.New("as planned")
	case "hang":
		<-ctx.Done()
		return ctx.Err()
	default:
		_, err := task.ResultWriter().Write(task.Payload())
		return err
	}
}

// checkFeatures runs a server with the default configuration at one node, and its clients at another. It prints the name
// of each feature that works, and panics at the first that does not.
func checkFeatures(clientNode, serverNode asynq.RedisConnOpt) {
	client, inspector := asynq.NewClient(clientNode), asynq.NewInspector(clientNode)
	enqueue := func(kind string, options ...asynq.Option) string {
		options = append(options, asynq.Retention(time.Hour))
		return must(client.Enqueue(asynq.NewTask(kind, []byte(kind)), options...)).ID
	}
	await := func(id string, state asynq.TaskState, meanwhile func()) *asynq.TaskInfo {
		for end := time.Now().Add(time.Minute); ; time.Sleep(50 * time.Millisecond) {
			info := must(inspector.GetTaskInfo(queue, id))
			if info.State == state {
				return info
			}
			if time.Now().After(end) {
				log.Panicf("the task %s is %s, not %s", info.Type, info.State, state)
			}
			if meanwhile != nil {
				meanwhile()
			}
		}
	}
	report := func(feature string, works bool) {
		if !works {
			log.Panicf("wrong result: %s", feature)
		}
		fmt.Println(feature)
	}

	echo := enqueue("echo", asynq.Unique(time.Hour))
	_, err := client.Enqueue(asynq.NewTask("echo", []byte("echo")), asynq.Unique(time.Hour))
	report("uniqueness", errors.Is(err, asynq.ErrDuplicateTask))
	later := enqueue("later", asynq.ProcessIn(time.Second))
	failing, hanging := enqueue("fail", asynq.MaxRetry(1)), enqueue("hang")
	check(asynq.NewServer(serverNode, asynq.Config{}).Start(asynq.HandlerFunc(handle)))

	report("results", string(await(echo, asynq.TaskStateCompleted, nil).Result) == "echo")
	await(failing, asynq.TaskStateRetry, nil)
	check(inspector.RunTask(queue, failing))
	report("retries", await(failing, asynq.TaskStateArchived, nil).LastErr == "as planned")
	// A cancellation is published, so it is lost until the server has subscribed.
	cancelled := await(hanging, asynq.TaskStateRetry, func() { check(inspector.CancelProcessing(hanging)) })
	report("cancellation", cancelled.LastErr == context.Canceled.Error())
	check(inspector.DeleteTask(queue, hanging))
	report("delays", string(await(later, asynq.TaskStateCompleted, nil).Result) == "later")
	info := must(inspector.GetQueueInfo(queue))
	report("inspection", info.Completed == 2 && info.Archived == 1 && info.MemoryUsage > 0 && len(must(inspector.Servers())) == 1)
}
