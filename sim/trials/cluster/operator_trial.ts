/**
 * Checks INFO, MEMBER LIST, FLUSH and MERGE over the wire. After a few writes, a machine crashes or is cut off, a replica
 * diverges, or a non-member starts. The affected nodes must report a problem while it lasts, and no longer.
 *
 * Finally all nodes stop gracefully while clients wait on feeds. Every client must get a reply, and nothing may leak.
 */
import type { ClientReply } from '../../../src/client/reply_reader.ts';
import { fromUtf8, utf8 } from '../../../src/codec/bytes.ts';
import type { Logger } from '../../../src/io/logger.ts';
import type { Network } from '../../../src/io/network.ts';
import { storeKey } from '../../../src/kv/key_space.ts';
import { encodeStored, NEVER } from '../../../src/kv/stored_value.ts';
import type { NodeOptions } from '../../../src/server/node.ts';
import { SimProcess } from '../../env/process.ts';
import type { SimRandom } from '../../env/random.ts';
import { type Mark, runTrial } from '../trial.ts';
import { LineClient } from './line_client.ts';
import { type GroupMachine, NODE_PORT, NodeGroup } from './node_group.ts';
import { connectStrays, STRAY_KEY, STRAY_LIMITS } from './stray_clients.ts';

const NODES = 3;
const STRANGER = NODES + 1;
/** Slow timing makes the long waits cheap to simulate. */
const TIMING = { heartbeatMs: 200, electionTimeoutMs: 1000 };
const WINDOW_ENTRIES = 4;
const START_MS = 5000;
const ANSWER_MS = 1000;
/** Nodes report a peer problem only after it has lasted this long. */
const GRACE_MS = 5000;
/** A problem must appear in INFO, or disappear from it, within this time. */
const REPORT_MS = 20_000;
const STEP_MS = 500;
const SQUATTED_PERMILLE = 300;
/** A closing connection may linger for a second. */
const STRAY_MS = 1500;
const STOP_MS = 8000;

type Info = ReadonlyMap<string, string>;

export function tryOperating(random: SimRandom, mark?: Mark): string | null {
  return runTrial(random, mark, [], () => new OperatorTrial(random).run());
}

class OperatorTrial {
  readonly #random: SimRandom;
  readonly #group: NodeGroup;
  readonly #network: Network;
  #cluster = 0;
  /** The machine whose address another process has taken. Reset when its node stops with that error. */
  #squatted: GroupMachine | null = null;
  /** The logged events, each prefixed with its node's id. */
  readonly #events: string[] = [];
  /** The ids of two nodes that found their digests different. */
  #diverged: readonly number[] = [];

