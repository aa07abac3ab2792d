/** A copy of one database's revisions, made from the change feed. Once the feed has caught up, it must be the model's. */
import type { StateMachine } from '../../../src/kv/state_machine.ts';
import { DATABASES } from '../model/command.ts';
import { nameOf, type Stored } from '../model/database.ts';
import { describe, ErrorReply, type Reply } from '../model/reply.ts';
import { replyTo } from './plain_requests.ts';
import type { State } from './state.ts';

const [DATABASE] = DATABASES;
const EMPTY = new Uint8Array(0);

export class FeedCopy {
  #revisions = new Map<string, number>();
  /** The revision at which the last page ended. */
  #since = 0;

  /** @throws Error */
  readPage(machine: StateMachine, state: State, limit: number): void {
    const [since, { revision, records }] = [this.#since, state];
    const page = machine.readLong({ type: 'feed', bucket: `db${DATABASE}`, since, prefix: EMPTY, limit }, 0);
    if (page === 'due' || 'step' in page) throw new Error('a feed page was not returned at once');
    const live = state
      .draft()
      .all()
      .filter(({ database }) => database === DATABASE);
    const reply = replyTo(page);
    // The feed forgets changes when the state machine restarts or its buffer overflows.
    if (reply instanceof ErrorReply) {
      if (Number(/only those after (\d+):/.exec(reply.text)?.[1] ?? 0) <= since) throw new Error(reply.text);
      this.#since = revision;
      this.#revisions = new Map(live.map((one) => [one.key, one.revision]));
      return;
    }
    const [through, changes] = reply as [number, [number, string, string, Reply][]];
    for (const [at, type, key, value] of changes) {
      if (at <= since || at > through) throw new Error(`the feed from ${since} to ${through} reports ${at}`);
      if (type === 'drop') this.#revisions.clear();
      else if (type === 'set') this.#revisions.set(key, at);
      else this.#revisions.delete(key);
      const stored = records.get(nameOf(DATABASE, key));
      const isKnown = type === 'set' && stored?.type === 'string' && stored.revision === at;
      if (isKnown && value !== stored.content) throw new Error(`the feed has ${describe(value)} for ${key}`);
    }
    this.#since = through;
    if (through < revision) {
      if (through === since || changes.length < limit)
        throw new Error(`the feed stops at ${through} of ${revision}`);
      return;
    }
    // An expired key stays in the copy until it is swept.
    const wrong =
      live.find((one): boolean => !isVersion(one, this.#revisions.get(one.key) ?? 0))?.key ??
      [...this.#revisions].find(([key, at]) => !isVersion(records.get(nameOf(DATABASE, key)), at))?.[0];
    if (wrong !== undefined)
      throw new Error(`the feed has ${wrong} at revision ${this.#revisions.get(wrong)}`);
  }
}

/** The sweep of a hash's expired fields reports the key again, also if a write has come since they expired. */
function isVersion(stored: Stored | undefined, revision: number): boolean {
  return stored?.type === 'hash' ? stored.revision <= revision : stored?.revision === revision;
}
