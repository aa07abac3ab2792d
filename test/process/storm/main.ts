/**
 * `main.ts storm|failover SECONDS FIRST`: five nodes behind two proxies, with one fault at a time. It prints a report as JSON, and
 * the nodes' logs to standard error. `test/process/shard_storm` starts it in its namespaces.
 *
 * A storm has all faults, splits, moves and a backup. A failover only kills and freezes. `FIRST` shifts which fault meets which node.
 */
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { Client } from '../../../src/client/client.ts';
import { eventually } from '../cluster.ts';
import { Clients } from './clients.ts';
import { ADDRESSES, type Fault, Hosts, hostOf, NODES, PORT } from './hosts.ts';

const [mode, seconds, first] = [process.argv[2], Number(process.argv[3]), Number(process.argv[4])];
const FAULTS: readonly Fault[] =
  mode === 'storm' ? ['frozen', 'cut-off', 'killed', 'disk-hung', 'parted'] : ['frozen', 'killed'];
const PROXIES = [6379, 6380];
const [FAULT_MS, CALM_MS, PATIENCE_MS] = [3500, 2000, 60_000];

/** The reply as text, or the error. */
async function ask(id: number, command: string): Promise<string> {
  try {
    const client = await Client.connect({ host: hostOf(id), port: PORT });
    const reply = await client.command(...(command.split(' ') as [string])).finally(() => client.close());
    return 'text' in reply
      ? reply.text
      : reply.type === 'bulk'
        ? Buffer.from(reply.value ?? []).toString()
        : reply.type;
  } catch (error) {
    return String(error);
  }
}

async function until(id: number, command: string, wanted: RegExp): Promise<void> {
  await eventually(
    `${wanted} from ${command}`,
    PATIENCE_MS,
    async () => wanted.test(await ask(id, command)) || null,
  );
}

/** Asks for a split or a move, which the next fault then meets. */
async function rearrange(via: number, turn: number): Promise<string> {
  if (turn % 2 === 0) return await ask(via, `SHARD SPLIT AT ${1 + ((turn * 2579) % 16_383)}`);
  const rows = (await ask(via, 'SHARD LIST')).trim().split('\r\n');
  const [shard, , leader, voters = ''] = rows[turn % rows.length].split(' ');
  return await ask(via, `SHARD MOVE ${shard} ${leader} ${NODES.find((id) => !voters.includes(`${id}`))}`);
}

const directory = mkdtempSync(join(tmpdir(), 'envelopedb-storm-'));
const hosts = new Hosts(directory);
try {
  await hosts.start();
  const proxies = PROXIES.map((port) =>
    hosts.run(['proxy', '--port', `${port}`, '--nodes', ADDRESSES.join()]),
  );
  await Promise.all(
    proxies.map(({ stdout, stderr }) => Promise.any([stdout, stderr].map((one) => one && once(one, 'data')))),
  );
  await until(1, 'MEMBER FOUND', /^(?!.*(Error|not a member|no cluster is founded))/s);
  for (const command of ['SHARD SET REPLICAS 3', 'SHARD SPLIT INTO 6']) await until(1, command, /^OK/);
  await until(1, 'SHARD STATUS', /settled:yes/);
  const clients = new Clients(PROXIES);
  await pause(2 * CALM_MS);
  const waits = [];
  let backup: Promise<unknown[]> | undefined;
  let changes = 0;
  for (let turn = first, endMs = performance.now() + 1000 * seconds; performance.now() < endMs; turn++) {
    const [fault, id] = [FAULTS[turn % FAULTS.length], NODES[(turn - first) % NODES.length]];
    // Every shard must keep its majority, so the last node has to be back first.
    await until(id, `MEMBER CANSTOP ${id}`, /^OK/);
    if (mode === 'storm') {
      changes += Number((await rearrange(id, turn)) === 'OK');
      if (turn === first + 1)
        backup = once(hosts.run(['backup', '--node', ADDRESSES[0], `${directory}/backup`]), 'exit');
    }
    if (turn === first) clients.longest = { ms: 0, kind: '' };
    hosts.log += `${new Date().toISOString()} node ${id} is ${fault}\n`;
    const heal = hosts.strike(fault, id);
    await pause(FAULT_MS);
    heal();
    await until(id, 'PING', /PONG/);
    await pause(CALM_MS);
    waits.push({ fault, id, ...clients.longest });
    clients.longest = { ms: 0, kind: '' };
  }
  const [backupCode] = await Promise.race(
    [backup ?? [null], ['unfinished']].map((one) => Promise.resolve(one)),
  );
  await clients.stop();
  waits.push({ fault: 'none', id: 0, ...clients.longest });
  console.log(
    JSON.stringify({
      errors: [...clients.errors, ...hosts.crashes],
      calls: clients.calls,
      waits,
      changes,
      backupCode,
    }),
  );
} finally {
  await hosts.stop();
  process.stderr.write(hosts.log);
  rmSync(directory, { recursive: true, force: true });
}
