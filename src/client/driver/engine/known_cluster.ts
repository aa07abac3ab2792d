/**
 * What a client knows of the cluster that serves its database, so that it can find and recognize the successor. The engines of a proxy
 * share one, and so move together. See "A successor" in `docs/protocol.md`.
 */
import { type Address, formatAddress, parseAddress } from '../../../base/address.ts';
import type { Lineage } from '../../../wire/envelopedb_pb.ts';

export class KnownCluster {
  /** The addresses that the user or the predecessor has given, or the one at which this cluster was found. */
  readonly seeds: readonly Address[];
  /** Each is called once, with the successor. */
  readonly followers = new Set<(successor: KnownCluster) => void>();
  standbys: readonly Address[] = [];
  /** No member has answered for a while. Only then are the standbys dialled: in a planned switch, a client must wait for its turn. */
  isSilent = false;
  #history = '';
  #ancestors: readonly string[] = [];
  /** False for a client that may have been started at a standby on purpose. */
  #needsPrimary = false;
  #successor: KnownCluster | null = null;

  constructor(seeds: readonly Address[]) {
    this.seeds = seeds;
  }

  /** A node that lags or has just joined knows less, and erases nothing. */
  learn({ history, ancestors, standbys }: Lineage): void {
    if (ancestors.length > 0) this.#ancestors = ancestors;
    if (history === '') return;
    this.#history = history;
    this.#needsPrimary = true;
    this.standbys = standbys.map(parseAddress).flatMap((parsed) => (parsed.ok ? parsed.value : []));
  }

  isSucceededBy({ ancestors }: Lineage): boolean {
    return isAmong(this.#history, ancestors);
  }

  /** Why the client must not use a node, whatever its address; or null. */
  objectionTo(lineage: Lineage | undefined): string | null {
    if (lineage === undefined) return null;
    if (lineage.isStandby && this.#needsPrimary) return 'is a standby';
    return isAmong(lineage.history, this.#ancestors) ? 'belongs to a cluster that has been replaced' : null;
  }

  /** The same addresses give the same object, so an engine that has gone ahead is among the others once they follow. */
  successorAt(seeds: readonly Address[]): KnownCluster {
    if (this.#successor === null || namesOf(this.#successor.seeds) !== namesOf(seeds))
      this.#successor = new KnownCluster(seeds);
    this.#successor.#needsPrimary = true;
    return this.#successor;
  }

  moveTo(successor: KnownCluster): void {
    for (const follower of this.followers) {
      this.followers.delete(follower);
      follower(successor);
    }
  }
}

function isAmong(history: string, ancestors: readonly string[]): boolean {
  return history !== '' && ancestors.some((one) => one.startsWith(history));
}

function namesOf(addresses: readonly Address[]): string {
  return addresses.map(formatAddress).join();
}
