/** The processes and the directory of one measurement, which end with it. */

import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { Client } from '../../src/client/client.ts';
import { textOf } from '../../src/display/replies.ts';
import { freePorts } from '../../test/process/ports.ts';
import { RunningTool } from '../../test/process/running_tool.ts';
import { type Server, splitCluster, startCluster } from '../servers.ts';

export const HOST = '127.0.0.1';
const POLL_MS = 5;
/** Only catches hangs. */
const PATIENCE_MS = 180_000;

export interface Sizes {
  readonly rate: number;
  readonly seconds: number;
  readonly writes: number;
  readonly mebibytes: readonly number[];
  readonly keys: number;
}

export type Row = readonly [what: string, measured: string, gate: string, aim: string];
export type Part = (sizes: Sizes) => AsyncIterable<Row>;

export interface Standby {
  readonly ports: readonly number[];
  readonly tools: readonly RunningTool[];
}

export class Site {
  readonly directory = mkdtempSync(join(tmpdir(), 'envelopedb-follow-'));
  readonly #ends: (() => unknown)[] = [];
  /** Those that must not end by themselves. */
  readonly #services = new Set<RunningTool>();

  static async with<T>(use: (site: Site) => Promise<T>): Promise<T> {
    const site = new Site();
    try {
      return await use(site);
    } finally {
      for (const end of site.#ends.reverse()) await end();
      rmSync(site.directory, { recursive: true, force: true });
    }
  }

  onEnd(end: () => unknown): void {
    this.#ends.push(end);
  }

  async primary(nodes: number, shards = 1): Promise<Server> {
    const server = await startCluster(nodes);
    this.onEnd(() => server.stop());
    if (shards > 1) await splitCluster(server, shards);
    return server;
  }

  start(...words: string[]): RunningTool {
    const tool = new RunningTool(words);
    this.#services.add(tool);
    this.onEnd(() => tool.end('SIGKILL'));
    return tool;
  }

  async stop(tool: RunningTool): Promise<void> {
    this.#services.delete(tool);
    await tool.end('SIGKILL');
  }

  /** Runs a tool to its end. Returns its output. */
  async run(...words: string[]): Promise<string> {
    const tool = new RunningTool(words);
    if ((await tool.ended()) !== 0) throw new Error(`envelopedb ${words[0]} has failed: ${tool.output}`);
    return tool.output;
  }

  async backup(primary: Server, to: string): Promise<RunningTool> {
    const tool = this.start('backup', '--node', addressOf(primary), to, '--follow');
    await tool.says('a base is complete');
    return tool;
  }

  /** Returns once each node has all that the primary has now. */
  async standby(primary: Server, nodes = 1, source = addressOf(primary)): Promise<Standby> {
    const ports = await freePorts(nodes);
    const peers = ports.map((port) => `${HOST}:${port}`).join();
    const flags = ['--standby-of', source, '--data', mkdtempSync(join(this.directory, 'standby-'))];
    const tools = ports.map((port) =>
      nodes === 1
        ? this.start('server', '--port', `${port}`, ...flags)
        : this.start('node', `${port}`, '--peers', peers, ...flags),
    );
    const word = await this.mark(primary);
    for (const port of ports) await this.shows(port, word);
    return { ports, tools };
  }

  async connect(port: number): Promise<Client> {
    const client = await this.until(() => Client.connect({ host: HOST, port }).catch(() => null));
    this.onEnd(() => client.close());
    return client;
  }

  /** Writes a new word, which a follower shows only with all earlier writes. */
  async mark({ ports: [port] }: Server): Promise<string> {
    const word = `mark-${performance.now()}`;
    await (await this.connect(port)).set('mark', word);
    return word;
  }

  async shows(port: number, word: string): Promise<void> {
    const client = await this.connect(port);
    await this.until(async () => textOf(await client.command('GET', 'mark')) === word || null);
  }

  /** Polls often, since its time is measured. */
  async until<T>(attempt: () => Promise<T | null>): Promise<T> {
    for (const endMs = performance.now() + PATIENCE_MS; performance.now() < endMs; await pause(POLL_MS)) {
      const found = await attempt();
      if (found !== null) return found;
      for (const tool of this.#services) tool.assertRunning();
    }
    const outputs = [...this.#services].map(({ output }) => output);
    throw new Error(`nothing has happened for ${PATIENCE_MS} ms:\n${outputs.join('\n')}`);
  }
}

export function addressOf({ ports: [port] }: Pick<Server, 'ports'>): string {
  return `${HOST}:${port}`;
}

export function inSeconds(ms: number): string {
  return `${(ms / 1000).toFixed(2)} s`;
}

export function perSecond(count: number, ms: number): string {
  return `${Math.round((1000 * count) / ms).toLocaleString('en-US')}/s`;
}

export async function timed(work: () => Promise<unknown>): Promise<number> {
  const startMs = performance.now();
  await work();
  return performance.now() - startMs;
}
