/**
 * What an operator sees in INFO and MEMBER LIST. The affected nodes must report a problem while it lasts, and no longer. Each scene
 * ends with a graceful stop of all nodes while clients wait on feeds: every client must get a reply, and nothing may leak.
 */

import { type Answer, answerOfReply } from '../../../sim/database/spec/answer.ts';
import type { ClusterRun } from '../../../sim/database/trials/cluster/cluster_run.ts';
import type { Machine } from '../../../sim/database/world/machine.ts';
import { PORT } from '../../../sim/database/world/members.ts';
import { SimProcess } from '../../../sim/env/process.ts';
import { utf8 } from '../../../src/codec/bytes.ts';
import { storeKey } from '../../../src/kv/records/key_space.ts';
import { encodeStored, NEVER } from '../../../src/kv/records/stored_value.ts';
import { parseInfo } from '../reports/statistics.ts';
import { clusterScene, type Scene } from '../rigs/scene.ts';

const NODES = 3;
const STRANGER = NODES + 1;
const WINDOW_ENTRIES = 4;
const ANSWER_MS = 1000;
/** Nodes report a peer problem only after it has lasted this long. */
const GRACE_MS = 5000;
/** A problem must appear in INFO, or disappear from it, within this time. */
const REPORT_MS = 20_000;
const STEP_MS = 500;

type Info = ReadonlyMap<string, string>;

export const SCENES = [
  clusterScene('a new node whose address is taken stops, and starts once it is free', meetSquatter),
  operating('FLUSH writes all that a node has applied, also before a MERGE', (operator) =>
    operator.maintain(),
  ),
  operating('the others report a crashed node while it is down', (operator) => operator.harm('crash'), 2),
  operating('both sides report a cut while it lasts', (operator) => operator.harm('cut'), 2),
  operating('a replica that has diverged is reported and rebuilt', (operator) => operator.diverge()),
  operating('a node says that it is no member until it is added, and again when it is removed', (operator) =>
    operator.meetStranger(),
  ),
];

function operating(title: string, task: (operator: Operator) => void, seeds = 1): Scene {
  // Infrequent heartbeats make the long waits cheap to simulate.
  const changes = () => ({ spares: 1, timing: { heartbeatMs: 200, electionTimeoutMs: 1000 } });
  return clusterScene(title, (run) => new Operator(run).perform(task), { seeds, changes });
}

/** Another process listens at the node's address, so the node must stop. */
function meetSquatter(run: ClusterRun): void {
  const { world, hooks } = run;
  const machine = run.random.pick(run.machines);
  const squatter = world.network.attach(new SimProcess('squatter', world.scheduler), machine.host);
  const fail = (error: Error): void => world.fail('operator', error.message);
  const listener = squatter.listen(world.addresses[machine.id - 1], (peer) => peer.destroy(), fail);
  const { onStop } = hooks;
  hooks.onStop = (_machine, error) => error.message.includes('EADDRINUSE') || fail(error);
  run.boot(machine);
  run.waitFor('a node that stops for lack of its address', () => !machine.process.alive, ANSWER_MS);
  listener.close();
  hooks.onStop = onStop;
  run.start();
}

class Operator {
  readonly #run: ClusterRun;
  /** The ids of two nodes that found their digests different. */
  #diverged: readonly number[] = [];

  constructor(run: ClusterRun) {
    this.#run = run;
    run.hooks.options = () => ({ digestWindowEntries: WINDOW_ENTRIES });
  }

  perform(task: (operator: Operator) => void): void {
    this.#run.start();
    this.#run.advance(ANSWER_MS);
    this.#write();
    this.#expectHealthy('at first');
    task(this);
    this.#waitForShutdown();
  }

