/**
 * Writes the lost keys and indexes into the cluster, and reports what has become of each.
 *
 * A key is written only if nobody has touched it since the undo began, so a later writer wins, and no write ever has to be taken back.
 * Without the whole log up to that beginning, it must also be absent.
 */

import { ClientError } from '../../client/client_error.ts';
import { isDenied } from '../../client/error_reason.ts';
import { concatBytes, utf8 } from '../../codec/bytes.ts';
import type { Random } from '../../io/random.ts';
import type { Steps } from '../../io/steps.ts';
import { NEVER } from '../../kv/records/stored_value.ts';
import { isWord } from '../../protocol/arguments.ts';
import { integerOf, itemsOf } from '../../protocol/kind_exchange.ts';
import type { BucketLink } from '../../tools/exchange/bucket_link.ts';
import { ExportRun, runTogether } from '../../tools/exchange/export_run.ts';
import { type KeyOutcome, KeyWriter, type WholeKey } from '../../tools/exchange/key_writer.ts';
import { type NumberedWrites, reasonIn } from '../../tools/exchange/numbered_writes.ts';
import type { Lease } from './lease.ts';
import { compareLiveKeys } from './live_key.ts';
import type { LostIndex } from './lost_indexes.ts';
import type { Loss, LostKeys } from './lost_keys.ts';

export const OUTCOMES = [
  'restored',
  /** The window had made it. */
  'removed',
  /** It had been written or deleted since. */
  'overwritten',
  /** It exists with the lost value. */
  'unchanged',
  /** An earlier undo has restored it. */
  'earlier',
  'expired',
  'conflict',
  /** The cluster does not take it. */
  'refused',
] as const;

export type Outcome = (typeof OUTCOMES)[number];

/** In a dry run, what would happen. */
export interface Finding {
  readonly of: 'key' | 'index';
  readonly bucket: string;
  readonly name: Uint8Array;
  readonly outcome: Outcome;
  /** For a conflict: what has happened since the loss. */
  readonly since?: 'written' | 'deleted';
  /** For a conflict: the key that holds the lost value. */
  readonly copy?: Uint8Array;
  /** Why the key or its copy is not written. */
  readonly refusal?: string;
}

/** What to do with a lost key that has been written or deleted since. */
export type Conflicts = 'keep' | 'overwrite' | { readonly prefix: Uint8Array };

export interface RestorerOptions {
  readonly lost: LostKeys;
  readonly link: BucketLink;
  readonly writes: NumberedWrites;
  readonly random: Random;
  readonly conflicts: Conflicts;
  readonly isDryRun: boolean;
  /** The replay has reached the undo's beginning, so it knows whether a changed key has been written since. */
  readonly isCurrent: boolean;
  /** Null in a dry run, and in a cluster that need not be the history's. */
  readonly lease: Lease | null;
  readonly wallMs: () => number;
}

interface Writing extends WholeKey {
  readonly loss: Loss;
  /** It is written only if it is untouched. */
  readonly isChecked: boolean;
  outcome?: KeyOutcome;
}

interface Conflict {
  readonly loss: Loss;
  readonly since: NonNullable<Finding['since']>;
}

const SHORT_KEY_BYTES = 1024;
const NO_VALUE = { parts: 0, inline: new Uint8Array(0) };
const COPY_TAKEN = 'another value has that name';

export class Restorer {
  /** The caller takes them away. */
  readonly findings: Finding[] = [];
  readonly #options: RestorerOptions;
  readonly #writer: KeyWriter<Writing>;

