/** An object store in memory, whose calls take virtual time and can fail before or after their effect. */

import type { NamingStore } from '../../src/backup/history/history_store.ts';
import { EnvelopeError, type Outcome } from '../../src/base/errors.ts';
import { utf8 } from '../../src/codec/bytes.ts';
import type { Clock } from '../../src/io/clock.ts';
import { nodeSecrets } from '../../src/io/node/secrets.ts';
import type { SimRandom } from './random.ts';

const ADDRESS = 's3://simulated';

export class SimObjectStore {
  readonly objects = new Map<string, Uint8Array>();
  /** The names in an archive tier. They are listed, and cannot be read. */
  readonly archived = new Set<string>();
  /** Every call fails, without effect. */
  isDown = false;
  /** The share of calls that fail. Half of those have had their effect. */
  failPermille = 0;
  latencyMsMax = 20;
  pageNames = 7;
  calls = 0;
  /** Both are called just before the change. */
  onPut: (name: string, bytes: Uint8Array) => void = () => {};
  onRemove: (names: readonly string[]) => void = () => {};
  readonly #random: SimRandom;

  constructor(random: SimRandom) {
    this.#random = random;
  }

  /** @param clock That of the calling process. A call has no effect if that process crashes first. */
  attach(clock: Clock): NamingStore {
    const call = <Value>(effect: () => Value, done: (outcome: Outcome<Value>) => void): void => {
      const random = this.#random;
      const later = (task: () => void) => clock.after(random.below(this.latencyMsMax / 2 + 1), task);
      this.calls++;
      later(() => {
        const fails = this.isDown || random.chance(this.failPermille);
        const value = fails && (this.isDown || random.chance(500)) ? null : effect();
        const error = fails ? new EnvelopeError('STORE_UNAVAILABLE', `${ADDRESS} does not answer`) : null;
        later(() => done(error === null ? { ok: true, value: value as Value } : { ok: false, error }));
      });
    };
    const { objects } = this;
    return {
      address: ADDRESS,
      fingerprint: (text) => nodeSecrets.sha256(utf8(text)).slice(0, 32),
      put: (name, bytes, done) =>
        call(() => {
          this.onPut(name, bytes);
          objects.set(name, bytes.slice());
        }, done),
      get: (name, done) => {
        const error = new EnvelopeError('DAMAGED_OBJECT', `${ADDRESS}/${name} is archived`);
        call(
          () => objects.get(name)?.slice() ?? null,
          (outcome) => done(this.archived.has(name) ? { ok: false, error } : outcome),
        );
      },
      archived: (folder, after, done) =>
        call(() => {
          const names = this.names(folder).filter((name) => name > after);
          const page = names.slice(0, this.pageNames);
          const next = names.length > page.length ? page[page.length - 1] : null;
          return { names: page.filter((name) => this.archived.has(name)), next };
        }, done),
      list: (folder, after, done) =>
        call(() => {
          const names = this.names(folder).filter((name) => name > after);
          return { names: names.slice(0, this.pageNames), hasMore: names.length > this.pageNames };
        }, done),
      remove: (names, done) =>
        call(() => {
          this.onRemove(names);
          for (const name of names) objects.delete(name);
        }, done),
      whyRemovalsFreeNothing: (done) => call(() => null, done),
      close: () => {},
    };
  }

  /** In ascending order. */
  names(folder = ''): string[] {
    return [...this.objects.keys()].filter((name) => name.startsWith(folder)).sort();
  }
}
