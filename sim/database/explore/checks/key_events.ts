/** Turns the model's keyspace events into publications, and adds `expired` for each key whose time has passed. */

import { DATABASES } from '../../model/command.ts';
import { type Draft, isLive, type KeyEvent, nameOf, type Stored } from '../../model/database.ts';
import { commandsIn, isWords, keysIn } from '../../model/request.ts';
import type { Call } from '../../world/oracle/call.ts';
import type { RunState } from '../run/state.ts';
import type { Deliveries } from './deliveries.ts';

const ALL_CLASSES = 'g$lshzxetd';
/** These replace or remove an expired key without an event, unless the sweep has come first. */
const SILENT = /^(FLUSH|DROP|VADD)/;

export class KeyEvents {
  readonly #state: RunState;
  readonly #deliveries: Deliveries;
  readonly #flags: string;
  /** The keys with an expiry, by `nameOf`. */
  readonly #expiring = new Map<string, { readonly stored: Stored; readonly sinceUs: number }>();

  constructor(state: RunState, deliveries: Deliveries) {
    this.#state = state;
    this.#deliveries = deliveries;
    this.#flags = state.eventFlags.replace('A', ALL_CLASSES);
    if (this.#flags !== '') state.oracle.onEvents = (call, draft) => this.#onExecuted(call, draft);
  }

  /** Call it after the last write. The keys that have expired by now must send their event, though nobody reads them. */
  finish(): void {
    const { world, hasTrueClocks } = this.#state;
    const nowMs = hasTrueClocks ? world.machine(1).clock.wallMs() : 0;
    for (const [name, { stored }] of this.#expiring)
      this.#expire(name, isLive(stored, nowMs) ? 'unknown' : 'sent');
  }

  #onExecuted(call: Call, draft: Draft): void {
    const { action } = call.request;
    const verbs = commandsIn(action).map(([verb]) => verb);
    const isSilent = verbs.some((verb) => SILENT.test(verb));
    for (const [name, { stored }] of this.#expiring)
      if ((isSilent || draft.changes.has(name)) && !isLive(stored, draft.moment.nowMs(stored.key)))
        this.#expire(name, isSilent ? 'unknown' : 'sent');
    for (const event of draft.events ?? []) {
      if (event.name === 'hexpire') this.#deliveries.timedHashes.add(nameOf(event.database, event.key));
      this.#publish(event, call.startUs, event.isIdle && !isWords(action) ? 'unknown' : 'sent');
    }
    const hasTimedHash = DATABASES.some((database) =>
      keysIn(action).some((key) => this.#deliveries.timedHashes.has(nameOf(database, key))),
    );
    for (const [name, stored] of draft.changes) {
      // A copy may have taken expired fields along.
      if (stored?.type === 'hash' && hasTimedHash) this.#deliveries.timedHashes.add(name);
      if (stored?.expiresAtMs) this.#expiring.set(name, { stored, sinceUs: call.startUs });
      else this.#expiring.delete(name);
    }
  }

  #expire(name: string, fate: 'sent' | 'unknown'): void {
    const known = this.#expiring.get(name);
    this.#expiring.delete(name);
    if (known) this.#publish({ ...known.stored, name: 'expired', flag: 'x' }, known.sinceUs, fate);
  }

  #publish(
    { database, key, name, flag }: Omit<KeyEvent, 'isIdle'>,
    fromUs: number,
    fate: 'sent' | 'unknown',
  ): void {
    const add = (channel: string, payload: string): void =>
      this.#deliveries.addEvent(nameOf(database, key), { channel, payload, fromUs, fate: () => fate });
    if (!this.#flags.includes(flag)) return;
    if (this.#flags.includes('K')) add(`__keyspace@${database}__:${key}`, name);
    if (this.#flags.includes('E')) add(`__keyevent@${database}__:${name}`, key);
  }
}
