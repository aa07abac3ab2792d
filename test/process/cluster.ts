/** Real nodes in processes of their own, on loopback ports and temporary directories, for tests that kill them. */
import { type ChildProcess, spawn } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Client, type ConnectOptions } from '../../src/client/client.ts';
import { NOT_A_MEMBER } from '../../src/server/discovery/waiting_port.ts';
import { PROGRAM } from '../loader.ts';
import { freePorts } from './ports.ts';

const HOST = '127.0.0.1';
/** Only catches hangs, so it leaves room for a busy machine. */
const START_MS = 60_000;

export class ProcessCluster {
  /** The arguments that make Node run `envelopedb`. */
  static program: readonly string[] = PROGRAM;
  readonly directory: string;
  readonly ports: readonly number[];
  /** Options for every node, in addition to those that list the members. */
  options: readonly string[];
  /** The credentials and TLS options that `connect` and `info` use. */
  access: ConnectOptions = {};
  readonly #children = new Map<number, ChildProcess>();
  /** The ports of the processes that have not answered since they were started. */
  readonly #starting = new Set<number>();
  /** The output of the nodes, shown when a test fails. */
  log = '';

  private constructor(ports: readonly number[], options: readonly string[], parent: string) {
    this.ports = ports;
    this.options = options;
    this.directory = mkdtempSync(join(parent, 'envelopedb-cluster-'));
  }

  /** Picks ports and creates an empty directory in `parent`, but starts no node. */
  static async prepare(
    options: readonly string[] = [],
    nodes = 3,
    parent = tmpdir(),
  ): Promise<ProcessCluster> {
    return new ProcessCluster(await freePorts(nodes), options, parent);
  }

  /** @param options Passed to every node. */
  static async start(options: readonly string[] = []): Promise<ProcessCluster> {
    const cluster = await ProcessCluster.prepare(options);
    for (const port of cluster.ports) cluster.start(port);
    return cluster;
  }

  start(port: number, program = ProcessCluster.program): void {
    this.#spawn(port, ['--peers', peersOf(this.ports)], program);
  }

