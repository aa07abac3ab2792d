/**
 * An operator who adds users at the primary, and then changes their passwords or deletes them. It is also their model: each change lies
 * between two indices of the first group. The standby has a user too, whose password the operator may change before its file.
 */

import { sometimes } from '../../../../../src/base/rare.ts';
import type { Network } from '../../../../../src/io/network.ts';
import { FIRST_GROUP } from '../../../../../src/server/options/node_options.ts';
import type { SimRandom } from '../../../../env/random.ts';
import { ErrorReply, type Reply } from '../../../model/reply.ts';
import type { Words } from '../../../model/syntax.ts';
import type { LineClient } from '../../clients/line_client.ts';
import type { WorldState } from '../../state.ts';
import type { Ends, EntryOrder } from '../history/entry_order.ts';
import { askNow, knownMachines, send } from '../wire.ts';

export const PASSWORDS = ['old', 'new'] as const;
const CHANGE_PERMILLE = 300;
const PATIENCE_US = 1_000_000;
const ATTEMPTS_MAX = 20;

interface Change {
  /** Null while there is no such user. */
  readonly password: string | null;
  readonly afterIndex: number;
  /** Infinite unless it was acknowledged. */
  byIndex: number;
}

export class Accounts {
  /** The changes of each user, in order. One of unknown outcome is its user's last, so none overtakes another. */
  readonly users = new Map<string, Change[]>();
  /** What the standby's file has. */
  #password = 'old';
  /** What the primary has acknowledged, and what it should have. */
  readonly #copier = { stored: '', wanted: 'old' };
  readonly #world: WorldState;
  readonly #order: () => EntryOrder;
  readonly #random: SimRandom;
  readonly #network: Network;
  #line: LineClient | null = null;
  #askedAtUs = 0;

  constructor(world: WorldState, order: () => EntryOrder) {
    this.#world = world;
    this.#order = order;
    this.#random = world.random.fork('accounts');
    this.#network = world.attachOutside('accounts');
  }

  readonly login = (): readonly [string, string] => ['copier', this.#password];

  readonly hasLogin = (): boolean => this.#copier.stored !== '';

  step(): void {
    const [{ scheduler }, random, copier] = [this.#world, this.#random, this.#copier];
    if (this.#line?.isClosed === false && scheduler.nowUs < this.#askedAtUs + PATIENCE_US) return;
    const { stored, wanted } = copier;
    if (stored !== wanted) this.#ask(copierWith(wanted), () => Object.assign(copier, { stored: wanted }));
    else if (random.chance(CHANGE_PERMILLE)) this.#change();
  }

  leave(): void {
    this.#line?.leave();
  }

  /** Changes the password of the standby's user, and not yet its file. */
  lockOut(): void {
    this.#copier.wanted = 'new';
  }

  renewFile(): void {
    this.#password = this.#copier.wanted;
  }

  /** Makes sure in the calm that the standby's user is as wanted, whatever has become of the storm's attempts. */
  settle(): void {
    const world = this.#world;
    for (let attempt = 0; attempt < ATTEMPTS_MAX && !world.failed; attempt++) {
      const { host } = this.#random.pick(world.inService());
      if (isDone(askNow(world, host, copierWith(this.#copier.wanted))[0])) return;
      world.advance(world.options.timing.electionTimeoutMs);
    }
    world.fail('liveness', "the calm does not change the standby's user");
  }

  /** The passwords that the user may have had between the two moments. Null stands for no such user. */
  passwordsOf(user: string, from: Ends, to: Ends): (string | null)[] {
    const [first, last] = [from, to].map(
      (ends) => ends.find(({ group }) => group === FIRST_GROUP)?.index ?? 0,
    );
    const changes = [{ password: null, afterIndex: -1, byIndex: 0 }, ...(this.users.get(user) ?? [])];
    return changes
      .filter(({ afterIndex }, at) => afterIndex < last && first < (changes[at + 1]?.byIndex ?? first + 1))
      .map(({ password }) => password);
  }

  /** Says what is wrong with this reply to AUTH between the two moments, or returns null. */
  problemOf([, user, password]: Words, reply: Reply, from: Ends, to: Ends): string | null {
    if (reply instanceof ErrorReply && !reply.text.startsWith('WRONGPASS')) return null;
    const passwords = this.passwordsOf(user, from, to);
    sometimes('a login in the second region is compared with its model');
    if (passwords.some((one) => (one === password) === isDone(reply))) return null;
    return `${isDone(reply) ? 'takes' : 'refuses'} the password '${password}' of ${user}, who has ${JSON.stringify(passwords)}`;
  }

  #change(): void {
    const [last, [creation, later] = []] = [...this.users].at(-1) ?? [];
    const isNew = last === undefined || later !== undefined || !Number.isFinite(creation.byIndex);
    const user = isNew ? `user${this.users.size}` : last;
    const password = isNew ? 'old' : this.#random.pick(['new', null]);
    const lastIndex = (): number => this.#order().lastIndexOf(FIRST_GROUP);
    const change = { password, afterIndex: lastIndex(), byIndex: Number.POSITIVE_INFINITY };
    this.users.set(user, [...(this.users.get(user) ?? []), change]);
    const words = password === null ? ['DELUSER', user] : ['SETUSER', user, 'resetpass', `>${password}`];
    this.#ask(['ACL', ...words, ...(isNew ? ['on', '~*', '+@all'] : [])], () => {
      change.byIndex = lastIndex();
    });
  }

  #ask(command: Words, onDone: () => void): void {
    const { host } = this.#random.pick(knownMachines(this.#world));
    this.leave();
    this.#line = send(this.#network, host, [command], ([reply]) => isDone(reply) && onDone());
    this.#askedAtUs = this.#world.scheduler.nowUs;
  }
}

export function isDone(reply: Reply | undefined): boolean {
  return reply !== undefined && !(reply instanceof ErrorReply);
}

function copierWith(password: string): Words {
  return ['ACL', 'SETUSER', 'copier', 'reset', 'on', `>${password}`, '~*', '+backup', '+standby'];
}
