/**
 * One of three nodes makes a single mistake, with no other faults. Either it misreads an entry (wrong key, bucket or
 * expiry), or it stores the wrong result (lost write or delete, wrong revision or expiry).
 *
 * A misread entry must always be detected. A wrongly stored result must be detected once a write depends on it, unless it is
 * overwritten first. Writes of all kinds continue until the replicas are equal.
 */

import { utf8 } from '../../../../src/codec/bytes.ts';
import { decodeWrite, encodeWrite } from '../../../../src/kv/operations/write_codec.ts';
import { isUserKey } from '../../../../src/kv/records/key_space.ts';
import { decodeStored, encodeStored } from '../../../../src/kv/records/stored_value.ts';
import type { Write } from '../../../../src/kv/requests/request.ts';
import { type Entry, EntryKind, type Index } from '../../../../src/log/entry.ts';
import { wholeOf } from '../../../../src/lsm/large_value.ts';
import { describeReplicas, haveConverged } from '../../world/checks/replica_equality.ts';
import type { Machine } from '../../world/machine.ts';
import { type ClusterRun, clusterTrial } from './cluster_run.ts';

const KEYS = 4;
const BUCKETS = ['b', 'c'] as const;
const STEP_MS = 20;
/** The replicas must be equal after this many writes. */
const ROUNDS_MAX = 600;
/** A misread entry must be detected within this many unrelated writes. */
const QUIET_ROUNDS_MAX = 100;
const HOUR_MS = 3_600_000;

/** The ways to misread an entry. */
const MISREAD = ['another key', 'another bucket', 'another expiry', 'another key deleted'] as const;
const MISSTORED = [
  'a lost write',
  'a lost delete',
  'another revision stored',
  'another expiry stored',
] as const;
type Drift = (typeof MISREAD | typeof MISSTORED)[number];

export const tryDrift = clusterTrial((run) => new DriftTrial(run).run());

class DriftTrial {
  readonly #run: ClusterRun;
  readonly #drift: Drift;
  /** The node that makes the mistake, once it is chosen. */
  #victim: Machine | null = null;
  #hasDrifted = false;
  #isDetected = false;
  #writes = 0;
  /** The last revision returned for each bucket and key. */
  readonly #revisions = new Map<string, number>();

  constructor(run: ClusterRun) {
    this.#run = run;
    this.#drift = run.random.pick<Drift>([...MISREAD, ...MISSTORED]);
    const digestWindowEntries = run.random.between(1, 5);
    run.hooks.options = () => ({ digestWindowEntries });
    run.hooks.onLog = (machine, event) => this.#onEvent(machine, event);
  }

