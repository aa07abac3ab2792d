package main

import (
	"fmt"
	"time"

	"github.com/hibiken/asynq"
)

// keepHouse runs one of the inspector's commands over a whole queue, and prints the number of tasks.
func keepHouse(redis asynq.RedisClientOpt, command string) {
	// Each command is one script, which takes longer than the default of some seconds on a large queue.
	redis.ReadTimeout = 10 * time.Minute
	inspector := asynq.NewInspector(redis)
	commands := map[string]func(string) (int, error){
		"run-scheduled":    inspector.RunAllScheduledTasks,
		"archive-pending":  inspector.ArchiveAllPendingTasks,
		"delete-scheduled": inspector.DeleteAllScheduledTasks,
	}
	fmt.Println(must(commands[command](queue)))
}
