/**
 * Runs one workload on three nodes of a built package, in this process and in fixed batches. It runs under callgrind, which
 * counts only after the warm-up, and ends a part of the count at each call of `os.getPriority`. Each part is one turn of a node
 * or of the clients. The output lists whose they were.
 *
 * Arguments: the URL of the package's index, the name of the workload, and the `node_modules` that has BullMQ.
 */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { getPriority } from 'node:os';
import { setFlagsFromString } from 'node:v8';
import type { Node } from '../../src/index.ts';
import type { Connection } from '../../src/io/network.ts';
import { Loops, MemoryDisk, MemoryNetwork, type Ports } from './seams.ts';
import type { Words } from './traffic.ts';
import { PASSES, WORKLOADS } from './workloads.ts';

export type Role = 'leader' | 'follower' | 'clients';

const MEMBERS = [1, 2, 3].map((port) => ({ host: 'memory', port }));
const START_STEPS = 3000;
/** Enough to split, and to spread the leaders. */
const SPLIT_STEPS = 30_000;
const ANSWER_STEPS_MAX = 10_000;
const PING = encode([['PING']]);
const PONG = Buffer.from('+PONG\r\n');
/** An error, or the negative number by which a script of BullMQ refuses. */
const FAILURE = /(^|\n):?-.*/;

const [index, name, libraries] = process.argv.slice(2);
const workload = WORKLOADS.find((one) => one.name === name) ?? fail(new Error(`no workload '${name}'`));
const built: { Node: typeof Node } = await import(index);
const loops = new Loops();
const ports: Ports = new Map();
const clients = loops.add();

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
    const clock = loops.add();
    const seams = {
      disk: new MemoryDisk(clock),
      clock,
      network: new MemoryNetwork(clock, ports),
      random: { below },
      logger: { log() {} },
    };
    built.Node.open({ id, members: MEMBERS, directory: '/data', ...seams, onFailure: fail }, (opened) =>
      opened.ok ? nodes.push(opened.value) : fail(opened.error),
    );
  }
  for (let step = 0; step < START_STEPS; step++) loops.step();
  return nodes.find((node) => node.status().role === 'leader')?.port ?? fail(new Error('no leader'));
}

function encode(commands: readonly Words[]): Buffer {
  const bulk = (word: string): string => `$${word.length}\r\n${word}\r\n`;
  return Buffer.from(
    commands.map((words) => `*${words.length}\r\n${words.map(bulk).join('')}`).join(''),
    'latin1',
  );
}

class Caller {
  readonly #connection: Connection;
  /** The answers are checked later, outside the counted part. */
  readonly #received: Uint8Array[] = [];

  constructor(port: number) {
    this.#connection = new MemoryNetwork(clients, ports).connect(MEMBERS[port - 1], {
      onData: (bytes) => this.#received.push(bytes.slice()),
      onClose: () => fail(new Error('a node closed a connection')),
    });
    loops.step();
  }

  send(bytes: Uint8Array): void {
    this.#connection.write(bytes);
  }

  /** Waits for all earlier answers, and returns how many steps that took. @throws Error if one of them is an error. */
  check(): number {
    this.send(PING);
    let steps = 0;
    do {
      if (steps++ === ANSWER_STEPS_MAX) fail(new Error('a node does not answer'));
      loops.step();
    } while (!Buffer.from(this.#received.at(-1) ?? []).includes(PONG));
    const [failure] = FAILURE.exec(Buffer.concat(this.#received.splice(0)).toString('latin1')) ?? [];
    if (failure !== undefined) fail(new Error(failure));
    return steps;
  }
}

async function setCounting(state: 'on' | 'off'): Promise<void> {
  // Valgrind takes orders only while the program runs.
  const busy = setInterval(() => {}, 1);
  await once(spawn('vgdb', [`--pid=${process.pid}`, 'instrumentation', state], { stdio: 'ignore' }), 'exit');
  clearInterval(busy);
}

const leader = startCluster();
const { connections, pipeline, operations, at, shards } = workload;
const { setUp = [], commands } = workload.traffic(libraries);
const callers = Array.from(
  { length: connections },
  () => new Caller(at === 'follower' ? (leader % 3) + 1 : leader),
);
callers[0].send(encode(shards === undefined ? setUp : [['SHARD', 'SPLIT', 'INTO', `${shards}`], ...setUp]));
callers[0].check();
for (let step = 0; shards !== undefined && step < SPLIT_STEPS; step++) loops.step();

const roles: Role[] = [];
for (let pass = 1; pass <= PASSES; pass++) {
  const requests = Array.from({ length: operations / pipeline }, (_none, at) => {
    const first = (pass - 1) * operations + at * pipeline;
    return encode(Array.from({ length: pipeline }, (_one, n) => commands(first + n)).flat());
  });
  // A full collection costs compiled code, and V8 needs two passes to compile all of it again.
  if (pass < PASSES - 1) globalThis.gc?.();
  if (pass === PASSES) {
    // The optimiser's calls of `malloc` and `memset` would count, and can outweigh a follower's work on a read.
    setFlagsFromString('--no-turbofan');
    await setCounting('on');
    loops.onTurn = (loop) => {
      getPriority();
      roles.push(loop === clients ? 'clients' : loop === loops.all[leader] ? 'leader' : 'follower');
    };
  }
  for (const [at, request] of requests.entries()) {
    callers[at % connections].send(request);
    if ((at + 1) % connections > 0) continue;
    loops.onTurn(clients);
    loops.step();
  }
}
loops.onTurn = () => {};
await setCounting('off');
if (callers.some((caller) => caller.check() > 1)) fail(new Error('answers came after the count had ended'));
process.stdout.write(JSON.stringify(roles), () => process.exit(0));
