/** What the two regions that the conformance proxy plays say of themselves. */
import { create } from '@bufbuild/protobuf';
import { movedMessage } from '../../../src/base/retirement.ts';
import { type Lineage, LineageSchema } from '../../../src/wire/envelopedb_pb.ts';

interface Region {
  readonly addresses: readonly string[];
  role: 'cluster' | 'standby' | 'retired' | 'down';
  history: string;
  ancestors: string[];
}

export class Regions {
  /** Those of the other region, since the last action. */
  greetings = 0;
  readonly #regions: Region[];
  #primary = 0;
  #listsStandbys = true;

  constructor(addresses: readonly (readonly string[])[]) {
    this.#regions = [
      { addresses: addresses[0], role: 'cluster', history: 'a', ancestors: [] },
      { addresses: addresses[1], role: 'standby', history: '', ancestors: [] },
    ];
  }

  /** Returns false for an unknown action. */
  act(action: string): boolean {
    const [primary, other] = [this.#regions[this.#primary], this.#regions[1 - this.#primary]];
    this.greetings = 0;
    if (action === 'switch' || action === 'promote') {
      if (action === 'switch') primary.role = 'retired';
      const history = String.fromCodePoint((primary.history.codePointAt(0) ?? 0) + 1);
      Object.assign(other, { role: 'cluster', history, ancestors: [primary.history] });
      this.#primary = 1 - this.#primary;
    } else if (action === 'lose') primary.role = 'down';
    else if (action === 'return') other.role = 'cluster';
    else if (action === 'standby') other.role = 'standby';
    else if (action === 'stranger') Object.assign(other, { role: 'cluster', history: 'Y', ancestors: ['X'] });
    else if (action === 'unlist') this.#listsStandbys = false;
    else return false;
    return true;
  }

  serves(at: number): boolean {
    return at === this.#primary;
  }

  isDown(at: number): boolean {
    return this.#regions[at].role === 'down';
  }

  onGreeting(at: number): void {
    if (!this.serves(at)) this.greetings++;
  }

  /** The error with which a retired region ends each connection, or null. */
  farewellOf(at: number): string | null {
    const successor = this.#regions[1 - at].addresses;
    return this.#regions[at].role === 'retired'
      ? movedMessage({ successor, ids: [], isServing: true })
      : null;
  }

  lineageOf(at: number): Lineage {
    const { role, history, ancestors } = this.#regions[at];
    const standbys = this.#listsStandbys ? [...this.#regions[1 - at].addresses] : [];
    return create(LineageSchema, role === 'standby' ? { isStandby: true } : { history, ancestors, standbys });
  }
}
