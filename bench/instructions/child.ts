/**
 * Runs workloads on three nodes of a built package, in this process and in fixed batches. It runs under callgrind, which
 * counts only after the warm-up, and ends a part of the count at each call of `os.getPriority`.
 *
 * Arguments: the URL of the package's index, and the names of the workloads.
 */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { getPriority } from 'node:os';
import type { Node } from '../../src/index.ts';
import type { Connection } from '../../src/io/network.ts';
import { Loop, MemoryDisk, MemoryNetwork } from './seams.ts';
import { LIMITER, WORKLOADS, type Workload } from './workloads.ts';

const MEMBERS = [1, 2, 3].map((port) => ({ host: 'memory', port }));
const WARM_PASSES = 4;
const START_STEPS = 3000;
const ANSWER_STEPS_MAX = 10_000;
const END = Buffer.from('+PONG\r\n');
const LINE_FEED = 0x0a;
const MINUS = 0x2d;

const [index, ...names] = process.argv.slice(2);
const built: { Node: typeof Node } = await import(index);
const loop = new Loop();
const network = new MemoryNetwork(loop);

function fail(error: Error): never {
  throw error;
}

/** Returns the leader's port. */
function startCluster(): number {
  const nodes: Node[] = [];
  let state = 1;
  const below = (bound: number): number => {
    state = (state * 48_271) % 0x7fffffff;
    return state % bound;
  };
  for (const { port: id } of MEMBERS) {
    const seams = {
      disk: new MemoryDisk(loop),
      clock: loop,
      network,
      random: { below },
      logger: { log() {} },
    };
    built.Node.open({ id, members: MEMBERS, directory: '/data', ...seams, onFailure: fail }, (opened) =>
      opened.ok ? nodes.push(opened.value) : fail(opened.error),
    );
  }
  for (let step = 0; step < START_STEPS; step++) loop.step();
  return nodes.find((node) => node.status().role === 'leader')?.port ?? fail(new Error('no leader'));
}

function encode(commands: readonly (readonly string[])[]): Buffer {
  const bulk = (word: string): string => `$${word.length}\r\n${word}\r\n`;
  return Buffer.from(commands.map((words) => `*${words.length}\r\n${words.map(bulk).join('')}`).join(''));
}

class Caller {
  readonly #connection: Connection;
  /** The answers are checked later, outside the counted part. */
  readonly #received: Uint8Array[] = [];

  constructor(port: number) {
    this.#connection = network.connect(MEMBERS[port - 1], {
      onData: (bytes) => this.#received.push(bytes),
      onClose: () => fail(new Error('a node closed a connection')),
    });
    loop.step();
  }

  send(bytes: Uint8Array): void {
    this.#connection.write(bytes);
  }

  /** Waits for all earlier answers. @throws Error if one of them is an error. */
  check(): void {
    this.send(encode([['PING']]));
    for (let step = 0; !Buffer.from(this.#received.at(-1) ?? []).includes(END); step++) {
      if (step === ANSWER_STEPS_MAX) fail(new Error('a node does not answer'));
      loop.step();
    }
    const all = Buffer.concat(this.#received.splice(0));
    const at = all[0] === MINUS ? 0 : all.indexOf(Buffer.of(LINE_FEED, MINUS));
    if (at >= 0) fail(new Error(all.toString('utf8', at, at + 200)));
  }
}

async function setCounting(state: 'on' | 'off'): Promise<void> {
  // Valgrind takes orders only while the program runs.
  const busy = setInterval(() => {}, 1);
  await once(spawn('vgdb', [`--pid=${process.pid}`, 'instrumentation', state], { stdio: 'ignore' }), 'exit');
  clearInterval(busy);
}

async function run({ connections, pipeline, operations, commands }: Workload, port: number): Promise<void> {
  const callers = Array.from({ length: connections }, () => new Caller(port));
  const requests = Array.from({ length: operations / pipeline }, (_none, at) =>
    encode(Array.from({ length: pipeline }, (_one, n) => commands(at * pipeline + n)).flat()),
  );
  const pass = (): void => {
    for (const [at, request] of requests.entries()) {
      callers[at % connections].send(request);
      if ((at + 1) % connections === 0) loop.step();
    }
  };
  for (let count = 0; count < WARM_PASSES; count++) pass();
  await setCounting('on');
  getPriority();
  pass();
  getPriority();
  await setCounting('off');
  for (const caller of callers) caller.check();
}

const leader = startCluster();
const loader = new Caller(leader);
loader.send(encode([['SCRIPT', 'LOAD', LIMITER]]));
loader.check();
for (const workload of WORKLOADS) if (names.includes(workload.name)) await run(workload, leader);
process.exit(0);
