// BullMQ's features, with its default options. The producer, the worker and the listener each use another node.
import { once } from 'node:events';
import { expect, onTestFinished } from 'vitest';
import { until } from '../failover_run.ts';

/** Opens a queue and the listener of its events. */
export async function openQueue(bullmq, name, urls) {
  const [producer, worker, listener] = urls.map((url) => ({ connection: { url } }));
  const closing = (one) => {
    onTestFinished(() => one.close());
    return one;
  };
  const queue = closing(new bullmq.Queue(name, producer));
  // From the stream's start, since the listener's first read may arrive after the first event.
  const events = closing(new bullmq.QueueEvents(name, { ...listener, lastEventId: '0' }));
  return {
    queue,
    events,
    flows: () => closing(new bullmq.FlowProducer(producer)),
    listen: () => closing(new bullmq.QueueEvents(name, listener)),
    work: (run, options) => closing(new bullmq.Worker(name, run, { ...worker, ...options })),
  };
}

export const BULLMQ_CASES = {
  async 'wakes an idle worker, and returns the result'({ queue, events, work }) {
    await once(
      work(async ({ data }) => data.a + data.b),
      'drained',
    );
    const job = await queue.add('sum', { a: 1, b: 2 });
    expect(await job.waitUntilFinished(events)).toBe(3);
    expect(await queue.getJob(job.id)).toMatchObject({ data: { a: 1, b: 2 }, returnvalue: 3 });
  },

  async 'delays a job, and promotes another'({ queue, events, work }) {
    work(async () => Date.now());
    const far = await queue.add('far', {}, { delay: 3_600_000 });
    const near = await queue.add('near', {}, { delay: 300 });
    expect(await near.waitUntilFinished(events)).toBeGreaterThanOrEqual(near.timestamp + 300);
    expect(await far.getState()).toBe('delayed');
    await far.promote();
    await far.waitUntilFinished(events);
  },

  async 'retries with a backoff, and then gives up'({ queue, events, work }) {
    work(async ({ attemptsMade }) => {
      if (attemptsMade < 2) throw new Error('not yet');
      return attemptsMade;
    });
    const backoff = { type: 'exponential', delay: 20 };
    const patient = await queue.add('patient', {}, { attempts: 3, backoff });
    const hasty = await queue.add('hasty', {}, { attempts: 2, backoff });
    expect(await patient.waitUntilFinished(events)).toBe(2);
    await expect(hasty.waitUntilFinished(events)).rejects.toThrow('not yet');
    expect(await queue.getJobCounts('completed', 'failed')).toEqual({ completed: 1, failed: 1 });
    await hasty.retry();
    await until(async () => expect(await hasty.getState()).toBe('completed'));
  },

  async 'runs jobs by priority, and in order within one'({ queue, work }) {
    const priorities = { e: 2_000_000, c: 5, a: 1, d: 5, b: 2 };
    await queue.addBulk(Object.entries(priorities).map(([name, priority]) => ({ name, opts: { priority } })));
    const order = [];
    work(async ({ name }) => order.push(name));
    await until(() => expect(order.join('')).toBe('abcde'));
  },

  async 'runs a parent after its children, with their results'({ queue, events, work, flows }) {
    work(async (job) => Object.values(await job.getChildrenValues()).reduce((a, b) => a + b, job.data.own));
    const node = (own, ...children) => ({ name: 'sum', queueName: queue.name, data: { own }, children });
    const { job } = await flows().add(node(1, node(10, node(100), node(1000)), node(10_000)));
    expect(await job.waitUntilFinished(events)).toBe(11_111);
  },

  async 'reports the events of a job in order'({ queue, work, listen }) {
    const events = listen();
    const seen = [];
    for (const name of ['resumed', 'added', 'waiting', 'active', 'progress', 'completed'])
      events.on(name, () => seen.push(name));
    // This listener starts at the stream's end, so it first has to see any event.
    await until(async () => {
      await queue.resume();
      expect(seen).toContain('resumed');
    });
    work((job) => job.updateProgress(50));
    await queue.add('watched', {});
    await until(() => expect(seen.join(' ')).toMatch(/resumed added waiting active progress completed$/));
  },

  async 'repeats, deduplicates, pauses and cleans up'({ queue, work }) {
    await queue.pause();
    const options = { deduplication: { id: 'only' }, removeOnComplete: true };
    expect((await queue.add('one', {}, options)).id).toBe((await queue.add('one', {}, options)).id);
    await queue.upsertJobScheduler('tick', { every: 100, limit: 3 });
    const names = [];
    const worker = work(async ({ name }) => names.push(name), { limiter: { max: 2, duration: 100 } });
    await queue.resume();
    await until(async () => expect(await queue.getCompletedCount()).toBe(3));
    expect(names.sort()).toEqual(['one', 'tick', 'tick', 'tick']);
    await worker.close();
    expect(await queue.clean(0, 2, 'completed')).toHaveLength(2);
    await queue.obliterate();
    expect(await queue.getCompletedCount()).toBe(0);
  },
};
