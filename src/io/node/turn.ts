/**
 * The end of each turn of the event loop. Node runs timers, then I/O, then immediates, and one immediate runs these phases:
 *
 *     1. Accepted connections deliver the short inputs that this turn has read.
 *     2. They send what their handlers have written meanwhile.
 *     3. The tasks of `Clock.later` run. Those that they add wait for the next turn, so that they cannot starve I/O.
 *     4. The connections send what the tasks have written.
 *
 * A system call drives our code and data out of the processor's caches. So a node that reads all its sockets, then executes all
 * commands, and then writes all replies needs a tenth less time than one that does the three for each client in turn.
 */
import { Queue } from '../../base/queue.ts';
import { setImmediate } from './timers.ts';

type Task = () => void;

const deliveries = new Queue<Task>();
const tasks = new Queue<Task>();
const sends = new Queue<Task>();
let state: 'idle' | 'planned' | 'running' = 'idle';

/** Bounds the input that no handler has seen, and that therefore no memory budget counts. */
const DELIVERIES_MAX = 256;

export function deliverLater(deliver: Task): void {
  deliveries.push(deliver);
  plan();
  if (deliveries.size >= DELIVERIES_MAX) run(deliveries);
}

export function runLater(task: Task): void {
  tasks.push(task);
  plan();
}

/** Returns false outside the phases. The caller then sends at once, so no output ever waits for the event loop. */
export function sendLater(send: Task): boolean {
  if (state === 'running') sends.push(send);
  return state === 'running';
}

function plan(): void {
  if (state !== 'idle') return;
  state = 'planned';
  setImmediate(endTurn);
}

function endTurn(): void {
  state = 'running';
  try {
    run(deliveries);
    run(sends);
    run(tasks);
  } finally {
    // A task that throws usually ends the process. If it does not, the remaining ones must still run.
    state = 'idle';
    if (deliveries.size + tasks.size > 0) plan();
    run(sends);
  }
}

function run(queue: Queue<Task>): void {
  for (let left = queue.size; left > 0; left--) queue.shift()?.();
}
