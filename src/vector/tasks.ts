/**
 * The index structures, and the tasks that they give to threads. A task is plain data. Its `end` bounds the addresses it
 * reads.
 */
import { Queue } from '../base/queue.ts';
import type { Arena } from './arena.ts';
import { Graph, type GraphTask } from './graph.ts';
import { linkBack, pick, settle } from './graph_build.ts';
import { searchGraph } from './graph_search.ts';
import { Ivf, type IvfTask } from './ivf.ts';
import { encodeVectors } from './ivf_encode.ts';
import { searchIvf } from './ivf_search.ts';
import { assignSamples, train } from './ivf_train.ts';
import type { History, Numbers, Steps, Structure } from './structure.ts';
import { Workspace } from './workspace.ts';

export type Task = GraphTask | IvfTask;

export function createIndexStructure(arena: Arena, history: History, centre: Float32Array): Structure<Task> {
  return arena.spec.quantization === 'pq' ? new Ivf(arena, history) : new Graph(arena, history, centre);
}

export function perform(arena: Arena, workspace: Workspace, task: Task): Steps {
  arena.reserve(task.end);
  workspace.work = 0;
  switch (task.type) {
    case 'graph-search':
      return searchGraph(arena, workspace, task);
    case 'graph-pick':
      return pick(arena, workspace, task);
    case 'graph-link-back':
      return linkBack(arena, workspace, task);
    case 'graph-settle':
      return settle(arena, workspace, task);
    case 'ivf-search':
      return searchIvf(arena, workspace, task);
    case 'ivf-encode':
      return encodeVectors(arena, workspace, task);
    case 'ivf-assign':
      return assignSamples(arena, workspace, task);
    case 'ivf-train':
      return train(arena, workspace, task);
  }
}

interface Job {
  readonly arena: Arena;
  readonly task: Task;
  readonly done: (outcome: Numbers) => void;
}

interface WorkspaceQueue {
  readonly workspace: Workspace;
  readonly jobs: Queue<Job>;
  current: { readonly job: Job; readonly steps: Steps } | null;
}

/** The tasks of one thread. Search tasks and build tasks alternate, so that neither kind waits long for the other. */
export class TaskQueue {
  readonly #lines: readonly WorkspaceQueue[];

  /** @param thread 0 for the thread that owns the indexes. */
  constructor(thread: number) {
    this.#lines = [1, 2].map((at) => ({
      workspace: new Workspace(2 * thread + at),
      jobs: new Queue<Job>(),
      current: null,
    }));
  }

  get isIdle(): boolean {
    return this.#lines.every(({ jobs, current }) => current === null && jobs.size === 0);
  }

  add(arena: Arena, task: Task, done: Job['done']): void {
    this.#lines['query' in task ? 0 : 1].jobs.push({ arena, task, done });
  }

  step(): void {
    for (const line of this.#lines) {
      const job = line.current?.job ?? line.jobs.shift();
      if (job === null) continue;
      line.current ??= { job, steps: perform(job.arena, line.workspace, job.task) };
      const next = line.current.steps.next();
      if (next.done !== true) continue;
      line.current = null;
      job.done(next.value);
    }
  }
}
