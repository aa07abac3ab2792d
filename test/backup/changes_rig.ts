/** A change stream beside a simulated cluster, and a node that gets only its events. */
import { expect } from 'vitest';
import { RespReader } from '../../sim/database/explore/run/resp_reader.ts';
import { bytesOf, describe, ErrorReply, type Reply, textOf } from '../../sim/database/model/reply.ts';
import { encode } from '../../sim/database/world/audit/wire.ts';
import { SimProcess } from '../../sim/env/process.ts';
import { ChangeStream, type ChangeStreamOptions, type Sink } from '../../src/changes/stream/change_stream.ts';
import type { ChangeEvent } from '../../src/changes/stream/event.ts';
import { commandsOf } from '../../src/changes/stream/event_commands.ts';
import { compareIds } from '../../src/changes/stream/event_id.ts';
import { MomentView } from '../../src/changes/stream/moment_view.ts';
import { databaseOfBucket } from '../../src/protocol/databases.ts';
import { ShardRig } from '../shards/rig.ts';
import { runTool } from '../shards/tool_rig.ts';
import { FollowerRig } from './follower_rig.ts';

/** The copy puts each expiry off by this much, so that only events delete its keys. */
const HELD_MS = 5e12;
const DATABASES = [0, 1, 2];

export class ChangesRig extends FollowerRig {
  stream!: ChangeStream;
  /** All that the sink has got, with repeats. */
  readonly events: ChangeEvent[] = [];
  /** The number of events in each call of the sink. */
  readonly batches: number[] = [];
  confirmed = 0;
  readonly sink: Sink = {
    write: (events) =>
      this.#later(() => this.batches.push(events.length) && this.events.push(...(events as ChangeEvent[]))),
    confirm: () =>
      this.#later(() => {
        this.confirmed = this.events.length;
      }),
  };
  readonly #rig: ShardRig;
  #taken = 0;

  constructor(rig: ShardRig) {
    super(rig);
    this.#rig = rig;
  }

  *#later(task: () => void): ReturnType<Sink['write']> {
    yield (done) => this.clock.after(1, () => done(null));
    task();
  }

  /** Opens the stream, and takes its base if it has none. */
  start(options: Partial<ChangeStreamOptions> = {}): this {
    const usual = {
      directory: '/changes',
      memtableBytes: 1 << 16,
      compressions: [],
      start: 'changes',
    } as const;
    const filter = { buckets: [], prefixes: [] };
    this.stream = runTool(this.#rig, this.machine, (seams) =>
      ChangeStream.open({ ...seams, ...usual, filter, sink: this.sink, source: this.cluster(), ...options }),
    );
    if (this.stream.follower.moment === null) this.step();
    return this;
  }

  view(): MomentView {
    const { replay, moment } = this.stream.follower;
    if (replay === null || moment === null) throw new Error('the stream has no base');
    return new MomentView(replay, moment, { buckets: [], prefixes: [] });
  }

  step(): string {
    return this.run(this.stream.next(60_000));
  }

  /** Follows up to now, and returns the events since the last call. */
  take(): ChangeEvent[] {
    const nowMs = this.clock.wallMs();
    while (
      ['snapshot', 'switch'].includes(this.step()) ||
      (this.stream.follower.moment?.timeMs ?? 0) < nowMs
    );
    const events = this.events.slice(this.#taken);
    this.#taken = this.events.length;
    return events;
  }
}

/** A client whose words and replies have one character for each byte. */
export class ByteClient {
  readonly #rig: ShardRig;
  readonly #reader = new RespReader();
  readonly #connection;

