/**
 * Gets a new member's key recorded by a guarded cluster, with a login (see `peers/peer_trust.ts`).
 *
 * A joining node does so at once, and a founder when its peers refuse it. It asks one node after the other until it has a
 * leader. A node that has served never logs in again, or a stranger at the address of a stopped member would get its password.
 */
import type { Timer } from '../../io/clock.ts';
import type { Shards } from '../cluster/shards.ts';
import type { LoginReply, NodeLogin } from '../options/security.ts';
import type { InquiryAnswer } from '../peers/inquiry.ts';
import { inquireByLogin } from './inquire.ts';

const PAUSE_MS = 500;

export class Introduction {
  readonly #shards: Shards;
  readonly #login: NodeLogin;
  #timer: Timer | null = null;
  #turn = 0;
  #problem = '';
  #isOver = false;

  /** Returns null if the node needs no introduction, or has no login. */
  static start(shards: Shards): Introduction | null {
    const { login } = shards.options;
    const { keys, notes } = shards.peers.trust.keyring;
    const isNew = keys.size === 0 || notes.loginRevision === null;
    return login !== undefined && login.addresses.length > 0 && isNew
      ? new Introduction(shards, login)
      : null;
  }

  private constructor(shards: Shards, login: NodeLogin) {
    this.#shards = shards;
    this.#login = login;
    shards.peers.trust.presumesGuard = this.#isJoining;
    this.#timer = shards.options.clock.after(0, this.#attempt);
  }

  stop(): void {
    this.#isOver = true;
    this.#timer?.cancel();
  }

  get #isJoining(): boolean {
    return this.#shards.first.replica.raft.configuration.members.length === 0;
  }

  readonly #attempt = (): void => {
    const { first, peers, options } = this.#shards;
    const { id: node, identity = 0, clock } = options;
    const { addresses } = this.#login;
    const next = (): void => {
      this.#timer = clock.after(PAUSE_MS, this.#attempt);
    };
    if (first.replica.leader !== null) return;
    if (!this.#isJoining && !peers.trust.isRefused) {
      next();
      return;
    }
    const to = addresses[this.#turn++ % addresses.length];
    const key = peers.trust.keyring.publicKey;
    inquireByLogin(
      this.#login,
      to,
      { type: 'introduce', cluster: peers.cluster, node, identity, key },
      (answer, reply) => {
        if (this.#isOver) return;
        this.#onAnswer(to, answer, reply);
        next();
      },
    );
  };

  #onAnswer(to: string, answer: InquiryAnswer, reply: LoginReply): void {
    const { peers, options } = this.#shards;
    const { trust } = peers;
    if (answer.type === 'keys') {
      for (const [id, key] of answer.keys) if (id !== options.id) trust.record(id, key);
      trust.presumesGuard = answer.isGuarded;
      return;
    }
    // An open cluster takes no password.
    if (reply.type === 'denied') trust.presumesGuard = false;
    const why = 'why' in answer ? answer.why : answer.type;
    if (why === this.#problem || !trust.isRefused) return;
    this.#problem = why;
    options.logger.log('warn', 'discovery-waiting', { node: options.id, why: `${to}: ${why}` });
  }
}
