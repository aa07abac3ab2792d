/** Backups of a running cluster with shards, and their restore. */

import { describe, expect, it } from 'vitest';
import { type FetchOptions, fetchBackup } from '../../src/backup/fetch_backup.ts';
import { Target } from '../../src/directory/target.ts';
import type { Network } from '../../src/io/network.ts';
import { BACKUP } from '../../src/server/features/backup/index.ts';
import { copyStore } from '../../src/tools/inspect/store_copy.ts';
import { runs } from '../long.ts';
import { keyIn, type ShardClient, ShardRig } from './rig.ts';
import { SEARCH_WRITES, SEARCHES } from './search_sample.ts';
import { QUIET, runTool, startRestored, toolMachine } from './tool_rig.ts';

const KEYS = Array.from({ length: 100 }, (_none, at) => `key${at}`);
const ACCOUNTS = Array.from({ length: 12 }, (_none, at) => keyIn(at % 4, 4, `account${at}:`));

function split(nodes: number, ...commands: string[]): ShardRig {
  const rig = new ShardRig(nodes);
  rig.client().pipeline(...KEYS.map((key) => `SET ${key} v-${key}`));
  rig.operate('SHARD SPLIT INTO 4');
  rig.operate(...commands);
  return rig;
}

function expectAllKeys(client: ShardClient): void {
  expect(client.pipeline(...KEYS.map((key) => `GET ${key}`))).toEqual(KEYS.map((key) => `v-${key}`));
}

function delayKeeping(rig: ShardRig, delayMs: (node: number) => number): void {
  for (const { id, node, clock } of rig.machines) {
    const source = node?.internals.features.stateOf(BACKUP).backups ?? expect.fail();
    const keep = source.keep.bind(source);
    source.keep = (...args) => void clock.after(delayMs(id), () => keep(...args));
  }
}

/** A machine that backs up a cluster through its node 1. */
class Backups {
  readonly machine: ReturnType<typeof toolMachine>;
  readonly network: Network;
  readonly retries: string[] = [];
  readonly #rig: ShardRig;

  constructor(rig: ShardRig) {
    this.#rig = rig;
    this.machine = toolMachine(rig);
    this.network = rig.network.attach(this.machine.process, 'tool');
  }

  take(path: string, options: Partial<FetchOptions> = {}, meanwhile = (): void => {}) {
    const all = {
      ...QUIET,
      network: this.network,
      from: { host: 'node1', port: 9000 },
      base: null,
      bytesPerSecond: 1 << 26,
      onRetry: ({ message }: Error) => this.retries.push(message),
      ...options,
    };
    const fetched = runTool(
      this.#rig,
      this.machine,
      (seams) => fetchBackup(new Target(seams.disk, path), { ...all, ...seams }),
      meanwhile,
    );
    this.machine.disk.crash();
    return fetched;
  }

  restore(path: string, nodes: number | 'server'): ShardRig {
    return startRestored(this.machine.disk, path, nodes);
  }
}

