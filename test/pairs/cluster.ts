/** A simulated cluster with data, which can be put back after a write. */
import assert from 'node:assert';
import { SimClock } from '../../sim/env/clock.ts';
import { SimProcess } from '../../sim/env/process.ts';
import { SimRandom } from '../../sim/env/random.ts';
import type { Logger } from '../../src/io/logger.ts';
import type { Network } from '../../src/io/network.ts';
import type { Work } from '../../src/kv/work.ts';
import type { Reply } from '../../src/protocol/reply.ts';
import { RedisProxy } from '../../src/proxy/proxy.ts';
import type { LuaRunner } from '../../src/script/lua_runner.ts';
import type { NodeOptions } from '../../src/server/options/node_options.ts';
import { ThreadLuaRunner } from '../../src/threads/thread_lua_runner.ts';
import { STANDBY, StandbyRig } from '../server/standby/rig.ts';
import { ShardRig } from '../shards/rig.ts';
import { type Answer, DriverLine, Failure, type Line, RespLine, type Words } from './lines.ts';
import type { Bounds, Cost, Meter } from './meter.ts';

export type Host = 'node1' | 'proxy' | 'standby';
export type Protocol = 2 | 3;
export interface Key {
  readonly bucket: string;
  readonly key: string;
}

/** This database holds a copy of each key. */
const ORIGINALS = 13;
const ANSWER_MS = 5000;
const SHARDS = 3;

export const THREAD = new ThreadLuaRunner();

/** The real thread. No simulated time passes while it computes, so a run repeats on any machine. */
class AwaitedThread implements LuaRunner {
  runs = 0;

  *run(...[job, call]: Parameters<LuaRunner['run']>): ReturnType<LuaRunner['run']> {
    this.runs++;
    let isInCall = false;
    const work = THREAD.run(job, function* (words, purpose): Work<Reply> {
      isInCall = true;
      const reply = yield* call(words, purpose);
      isInCall = false;
      return reply;
    });
    try {
      for (let next = work.next(); ; next = work.next()) {
        if (next.done === true) return next.value;
        if (next.value !== 'wait' || isInCall) yield next.value;
      }
    } finally {
      work.return(undefined as never);
    }
  }
}

export class Cluster {
  readonly thread = new AwaitedThread();
  /** What the nodes and the proxy have logged as errors. */
  readonly errors: string[] = [];
  readonly #rig: ShardRig;
  readonly #meter: Meter;
  readonly #network: Network;
  readonly #data: readonly Words[];
  readonly #lines = new Map<string, Line>();
  /** The values of short strings, which one MSET puts back. Null for the keys that are copied. */
  readonly #originals = new Map<string, string | null>();