  /** Starts three nodes, each with a cluster port. */
  static async startWithClusterPorts(options: readonly string[] = []): Promise<ProcessCluster> {
    const cluster = await ProcessCluster.prepare(options);
    for (const [at, second] of (await freePorts(cluster.ports.length)).entries())
      cluster.#spawn(cluster.ports[at], [
        '--peers',
        peersOf(cluster.ports),
        '--cluster-port',
        String(second),
      ]);
    return cluster;
  }

  /** Starts a node with a different list of peers, or the same peers in another order. */
  startAmong(port: number, ports: readonly number[]): void {
    this.#spawn(port, ['--peers', peersOf(ports)]);
  }

  /** Starts a node that joins the cluster through node `via`, or restarts a node that joined earlier. */
  join(port: number, via: number, ...options: readonly string[]): void {
    this.#spawn(port, ['--join', `${HOST}:${via}`, ...options]);
  }

  /** Runs `envelopedb member` and returns its standard output and standard error. */
  async member(via: number, ...words: readonly string[]): Promise<string> {
    return await this.run('member', ...words, '--node', `${HOST}:${via}`);
  }

  /** Runs `envelopedb` and returns its standard output and standard error. */
  async run(...words: readonly string[]): Promise<string> {
    const args = [...ProcessCluster.program, ...words];
    const child = spawn(process.execPath, args, { stdio: ['ignore', 'pipe', 'pipe'] });
    let text = '';
    const keep = (bytes: Buffer): void => {
      text += bytes.toString();
    };
    child.stdout.on('data', keep);
    child.stderr.on('data', keep);
    await new Promise((resolve) => child.on('close', resolve));
    return text;
  }

  #spawn(port: number, options: readonly string[], program = ProcessCluster.program): void {
    const node = ['node', String(port), '--data', this.directory];
    const args = [...program, ...node, ...this.options, ...options];
    const child = spawn(process.execPath, args, { stdio: ['ignore', 'pipe', 'pipe'] });
    const keep = (bytes: Buffer): void => {
      this.log += bytes.toString();
    };
    child.stdout?.on('data', keep);
    child.stderr?.on('data', keep);
    this.#children.set(port, child);
    this.#starting.add(port);
  }

  pidOf(port: number): number {
    return this.#children.get(port)?.pid ?? 0;
  }

  isRunning(port: number): boolean {
    const child = this.#children.get(port);
    return child !== undefined && child.exitCode === null && child.signalCode === null;
  }

  /** Signals a node and waits for it to exit. Returns its exit code, or the signal that killed it. */
  async end(port: number, signal: 'SIGKILL' | 'SIGTERM'): Promise<number | string> {
    const child = this.#children.get(port);
    if (child === undefined || !this.isRunning(port))
      throw new Error(`the node on port ${port} is not running`);
    const gone = new Promise<number | string>((resolve) => {
      child.on('exit', (code, by) => resolve(by ?? code ?? -1));
    });
    child.kill(signal);
    return gone;
  }

  /** Suspends a node's process without warning, until `thaw` resumes it. */
  freeze(port: number): void {
    this.#children.get(port)?.kill('SIGSTOP');
  }

  thaw(port: number): void {
    this.#children.get(port)?.kill('SIGCONT');
  }

  async connect(port: number): Promise<Client> {
    return await Client.connect({ host: HOST, port }, this.access);
  }

  /** Creates an administrator and disables the user `default`. */
  async lock(user: string, password: string, via = this.ports[0]): Promise<void> {
    const client = await this.connect(via);
    for (const rules of [
      [user, 'on', `>${password}`, '~*', '&*', '+@all'],
      ['default', 'off'],
    ]) {
      const reply = await client.command('ACL', 'SETUSER', ...rules);
      if (reply.type === 'error') throw new Error(reply.text);
    }
    client.close();
    this.access = { ...this.access, user, password };
  }

  /** Returns a node's INFO fields, or null if it does not answer. */
  async info(port: number): Promise<Map<string, string> | null> {
    try {
      const client = await this.connect(port);
      try {
        const reply = await client.command('INFO', 'all', 'envelopedb');
        if (reply.type !== 'error' || !reply.text.includes(NOT_A_MEMBER)) this.#starting.delete(port);
        if (reply.type !== 'bulk' || reply.value === null) return null;
        const lines = new TextDecoder().decode(reply.value).split('\r\n');
        return new Map(lines.filter((line) => line.includes(':')).map((line) => splitOnce(line, ':')));
      } finally {
        client.close();
      }
    } catch {
      return null;
    }
  }

  /**
   * Returns the port of the leader, as reported by a majority of the running nodes. It also waits for nodes that are still
   * starting, because two nodes may elect a leader before the third listens.
   */
  async leader(): Promise<number> {
    return await eventually('a leader', START_MS, async () => {
      const votes = new Map<string, number>();
      for (const port of this.ports) {
        const leader = (await this.info(port))?.get('leader_address');
        if (leader !== undefined && leader !== 'none') votes.set(leader, (votes.get(leader) ?? 0) + 1);
      }
      if (this.ports.some((port) => this.#starting.has(port) && this.isRunning(port))) return null;
      for (const [address, count] of votes) {
        const port = Number(address.split(':')[1]);
        if (count >= 2 && this.isRunning(port)) return port;
      }
      return null;
    });
  }

  /** Waits until every node answers. */
  async allAnswer(): Promise<void> {
    for (const port of this.ports) {
      await eventually('an answer of every node', START_MS, async () => await this.info(port));
    }
  }

  /** Waits until the running nodes have heard each other's versions, which the first split needs. */
  async allConnected(): Promise<void> {
    for (const port of this.ports.filter((one) => this.isRunning(one))) {
      const client = await this.connect(port);
      // Without shards this is refused either way, but an unknown version is reported first.
      await eventually('the versions of all nodes', START_MS, async () => {
        const reply = await client.command('SHARD', 'REBALANCE');
        return (reply.type === 'error' && reply.text.includes('the cluster has no shards')) || null;
      }).finally(() => client.close());
    }
  }

  /** @param flags Those that the command needs to connect. */
  async split(shards: number, ...flags: string[]): Promise<void> {
    await this.allConnected();
    const output = await this.run(
      'shard',
      'split',
      'into',
      `${shards}`,
      '--node',
      `${HOST}:${this.ports[0]}`,
      ...flags,
    );
    if (!output.includes(`${shards} shards`) || output.includes('envelopedb: ')) throw new Error(output);
  }

  async stop(): Promise<void> {
    for (const port of this.#children.keys()) if (this.isRunning(port)) await this.end(port, 'SIGKILL');
    rmSync(this.directory, { recursive: true, force: true });
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.stop();
  }
}

/** Polls until it gets a result. On timeout it throws an error that names what it waited for. */
export async function eventually<T>(
  what: string,
  withinMs: number,
  attempt: () => Promise<T | null>,
): Promise<T> {
  const end = performance.now() + withinMs;
  // An attempt can cost the nodes more than what it waits for, so attempts get rarer.
  for (let pauseMs = 20; ; pauseMs = Math.min(1.2 * pauseMs, 100)) {
    const found = await attempt();
    if (found !== null) return found;
    if (performance.now() > end) throw new Error(`not seen within ${withinMs} ms: ${what}`);
    await new Promise((resolve) => setTimeout(resolve, pauseMs));
  }
}

function peersOf(ports: readonly number[]): string {
  return ports.map((port) => `${HOST}:${port}`).join(',');
}

function splitOnce(text: string, separator: string): [string, string] {
  const at = text.indexOf(separator);
  return [text.slice(0, at), text.slice(at + 1)];
}
