/**
 * Runs three nodes with thousands of keys and realistic sizes: several levels, log segments, snapshot chunks and pages. One
 * node is down for a while and needs a snapshot; finally all lose power. Each node must match a reference map, scanned in
 * both directions.
 */
import { fromUtf8, utf8 } from '../../../src/codec/bytes.ts';
import type { LongRead, Write } from '../../../src/kv/request.ts';
import type { Result } from '../../../src/kv/result.ts';
import { FIRST_GROUP } from '../../../src/server/node_options.ts';
import type { SimRandom } from '../../env/random.ts';
import { compareReplicas } from '../../world/checks/replica_equality.ts';
import { type Mark, runTrial } from '../trial.ts';
import { type GroupMachine, NodeGroup } from './node_group.ts';

const NODES = 3;
const BUCKET = 'b';
const KEYS = 6000;
const BATCHES = 120;
const BATCH_KEYS_MAX = 100;
const VALUE_BYTES_MAX = 400;
const DELETES_PERMILLE = 100;
const RANGES_PERMILLE = 50;
const START_MS = 1000;
const STEP_MS = 5;
/** The limit for each reply, and for catching up. */
const PATIENCE_MS = 10_000;

export function tryBulk(random: SimRandom, mark?: Mark): string | null {
  return runTrial(random, mark, [], () => new BulkTrial(random).run());
}

class BulkTrial {
  readonly #random: SimRandom;
  readonly #group: NodeGroup;
  readonly #map = new Map<string, string>();
  #writes = 0;