  constructor(rig: ShardRig, host = 'node1') {
    const network = rig.network.attach(new SimProcess('bytes', rig.scheduler), 'bytes');
    const onData = (bytes: Uint8Array): void => this.#reader.push(bytes);
    this.#rig = rig;
    this.#connection = network.connect(
      { host, port: 9000 },
      { onOpen() {}, onData, onEnd() {}, onClose() {} },
    );
  }

  ask(commands: readonly (readonly string[])[]): Reply[] {
    this.#connection.write(bytesOf(encode(commands)));
    return commands.map((words) => {
      for (let ms = 0; ms < 30_000; ms++) {
        const received = this.#reader.next();
        if (received !== null) return received.reply;
        this.#rig.run(1);
      }
      throw new Error(`no reply to ${describe(words)}`);
    });
  }

  /** All keys, with their expiries and contents. @param heldMs Is taken off each expiry. */
  dump(heldMs = 0): Record<string, unknown> {
    const all: Record<string, unknown> = {};
    for (const database of DATABASES) {
      const [, keys] = this.ask([
        ['SELECT', `${database}`],
        ['KEYS', '*'],
      ]);
      for (const key of keys as string[]) all[`${database} ${key}`] = this.#read(key, heldMs);
    }
    return all;
  }

  #read(key: string, heldMs: number): unknown {
    // biome-ignore lint/suspicious/noExplicitAny: each read knows the shape of its reply
    const ask = (...words: string[]): any => this.ask([words])[0];
    const released = (atMs: number): number => (atMs < 0 ? atMs : atMs - heldMs);
    const fields = (flat: Reply[], ...names: string[]) => names.map((name) => flat[flat.indexOf(name) + 1]);
    const reads: Record<string, () => unknown> = {
      none: () => null,
      string: () => ask('GET', key),
      'ReJSON-RL': () => ask('JSON.GET', key),
      list: () => ask('LRANGE', key, '0', '-1'),
      set: () => ask('SMEMBERS', key).sort(),
      zset: () => ask('ZRANGE', key, '0', '-1', 'WITHSCORES'),
      trietype0: () => ask('FT.SUGRANGE', key, '', '1000'),
      hash() {
        const names: string[] = ask('HKEYS', key).sort();
        const times = ask('HPEXPIRETIME', key, 'FIELDS', `${names.length}`, ...names);
        return [names, ask('HMGET', key, ...names), Array.isArray(times) && times.map(released)];
      },
      vectorset: () => [
        fields(ask('VINFO', key), 'quant-type', 'hnsw-m', 'metric', 'ef-construction'),
        ask('VRANGE', key, '-', '+', '1000').map((name: string) => [
          name,
          ask('VEMB', key, name),
          ask('VGETATTR', key, name),
        ]),
      ],
      ...Object.fromEntries(
        ['MBbloom--', 'MBbloomCF', 'CMSk-TYPE', 'TopK-TYPE', 'TDIS-TYPE'].map((type) => [
          type,
          () => ask('DUMP', key),
        ]),
      ),
      'TSDB-TYPE': () => [
        ask('TS.RANGE', key, '-', '+'),
        fields(ask('TS.INFO', key), 'retentionTime', 'chunkSize', 'chunkType', 'duplicatePolicy', 'labels'),
        fields(ask('TS.INFO', key), 'ignoreMaxTimeDiff', 'ignoreMaxValDiff', 'sourceKey', 'rules'),
      ],
      stream() {
        const info = ask('XINFO', 'STREAM', key);
        const [added] = fields(info, 'entries-added') as number[];
        return [
          fields(info, 'last-generated-id', 'entries-added', 'max-deleted-entry-id'),
          info.includes('idmp-maxsize') ? fields(info, 'idmp-duration', 'idmp-maxsize') : [100, 100],
          ask('XRANGE', key, '-', '+'),
          ask('XINFO', 'GROUPS', key).map((group: Reply[]) => {
            const [name, lastId, read] = fields(group, 'name', 'last-delivered-id', 'entries-read');
            const pending = ask('XPENDING', key, `${name}`, '-', '+', '10000');
            return [
              // XSETID can lower the stream's count below a group's. No command gives a new group such a count.
              [name, lastId, read === null ? null : Math.min(Number(read), added)],
              ask('XINFO', 'CONSUMERS', key, `${name}`).map((consumer: Reply[]) => fields(consumer, 'name')),
              pending.map(([id, consumer, , deliveries]: Reply[]) => [id, consumer, deliveries]),
            ];
          }),
        ];
      },
    };
    const type = ask('TYPE', key);
    return [type, released(ask('PEXPIRETIME', key)), reads[type]()];
  }
}

/** A node that applies events as a Redis sink does, and skips their repeats. */
export class EventCopy {
  readonly #rig = new ShardRig(1);
  readonly #client = new ByteClient(this.#rig);
  readonly #lastIds = new Map<number | null, string>();

  /** Sets its clock to that of the source, since retention ignores samples in the future. */
  catchUpWith({ scheduler }: ShardRig): void {
    this.#rig.run(Math.max(0, Math.ceil((scheduler.nowUs - this.#rig.scheduler.nowUs) / 1000)));
  }

  apply(events: readonly ChangeEvent[]): void {
    const commands = events.flatMap((event) => {
      const last = this.#lastIds.get(event.position.shard);
      if (event.op === 'drop' || (last !== undefined && compareIds(event.id, last) <= 0)) return [];
      this.#lastIds.set(event.position.shard, event.id);
      const select = ['SELECT', `${databaseOfBucket(event.bucket)}`];
      return [select, ...commandsOf(event, (atMs) => atMs + HELD_MS)].map((words) =>
        words.map((word) => (typeof word === 'string' ? word : textOf(word))),
      );
    });
    const replies = this.#client.ask(commands);
    expect(
      replies.flatMap((reply, at) =>
        reply instanceof ErrorReply ? [[describe(commands[at]), reply.text]] : [],
      ),
    ).toEqual([]);
  }

  dump(): Record<string, unknown> {
    return this.#client.dump(HELD_MS);
  }
}
