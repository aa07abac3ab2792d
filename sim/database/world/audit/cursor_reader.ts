/**
 * Scans the keys of a database, or the members of a hash, set or sorted set, in short pages at any node. A scan must return
 * each name that existed throughout, and only names that existed at some time. SCAN also returns them once and in order.
 */
import { nameOf, visibleAt } from '../../model/database.ts';
import { ErrorReply, type Reply } from '../../model/reply.ts';
import { liveIn, type State, type Timeline, timeIn } from '../oracle/timeline.ts';
import type { WorldState } from '../state.ts';
import { Asker, DATABASE } from './asker.ts';
import type { Audited } from './audited.ts';

const VERBS: Readonly<Record<string, string>> = { hash: 'HSCAN', set: 'SSCAN', zset: 'ZSCAN' };

interface Scan {
  /** The verb, and the key unless it is SCAN. */
  readonly words: readonly string[];
  readonly start: number;
  readonly names: string[];
  cursor: string;
}

export class CursorReader {
  readonly #world: WorldState;
  readonly #timeline: Timeline;
  readonly #asker: Asker;
  #scan: Scan | null = null;

  constructor(audit: Audited) {
    this.#world = audit.world;
    this.#timeline = audit.oracle.timeline;
    this.#asker = new Asker(audit, 'cursor reader');
  }

  step(): void {
    const { random, isWaiting, rights } = this.#asker;
    if (isWaiting) return;
    const collections = [...this.#timeline.latest.records.values()]
      .filter(({ database, type, key }) => database === DATABASE && type in VERBS && rights.mayRead(key))
      .map(({ type, key }) => [VERBS[type], key]);
    const start = this.#timeline.position;
    this.#scan ??= { words: random.pick([['SCAN'], ...collections]), start, names: [], cursor: '0' };
    const scan = this.#scan;
    const count = `${random.pick([1, 3, 20])}`;
    this.#asker.ask([...scan.words, scan.cursor, 'COUNT', count], (reply) => this.#take(scan, reply));
  }

  leave(): void {
    this.#asker.leave();
  }

  #take(scan: Scan, reply: Reply): void {
    this.#scan = null;
    if (reply instanceof ErrorReply) {
      if (!/WRONGTYPE|begin the scan again/.test(reply.text)) this.#fail(scan, `was answered ${reply.text}`);
      return;
    }
    const [cursor, items] = reply as readonly [string, readonly string[]];
    const hasValues = scan.words[0] === 'HSCAN' || scan.words[0] === 'ZSCAN';
    scan.names.push(...items.filter((_item, at) => !hasValues || at % 2 === 0));
    scan.cursor = cursor;
    if (cursor !== '0') {
      this.#scan = scan;
      this.step();
    } else if (scan.start >= this.#timeline.oldest) this.#check(scan);
  }

  #check(scan: Scan): void {
    const { words, start, names } = scan;
    const timeline = this.#timeline;
    const has = (state: State, name: string): boolean => {
      const stored = liveIn(state, nameOf(DATABASE, words[1] ?? name));
      if (stored === undefined) return false;
      if (words.length === 1) return this.#asker.rights.mayRead(name);
      const { content } = visibleAt(stored, timeIn(state, stored.key));
      return VERBS[stored.type] === words[0] && (content as unknown as ReadonlySet<string>).has(name);
    };
    const { records } = timeline.latest;
    const content = records.get(nameOf(DATABASE, words[1]))?.content;
    const members = content instanceof Map || content instanceof Set ? [...content.keys()] : [];
    const missed = (words.length === 1 ? [...records.values()].map(({ key }) => key) : members).find(
      (name) => !names.includes(name) && !timeline.someSince(start, (state) => !has(state, name)),
    );
    const invented = names.find((name) => !timeline.someSince(start, (state) => has(state, name)));
    if (missed !== undefined) this.#fail(scan, `missed ${missed}`);
    if (invented !== undefined) this.#fail(scan, `returned ${invented}, which did not exist`);
    if (words.length === 1 && names.some((name, at) => at > 0 && name <= names[at - 1]))
      this.#fail(scan, 'is not in order');
  }

  #fail({ words, names }: Scan, what: string): void {
    this.#world.fail('scan', `${words.join(' ')} ${what}; it returned ${names.join(' ')}`);
  }
}
