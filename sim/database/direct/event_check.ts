/** Compares the keyspace events in the journal with the model's: those of each write, and `expired` for each key whose time has passed. */
import { changeOf } from '../../../src/kv/reads/change_pages.ts';
import { countOf, itemsOf } from '../../../src/kv/requests/division.ts';
import { hasReason } from '../../../src/kv/requests/result.ts';
import type { StateMachine } from '../../../src/kv/state_machine.ts';
import { type Draft, isLive, type KeyEvent, nameOf, type Stored, TimedFields } from '../model/database.ts';
import { textOf } from '../model/reply.ts';
import { type Action, commandsIn, isWords } from '../model/request.ts';

/** These replace or remove an expired key without an event, unless the sweep has come first. */
const SILENT = /^(FLUSH|DROP|VADD)/;
/** When a field expires, the model does not know whether a sweep or the next write finds it first. */
const OF_EXPIRED_FIELDS = /^(h?expired|del|new)$/;
const EMPTY = new Uint8Array(0);

export class EventCheck {
  /** The revision up to which the events are read. */
  #since = 0;
  /** By `nameOf`: the keys that have had fields with an expiry. */
  readonly #timedHashes = new Set<string>();
  /** The keys with an expiry that have not sent their event. Some need not send one. */
  readonly #expiring = new Map<string, { readonly stored: Stored; isOptional: boolean }>();

  /** Call it after each write. @param isDamaged A read has failed, so the write may have taken a key for live. @throws Error */
  compare(machine: StateMachine, draft: Draft, action: Action, isDamaged: boolean): void {
    const nowMs = draft.moment.nowMs('');
    const verbs = commandsIn(action).map(([verb]) => verb);
    // A copy may have taken expired fields along.
    const mayCopy = this.#timedHashes.size > 0 && verbs.some((verb) => /^(RENAME|COPY|MOVE)/.test(verb));
    for (const [name, stored] of draft.changes)
      if (mayCopy || stored?.content instanceof TimedFields) this.#timedHashes.add(name);
    const read = this.#read(machine);
    const sent = isDamaged ? null : read;
    if (sent === null || verbs.some((verb) => SILENT.test(verb)))
      for (const known of this.#expiring.values()) known.isOptional ||= !isLive(known.stored, nowMs);
    if (sent !== null) {
      const wanted = Map.groupBy(draft.events ?? [], ({ database, key }) => nameOf(database, key));
      for (const name of new Set([...sent.keys(), ...wanted.keys()]))
        this.#compareKey(name, sent.get(name) ?? [], wanted.get(name) ?? [], !isWords(action), nowMs);
    }
    for (const [name, stored] of draft.changes) {
      this.#checkSent(name, nowMs);
      if (stored?.expiresAtMs) this.#expiring.set(name, { stored, isOptional: false });
      else this.#expiring.delete(name);
    }
  }

  /** @param draft Has no changes. */
  checkSwept(machine: StateMachine, draft: Draft): void {
    this.compare(machine, draft, { multi: [] }, false);
    for (const name of this.#expiring.keys()) this.#checkSent(name, draft.moment.nowMs(''));
  }

  #checkSent(name: string, nowMs: number): void {
    const known = this.#expiring.get(name);
    if (known?.isOptional === false && !isLive(known.stored, nowMs) && !this.#timedHashes.has(name))
      throw new Error(`${name} has expired without an event`);
  }

  /** @param isNested A script need not replicate a command that has changed nothing. */
  #compareKey(name: string, sent: string[], wanted: KeyEvent[], isNested: boolean, nowMs: number): void {
    const known = this.#expiring.get(name);
    const hasExpired = sent[0] === 'expired' && known !== undefined && !isLive(known.stored, nowMs);
    if (hasExpired) this.#expiring.delete(name);
    const isKnown = (event: string): boolean =>
      !this.#timedHashes.has(name) || !OF_EXPIRED_FIELDS.test(event);
    const left = sent.slice(Number(hasExpired)).filter(isKnown);
    const pattern = wanted
      .filter((event) => isKnown(event.name))
      .map((event) => `(${RegExp.escape(event.name)} )${event.isIdle && isNested ? '?' : ''}`);
    if (!new RegExp(`^${pattern.join('')}$`).test(left.map((event) => `${event} `).join('')))
      throw new Error(`${name} has the events [${sent}], and not [${wanted.map((event) => event.name)}]`);
  }

  /** The names of the new events, by key. Null if the journal has forgotten some. */
  #read(machine: StateMachine): Map<string, string[]> | null {
    const sent = new Map<string, string[]>();
    while (this.#since < machine.appliedIndex) {
      const since = this.#since;
      const page = machine.readLong(
        { type: 'feed', of: 'events', bucket: '', since, prefix: EMPTY, limit: 3 },
        0,
      );
      if (page === 'due' || 'step' in page) throw new Error('a feed page was not returned at once');
      if (hasReason(page, 'feed-expired')) {
        this.#since = machine.appliedIndex;
        return null;
      }
      const [through, changes] = itemsOf(page);
      this.#since = countOf(through);
      if (this.#since <= since) throw new Error(`the feed of events stops at ${since}`);
      for (const { bucket, key, name } of itemsOf(changes).map(changeOf))
        sent.getOrInsert(nameOf(Number(bucket.slice('db'.length)), textOf(key)), []).push(name);
    }
    return sent;
  }
}
