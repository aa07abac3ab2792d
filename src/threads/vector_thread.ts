/** A thread that runs the tasks of vector indexes on their shared arenas; see `vector_threads.ts`. */
import { parentPort, receiveMessageOnPort, workerData } from 'node:worker_threads';
import { assert } from '../base/assert.ts';
import { Arena } from '../vector/arena.ts';
import { TaskQueue } from '../vector/tasks.ts';
import type { TaskMessage, TaskReply } from './vector_threads.ts';

assert(parentPort !== null, 'this file runs as a thread');
const port = parentPort;
const queue = new TaskQueue(workerData.thread);
const arenas: Arena[] = [];

function take({ id, arena, task, opening }: TaskMessage): void {
  if (opening !== null) arenas[arena] = new Arena(opening.spec, opening.memory);
  queue.add(arenas[arena], task, (numbers) => port.postMessage({ id, numbers } satisfies TaskReply));
}

port.on('message', (message: TaskMessage) => {
  take(message);
  while (!queue.isIdle) {
    queue.step();
    // Check for new tasks after each step, so that a search does not wait for a long build.
    const next = receiveMessageOnPort(port);
    if (next !== undefined) take(next.message);
  }
});