  constructor(options: RestorerOptions) {
    const { lease, link } = options;
    this.#options = options;
    this.#writer = new KeyWriter<Writing>({
      ...options,
      prelude(batch) {
        if (lease === null) return [];
        const keys = batch.map(({ key }) => key);
        const mark = ['UNDO', isCopy(batch[0]) ? 'COPIES' : 'RESTORES', lease.run, ...keys];
        return batch[0].isChecked ? [lease.check(keys), mark] : [mark];
      },
      *findKept(batch) {
        const [{ bucket, isChecked }, keys] = [batch[0], batch.map(({ key }) => key)];
        return lease !== null && isChecked ? yield* lease.touched(link, bucket, keys) : [];
      },
      onOutcome: (writing, outcome) => {
        if (typeof outcome === 'object') assertAllowed(outcome.refusal);
        writing.outcome = outcome;
      },
    });
  }

  /** @param page Of one bucket. */
  *restore(page: readonly Loss[]): Steps<void> {
    const { link, conflicts, isDryRun, isCurrent } = this.#options;
    const nowMs = this.#options.wallMs();
    const [absent, changed, doubtful, overwritten]: Loss[][] = [[], [], [], []];
    for (const loss of page) {
      if (loss.fate === 'back') this.#report(loss, 'earlier');
      else if (loss.endsAtMs !== NEVER && loss.endsAtMs <= nowMs) {
        // The window's value goes too, since the one before it would be gone by now.
        if (loss.isThere && loss.fate === 'lost' && isCurrent) changed.push({ ...loss, ...NO_VALUE });
        else this.#report(loss, 'expired');
      } else if (loss.fate === 'touched' || (loss.isThere && !isCurrent))
        (conflicts === 'overwrite' ? overwritten : doubtful).push({ ...loss, fate: 'touched' });
      else if (loss.isThere) changed.push(loss);
      else if (loss.cause === 'made') this.#report(loss, 'unchanged');
      else (isDryRun ? doubtful : absent).push(loss);
    }
    const written = [
      ...(yield* this.#write(absent, isCurrent ? 'absent' : 'keep', 'checked')),
      ...(yield* this.#write(changed, 'replace', 'checked')),
    ];
    for (const { loss, outcome } of written)
      if (loss.inline === NO_VALUE.inline) this.#reportWritten(loss, outcome, 'expired');
      else if (outcome === 'kept') doubtful.push({ ...loss, fate: 'touched' });
      else this.#reportWritten(loss, outcome, loss.cause === 'made' ? 'removed' : 'restored');
    const found: Conflict[] = [];
    for (const [at, live] of (yield* compareLiveKeys(link, page[0].bucket, doubtful)).entries()) {
      const loss = doubtful[at];
      if (live === (loss.cause === 'made' ? 'missing' : 'same')) this.#report(loss, 'unchanged');
      else if (live === 'missing' && loss.fate === 'lost') this.#report(loss, 'restored');
      else if (conflicts === 'overwrite') overwritten.push(loss);
      else found.push({ loss, since: live === 'missing' ? 'deleted' : 'written' });
    }
    for (const { loss, outcome } of yield* this.#write(overwritten, 'replace', 'unchecked'))
      this.#reportWritten(loss, outcome, 'overwritten');
    yield* this.#onConflicts(found);
  }

  /** An index of that name is never replaced. If it has the lost definition, it gets the aliases and synonyms that it never had. */
  *restoreIndex(index: LostIndex): Steps<void> {
    const { bucket, name, commands, remade, state } = index;
    const [first] = commands.keys();
    const report = (outcome: Outcome, more: Partial<Finding> = {}): void => {
      this.findings.push({ of: 'index', bucket, name: utf8(name), outcome, ...more });
    };
    if (remade.size === commands.size) return report(state === 'present' ? 'unchanged' : 'earlier');
    if (state === 'dropped') return report('conflict', { since: 'deleted' });
    if (state === 'present' && !remade.has(first)) return report('conflict', { since: 'written' });
    let refusal: string | null = null;
    for (const [text, words] of this.#options.isDryRun ? [] : commands) {
      const why: string | null = remade.has(text) ? null : yield* this.#define(index, words);
      refusal ??= why;
      if (why !== null && text === first) break;
    }
    if (refusal === null) report('restored');
    else report('refused', { refusal });
  }

  /** Returns why the cluster lacks the definition, or null. */
  *#define({ bucket, exchange }: LostIndex, words: readonly Uint8Array[]): Steps<string | null> {
    const { writes, link } = this.#options;
    const reply = yield* writes.send({ bucket, words });
    if (typeof reply !== 'string') return null;
    assertAllowed(reply);
    let difference: string | null = null;
    const run = new ExportRun(exchange.isHarmless(reply, words, bucket), (warning) => {
      difference = warning;
    });
    yield* runTogether([run], link, bucket);
    return run.result === true ? difference : reasonIn(reply);
  }

  /** @param all Of one bucket. */
  *#onConflicts(all: readonly Conflict[]): Steps<void> {
    const { conflicts, link } = this.#options;
    // A key that the window has made has no lost value to copy.
    const getsCopy = ({ loss }: Conflict): boolean => typeof conflicts !== 'string' && loss.cause !== 'made';
    for (const { loss, since } of all.filter((one) => !getsCopy(one)))
      this.#report(loss, 'conflict', { since });
    const found = all.filter(getsCopy);
    if (typeof conflicts === 'string' || found.length === 0) return;
    const { prefix } = conflicts;
    const uncopied = found.map(({ loss }) => loss).filter(({ isCopied }) => !isCopied);
    const copies = yield* this.#write(uncopied, 'keep', 'unchecked', prefix);
    const taken = copies.filter(({ outcome }) => outcome === 'kept' || this.#options.isDryRun);
    const refusals = new Map<Loss, string>();
    const expected = taken.map(({ key, loss }) => ({ key, digest: loss.digest }));
    for (const [at, live] of (yield* compareLiveKeys(link, found[0].loss.bucket, expected)).entries())
      if (live === 'different') refusals.set(taken[at].loss, COPY_TAKEN);
    for (const { loss, outcome } of copies)
      if (typeof outcome === 'object') refusals.set(loss, outcome.refusal);
    for (const { loss, since } of found) {
      const refusal = refusals.get(loss);
      const copy = refusal === undefined ? { copy: concatBytes([prefix, loss.key]) } : { refusal };
      this.#report(loss, 'conflict', { since, ...copy });
    }
  }

  /** A dry run gives no outcomes. */
  *#write(
    losses: readonly Loss[],
    ifPresent: WholeKey['ifPresent'],
    touches: 'checked' | 'unchecked',
    prefix?: Uint8Array,
  ): Steps<Writing[]> {
    const { lost, isDryRun } = this.#options;
    const writer = this.#writer;
    const all = losses.map((loss): Writing => {
      return {
        bucket: loss.bucket,
        key: prefix ? concatBytes([prefix, loss.key]) : loss.key,
        ifPresent,
        isChecked: touches === 'checked',
        loss,
      };
    });
    if (!isDryRun && touches === 'checked' && ifPresent !== 'keep') yield* this.#setStrings(all);
    for (const writing of isDryRun ? [] : all) {
      if (writing.outcome !== undefined) continue;
      writer.begin(writing);
      for (const words of lost.commandsOf(writing.loss, writing.key)) {
        writer.add(words);
        if (writer.hasWork) yield* writer.takeWork();
      }
      writer.end();
    }
    writer.endBatch();
    yield* writer.takeWork();
    return all;
  }

  /** The cluster checks short, lasting strings one by one, so a writer among them repeats nothing. If it refuses, they get no outcome. */
  *#setStrings(all: readonly Writing[]): Steps<void> {
    const { lost, lease, writes } = this.#options;
    if (lease === null) return;
    const words: (string | Uint8Array)[] = ['UNDO', 'SET', lease.run];
    const strings = all.filter(({ loss, key }) => {
      const [first, more] =
        loss.parts === 0 && key.length <= SHORT_KEY_BYTES ? lost.commandsOf(loss, key) : [];
      const isString = first?.length === 3 && more === undefined && isWord(first[0], 'SET');
      if (isString) words.push(key, first[2]);
      return isString;
    });
    if (strings.length === 0) return;
    const reply = yield* writes.send({ bucket: strings[0].bucket, words });
    if (typeof reply === 'string') return;
    for (const [at, item] of itemsOf(reply).entries())
      strings[at].outcome = integerOf(item) === 1 ? 'written' : 'kept';
  }

  #reportWritten(loss: Loss, outcome: KeyOutcome | undefined, ifWritten: Outcome): void {
    if (typeof outcome === 'object') this.#report(loss, 'refused', outcome);
    else this.#report(loss, ifWritten);
  }

  #report({ bucket, key }: Loss, outcome: Outcome, more?: Partial<Finding>): void {
    this.findings.push({ of: 'key', bucket, name: key, outcome, ...more });
  }
}

function isCopy({ key, loss }: Writing): boolean {
  return key !== loss.key;
}

export function noCounts(): Record<Outcome, number> {
  return Object.fromEntries(OUTCOMES.map((outcome) => [outcome, 0])) as Record<Outcome, number>;
}

/** A missing right would refuse key after key. */
function assertAllowed(refusal: string): void {
  if (isDenied(refusal)) throw new ClientError('REPLY', refusal);
}
