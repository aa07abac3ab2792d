/** A rolling upgrade under load: each node in turn is shut down cleanly, and restarted with this version. */

import { writeFileSync } from 'node:fs';
import { expect, onTestFinished } from 'vitest';
import { version } from '../../src/cli/version.ts';
import { ClientError } from '../../src/client/client.ts';
import { connect } from '../../src/client/index.ts';
import { itemsOf } from '../../src/display/replies.ts';
import { PEER_REVISION } from '../../src/server/peers/peer_protocol.ts';
import { eventually, ProcessCluster } from './cluster.ts';

/** Writes numbered keys one at a time. Moves to the next node when the current one says that it is stopping. */
class Writer {
  acknowledged = 0;
  /** Operations with an unknown outcome. A clean shutdown must leave none. */
  readonly failures: string[] = [];
  longestMs = 0;
  #stopped = false;
  readonly #cluster: ProcessCluster;
  readonly #name: string;
  #port: number;

  constructor(running: ProcessCluster, name: string, port: number) {
    this.#cluster = running;
    this.#name = name;
    this.#port = port;
  }

  stop(): void {
    this.#stopped = true;
  }

  async run(): Promise<void> {
    let client = await this.#cluster.connect(this.#port);
    for (let n = 0; !this.#stopped; n++) {
      const startedAt = performance.now();
      for (let isDone = false; !isDone;) {
        try {
          await client.set(`${this.#name}:${n}`, String(n));
          isDone = true;
        } catch (error) {
          if (!(error instanceof ClientError)) throw error;
          // If the write was not sent, or the node says that it was not executed, retry it at another node.
          const isOpen = error.code !== 'CLOSED' && !error.message.includes('the node is stopping');
          if (isOpen) this.failures.push(`${n}: ${error.message}`);
          client.close();
          client = await this.#reconnect();
        }
      }
      this.acknowledged++;
      this.longestMs = Math.max(this.longestMs, performance.now() - startedAt);
    }
    client.close();
  }

  async #reconnect(): ReturnType<ProcessCluster['connect']> {
    return await eventually('a node that takes connections', 10_000, async () => {
      const { ports } = this.#cluster;
      this.#port = ports[(ports.indexOf(this.#port) + 1) % ports.length] ?? this.#port;
      try {
        return await this.#cluster.connect(this.#port);
      } catch {
        return null;
      }
    });
  }
}

/** @param program Node's arguments for the version with which the cluster begins. */
export async function expectRollingUpgrade(program: readonly string[], password?: string): Promise<void> {
  const running = await ProcessCluster.prepare();
  onTestFinished(() => running.stop());
  for (const port of running.ports) running.start(port, program);
  await running.leader();
  const login: string[] = [];
  if (password !== undefined) {
    const operator = await running.connect(running.ports[0]);
    await operator.command('ACL', 'SETUSER', 'default', `>${password}`);
    operator.close();
    running.access = { password };
    login.push('--password-file', `${running.directory}/password`);
    writeFileSync(login[1], password);
    await running.allAnswer();
  }
  const writers = running.ports.map((port) => new Writer(running, `w${port}`, port));
  const writeByDriver = async (port: number): Promise<void> => {
    const db = await connect(`envelopedb://${password ? `default:${password}@` : ''}127.0.0.1:${port}`);
    await db.bucket().increment('by-driver');
    await db.close();
  };
  const done = writers.map((writer) => writer.run());
  for (const port of running.ports) {
    expect(await running.end(port, 'SIGTERM')).toBe(0);
    running.start(port);
    await eventually('the node that was restarted has caught up', 20_000, async () => {
      const there = Number((await running.info(await running.leader()))?.get('commit_index'));
      const here = Number((await running.info(port))?.get('applied_index'));
      return here > 0 && here + 500 >= there ? true : null;
    });
    await writeByDriver(port);
  }
  const rows = `(\\d \\S+ ${version()} ${PEER_REVISION} voter( leader)?\n){3}`;
  await expect
    .poll(() => running.member(running.ports[0], 'list', '--versions', ...login), { timeout: 20_000 })
    .toMatch(new RegExp(`^NODE ADDRESS VERSION REVISION ROLE\n${rows}upgrade: complete\n$`));
  for (const writer of writers) writer.stop();
  await Promise.all(done);
  expect(writers.flatMap((writer) => writer.failures)).toEqual([]);
  // Each writer must have had writes acknowledged, or the restarts happened without load.
  for (const writer of writers) expect(writer.acknowledged).toBeGreaterThan(10);

  const client = await running.connect(running.ports[0] ?? 0);
  for (const [at, writer] of writers.entries()) {
    const last = writer.acknowledged - 1;
    expect(itemsOf(await client.command('KEYS', `w${running.ports[at]}:*`))).toHaveLength(last + 1);
    const value = await client.get(`w${running.ports[at]}:${last}`);
    expect(value === null ? null : new TextDecoder().decode(value)).toBe(String(last));
  }
  client.close();
}
