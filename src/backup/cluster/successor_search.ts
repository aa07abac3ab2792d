/** Looks for the cluster that has taken the place of the followed one: at its standbys, and wherever a node has pointed. */

import { parseAddress } from '../../base/address.ts';
import type { Outcome } from '../../base/errors.ts';
import { primaryIn } from '../../base/retirement.ts';
import type { Clock } from '../../io/clock.ts';
import { runSteps } from '../../io/steps.ts';
import type { Marked } from '../../wire/backup/history_transfer.ts';
import { type RemoteOptions, RemoteTables } from './remote_tables.ts';

const REPLY_MS = 3000;
/** The time between two questions to one address. */
const PAUSE_MS = 200;
const ADDRESSES_MAX = 128;

interface Place {
  readonly link: RemoteTables;
  askedAtMs: number;
  isBusy: boolean;
}

export class SuccessorSearch {
  readonly #options: RemoteOptions & { readonly clock: Clock };
  readonly #onAnswer: (address: string, outcome: Outcome<Marked>) => void;
  readonly #places = new Map<string, Place>();

  constructor(
    options: RemoteOptions & { readonly clock: Clock },
    onAnswer: (address: string, outcome: Outcome<Marked>) => void,
  ) {
    this.#options = options;
    this.#onAnswer = onAnswer;
  }

  get isBusy(): boolean {
    return this.#places.values().some(({ isBusy }) => isBusy);
  }

  add(addresses: readonly string[]): void {
    for (const address of addresses) {
      const parsed = this.#places.has(address) ? null : parseAddress(address);
      if (!parsed?.ok || this.#places.size >= ADDRESSES_MAX) continue;
      const link = new RemoteTables({ ...this.#options, from: parsed.value }, REPLY_MS);
      this.#places.set(address, { link, askedAtMs: Number.NEGATIVE_INFINITY, isBusy: false });
    }
  }

  /** Adds the addresses to which a node's answer to MARK points. */
  addFrom(outcome: Outcome<Marked>): void {
    if (!outcome.ok) this.add(primaryIn(outcome.error.message));
    else this.add([...(outcome.value.successor ?? []), ...(outcome.value.standbys ?? [])]);
  }

  /** It does not wait. */
  ask(): void {
    const { clock } = this.#options;
    for (const [address, place] of this.#places) {
      if (place.isBusy || clock.monotonicMs() < place.askedAtMs + PAUSE_MS) continue;
      [place.isBusy, place.askedAtMs] = [true, clock.monotonicMs()];
      runSteps(
        place.link.ask<Marked>('MARK', 0),
        clock,
        () => null,
        (outcome) => {
          place.isBusy = false;
          if (this.#places.get(address) === place) this.#onAnswer(address, outcome);
        },
      );
    }
  }

  keepOnly(addresses: readonly string[]): void {
    for (const [address, { link }] of this.#places) {
      if (addresses.includes(address)) continue;
      this.#places.delete(address);
      link.close();
    }
  }

  close(): void {
    for (const { link } of this.#places.values()) link.close();
  }
}