  constructor(random: SimRandom) {
    this.#random = random;
    this.#group = new NodeGroup({
      random,
      machines: STRANGER,
      founders: NODES,
      nodeOptions: (machine) => this.#nodeOptions(machine),
      onOpen: (_machine, node) => {
        this.#cluster = Number(node.status().cluster);
      },
      onFailure: (machine, error) => {
        if (machine === this.#squatted && error.message.includes('EADDRINUSE')) this.#squatted = null;
        else this.#group.fail(error);
      },
    });
    this.#network = this.#group.attachOutside('operator');
  }

  run(): void {
    if (this.#random.chance(SQUATTED_PERMILLE)) this.#meetSquatter(this.#random.pick(this.#members));
    for (const machine of this.#members) if (!machine.isUp) this.#group.boot(machine);
    this.#group.advance(START_MS);
    this.#write();
    this.#expectHealthy('at first');
    this.#maintain();
    this.#meetStrays();
    const harm = (): void => this.#harm();
    this.#random.pick([harm, harm, () => this.#diverge(), () => this.#meetStranger()])();
    this.#stop();
  }

  get #members(): readonly GroupMachine[] {
    return this.#group.machines.slice(0, NODES);
  }

  #nodeOptions({ id, host }: GroupMachine): Partial<NodeOptions> {
    const newcomer = { members: [], listen: { host, port: NODE_PORT }, cluster: this.#cluster };
    const logger: Logger = { log: (_level, event) => this.#events.push(`${id} ${event}`) };
    const own = {
      logger,
      limits: STRAY_LIMITS,
      timing: TIMING,
      digestWindowEntries: WINDOW_ENTRIES,
      identity: id,
    };
    return id > NODES ? { ...own, ...newcomer } : own;
  }

  /** Another process listens at the node's address, so the node must stop. */
  #meetSquatter(machine: GroupMachine): void {
    const { network, scheduler } = this.#group;
    const squatter = network.attach(new SimProcess('squatter', scheduler), machine.host);
    const address = { host: machine.host, port: NODE_PORT };
    const onError = (error: Error): void => this.#group.fail(error);
    const listener = squatter.listen(address, (connection) => connection.destroy(), onError);
    this.#squatted = machine;
    this.#group.boot(machine);
    this.#group.advance(ANSWER_MS);
    if (this.#squatted !== null) throw new Error(`node ${machine.id} goes on without its address`);
    listener.close();
    this.#group.crash(machine);
  }

  /** Writes enough entries to complete a digest window. */
  #write(): void {
    for (const { host } of this.#members) {
      const lines = Array.from(
        { length: WINDOW_ENTRIES },
        (_none, n) => `SET k${n} ${this.#random.below(1000)}`,
      );
      this.#expectOk(host, lines);
    }
    this.#group.advance(ANSWER_MS);
  }

  /** Checks each node's INFO in a healthy cluster. */
  #expectHealthy(when: string): void {
    const infos = this.#members.map((machine) => this.#infoOf(machine));
    const leader = infos.find((info) => info.get('role') === 'leader');
    const lastIndex = leader?.get('last_index');
    for (const [at, info] of infos.entries()) {
      const id = at + 1;
      const others = this.#diverged.includes(id) ? this.#diverged.filter((other) => other !== id) : [];
      expectFields(`${when} node ${id}`, info, {
        node: `${id}`,
        nodes: `${NODES}`,
        voters: '1 2 3',
        learners: '',
        cluster: `${this.#cluster}`,
        role: info === leader ? 'leader' : 'follower',
        leader: leader?.get('node'),
        leader_address: `node${leader?.get('node')}:${NODE_PORT}`,
        term: leader?.get('term'),
        last_index: lastIndex,
        durable_index: lastIndex,
        commit_index: lastIndex,
        applied_index: lastIndex,
        out_of_space: 'no',
        damaged_tables: '0',
        mending: 'idle',
        diverged_with: others.join(' ') || 'none',
        odd_one_out: 'none',
        unreachable: 'none',
        problems: '0',
        problem_1: undefined,
      });
      const compared = Number(info.get('compared_index'));
      const isCompared = compared % WINDOW_ENTRIES === 0 && compared > Number(lastIndex) - 2 * WINDOW_ENTRIES;
      if (info !== leader && !isCompared)
        throw new Error(`${when} node ${id} has compared up to ${compared}`);
      if (Number(info.get('diverged_index')) > 0 !== others.length > 0)
        throw new Error(`${when} node ${id} has diverged at ${info.get('diverged_index')}`);
    }
    this.#expectList(Number(leader?.get('node')));
  }

  #expectList(leader: number): void {
    const lines = this.#members.map(
      ({ id, host }) => `${id} ${host}:${NODE_PORT} voter${id === leader ? ' leader' : ''}`,
    );
    const { host } = this.#random.pick(this.#members);
    const reported = textOf(this.#ask(host, ['MEMBER LIST'])[0])
      .trim()
      .split('\r\n')
      .join('\n');
    if (reported !== lines.join('\n'))
      throw new Error(`the members are ${lines.join(', ')}; reported: ${reported}`);
  }

  #maintain(): void {
    const machine = this.#random.pick(this.#members);
    const { applied_index: applied } = Object.fromEntries(this.#infoOf(machine));
    this.#expectOk(machine.host, this.#random.pick([['FLUSH'], ['FLUSH', 'MERGE']]));
    const flushed = this.#infoOf(machine).get('flushed_index');
    if (flushed !== applied)
      throw new Error(`node ${machine.id} has flushed up to ${flushed}, and applied ${applied}`);
  }

  /** Connects the stray clients. HTTP requests may be logged at most once a minute. */
  #meetStrays(): void {
    const { id, host } = this.#random.pick(this.#members);
    const strays = connectStrays(this.#network, host, this.#random);
    this.#group.advance(STRAY_MS);
    for (const problemOf of strays) {
      const problem = problemOf();
      if (problem !== null) throw new Error(problem);
    }
    if (textOf(this.#ask(host, [`EXISTS ${STRAY_KEY}`])[0]) !== '0') throw new Error('a stray has written');
    const reported = this.#events.filter((event) => event === `${id} http-refused`).length;
    if (reported !== 1) throw new Error(`node ${id} logged HTTP requests ${reported} times`);
  }

  /** Makes a machine unreachable for a while. */
  #harm(): void {
    const victim = this.#random.pick(this.#members);
    const { id, host } = victim;
    const others = this.#members.filter((machine) => machine !== victim);
    const isCrash = this.#random.chance(500);
    if (isCrash) this.#group.crash(victim);
    else this.#group.cutOff(victim);
    this.#group.advance(GRACE_MS - ANSWER_MS);
    const about = `${id} at ${host}:${NODE_PORT}`;
    for (const other of others) {
      expectFields(`node ${other.id} soon`, this.#infoOf(other), { unreachable: 'none', problems: '0' });
    }
    for (const other of others) {
      this.#waitFor(other, `that ${about} is not reached`, (info) => {
        const problem = info.get('problem_1') ?? '';
        return (
          info.get('unreachable') === `${id}` &&
          info.get('problems') === '1' &&
          problem.includes(`: ${about}: `)
        );
      });
    }
    if (isCrash) this.#group.boot(victim);
    else {
      const names = others.map((other) => other.id).join(' ');
      this.#waitFor(victim, `that ${names} are not reached`, (info) => info.get('unreachable') === names);
      this.#group.network.healAll();
    }
    for (const machine of this.#members) {
      this.#waitFor(
        machine,
        'that all is over',
        (info) => info.get('problems') === '0' && info.get('leader') !== 'none',
      );
    }
    this.#write();
    this.#expectHealthy(`after node ${id} was away`);
  }

  /** Corrupts a value on a follower, then sends a write that depends on it. */
  #diverge(): void {
    const leader = this.#members.find(({ node }) => node === this.#group.leader);
    const victim = this.#random.pick(this.#members.filter((machine) => machine !== leader));
    const { node, process } = victim;
    // Write first, because the corrupted value is stored under the index of the last applied entry.
    this.#write();
    process.run(() => {
      const index = node?.store.appliedIndex ?? 0;
      node?.store.put(storeKey('default', utf8('k0')), encodeStored(utf8('5000'), index, NEVER));
    });
    this.#expectOk(victim.host, ['SET k1 1']);
    this.#ask(victim.host, ['INCR k0']);
    this.#diverged = [victim.id, leader?.id ?? 0];
    this.#write();
    for (const machine of this.#members) {
      this.#waitFor(machine, 'that nobody is odd', (info) => info.get('odd_one_out') === 'none');
    }
    this.#write();
    this.#expectHealthy(`after node ${victim.id} has gone wrong`);
  }

  /** Starts a non-member, then adds and removes it. */
  #meetStranger(): void {
    const stranger = this.#group.machines[NODES];
    const { host } = this.#random.pick(this.#members);
    const isExpected =
      (why: string) =>
      (info: Info): boolean =>
        /^node-not-a-member since /.test(info.get('problem_1') ?? '') &&
        info.get('problem_1')?.includes(why) === true;
    this.#group.boot(stranger);
    this.#waitFor(stranger, 'that it is no member', isExpected('no node of the group has come to it yet'));
    const added = this.#ask(host, [`MEMBER ADD ${stranger.host}:${NODE_PORT} ${STRANGER}`])[0];
    if (textOf(added) !== `${STRANGER}`) throw new Error(`the stranger was added as ${textOf(added)}`);
    for (const machine of this.#group.machines) {
      this.#waitFor(
        machine,
        'of four voters',
        (info) => info.get('voters') === '1 2 3 4' && info.get('problems') === '0',
      );
    }
    const removed = this.#ask(host, [`MEMBER REMOVE ${STRANGER}`])[0];
    if (textOf(removed) !== `${STRANGER}`) throw new Error(`the stranger was removed as ${textOf(removed)}`);
    this.#waitFor(stranger, 'that it has left', isExpected('it has left the group'));
    this.#write();
    this.#expectHealthy('after one has come and gone');
  }

  /** Stops the nodes while some clients wait on feeds and others have just disconnected. */
  #stop(): void {
    const up = this.#group.machines.filter(({ node }) => node !== null);
    const wait = 'FEED $ WAIT 60000\n';
    const leaving = up.map(({ host }) => new LineClient(this.#network, host, wait));
    const staying = up.map(({ host }) => new LineClient(this.#network, host, `${wait}FLUSH\nMERGE\n`));
    this.#group.advance(this.#random.between(5, 100));
    for (const client of leaving) client.leave();
    let running = up.length;
    for (const { id, node, process } of up) {
      process.run(() =>
        node?.stop((error) => {
          running--;
          // Check now, because a leaked timer would soon fire and disappear.
          const { timers } = process.holdings;
          if (error !== null || timers > 0)
            this.#group.fail(
              error ?? new Error(`node ${id} says that it has stopped and holds ${timers} timers`),
            );
        }),
      );
    }
    this.#group.advance(STOP_MS);
    if (running > 0) throw new Error(`${running} nodes have not stopped after ${STOP_MS} ms`);
    for (const [at, { id, process }] of up.entries()) {
      const { timers, files, connections } = process.holdings;
      if (timers + files + connections > 0)
        throw new Error(
          `node ${id} has stopped and holds ${timers} timers, ${files} files, ${connections} connections`,
        );
      const [, ...maintained] = staying[at].answers.map(textOf);
      const isExpected = (text: string): boolean =>
        /^(OK|ERR the node is stopping|ERR unknown outcome: .*)$/.test(text);
      if (maintained.length !== 2 || !maintained.every(isExpected))
        throw new Error(`node ${id} has stopped, and answered FLUSH and MERGE with ${maintained.join(', ')}`);
    }
  }

  /** Returns fewer replies than lines if the node is not listening or does not answer. */
  #ask(host: string, lines: readonly string[]): ClientReply[] {
    const client = new LineClient(this.#network, host, `${lines.join('\n')}\n`);
    for (let waitedMs = 0; client.answers.length < lines.length && waitedMs < ANSWER_MS; waitedMs += 10)
      this.#group.advance(10);
    client.leave();
    return client.answers;
  }

  #expectOk(host: string, lines: readonly string[]): void {
    const answers = this.#ask(host, lines);
    for (const [at, line] of lines.entries())
      if (textOf(answers[at]) !== 'OK')
        throw new Error(`${host} answers ${line} with ${textOf(answers[at])}`);
  }

  #infoOf({ host }: GroupMachine): Info {
    const lines = textOf(this.#ask(host, ['INFO'])[0]).split('\r\n');
    return new Map(
      lines.map((line) => [line.slice(0, line.indexOf(':')), line.slice(line.indexOf(':') + 1)]),
    );
  }

  #waitFor(machine: GroupMachine, what: string, isExpected: (info: Info) => boolean): void {
    let info = this.#infoOf(machine);
    for (let waitedMs = 0; !isExpected(info); waitedMs += STEP_MS) {
      if (waitedMs >= REPORT_MS) {
        const reported = [...info].map(([name, value]) => `${name}:${value}`).join(' ');
        throw new Error(`node ${machine.id} does not say ${what}: ${reported}`);
      }
      this.#group.advance(STEP_MS);
      info = this.#infoOf(machine);
    }
  }
}

function expectFields(who: string, info: Info, fields: Readonly<Record<string, string | undefined>>): void {
  for (const [name, value] of Object.entries(fields)) {
    if (info.get(name) !== value)
      throw new Error(`${who} says that ${name} is ${info.get(name)}, and not ${value}`);
  }
}

function textOf(reply: ClientReply | undefined): string {
  if (reply === undefined) return 'nothing';
  if (reply.type === 'bulk') return fromUtf8(reply.value ?? new Uint8Array());
  return 'text' in reply ? reply.text : 'value' in reply ? String(reply.value) : 'a list';
}
