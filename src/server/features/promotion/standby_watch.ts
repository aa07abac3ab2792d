/**
 * A primary's part in `wire/backup/succession.ts`. It asks each standby that has fallen silent. A node that starts serves no data
 * until it has heard from all of them, for a bounded time.
 *
 * Once it knows of a promotion, the node closes its fence and retires the cluster. In two cases it only closes the fence, until
 * BACKUP FORGET, and sends no client anywhere:
 *
 * - The standby's user may only copy the data. Such a standby has no address here.
 * - Only this node has dialled. A copy of the primary's directories asks the same standbys, but they never dial the copy.
 */

import type { Outcome } from '../../../base/errors.ts';
import { sometimes } from '../../../base/rare.ts';
import { isInFavourOf, type Retirement } from '../../../base/retirement.ts';
import { utf8 } from '../../../codec/bytes.ts';
import type { Timer } from '../../../io/clock.ts';
import { decodeList, decodeText } from '../../../kv/requests/field_codecs.ts';
import { digestOfId, SuccessionAnswer } from '../../../wire/backup/succession.ts';
import { secretsOf } from '../../options/node_options.ts';
import { messageTypes } from '../../peers/node_messages.ts';
import { type FollowerStatus, type KnownStandby, storedStandbys } from '../backup/follower_status.ts';
import type { Services } from '../feature.ts';
import type { Primary } from './primary.ts';
import { RepeatedQuestion } from './repeated_question.ts';

const MessageType = messageTypes({ StandbyPromoted: 58 });
/** A successor that reaches this node has done so by then. */
const START_WAIT_MS = 3000;
/** A standby reports every second. */
const SILENT_MS = 2000;
const PAUSE_MS = { ofStandby: 500, ofSuccessor: 3000, ofRetiring: 500 };
/** A standby that hears its primary for this long, and does not report here, follows another cluster: this one is a copy. */
const ELSEWHERE_MS = 15_000;
/** A successor that is silent for this long may be lost. */
const SUCCESSOR_SILENT_MS = 10_000;

interface Parts extends Pick<Services, 'shards' | 'bus' | 'peers'> {
  readonly primary: Primary;
  readonly followers: FollowerStatus;
}

export class StandbyWatch {
  readonly #parts: Parts;
  #standbys: readonly KnownStandby[] = [];
  /** By name, those that this node still waits for since its start. */
  readonly #awaited = new Set<string>();
  /** What a standby has proved, or null. */
  #promoted: Retirement | null = null;
  /** By the address and the digests. */
  readonly #questions = new Map<string, RepeatedQuestion>();
  #successorHeardAtMs: number;
  #timer: Timer | null = null;
  #isStopped = false;