  constructor(random: SimRandom) {
    this.#random = random;
    const memtableBytes = random.pick([64, 256]) * 1024;
    const segmentBytes = random.pick([64, 256]) * 1024;
    this.#group = new NodeGroup({
      random,
      machines: NODES,
      nodeOptions: () => ({
        log: { segmentBytes, cacheBytes: segmentBytes },
        snapshots: { logTailEntries: 10, bytesPerSecondMax: 100_000_000 },
        store: { memtableBytes },
      }),
    });
  }

  run(): void {
    const { machines } = this.#group;
    for (const machine of machines) this.#group.boot(machine);
    this.#group.advance(START_MS);
    const away = this.#random.pick(machines.filter(({ node }) => node !== this.#group.leader));
    const from = this.#random.below(BATCHES);
    const until = this.#random.between(from, BATCHES);
    for (let batch = 0; batch <= BATCHES; batch++) {
      if (batch === from) this.#group.crash(away);
      if (batch === until) this.#group.boot(away);
      this.#write();
    }
    this.#compare('at first');
    for (const machine of machines) this.#group.crash(machine);
    for (const machine of machines) this.#group.boot(machine);
    this.#compare('after a power cut');
  }

  #write(): void {
    const { write, apply } = this.#draw();
    const result = this.#ask(write);
    if (result.type === 'error') throw new Error(`a write was refused: ${result.message}`);
    apply();
  }

  #draw(): { readonly write: Write; readonly apply: () => void } {
    const first = this.#random.below(KEYS);
    const count = this.#random.between(1, BATCH_KEYS_MAX);
    if (this.#random.chance(RANGES_PERMILLE)) {
      const [from, to] = [nameOf(first), nameOf(first + count)];
      const write = { type: 'delete-range', bucket: BUCKET, from: utf8(from), to: utf8(to) } as const;
      const isMeant = (key: string): boolean => key >= from && key < to;
      const apply = (): void => {
        for (const key of [...this.#map.keys()].filter(isMeant)) this.#map.delete(key);
      };
      return { write, apply };
    }
    const step = this.#random.pick([1, 1, 7, 61]);
    const names = Array.from({ length: count }, (_none, at) => nameOf((first + at * step) % KEYS));
    const keys = names.map(utf8);
    if (this.#random.chance(DELETES_PERMILLE)) {
      const apply = (): void => {
        for (const name of names) this.#map.delete(name);
      };
      return { write: { type: 'delete', bucket: BUCKET, keys }, apply };
    }
    const texts = names.map(() => `${++this.#writes}`.padEnd(this.#random.below(VALUE_BYTES_MAX), '.'));
    const write: Write = {
      type: 'set-many',
      bucket: BUCKET,
      keys,
      values: texts.map(utf8),
      condition: 'always',
    };
    const apply = (): void => {
      for (const [at, name] of names.entries()) this.#map.set(name, texts[at]);
    };
    return { write, apply };
  }

  /** @param machine Default: the leader. */
  #ask(request: Write | LongRead, machine = this.#leader()): Result {
    const answers: Result[] = [];
    const router = machine.node?.groups.get(FIRST_GROUP)?.router;
    machine.process.run(() =>
      router?.route([request], ([result]) => {
        answers.push(result);
      }),
    );
    this.#wait(() => answers.length > 0, `${machine.host} does not answer`);
    return answers[0];
  }

  #leader(): GroupMachine {
    const isLeading = ({ node }: GroupMachine): boolean => node !== null && node === this.#group.leader;
    this.#wait(() => this.#group.machines.some(isLeading), 'nobody leads');
    return this.#group.machines.find(isLeading) ?? this.#group.machines[0];
  }

  #wait(isOver: () => boolean, problem: string): void {
    const endMs = this.#group.nowMs + PATIENCE_MS;
    while (!isOver()) {
      if (this.#group.nowMs > endMs) throw new Error(`${problem} within ${PATIENCE_MS} ms`);
      this.#group.advance(STEP_MS);
    }
  }

  /** Waits for all nodes to catch up, then scans each of them. */
  #compare(when: string): void {
    const { machines } = this.#group;
    const isEqual = (): boolean => {
      const index = this.#group.leader?.replica.raft.commitIndex;
      return machines.every(({ node }) => node !== null && node.replica.appliedIndex === index);
    };
    this.#wait(isEqual, `${when}, not all nodes apply what is committed`);
    const difference = compareReplicas(machines);
    if (difference !== null) throw new Error(`${when}, ${difference}`);
    for (const machine of machines) {
      this.#read(machine, 'ascending', when);
      this.#read(machine, 'descending', when);
    }
  }

  #read(machine: GroupMachine, order: 'ascending' | 'descending', when: string): void {
    const due = [...this.#map.keys()].sort();
    if (order === 'descending') due.reverse();
    const limit = this.#random.pick([500, 5000]);
    let at = 0;
    let from = utf8('');
    let to: Uint8Array | null = null;
    for (;;) {
      const read: LongRead = {
        type: 'range',
        bucket: BUCKET,
        from,
        to,
        prefix: utf8(''),
        limit,
        answer: 'entries',
        order,
      };
      const result = this.#ask(read, machine);
      if (result.type !== 'list') throw new Error(`${when}, a page was answered ${JSON.stringify(result)}`);
      const [next, page] = result.items;
      const items = page?.type === 'list' ? page.items.map(bytesOf) : [];
      for (let item = 0; item < items.length; item += 2, at++) {
        const key = fromUtf8(items[item]);
        const value = fromUtf8(items[item + 1]);
        if (key === due[at] && value === this.#map.get(key)) continue;
        const reported = `${key} with ${value.length} bytes`;
        throw new Error(
          `${when}, ${machine.host} returns ${reported} as number ${at} ${order}, not ${due[at]}`,
        );
      }
      if (next?.type !== 'value' || next.value === null) break;
      if (order === 'ascending') from = next.value;
      else to = next.value;
    }
    if (at !== due.length) throw new Error(`${when}, ${machine.host} returns ${at} keys of ${due.length}`);
  }
}

function bytesOf(item: Result): Uint8Array {
  if (item.type !== 'value' || item.value === null) throw new Error(`a ${item.type} in a page`);
  return item.value;
}

function nameOf(number: number): string {
  return `key/${String(number).padStart(8, '0')}`;
}
