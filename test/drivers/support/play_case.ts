/** Plays the steps of one conformance case through an agent. */
import { setTimeout as pause } from 'node:timers/promises';
import type { Agent, Answer, Call } from './agent.ts';
import type { Case, Step } from './cases.ts';
import { expand, matches, show, type Variables } from './patterns.ts';
import type { ClusterProxy } from './proxy.ts';

/** Only catches hangs. It is longer than a call's default timeout, whose error says more. */
const STEP_MS = 45_000;
const EVENTUALLY_MS = 30_000;
const POLL_MS = 50;
const CLEAN_UP_MS = 5000;

/** The arguments that name something in the agent, and the call that ends it. */
const CLOSERS = {
  feed: 'feedClose',
  subscription: 'unsubscribe',
  observer: 'observeClose',
  lock: 'unlock',
  client: 'close',
} as const;

/** Rejects at the first step that goes wrong. `variables.bucket` must be unique to this run. */
export async function playCase(
  { steps }: Case,
  agent: Agent,
  variables: Variables,
  proxy: ClusterProxy | null,
): Promise<void> {
  const player = new Player(agent, `${variables.bucket}`, proxy);
  try {
    await player.playAll([{ op: 'connect', url: '<url>' } as Step, ...steps], { ...variables });
  } finally {
    await player.cleanUp();
  }
}

class Player {
  readonly #agent: Agent;
  /** Keeps the names of this run apart from those of others in the same agent. */
  readonly #prefix: string;
  readonly #proxy: ClusterProxy | null;
  readonly #started = new Map<string, { readonly answer: Promise<Answer>; isPending: boolean }>();
  /** The calls that end what the case has opened and not closed, oldest first. */
  readonly #closers = new Map<string, Call>();

  constructor(agent: Agent, prefix: string, proxy: ClusterProxy | null) {
    this.#agent = agent;
    this.#prefix = prefix;
    this.#proxy = proxy;
  }

  /** Returns the answer of the last step. */
  async playAll(steps: readonly Step[], variables: Variables): Promise<Answer> {
    let answer: Answer = { result: null };
    for (const step of steps) answer = await this.#play(step, variables);
    return answer;
  }

  async cleanUp(): Promise<void> {
    this.#proxy?.act('heal');
    // A case that has failed may have left anything behind, so errors mean nothing here.
    for (const call of [...this.#closers.values()].reverse())
      await within(CLEAN_UP_MS, this.#agent.send(call)).catch(() => {});
  }

  async #play(step: Step, variables: Variables): Promise<Answer> {
    if (step.background !== undefined) return this.#start(step.background, this.#repeat(step, variables));
    const endMs = performance.now() + (step.eventually === true ? EVENTUALLY_MS : 0);
    for (;;) {
      try {
        const answer = await this.#repeat(step, variables);
        check(step, answer, variables);
        if (step.save !== undefined) variables[step.save] = answer.result;
        return step.error === undefined ? answer : { result: null };
      } catch (error) {
        if (performance.now() < endMs) await pause(POLL_MS);
        else if (step.op === undefined && step.steps !== undefined) throw error;
        else throw new Error(`${show(step)}\n${error instanceof Error ? error.message : error}`);
      }
    }
  }

  #start(name: string, answer: Promise<Answer>): Answer {
    const started = { answer, isPending: true };
    const onEnd = (): void => {
      started.isPending = false;
    };
    answer.then(onEnd, onEnd);
    this.#started.set(name, started);
    return { result: null };
  }

  /** The answer of a repeated step is the list of its results, or its first error. */
  async #repeat(step: Step, variables: Variables): Promise<Answer> {
    const count = step.times ?? step.parallel;
    if (count === undefined) return await this.#act(step, variables);
    const scopes = Array.from({ length: count }, (_none, at) => ({ ...variables, i: String(at + 1) }));
    let answers: Answer[] = [];
    if (step.times === undefined) answers = await Promise.all(scopes.map((scope) => this.#act(step, scope)));
    else for (const scope of scopes) answers.push(await this.#act(step, scope));
    return (
      answers.find(({ error }) => error !== undefined) ?? { result: answers.map(({ result }) => result) }
    );
  }

  async #act(step: Step, variables: Variables): Promise<Answer> {
    if (step.op !== undefined) return await within(step.withinMs ?? STEP_MS, this.#call(step, variables));
    if (step.steps !== undefined) return await this.playAll(step.steps, variables);
    if (step.value !== undefined) return { result: expand(step.value, variables) };
    if (step.sleepMs !== undefined) return await pause(step.sleepMs, { result: null });
    if (step.proxy !== undefined && this.#proxy !== null) return { result: this.#proxy.act(step.proxy) };
    const started = this.#started.get(step.await ?? step.pending ?? '');
    if (started === undefined) throw new Error('this is no valid step');
    if (step.await !== undefined) return await within(step.withinMs ?? STEP_MS, started.answer);
    if (!started.isPending) throw new Error(`it has already ended with ${show(await started.answer)}`);
    return { result: null };
  }

  async #call(step: Step, variables: Variables): Promise<Answer> {
    const { times, parallel, background, eventually, withinMs, expect, error, save, note, ...fields } = step;
    const call = expand({ client: 'a', ...fields }, variables) as Record<string, unknown>;
    const named = Object.entries(CLOSERS).filter(([field]) => field in call);
    for (const [field] of named) call[field] = `${this.#prefix}/${field}/${call[field]}`;
    const answer = await this.#agent.send(call);
    for (const [field, op] of named) {
      const name = `${call[field]}`;
      if (call.op === op) this.#closers.delete(name);
      else if (isOpening(call, answer) && (field !== 'client' || call.op === 'connect'))
        this.#closers.set(name, { op, client: call.client, [field]: name });
    }
    return answer;
  }
}

function isOpening({ op }: Call, { result, error }: Answer): boolean {
  if (op === 'tryLock') return typeof result === 'number';
  return (
    error === undefined &&
    ['connect', 'feedOpen', 'subscribe', 'observeOpen', 'lock', 'campaign'].includes(`${op}`)
  );
}

function check(step: Step, answer: Answer, variables: Variables): void {
  const error = typeof step.error === 'string' ? { code: step.error, mayHaveApplied: false } : step.error;
  if (error === undefined && !('expect' in step)) {
    if (answer.error !== undefined) throw new Error(`failed with ${show(answer.error)}`);
    return;
  }
  const pattern = expand(error === undefined ? { result: step.expect } : { error }, variables);
  if (!matches(answer, pattern)) throw new Error(`expected ${show(pattern)}\n but got ${show(answer)}`);
}

function within<T>(ms: number, work: Promise<T>): Promise<T> {
  return new Promise((resolve, reject) => {
    const timer = setTimeout(() => reject(new Error(`no answer within ${ms} ms`)), ms);
    work.then(resolve, reject).finally(() => clearTimeout(timer));
  });
}
