/**
 * A list that the holders of the lock append to, by the steps of a driver's transaction: read the key's revision, read the
 * list's length, and commit an edit under both that revision and the lock's fence.
 *
 * Each element names the length that was read and the holder's token. So it must lie at that index, and the tokens must rise.
 * The list must have each acknowledged element, and none that was refused.
 */
import { sometimes } from '../../../../src/base/rare.ts';
import type { GuardInit } from '../../../../src/client/driver/engine/requests.ts';
import { fromUtf8, utf8 } from '../../../../src/codec/bytes.ts';
import type { Value } from '../../../../src/wire/envelopedb_pb.ts';
import type { Ending, SimDriver } from './sim_driver.ts';

const PLACE = { bucket: 'locks', key: utf8('fenced') };

export class FencedList {
  readonly #states = new Map<string, 'unknown' | 'refused' | 'done'>();

  append(driver: SimDriver, fence: GuardInit, token: bigint, done: () => void): void {
    const commit = (revision: bigint, length: bigint): void => {
      const element = `${length} ${token}`;
      const guards = [{ ...PLACE, operand: { case: 'revision', value: revision } } as const, fence];
      const words = [utf8('RPUSH'), PLACE.key, utf8(element)];
      const success = [{ ...PLACE, kind: { case: 'edit', value: { words } } } as const];
      this.#states.set(element, 'unknown');
      driver.call({ case: 'transaction', value: { guards, success } }, (ending) => {
        if (typeof ending === 'string') this.#states.set(element, ending);
        else this.#states.set(element, ending.succeeded ? 'done' : 'refused');
        if (typeof ending === 'object' && !ending.succeeded) sometimes('a fence stops an edit');
        done();
      });
    };
    driver.call(
      { case: 'operation', value: { ...PLACE, kind: { case: 'revision', value: {} } } },
      (found) => {
        if (typeof found === 'string') done();
        else if (!found.ok) commit(found.revision, 0n);
        else
          read(driver, ['LLEN'], (length) =>
            typeof length === 'object' && length.kind.case === 'integer'
              ? commit(found.revision, length.kind.value)
              : done(),
          );
      },
    );
  }

  /** Reads the list until that succeeds, and checks it. */
  check(driver: SimDriver, done: () => void): void {
    const owed = [...this.#states].filter(([, state]) => state === 'done').map(([element]) => element);
    read(driver, ['LRANGE', '0', '-1'], (list) => {
      if (typeof list === 'string') {
        driver.soon(100, () => this.check(driver, done));
        return;
      }
      const items = list.kind.case === 'list' ? list.kind.value.items : [];
      const elements = items.map(({ kind }) => (kind.case === 'data' ? fromUtf8(kind.value) : ''));
      const problem = this.#problemOf(elements, owed);
      if (problem !== null) driver.fail(`the fenced list ${problem}: ${elements.join(', ')}`);
      done();
    });
  }

  #problemOf(elements: readonly string[], owed: readonly string[]): string | null {
    let before = 0;
    for (const [at, element] of elements.entries()) {
      const [length, token] = element.split(' ').map(Number);
      if ((this.#states.get(element) ?? 'refused') === 'refused') return `has the refused '${element}'`;
      if (length !== at) return `has '${element}' at index ${at}`;
      if (token <= before) return `has the token ${token} after ${before}`;
      before = token;
    }
    const lost = owed.find((element) => !elements.includes(element));
    return lost === undefined ? null : `has lost '${lost}'`;
  }
}

function read(
  driver: SimDriver,
  [verb, ...args]: readonly string[],
  done: (ending: Ending<Value>) => void,
): void {
  const words = [utf8(verb), PLACE.key, ...args.map((word) => utf8(word))];
  const body = { case: 'command', value: { bucket: PLACE.bucket, words } } as const;
  driver.callWith<'command', Value>({ body, onlyReads: true }, (outcome) => driver.endingOf(outcome), done);
}
