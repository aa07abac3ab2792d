/** The programs of a move: the Redis that is left, the tool, and a client that only pipelines. */
import { type ChildProcessWithoutNullStreams, spawn } from 'node:child_process';
import { once } from 'node:events';
import { connect, type Socket } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import { type CommandParts, encodeCommand } from '../../src/client/command_connection.ts';
import { eventually, ProcessCluster } from '../../test/process/cluster.ts';
import { freePorts } from '../../test/process/ports.ts';
import { withLoad } from '../load.ts';
import { peakMemoryBytes, type Server, START_MS, serverOf } from '../servers.ts';

export const HOST = '127.0.0.1';
export const SAMPLE_MS = 50;
const LF = 0x0a;
const MINUS = 0x2d;

export function megabytes(bytes: number): string {
  return (bytes / 1e6).toFixed(0);
}

/** A Redis that saves only when told to. */
export async function startSource(directory: string): Promise<Server> {
  const ports = await freePorts(1);
  const args = ['--bind', HOST, '--port', `${ports[0]}`, '--dir', directory, '--save', ''];
  const replication = ['--repl-backlog-size', '256mb', '--repl-diskless-sync-delay', '0'];
  const server = serverOf(ports, [spawn('redis-server', [...args, ...replication], { stdio: 'ignore' })]);
  return await eventually('Redis listens', START_MS, () =>
    withLoad(ports, 1, async () => server).catch(() => null),
  );
}

/** A run of `envelopedb import`. Its standard error is passed on, as progress. */
export class ImportRun {
  peakBytes = 0;
  readonly #child: ChildProcessWithoutNullStreams;
  readonly #exitCode: Promise<number | null>;
  #said = '';

  constructor(node: Server, args: readonly string[]) {
    const words = [...ProcessCluster.program, 'import', ...args, '--node', `${HOST}:${node.ports[0]}`];
    this.#child = spawn(process.execPath, words);
    this.#child.stderr.on('data', (bytes) => {
      this.#said += bytes;
      process.stderr.write(bytes);
    });
    const sampler = setInterval(() => {
      this.peakBytes = peakMemoryBytes(this.#child.pid ?? 0) || this.peakBytes;
    }, SAMPLE_MS);
    this.#exitCode = once(this.#child, 'close').then(([code]) => {
      clearInterval(sampler);
      return code;
    });
  }

  async untilItSays(text: string): Promise<void> {
    while (!this.#said.includes(text)) {
      if (this.#child.exitCode !== null) throw new Error(`the import has ended before it said '${text}'`);
      await sleep(SAMPLE_MS);
    }
  }

  pressEnter(): void {
    this.#child.stdin.write('\n');
  }

  async succeeded(): Promise<void> {
    const code = await this.#exitCode;
    if (code !== 0) throw new Error(`the import has ended with exit code ${code}`);
  }

  kill(): void {
    this.#child.kill('SIGKILL');
  }
}

/** Sends commands without waiting for their replies, as `redis-cli --pipe` does. Each reply must be one line. */
export class Pipe {
  answered = 0;
  readonly #socket: Socket;
  #sent = 0;
  #isAtLineStart = true;
  #failure: Error | null = null;

  constructor({ ports }: Server) {
    this.#socket = connect(ports[0], HOST).setNoDelay();
    this.#socket.on('data', (chunk: Buffer) => this.#onReplies(chunk));
    this.#socket.on('error', (error) => {
      this.#failure ??= error;
    });
    this.#socket.on('close', () => {
      this.#failure ??= new Error('the server has closed the connection');
    });
  }

  /** Waits only if the socket is full. */
  async send(commands: readonly CommandParts[]): Promise<void> {
    if (this.#failure !== null) throw this.#failure;
    this.#sent += commands.length;
    const bytes = Buffer.concat(commands.map((command) => encodeCommand(command)));
    if (!this.#socket.write(bytes)) await once(this.#socket, 'drain');
  }

  /** Waits for all replies, and closes the connection. */
  async end(): Promise<void> {
    while (this.answered < this.#sent && this.#failure === null) await sleep(1);
    this.#socket.destroy();
    if (this.#failure !== null) throw this.#failure;
  }

  #onReplies(chunk: Buffer): void {
    for (let at = 0; at < chunk.length; at++) {
      if (this.#isAtLineStart && chunk[at] === MINUS)
        this.#failure ??= new Error(chunk.toString('latin1', at + 1).split('\r')[0]);
      this.#isAtLineStart = chunk[at] === LF;
      if (this.#isAtLineStart) this.answered++;
    }
  }
}