  /** `whole` is one node, with a proxy and a standby. `split` is two nodes, each of which lacks some shards. */
  constructor(layout: 'whole' | 'split', data: readonly Words[], meter: Meter) {
    const logger: Logger = {
      log: (level, event, fields) => {
        if (level === 'error') this.errors.push(`${event} ${JSON.stringify(fields)}`);
      },
    };
    const onFailure = (error: Error): void => void this.errors.push(`it has ended: ${error.stack}`);
    const options: Partial<NodeOptions> = {
      store: { stepBytes: 8 * 1024 },
      log: {},
      luaRunner: this.thread,
      logger,
      onFailure,
    };
    const rig = layout === 'whole' ? new StandbyRig(1, options) : new ShardRig(2, options);
    [this.#rig, this.#meter, this.#data] = [rig, meter, data];
    this.#network = rig.network.attach(new SimProcess('pairs', rig.scheduler), 'pairs');
    if (layout === 'split') rig.operate('SHARD SET REPLICAS 1', `SHARD SPLIT INTO ${SHARDS}`);
    this.#load();
    if (rig instanceof StandbyRig) {
      rig.catchUp();
      const process = new SimProcess('proxy', rig.scheduler);
      new RedisProxy({
        nodes: [{ host: 'node1', port: 9000 }],
        listen: [{ host: 'proxy', port: 9000 }],
        network: rig.network.attach(process, 'proxy'),
        clock: new SimClock(rig.scheduler, process, { offsetMs: 0, driftPpm: 0 }),
        random: new SimRandom('proxy'),
        logger,
        onFailure,
      });
      for (const host of ['proxy', 'standby'] as const) this.#loadScripts(host);
    }
    meter.watch(rig.scheduler);
  }

  /** Its simulated disks keep all that it has been sent. */
  get sentBytes(): number {
    return [...this.#lines.values()].reduce((sum, line) => sum + line.sentBytes, 0);
  }

  /** A connection that stays open. */
  line(host: Host, protocol: Protocol, user = 'client'): RespLine {
    return this.#lines.getOrInsertComputed(`${host} ${protocol} ${user}`, () =>
      this.connect(host, protocol),
    ) as RespLine;
  }

  connect(host: Host, protocol: Protocol): RespLine {
    const line = new RespLine(this.#network, host === 'standby' ? `node${STANDBY}` : host);
    if (protocol === 3) this.ask(line, [['HELLO', '3']]);
    return line;
  }

  driver(): Line {
    return this.#lines.getOrInsertComputed('driver', () => {
      const line = new DriverLine(this.#network, 'node1');
      line.request({ body: { case: 'hello', value: { version: 1 } } });
      this.#await(line, 1);
      line.request({ body: { case: 'openSession', value: {} } });
      this.#await(line, 2);
      line.finish();
      line.session = line.answers.splice(0)[1] as bigint;
      return line;
    });
  }

  /** Returns fewer answers if the connection closes, or time is up. */
  ask(line: Line, commands: readonly Words[]): Answer[] {
    line.send(commands);
    this.#await(line, commands.length);
    line.finish();
    return line.answers.splice(0);
  }

  /** Like `ask`, while a bystander at the same host sends a PING. */
  measure(
    line: Line,
    commands: readonly Words[],
    host: Host,
    bounds: Bounds,
  ): { answers: Answer[]; cost: Cost } {
    const bystander = this.line(host, 2, 'bystander');
    line.send(commands);
    bystander.send([['PING']]);
    const cost = this.#meter.measure(bounds, () => {
      this.#await(line, commands.length);
      this.#await(bystander, 1);
    });
    if (bystander.answers.pop() !== 'PONG') this.errors.push('a bystander gets no answer');
    line.finish();
    return { answers: line.answers.splice(0), cost };
  }

  /** Sends commands that must succeed. */
  run(commands: readonly Words[], host: Host = 'node1'): Answer[] {
    if (commands.length === 0) return [];
    const answers = this.ask(this.line(host, 2, 'keeper'), commands);
    const at = answers.findIndex((answer) => answer instanceof Failure);
    if (at >= 0) assert.fail(`${commands[at].slice(0, 4).join(' ')}: ${(answers[at] as Failure).text}`);
    assert.equal(answers.length, commands.length, `no answer: ${this.errors}`);
    return answers;
  }

  wait(ms: number): void {
    this.#rig.run(ms);
  }

  /** Makes the keys what they were. */
  restore(keys: readonly Key[]): void {
    const commands: Words[] = [];
    for (const [bucket, ofBucket] of Map.groupBy(keys, ({ bucket }) => bucket)) {
      const names = [...new Set(ofBucket.map(({ key }) => key))];
      const known = bucket === 'default' ? names.filter((key) => this.#originals.has(key)) : [];
      const strings = known.flatMap((key) =>
        this.#originals.get(key) === null ? [] : [key, this.#originals.get(key) as string],
      );
      const copied = known.filter((key) => this.#originals.get(key) === null);
      commands.push(['USE', bucket]);
      if (known.length < names.length) commands.push(['DEL', ...names]);
      if (strings.length > 0) commands.push(['MSET', ...strings]);
      commands.push(
        ['SELECT', `${ORIGINALS}`],
        ...copied.map((key) => ['COPY', key, key, 'DB', '0', 'REPLACE']),
      );
    }
    this.run([...commands, ['SELECT', '0']]);
  }

  /** For a write that names no key. */
  reload(): void {
    const [indexes] = this.run([['VINDEX', 'LIST']]) as string[][];
    this.run([
      ...indexes.map((name) => ['VINDEX', 'DROP', name]),
      ['FLUSHALL'],
      ['FUNCTION', 'FLUSH'],
      ...this.#data,
    ]);
  }

  #load(): void {
    this.run(this.#data);
    const [keys] = this.run([['KEYS', '*']]) as string[][];
    for (const key of keys) this.#originals.set(key, null);
    for (const [verb, ...pairs] of this.#data)
      if (verb === 'MSET')
        for (let at = 0; at < pairs.length; at += 2) this.#originals.set(pairs[at], pairs[at + 1]);
    const copied = keys.filter((key) => this.#originals.get(key) === null);
    this.run(copied.map((key) => ['COPY', key, key, 'DB', `${ORIGINALS}`]));
    // Indexes are built in the background.
    this.wait(500);
  }

  #loadScripts(host: Host): void {
    this.run(
      this.#data.filter(([verb]) => verb === 'SCRIPT'),
      host,
    );
  }

  #await(line: Line, count: number): void {
    const { scheduler } = this.#rig;
    const untilUs = scheduler.nowUs + 1000 * ANSWER_MS;
    while (line.answered < count && !line.isClosed && scheduler.stepUntil(untilUs));
  }
}