  constructor(parts: Parts) {
    const { shards, bus, followers } = parts;
    const { clock } = shards.options;
    this.#parts = parts;
    this.#successorHeardAtMs = clock.monotonicMs();
    this.#standbys = storedStandbys(shards) ?? [];
    this.#nameStandbys();
    for (const { name } of parts.primary.retirement === null ? this.#standbys : []) this.#awaited.add(name);
    if (this.#awaited.size > 0) {
      shards.fence.set('holding');
      this.#timer = clock.after(START_WAIT_MS, () => this.#awaitNoMore(...this.#awaited));
    }
    followers.onStandbyHeard = (name) => {
      this.#nameStandbys();
      this.#awaitNoMore(name);
    };
    bus.on(
      MessageType.StandbyPromoted,
      (_from, [, ids, isServing]) =>
        void this.onProof(decodeList(ids).map(decodeText), isServing ? 'told' : 'asked'),
    );
    this.#planQuestions();
    // The node is not open yet.
    clock.later(() => this.review());
  }

  /** Whether this cluster has retired, and its successor runs. That one has the present users. */
  get hearsSuccessor(): boolean {
    const { options, retirement } = this.#parts.shards;
    const silentMs = options.clock.monotonicMs() - this.#successorHeardAtMs;
    return retirement?.isServing === true && silentMs < SUCCESSOR_SILENT_MS;
  }

  /** Call it when the stored followers or the retirement may have changed, and no entry is being applied. */
  review(): void {
    if (this.#isStopped) return;
    const { shards, primary } = this.#parts;
    const standbys = storedStandbys(shards) ?? this.#standbys;
    if (JSON.stringify(standbys) !== JSON.stringify(this.#standbys)) {
      this.#standbys = standbys;
      // A node that starts without a leader knows only what its tables have.
      shards.first.store.flush(() => {});
      this.#awaitNoMore(...this.#awaited.difference(new Set(standbys.map(({ name }) => name))));
    }
    this.#nameStandbys();
    const proved = standbys.flatMap(({ id }) => id ?? []);
    if (this.#promoted === null && proved.length > 0) this.onProof(proved, 'asked');
    if (this.#promoted?.isServing === false && this.#standbysAmong(this.#promoted.ids).length === 0) {
      this.#promoted = null;
      shards.retirement = primary.retirement;
      shards.fence.set('open');
    }
    this.#planQuestions();
  }

  /** The successor has not had the time to fall silent. */
  onRetirement(): void {
    this.#successorHeardAtMs = this.#parts.shards.options.clock.monotonicMs();
    this.review();
  }

  /** Takes the ids from anybody. @param how Whether the successor has dialled this cluster. */
  onProof(ids: readonly string[], how: 'told' | 'asked'): string {
    const { shards, primary, bus, peers, followers } = this.#parts;
    const known = primary.retirement;
    const found = this.#standbysAmong(ids);
    if (found.length === 0 && !isInFavourOf(known, ids)) return SuccessionAnswer.Unknown;
    // The cluster takes no writes anyway, and keeps the successor that its operator has chosen.
    if (known !== null && !isInFavourOf(known, ids)) return SuccessionAnswer.Retired;
    this.#successorHeardAtMs = shards.options.clock.monotonicMs();
    if (this.#promoted?.isServing === true || known?.isServing === true) return SuccessionAnswer.Retired;
    const named = how === 'told' || this.#hasReported(found) ? addressesOf(found) : [];
    const successor = known?.successor.length ? known.successor : named;
    if (successor.length === 0) for (const standby of found) followers.notePromoted(standby);
    if (successor.length === 0 && this.#promoted !== null) return SuccessionAnswer.Retired;
    sometimes('a primary hears that its standby was promoted');
    const promoted = {
      successor,
      ids: known?.ids ?? found.map(({ id }) => id),
      isServing: successor.length > 0,
    };
    this.#promoted = promoted;
    this.#timer?.cancel();
    shards.options.logger.log('warn', 'standby-promoted', { standby: found.map(({ name }) => name).join() });
    shards.fence.set(promoted);
    primary.onRetirement(promoted);
    for (const peer of peers.linked())
      bus.send(peer, [MessageType.StandbyPromoted, promoted.ids, promoted.isServing]);
    if (promoted.isServing) this.#retire(promoted);
    return SuccessionAnswer.Retired;
  }

  stop(): void {
    const { fence } = this.#parts.shards;
    this.#isStopped = true;
    this.#timer?.cancel();
    for (const question of this.#questions.values()) question.stop();
    // The routers have stopped, and answer so.
    if (fence.isHolding) fence.set('open');
  }

  #nameStandbys(): void {
    const { shards, primary } = this.#parts;
    const standbys = addressesOf(this.#standbys);
    const mayBeCopy =
      standbys.length > 0 && primary.retirement === null && !this.#hasReported(this.#standbys);
    if (mayBeCopy === shards.mayBeCopy && standbys.join() === shards.standbys.join()) return;
    shards.standbys = standbys;
    shards.mayBeCopy = mayBeCopy;
    shards.onStandbys();
  }

  /** Whether any of them has, since this node's start. */
  #hasReported(standbys: readonly KnownStandby[]): boolean {
    return standbys.some(({ name }) =>
      Number.isFinite(this.#parts.followers.silentMsOf({ use: 'standby', name })),
    );
  }

  #awaitNoMore(...names: string[]): void {
    const { fence } = this.#parts.shards;
    for (const name of names) this.#awaited.delete(name);
    if (this.#awaited.size > 0 || !fence.isHolding) return;
    this.#timer?.cancel();
    fence.set('open');
  }

  #standbysAmong(ids: readonly string[]): (KnownStandby & { readonly id: string })[] {
    const secrets = secretsOf(this.#parts.shards.options);
    const byDigest = new Map(ids.map((id) => [digestOfId(secrets, id), id]));
    return this.#standbys.flatMap((standby) => {
      const id = byDigest.get(standby.digest);
      return id === undefined ? [] : { ...standby, id };
    });
  }

  /** Retires all groups and then names the successor, until a quorum has. Only a planned switch names it at once. */
  #retire(promoted: Retirement): void {
    const { primary, shards } = this.#parts;
    const step = (isServing: boolean): void =>
      primary.answer(
        {
          type: 'retire',
          ...promoted,
          successor: isServing ? promoted.successor : [],
          isServing,
          replaces: false,
        },
        (outcome: Outcome<unknown>) => {
          if (this.#isStopped) return;
          if (!outcome.ok)
            this.#timer = shards.options.clock.after(PAUSE_MS.ofRetiring, () => step(isServing));
          else if (!isServing) step(true);
        },
      );
    step(false);
  }

  #planQuestions(): void {
    const { shards, primary } = this.#parts;
    const retirement = primary.retirement?.successor.length ? primary.retirement : null;
    const secrets = secretsOf(shards.options);
    const digests = retirement?.ids.map((id) => digestOfId(secrets, id));
    const wanted = new Map(
      (
        retirement?.successor.map((address) => ({ address, name: null, digests: digests ?? [] })) ??
        this.#standbys.flatMap(({ address, name, digest }) =>
          address ? { address, name, digests: [digest] } : [],
        )
      ).map((one) => [JSON.stringify(one), one]),
    );
    for (const [key, question] of this.#questions) {
      if (wanted.has(key)) continue;
      question.stop();
      this.#questions.delete(key);
    }
    for (const [key, { address, name, digests }] of wanted)
      if (!this.#questions.has(key)) this.#questions.set(key, this.#ask(address, name, digests));
  }

  /** @param name Null for the successor of a retired cluster. */
  #ask(address: string, name: string | null, digests: readonly string[]): RepeatedQuestion {
    const { shards, followers } = this.#parts;
    const { clock } = shards.options;
    let elsewhereSinceMs: number | null = null;
    return new RepeatedQuestion(shards.options, {
      address,
      words: () =>
        name !== null && followers.silentMsOf({ use: 'standby', name }) < SILENT_MS
          ? null
          : ['ASK', ...digests],
      onAnswer: (answer) => {
        const isElsewhere = answer === SuccessionAnswer.Current && shards.first.replica.isLeader;
        elsewhereSinceMs = isElsewhere ? (elsewhereSinceMs ?? clock.monotonicMs()) : null;
        if (
          name !== null &&
          clock.monotonicMs() >= (elsewhereSinceMs ?? Number.POSITIVE_INFINITY) + ELSEWHERE_MS
        ) {
          elsewhereSinceMs = null;
          followers.forget(utf8(name), () => {});
        }
        if (answer === SuccessionAnswer.Following || answer === SuccessionAnswer.Current)
          this.#awaitNoMore(name ?? '');
        else if (answer !== null) this.onProof(answer.split(' '), 'asked');
        return name === null ? PAUSE_MS.ofSuccessor : PAUSE_MS.ofStandby;
      },
    });
  }
}

function addressesOf(standbys: readonly KnownStandby[]): string[] {
  return standbys.flatMap(({ address }) => address ?? []);
}
