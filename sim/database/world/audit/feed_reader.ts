/**
 * Follows the change feed of an audited database, at any node. Each change must be a version that the model has had, and a key's
 * versions must come in order. After a page that is not full, every key that has changed since the feed began must be up to date.
 */
import { nameOf, type Stored, TimedFields } from '../../model/database.ts';
import { describe, ErrorReply, type Reply } from '../../model/reply.ts';
import { liveIn, type State, type Timeline } from '../oracle/timeline.ts';
import type { WorldState } from '../state.ts';
import { Asker, DATABASE } from './asker.ts';
import type { Audited } from './audited.ts';

type Change = readonly [
  revision: number,
  type: string,
  key: string,
  value: string | null,
  keyType: string | null,
];

interface Feed {
  /** The timeline's position when it began. */
  readonly start: number;
  /** The revision at which each key was last set, or 0 if it was deleted. */
  readonly copy: Map<string, number>;
  readonly lastRevisions: Map<string, number>;
  through: string;
  wasDropped: boolean;
}

/** When fields of a hash expire, or a correction of the clocks moves a key's deadline, the feed reports it again, at the revision of the sweep. */
export function isVersion(stored: Stored | undefined, revision: number): stored is Stored {
  if (stored === undefined) return false;
  return (
    stored.revision === revision ||
    (stored.revision < revision &&
      (stored.content instanceof TimedFields || stored.restoredFrom !== undefined))
  );
}

export class FeedReader {
  readonly #world: WorldState;
  readonly #timeline: Timeline;
  readonly #asker: Asker;
  readonly #prefix: string;
  #feed: Feed | null = null;
  /** Where the next feed begins: now, or at the oldest revision that a node has offered. */
  #first = '$';

  constructor(audit: Audited) {
    this.#world = audit.world;
    this.#timeline = audit.oracle.timeline;
    this.#asker = new Asker(audit, 'feed reader');
    const { random } = this.#asker;
    this.#prefix = random.pick(audit.keys).slice(0, random.pick([0, 0, 0, 1, 2, 100]));
  }

  step(): void {
    const { random, isWaiting } = this.#asker;
    if (isWaiting) return;
    const [limit, start] = [random.pick([2, 100, 100]), this.#timeline.position];
    const wait = this.#feed !== null && random.chance(300) ? ['WAIT', '200'] : [];
    const since = this.#feed?.through ?? this.#first;
    const prefix = this.#prefix === '' ? [] : ['PREFIX', this.#prefix];
    const feed = ['FEED', since, ...prefix, 'LIMIT', `${limit}`, ...wait, 'WITHTYPES'];
    this.#asker.ask(feed, (reply) =>
      reply instanceof ErrorReply
        ? this.#takeRefusal(reply.text, since)
        : this.#take(reply, since, limit, start),
    );
  }

  leave(): void {
    this.#asker.leave();
  }

  #takeRefusal(text: string, since: string): void {
    const oldest = /only those after (\d+):/.exec(text)?.[1];
    if (!text.includes('read the keys anew') || oldest === since)
      this.#fail(`FEED ${since} was answered ${text}`);
    // With shards, a position is no number.
    const isNumbered = this.#world.options.audit?.isSplit === false;
    this.#first = oldest !== undefined && isNumbered && this.#first === '$' ? oldest : '$';
    this.#feed = null;
  }

  #take(reply: Reply, since: string, limit: number, askedAt: number): void {
    this.#first = '$';
    const [through, changes] = reply as readonly [string | number, readonly Change[]];
    const [from, to] = [Number(since), typeof through === 'number' ? through : Number.NaN];
    if (to < from || (to >= from && changes.some(([at]) => at <= from || at > to)))
      this.#fail(`the page from ${since} is ${describe(reply)}`);
    const start = this.#timeline.position;
    this.#feed ??= { start, copy: new Map(), lastRevisions: new Map(), through: '', wasDropped: false };
    const feed = this.#feed;
    feed.through = `${through}`;
    if (feed.start < this.#timeline.oldest) {
      this.#feed = null;
      return;
    }
    for (const change of changes) this.#apply(feed, change);
    if (changes.length < limit && askedAt >= feed.start) this.#compare(feed, askedAt);
  }

  #apply(feed: Feed, change: Change): void {
    const [revision, type, key, value, keyType] = change;
    if (type === 'drop') {
      feed.copy.clear();
      feed.wasDropped = true;
      return;
    }
    if (!this.#shows(key)) this.#fail(`it shows ${key}, against its prefix or its user's rights`);
    feed.copy.set(key, type === 'set' ? revision : 0);
    if (type !== 'set') return;
    if (revision <= (feed.lastRevisions.get(key) ?? 0))
      this.#fail(`${describe(change)} repeats or goes back`);
    feed.lastRevisions.set(key, revision);
    const isIn = ({ records }: State): boolean => {
      const stored = records.get(nameOf(DATABASE, key));
      if (!isVersion(stored, revision)) return false;
      const isString = keyType === 'string';
      return isString ? stored.type !== 'string' || stored.content === value : stored.type === keyType;
    };
    if (!this.#timeline.someSince(0, isIn)) this.#fail(`the key never had the version ${describe(change)}`);
  }

  #compare({ start, copy, wasDropped }: Feed, askedAt: number): void {
    const [first, asked] = [start, askedAt].map((position) => this.#timeline.at(position).records);
    for (const [name, { database, key }] of [...first, ...asked]) {
      if (database !== DATABASE || first.get(name) === asked.get(name)) continue;
      if (!this.#shows(key)) continue;
      const revision = copy.get(key) ?? (wasDropped ? 0 : null);
      // An expired key is reported only once it is swept, and never if it expired before the feed saw it.
      const isIn = (state: State): boolean =>
        revision ? isVersion(state.records.get(name), revision) : liveIn(state, name) === undefined;
      const isUnreported =
        revision === null && liveIn(this.#timeline.at(start), name) !== undefined && !asked.has(name);
      if (isUnreported || !this.#timeline.someSince(askedAt, isIn))
        this.#fail(
          `it has ${key} at revision ${revision}, and the model at ${asked.get(name)?.revision ?? 0}`,
        );
    }
  }

  #shows(key: string): boolean {
    return key.startsWith(this.#prefix) && this.#asker.rights.mayRead(key);
  }

  #fail(what: string): void {
    this.#world.fail('feed', `the feed of database ${DATABASE}: ${what}`);
  }
}