  run(): void {
    this.#run.start();
    for (let round = 0; round < 40; round++) this.#write();
    const followers = this.#run.machines.filter(({ node }) => node !== null && !node.replica.isLeader);
    this.#victim = this.#run.random.pick(followers);
    this.#plant(this.#victim);
    for (let round = 0; !this.#hasDrifted; round++) {
      if (round === ROUNDS_MAX)
        throw new Error(`${this.#drift}: node ${this.#victim.id} applies no suitable entry`);
      this.#write();
    }
    const isMisread = MISREAD.some((drift) => drift === this.#drift);
    for (let round = 0; isMisread && !this.#isDetected; round++) {
      if (round === QUIET_ROUNDS_MAX) throw new Error(`${this.#drift}: ${this.#describe()}`);
      this.#ask({ type: 'set', bucket: 'd', key: utf8('k'), value: utf8(`${round}`) });
    }
    for (let round = 0; !haveConverged(this.#run.machines); round++) {
      if (round === ROUNDS_MAX) throw new Error(`${this.#drift}: ${this.#describe()}`);
      this.#write();
    }
  }

  #onEvent({ id }: Machine, event: string): void {
    if (event !== 'state-odd-one-out') return;
    if (id === this.#victim?.id && this.#hasDrifted) this.#isDetected = true;
    else this.#run.world.fail('drift', `${this.#drift}: the healthy node ${id} blames itself`);
  }

  #write(): void {
    this.#ask(this.#drawWrite());
  }

  /** Writes through any node but the victim, whose replies may be wrong. */
  #ask(request: Write): void {
    const able = this.#run.machines.filter((machine) => machine !== this.#victim);
    this.#run.route(this.#run.random.pick(able), request, (result) => {
      if (result.type === 'count' && request.type === 'set-if')
        this.#revisions.set(`${request.bucket} ${String(request.key)}`, result.count);
    });
    this.#run.advance(STEP_MS);
  }

  #drawWrite(): Write {
    const random = this.#run.random;
    const bucket = random.pick(BUCKETS);
    const key = utf8(`k${random.below(KEYS)}`);
    const value = utf8(`${++this.#writes}`);
    const revision = this.#revisions.get(`${bucket} ${String(key)}`) ?? 0;
    const expiry = { type: 'after', ms: random.between(1, 4) * HOUR_MS } as const;
    return random.pick<Write>([
      { type: 'set', bucket, key, value },
      { type: 'append', bucket, key, value },
      { type: 'append', bucket, key, value },
      { type: 'delete', bucket, keys: [key] },
      { type: 'persist', bucket, key },
      { type: 'set-if', bucket, key, value, condition: { type: 'always' }, expiry, answer: 'revision' },
      {
        type: 'set-if',
        bucket,
        key,
        value,
        condition: { type: 'revision', revision },
        expiry: { type: 'keep' },
        answer: 'revision',
      },
    ]);
  }

  #plant({ node }: Machine): void {
    if (node === null) throw new Error('the follower has gone');
    const { store, groupLog } = node;
    const put = store.put.bind(store);
    const remove = store.delete.bind(store);
    const entries = groupLog.entries.bind(groupLog);
    groupLog.entries = (from: Index, to: Index, bytesMax: number) => {
      const read = entries(from, to, bytesMax);
      // Corrupt entries only when the node reads them for applying, not when it reads them for replication.
      return from === store.appliedIndex + 1 ? read.map((entry) => this.#misread(entry)) : read;
    };
    store.delete = (key) => {
      if (this.#goesWrong('a lost delete') && isUserKey(key) && store.has(key)) this.#hasDrifted = true;
      else remove(key);
    };
    store.put = (key, value) => {
      if (!isUserKey(key)) put(key, value);
      else if (this.#goesWrong('a lost write')) this.#hasDrifted = true;
      else put(key, this.#misstore(wholeOf(value)));
    };
  }

  #goesWrong(drift: Drift): boolean {
    return this.#drift === drift && !this.#hasDrifted;
  }

  #misread(entry: Entry): Entry {
    if (this.#hasDrifted || entry.kind !== EntryKind.Command) return entry;
    const { timeMs, write } = decodeWrite(entry.payload);
    const wrong = this.#misreadWrite(write);
    if (wrong === null) return entry;
    this.#hasDrifted = true;
    return { ...entry, payload: encodeWrite(wrong, timeMs) };
  }

  #misreadWrite(write: Write): Write | null {
    if (this.#drift === 'another expiry') {
      const isExpiring = write.type === 'set-if' && write.expiry.type === 'after';
      return isExpiring ? { ...write, expiry: { type: 'after', ms: 5 * HOUR_MS } } : null;
    }
    if (this.#drift === 'another key deleted')
      return write.type === 'delete' ? { ...write, keys: [utf8(`k${KEYS}`)] } : null;
    if (write.type !== 'set' && write.type !== 'append') return null;
    if (this.#drift === 'another key') return { ...write, key: utf8(`k${KEYS}`) };
    return this.#drift === 'another bucket' ? { ...write, bucket: write.bucket === 'b' ? 'c' : 'b' } : null;
  }

  #misstore(bytes: Uint8Array): Uint8Array {
    const isRevision = this.#goesWrong('another revision stored');
    if (!isRevision && !this.#goesWrong('another expiry stored')) return bytes;
    this.#hasDrifted = true;
    const { revision, expiresAtMs } = decodeStored(bytes);
    const value = decodeStored(bytes).copy();
    return isRevision
      ? encodeStored(value, revision - 1, expiresAtMs)
      : encodeStored(value, revision, expiresAtMs + 5e12);
  }

  #describe(): string {
    const what = this.#isDetected ? 'was detected' : 'was not detected';
    return `on node ${this.#victim?.id} it ${what}; ${describeReplicas(this.#run.machines)}`;
  }
}
