/** A thread that runs the tasks of vector indexes on their shared arenas; see `vector_threads.ts`. */
import { parentPort, receiveMessageOnPort, workerData } from 'node:worker_threads';
import { assert } from '../base/assert.ts';
import { loadYieldProcessor } from '../io/node/yield_processor.ts';
import { Arena } from '../vector/arena.ts';
import { TaskQueue } from '../vector/tasks.ts';
import type { TaskMessage, TaskReply, ThreadSettings } from './vector_threads.ts';

assert(parentPort !== null, 'this file runs as a thread');
const port = parentPort;
const settings = workerData as ThreadSettings;
const queue = new TaskQueue(settings.thread);
const arenas: Arena[] = [];
/**
 * A thread that wakes to serve a request may otherwise wait for the rest of a build's time slice, several milliseconds. A
 * higher nice value did not shorten that wait, and would slow searches too.
 */
const yieldProcessor = settings.builds === 'background' ? loadYieldProcessor() : null;
let searches = 0;

function take({ id, arena, task, opening }: TaskMessage): void {
  if (opening !== null) arenas[arena] = new Arena(opening.spec, opening.memory);
  if ('query' in task) searches++;
  queue.add(arenas[arena], task, (numbers) => {
    if ('query' in task) searches--;
    port.postMessage({ id, numbers } satisfies TaskReply);
  });
}

port.on('message', (message: TaskMessage) => {
  take(message);
  while (!queue.isIdle) {
    queue.step();
    // Check for new tasks after each step, so that a search does not wait for a long build.
    const next = receiveMessageOnPort(port);
    if (next !== undefined) take(next.message);
    if (searches === 0 && !queue.isIdle) yieldProcessor?.();
  }
});
