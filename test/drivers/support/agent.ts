/** Talks to a driver's agent, a process that runs calls given as lines of JSON. See `clients/conformance/README.md`. */
import { type ChildProcessWithoutNullStreams, execFileSync, spawn } from 'node:child_process';
import { createInterface } from 'node:readline';
import { eventually } from '../../process/cluster.ts';
import type { Program } from '../toolchain.ts';
import { usableToolchains } from '../toolchains.ts';

export interface Failure {
  readonly code: string;
  readonly mayHaveApplied: boolean;
  readonly message: string;
}

export interface Answer {
  readonly result?: unknown;
  readonly error?: Failure;
}

export type Call = Readonly<Record<string, unknown>>;

/** Only catches hangs, so it leaves room for a busy machine. */
const WAIT_MS = 20_000;
const SHOWN_CHARACTERS_MAX = 4000;

/** Builds the agents of the selected drivers. `ENVELOPEDB_AGENT` is the shell command of another, to test instead. */
export async function selectedAgents(): Promise<[name: string, program: Program][]> {
  const { ENVELOPEDB_AGENT: other, ENVELOPEDB_DRIVERS: selection } = process.env;
  const toolchains = other && !selection ? [] : usableToolchains();
  const built = await Promise.all(toolchains.map((toolchain) => toolchain.agents()));
  if (other) built.push({ other: { command: 'sh', args: ['-c', `exec ${other}`] } });
  return built.flatMap((agents) => Object.entries(agents));
}

export class Agent {
  readonly name: string;
  readonly #child: ChildProcessWithoutNullStreams;
  readonly #waiting = new Map<number, PromiseSettlers>();
  /** Resolves with the exit code, or the signal. */
  readonly #exit: Promise<number | string>;
  #nextId = 1;
  #errorOutput = '';
  /** Once set, every call rejects with it. */
  #broken: Error | null = null;

  constructor(name: string, { command, args }: Program) {
    this.name = name;
    this.#child = spawn(command, args);
    this.#child.stderr.on('data', (bytes: Buffer) => {
      this.#errorOutput = (this.#errorOutput + bytes.toString()).slice(-SHOWN_CHARACTERS_MAX);
    });
    // A failed write means that the agent has ended, which is reported below.
    this.#child.stdin.on('error', () => {});
    this.#child.on('error', (error) => this.#break(`did not start: ${error.message}`));
    createInterface({ input: this.#child.stdout }).on('line', (line) => this.#onLine(line));
    this.#exit = new Promise((resolve) => {
      this.#child.on('close', (code, signal) => {
        this.#break(`has ended with ${signal ?? code}`);
        resolve(signal ?? code ?? -1);
      });
    });
  }

  /** Resolves with the result or the error of the call. Rejects only if the agent itself has failed. */
  send(call: Call): Promise<Answer> {
    if (this.#broken !== null) return Promise.reject(this.#broken);
    const id = this.#nextId++;
    this.#child.stdin.write(`${JSON.stringify({ id, ...call })}\n`);
    return new Promise((resolve, reject) => this.#waiting.set(id, { resolve, reject }));
  }

  /** Like `send`, but rejects if the call fails. */
  async call<Result>(call: Call): Promise<Result> {
    const { result, error } = await this.send(call);
    if (error !== undefined)
      throw new Error(`${this.name}: ${JSON.stringify(call)}: ${JSON.stringify(error)}`);
    return result as Result;
  }

  /** Suspends the process without warning, until `thaw` resumes it. */
  async freeze(): Promise<void> {
    this.#child.kill('SIGSTOP');
    // Until one thread has taken the signal, the others can still run calls.
    await eventually('a suspended agent', WAIT_MS, async () => {
      const state = execFileSync('ps', ['-o', 'state=', '-p', String(this.#child.pid)]);
      return state.includes('T') || null;
    });
  }

  thaw(): void {
    this.#child.kill('SIGCONT');
  }

  /** Ends the agent's input. Rejects unless the agent then exits cleanly. */
  async stop(): Promise<void> {
    this.#child.stdin.end();
    const timer = setTimeout(() => this.kill(), WAIT_MS);
    const exit = await this.#exit;
    clearTimeout(timer);
    if (exit !== 0) throw this.#broken;
  }

  kill(): void {
    this.#child.kill('SIGKILL');
  }

  #onLine(line: string): void {
    try {
      const { id, ...answer } = JSON.parse(line);
      const waiting = this.#waiting.get(id);
      if (waiting === undefined) throw new Error('no call has this id');
      this.#waiting.delete(id);
      waiting.resolve(answer);
    } catch (error) {
      this.#break(`wrote a line that is no answer (${error}): ${line.slice(0, SHOWN_CHARACTERS_MAX)}`);
    }
  }

  #break(what: string): void {
    this.#broken ??= new Error(`the agent ${this.name} ${what}\n${this.#errorOutput}`);
    for (const { reject } of this.#waiting.values()) reject(this.#broken);
    this.#waiting.clear();
  }
}

interface PromiseSettlers {
  readonly resolve: (answer: Answer) => void;
  readonly reject: (error: Error) => void;
}