describe('a backup of shards', () => {
  it.each([
    { from: 1, to: 3, replicas: 3 },
    { from: 3, to: 5, replicas: 3 },
    { from: 3, to: 2, replicas: 2 },
    { from: 3, to: 'server', replicas: 1 },
  ] as const)('is restored from $from nodes to $to', ({ from, to, replicas }) => {
    const backups = new Backups(split(from));
    expect(backups.take('/backup').positions).toHaveLength(1 + 4);
    const restored = backups.restore('/backup', to);
    for (const { id } of restored.machines) expectAllKeys(restored.client(id));
    const client = restored.client();
    expect(client.shards().map(({ voters }) => voters.length)).toEqual(Array(4).fill(replicas));
    restored.operate('SHARD SPLIT INTO 6');
    expect(client.pipeline(`MSET ${ACCOUNTS.join(' 1 ')} 1`, 'DBSIZE')).toEqual(['OK', 112]);
  });

  it.each([1, 4])('keeps the search indexes of %i shards, and they follow later writes', (shards) => {
    const rig = new ShardRig(1);
    rig.client().pipeline(...SEARCH_WRITES);
    if (shards > 1) rig.operate(`SHARD SPLIT INTO ${shards}`);
    const backups = new Backups(rig);
    backups.take('/backup');
    const restored = backups.restore('/backup', 2);
    restored.operate('SHARD SPLIT INTO 6');
    const lines = [...SEARCHES, 'HSET book:5 kind k1', 'DEL book:6', ...SEARCHES];
    const answers = rig.client().pipeline(...lines);
    expect(answers.join()).not.toContain('-ERR');
    expect(restored.client().pipeline(...lines)).toEqual(answers);
  });

  it('keeps users and settings, but no sessions and no work for the old nodes', () => {
    const rig = split(4, 'SHARD SET REPLICAS 3', 'SHARD SET DEAD-MS 77000', 'MEMBER DRAIN 1');
    const client = rig.client();
    const session = client.ask('SESSION OPEN');
    const increment = `SESSION DO ${session} 1 INCR n`;
    expect(client.pipeline(increment, 'ACL SETUSER ann on nopass +@all ~*')).toEqual([1, 'OK']);
    const backups = new Backups(rig);
    backups.take('/backup');
    const restored = backups.restore('/backup', 3).client();
    expect(restored.ask(increment)).toContain('is not open');
    expect(restored.ask('ACL USERS')).toContain('ann');
    expect(restored.fields('SHARD STATUS')).toMatchObject({ dead_ms: '77000' });
    expect(restored.shards().map(({ voters }) => voters)).toEqual(Array(4).fill([1, 2, 3]));
  });

  it('holds no half of a transfer, and fails none', () => {
    const rig = split(4, 'SHARD SET REPLICAS 2');
    rig.client().ask(`MSET ${ACCOUNTS.join(' 100 ')} 100`);
    const tellers = [1, 2, 3, 4].map((id) => rig.client(id));
    let transfers = 0;
    const transfer = (teller: ShardClient): void => {
      const [from, to] = [transfers % 12, (transfers + 1 + (transfers % 7)) % 12].map((at) => ACCOUNTS[at]);
      const amount = ++transfers;
      teller.send(`TXN THEN 3 DECRBY ${from} ${amount} 3 INCRBY ${to} ${amount} 2 INCR transfers`);
    };
    let acknowledged = 0;
    const work = (): void => {
      for (const teller of tellers) {
        const reply = teller.poll();
        if (reply === undefined) continue;
        expect(reply).not.toBeTypeOf('string');
        acknowledged++;
        transfer(teller);
      }
    };
    tellers.forEach(transfer);
    // The nodes hold their tables at different times, so only the log makes those one moment.
    delayKeeping(rig, (id) => 40 * id);
    const backups = new Backups(rig);
    for (let round = 0; round < runs(3); round++) {
      const before = acknowledged;
      backups.take(`/backup${round}`, {}, work);
      expect(acknowledged).toBeGreaterThan(before);
      const client = backups.restore(`/backup${round}`, 1).client();
      const balances: string[] = client.ask(['MGET', ...ACCOUNTS]);
      expect(balances.reduce((sum, balance) => sum + Number(balance), 0)).toBe(1200);
      expect(Number(client.ask('GET transfers'))).toBeGreaterThanOrEqual(before);
    }
  });

  it('holds up no write while a node is slow to flush', () => {
    const rig = split(2, 'SHARD SET REPLICAS 1');
    delayKeeping(rig, (id) => (id === 2 ? 800 : 0));
    const writer = rig.client();
    let [waitedMs, longestMs] = [0, 0];
    writer.send(`INCR ${ACCOUNTS[0]}`);
    new Backups(rig).take('/backup', {}, () => {
      longestMs = Math.max(longestMs, ++waitedMs);
      if (writer.poll() === undefined) return;
      waitedMs = 0;
      writer.send(`INCR ${ACCOUNTS[0]}`);
    });
    expect(longestMs).toBeLessThan(50);
  });

  it('has a shard that was split off between its tables and its cut', () => {
    const rig = split(2, 'SHARD SET REPLICAS 1');
    const own =
      rig
        .client()
        .shards()
        .find(({ voters }) => voters[0] === 1) ?? expect.fail();
    const operator = rig.client();
    delayKeeping(rig, (id) => {
      if (id === 1) return 0;
      rig.machine(2).clock.after(200, () => operator.send(`SHARD SPLIT AT ${own.first + 2000}`));
      return 3000;
    });
    const backups = new Backups(rig);
    expect(backups.take('/backup').positions).toHaveLength(1 + 5);
    expect(backups.retries).toEqual([]);
    expectAllKeys(backups.restore('/backup', 1).client());
  });

  it('completes while shards split and move', () => {
    const rig = split(4);
    const backups = new Backups(rig);
    rig.client().pipeline('SHARD SPLIT INTO 8', 'SHARD SET REPLICAS 2');
    backups.take('/backup', { bytesPerSecond: 10_000 });
    expectAllKeys(backups.restore('/backup', 1).client());
    rig.expectNoFailure();
  });

  it('takes another replica when a node dies', () => {
    const rig = split(4, 'SHARD SET REPLICAS 3', 'MEMBER DRAIN 1');
    const backups = new Backups(rig);
    const onProgress = (): void => {
      if (rig.machine(2).node !== null) rig.crash(2);
    };
    backups.take('/backup', { onProgress });
    expect(backups.retries).not.toEqual([]);
    expectAllKeys(backups.restore('/backup', 1).client());
  });

  it('keeps the tables of all nodes during a slow download', () => {
    const rig = split(2, 'SHARD SET REPLICAS 1');
    const backups = new Backups(rig);
    const { bytes } = backups.take('/quick');
    backups.take('/slow', { bytesPerSecond: Math.ceil(bytes / 250) });
    expect(backups.retries).toEqual([]);
  });

  it('reuses the tables of its base', () => {
    // The replay must not compact these tables, although they are many.
    const rig = new ShardRig(1, { store: { mergeAtTables: 100 } });
    rig.operate('SHARD SPLIT INTO 4');
    for (let round = 0; round < 6; round++)
      rig.client().pipeline(...KEYS.map((key) => `SET ${key} ${'v'.repeat(1000)}`), 'FLUSH');
    const backups = new Backups(rig);
    backups.take('/first');
    const { bytes, fetchedBytes } = backups.take('/second', { base: '/first' });
    expect(fetchedBytes).toBeLessThan(bytes / 20);
  });

  it('refuses the shards of another cluster at the address of a member', () => {
    const rig = split(2, 'SHARD SET REPLICAS 1');
    const backups = new Backups(rig);
    const other = split(1);
    other.client().raw.ask('BACKUP MARK 0\n');
    const stranger = other.machine(1).node?.internals.features.stateOf(BACKUP).history ?? expect.fail();
    const { history } = rig.machine(2).node?.internals.features.stateOf(BACKUP) ?? expect.fail();
    history.mark = stranger.mark.bind(stranger);
    expect(() => backups.take('/backup')).toThrow('another cluster');
  });

  it('differs from every other, so that their nodes refuse each other', () => {
    const backups = new Backups(split(1));
    const clusters = ['/first', '/second'].map((path) => {
      backups.take(path);
      return backups.restore(path, 1).machine(1).node?.status().cluster;
    });
    expect(clusters[0]).not.toBe(clusters[1]);
  });

  it('asks only one follower, and writes nothing, if there are none', () => {
    const rig = new ShardRig(3);
    const leader = rig.leader();
    rig.client().pipeline(...KEYS.map((key) => `SET ${key} v-${key}`));
    const from = { host: `node${(leader % 3) + 1}`, port: 9000 };
    const backups = new Backups(rig);
    const connect: Network['connect'] = (address, handler) => {
      expect(address).toEqual(from);
      return backups.network.connect(address, handler);
    };
    const [{ index }] = backups.take('/backup', { from, network: { connect } }).positions;
    expect(rig.machine(leader).node?.status().last_index).toBe(index);
    expectAllKeys(backups.restore('/backup', 1).client());
  });

  it('does not become an embedded store', () => {
    const rig = split(1);
    const backups = new Backups(rig);
    backups.take('/backup');
    expect(() =>
      runTool(rig, backups.machine, ({ disk }) =>
        copyStore(disk, '/backup', new Target(disk, '/store'), { ...QUIET, purpose: 'restore' }),
      ),
    ).toThrow('--peers or --as server');
  });
});