  get #members(): readonly Machine[] {
    return this.#run.machines.slice(0, NODES);
  }

  /** Writes enough entries to complete a digest window. */
  #write(): void {
    for (const machine of this.#members) {
      const lines = Array.from(
        { length: WINDOW_ENTRIES },
        (_none, n) => `SET k${n} ${this.#run.random.below(1000)}`,
      );
      this.#expectOk(machine, lines);
    }
    this.#run.advance(ANSWER_MS);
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
        cluster: `${this.#run.machines[0].node?.status().cluster}`,
        role: info === leader ? 'leader' : 'follower',
        leader: leader?.get('node'),
        leader_address: `node${leader?.get('node')}:${PORT}`,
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
      ({ id, host }) => `${id} ${host}:${PORT} voter${id === leader ? ' leader' : ''}`,
    );
    const [list] = this.#ask(this.#run.random.pick(this.#members), ['MEMBER LIST']);
    const reported = String(list).trim().replaceAll('\r\n', '\n');
    if (reported !== lines.join('\n'))
      throw new Error(`the members are ${lines.join(', ')}; reported: ${reported}`);
  }

  maintain(): void {
    const machine = this.#run.random.pick(this.#members);
    const { applied_index: applied } = Object.fromEntries(this.#infoOf(machine));
    this.#expectOk(machine, ['FLUSH', 'MERGE']);
    const flushed = this.#infoOf(machine).get('flushed_index');
    if (flushed !== applied)
      throw new Error(`node ${machine.id} has flushed up to ${flushed}, and applied ${applied}`);
  }

  /** Makes a machine unreachable for a while. */
  harm(how: 'crash' | 'cut'): void {
    const victim = this.#run.random.pick(this.#members);
    const { id, host } = victim;
    const others = this.#members.filter((machine) => machine !== victim);
    const isCrash = how === 'crash';
    if (isCrash) this.#run.crash(victim);
    else this.#run.cutOff(victim);
    this.#run.advance(GRACE_MS - ANSWER_MS);
    const about = `${id} at ${host}:${PORT}`;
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
    if (isCrash) this.#run.boot(victim);
    else {
      const names = others.map((other) => other.id).join(' ');
      this.#waitFor(victim, `that ${names} are not reached`, (info) => info.get('unreachable') === names);
      this.#run.heal();
    }
    for (const machine of this.#members) {
      this.#waitFor(
        machine,
        'that the problem is over',
        (info) => info.get('problems') === '0' && info.get('leader') !== 'none',
      );
    }
    this.#write();
    this.#expectHealthy(`after node ${id} was away`);
  }

  /** Corrupts a value on a follower, then sends a write that depends on it. */
  diverge(): void {
    // The world would fail at the nodes' report of it.
    this.#run.hooks.onLog = () => {};
    const leader = this.#run.leader;
    const victim = this.#run.random.pick(this.#members.filter((machine) => machine !== leader));
    const { node, process } = victim;
    // Write first, because the corrupted value is stored under the index of the last applied entry.
    this.#write();
    process.run(() => {
      const index = node?.store.appliedIndex ?? 0;
      node?.store.put(storeKey('default', utf8('spoiled')), encodeStored(utf8('5000'), index, NEVER));
    });
    this.#expectOk(victim, ['SET k1 1']);
    this.#ask(victim, ['INCR spoiled']);
    this.#diverged = [victim.id, leader?.id ?? 0];
    this.#write();
    for (const machine of this.#members) {
      this.#waitFor(machine, 'that no node has diverged', (info) => info.get('odd_one_out') === 'none');
    }
    this.#write();
    this.#expectHealthy(`after node ${victim.id} has gone wrong`);
    const rebuilt = this.#members.map((machine) => this.#ask(machine, ['READ STALE GET spoiled'])[0]);
    if (rebuilt.some((value) => value !== '1')) throw new Error(`the replicas hold ${rebuilt}, and not 1`);
  }

  /** Starts a non-member, then adds and removes it. */
  meetStranger(): void {
    const stranger = this.#run.machines[NODES];
    const asked = this.#run.random.pick(this.#members);
    const isExpected =
      (why: string) =>
      (info: Info): boolean =>
        /^node-not-a-member since /.test(info.get('problem_1') ?? '') &&
        info.get('problem_1')?.includes(why) === true;
    this.#run.boot(stranger);
    this.#waitFor(stranger, 'that it is no member', isExpected('no node of the group has come to it yet'));
    this.#run.changeMember(asked, 'add', STRANGER);
    for (const machine of this.#run.machines) {
      this.#waitFor(
        machine,
        'of four voters',
        (info) => info.get('voters') === '1 2 3 4' && info.get('problems') === '0',
      );
    }
    this.#run.changeMember(asked, 'remove', STRANGER);
    this.#waitFor(stranger, 'that it has left', isExpected('it has left the group'));
    this.#write();
    this.#expectHealthy('after one has come and gone');
  }

  /** The world shuts the nodes down while some clients wait on feeds and others have just disconnected. */
  #waitForShutdown(): void {
    const run = this.#run;
    const wait = 'FEED $ WAIT 60000\n';
    const leaving = run.running.map((machine) => run.connect(machine, wait));
    const staying = run.running
      .filter((machine) => this.#members.includes(machine))
      .map((machine) => run.connect(machine, `${wait}FLUSH\nMERGE\n`));
    run.advance(run.random.between(5, 100));
    for (const client of leaving) client.leave();
    run.afterShutdown = () => {
      for (const { answers } of staying) {
        const replies = answers.slice(1).map(answerOfReply);
        const isExpected = (reply: Answer) =>
          /^(OK$|!(ERR|TRYAGAIN) the node is stopping$|!ERR unknown outcome: )/.test(`${reply}`);
        if (replies.length !== 2 || !replies.every(isExpected))
          throw new Error(`a stopping node answered FLUSH and MERGE with ${replies.join(', ')}`);
      }
    };
  }

  /** Returns fewer replies than lines if the node is not listening or does not answer. */
  #ask(machine: Machine, lines: readonly string[]): Answer[] {
    const client = this.#run.connect(machine, `${lines.join('\n')}\n`);
    for (let waitedMs = 0; client.answers.length < lines.length && waitedMs < ANSWER_MS; waitedMs += 10)
      this.#run.advance(10);
    client.leave();
    return client.answers.map(answerOfReply);
  }

  #expectOk(machine: Machine, lines: readonly string[]): void {
    const answers = this.#ask(machine, lines);
    for (const [at, line] of lines.entries())
      if (answers[at] !== 'OK') throw new Error(`${machine.host} answers ${line} with ${answers[at]}`);
  }

  #infoOf(machine: Machine): Info {
    // A node that is no member answers nobody. It logs the problems of its status.
    const { node } = machine;
    if (node?.whyNotReady().includes('not a member'))
      return new Map(Object.entries(node.status()).map(([name, value]) => [name, String(value)]));
    return parseInfo(this.#ask(machine, ['INFO all envelopedb'])[0]);
  }

  #waitFor(machine: Machine, what: string, isExpected: (info: Info) => boolean): void {
    let info = this.#infoOf(machine);
    for (let waitedMs = 0; !isExpected(info); waitedMs += STEP_MS) {
      if (waitedMs >= REPORT_MS) {
        const reported = [...info].map(([name, value]) => `${name}:${value}`).join(' ');
        throw new Error(`node ${machine.id} does not say ${what}: ${reported}`);
      }
      this.#run.advance(STEP_MS);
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
