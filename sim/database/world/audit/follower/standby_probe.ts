/**
 * Checks at one node of a standby what its reader cannot.
 *
 * - It takes the passwords of its moment and no others, and a deleted user's connection gets no more answers.
 * - It calls itself a replica, and never reports less than its true lag.
 * - Its keys expire, also while no moments come.
 */

import { sometimes } from '../../../../../src/base/rare.ts';
import type { Network } from '../../../../../src/io/network.ts';
import type { SimRandom } from '../../../../env/random.ts';
import { describe, replyOf } from '../../../model/reply.ts';
import { LineClient } from '../../clients/line_client.ts';
import { shardAt } from '../../oracle/timeline.ts';
import type { WorldState } from '../../state.ts';
import type { Ends } from '../history/entry_order.ts';
import { askNow, encode, send } from '../wire.ts';
import { type Accounts, isDone, PASSWORDS } from './accounts.ts';
import type { StandbyMachine } from './standby_machine.ts';

/** The manual's 3 s, on a slow clock, and one turn of the timer that a running script may cost. */
const EXPIRY_MS = 4500;
/** After a pause, the node's timers need this long to run. */
const TIMER_US = 1_500_000;
const LOGIN_PERMILLE = 200;
const READ = ['EXISTS', 'probe'];

export class StandbyProbe {
  readonly #world: WorldState;
  readonly #standby: StandbyMachine;
  readonly #accounts: Accounts;
  readonly #random: SimRandom;
  readonly #network: Network;
  #status: LineClient | null = null;
  /** A connection that has logged in, or is about to. */
  #session: { readonly line: LineClient; readonly user: string; isIdle: boolean } | null = null;
  #pausedAtUs = Number.NEGATIVE_INFINITY;

  constructor(world: WorldState, standby: StandbyMachine, accounts: Accounts) {
    const name = `probe of ${standby.address.host}`;
    this.#world = world;
    this.#standby = standby;
    this.#accounts = accounts;
    this.#random = world.random.fork(name);
    this.#network = world.attachOutside(name);
  }

  /** Call it more often than a pause can end. */
  look(): void {
    this.#standby.readClocks();
    if (this.#standby.following.machine.process.paused) this.#pausedAtUs = this.#world.scheduler.nowUs;
  }

  step(): void {
    const { node, following } = this.#standby;
    if (node?.standby == null || node.isStopped || !following.isOn) return;
    if (node.standby.moment === null) {
      if (node.readiness().isReady) following.fail('is ready before it shows a moment');
      return;
    }
    this.#checkExpiry();
    if (this.#status?.isClosed !== false) this.#askStatus();
    if (this.#accounts.users.size > 0) this.#useSession();
  }

  leave(): void {
    for (const line of [this.#status, this.#session?.line]) line?.leave();
    this.#status = this.#session = null;
  }

  #checkExpiry(): void {
    const [{ shown, following }, { nowUs }] = [this.#standby, this.#world.scheduler];
    const [last, overdueMs] = [shown.at(-1), this.#standby.leastLagMs(nowUs) - EXPIRY_MS];
    if (last === undefined || overdueMs <= 0 || nowUs < this.#pausedAtUs + TIMER_US) return;
    const logTimes = following.order.timesAt(last.positions);
    sometimes('keys expire at a standby without its primary');
    for (const { first, nowMs } of last.times) {
      const passedMs = nowMs - shardAt(logTimes, first).nowMs;
      if (passedMs < overdueMs)
        following.fail(`lags by ${overdueMs + EXPIRY_MS} ms, but its keys have aged by ${passedMs} ms`);
    }
  }

  #askStatus(): void {
    const [standby, { nowUs }] = [this.#standby, this.#world.scheduler];
    this.#status = send(this.#network, standby.address.host, [['INFO', 'replication']], ([info]) => {
      if (typeof info !== 'string') return;
      const [lagMs, leastMs] = [Number(/standby_lag_ms:(-?\d+)/.exec(info)?.[1]), standby.leastLagMs(nowUs)];
      if (!info.includes('role:slave') || !(lagMs === -1 || lagMs >= leastMs))
        standby.following.fail(`lags by at least ${leastMs} ms, and says ${describe(info)}`);
    });
  }

  #useSession(): void {
    const [standby, accounts, random] = [this.#standby, this.#accounts, this.#random];
    const { node, following } = standby;
    const shown = (): Ends => standby.shown.at(-1)?.positions ?? [];
    const [old, from] = [this.#session, shown()];
    const isKept = old?.isIdle === true && !old.line.isClosed && !random.chance(LOGIN_PERMILLE);
    if (!isKept) old?.line.leave();
    const user = isKept ? old.user : random.pick([...accounts.users.keys()].slice(-3));
    const command = isKept ? READ : ['AUTH', user, random.pick(PASSWORDS)];
    const line = isKept ? old.line : new LineClient(this.#network, standby.address.host, '');
    const session = { line, user, isIdle: false };
    this.#session = session;
    line.onData = () => {
      const [reply] = line.answers.splice(0).map(replyOf);
      // A node that has started anew, or reopened its copy, may know no users yet.
      if (reply === undefined || standby.node !== node || following.machine.isInjured) return;
      session.isIdle = isDone(reply);
      const problem = isKept ? null : accounts.problemOf(command, reply, from, shown());
      if (problem !== null) following.fail(problem);
      if (isDone(reply) && accounts.passwordsOf(user, from, shown()).every((one) => one === null))
        following.fail(`serves ${user}, who is deleted`);
    };
    line.send(encode([command]));
  }
}

/** In the calm: what the node does with a read, whether it is ready, and its ROLE. */
export function statusOf(world: WorldState, host: string, node: StandbyMachine['node']): string {
  const [read, role, hello] = askNow(world, host, READ, ['ROLE'], ['HELLO']);
  if (Array.isArray(role) && Array.isArray(hello) && (role[0] === 'master') !== hello.includes('master'))
    world.fail('status', `${host} answers ROLE with ${role[0]}, but HELLO with ${describe(hello)}`);
  const words = Array.isArray(role) ? [role[0], ...role.slice(3, 4)] : [describe(role ?? null)];
  return [
    isDone(read) ? 'serves' : 'refuses',
    node?.readiness().isReady ? 'ready' : 'not ready',
    ...words,
  ].join(', ');
}
