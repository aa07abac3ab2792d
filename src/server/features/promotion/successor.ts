/** A promoted cluster's part in `wire/backup/succession.ts`: it keeps telling the addresses of its ancestors, and answers their questions. */

import { isSameStored } from '../../../base/address.ts';
import { type Ancestor, ancestorsOf } from '../../../wire/backup/promotion.ts';
import { digestOfId, SUCCESSION_WORDS_MAX, SuccessionAnswer } from '../../../wire/backup/succession.ts';
import type { Shards } from '../../cluster/shards.ts';
import { readPromotion } from '../../cluster/system_keys.ts';
import { secretsOf } from '../../options/node_options.ts';
import { RepeatedQuestion } from './repeated_question.ts';

/** `lost`: a node that returns there waits only so long for the news. `other`: no ancestor is there now. */
const PAUSE_MS = { lost: 500, retired: 3000, other: 60_000 };
/** In a planned switch the tool sends the clients on, once all nodes serve. The cluster leaves it this much time. */
const TOOL_MS = 5000;

export class Successor {
  readonly #shards: Shards;
  #ancestors: readonly Ancestor[] = [];
  readonly #questions: RepeatedQuestion[] = [];
  readonly #startedAtMs: number;
  #isStopped = false;

  constructor(shards: Shards) {
    this.#shards = shards;
    this.#startedAtMs = shards.options.clock.monotonicMs();
    this.review();
  }

  /** A node that has joined learns of the promotion with its first data. */
  review(): void {
    if (this.#ancestors.length > 0 || this.#isStopped) return;
    const { options, peers } = this.#shards;
    this.#ancestors = ancestorsOf(readPromotion(this.#shards));
    const network = options.primaryNetwork ?? options.network;
    for (const address of new Set(this.#ancestors.flatMap(({ addresses }) => addresses))) {
      if (isSameStored(address, peers.address)) continue;
      const there = this.#ancestors.filter(({ addresses }) => addresses.includes(address));
      const words = (): string[] | null => {
        const ids = there.flatMap((ancestor) => (this.#mayKnow(ancestor) ? ancestor.ids : []));
        return ids.length === 0 ? null : ['TELL', ...ids.slice(0, SUCCESSION_WORDS_MAX)];
      };
      const pauseMs = there.every(({ isPlanned }) => isPlanned) ? PAUSE_MS.retired : PAUSE_MS.lost;
      const onAnswer = (answer: string | null): number =>
        answer === SuccessionAnswer.Unknown ? PAUSE_MS.other : pauseMs;
      this.#questions.push(new RepeatedQuestion({ ...options, network }, { address, words, onAnswer }));
    }
  }

  answer(digests: readonly string[]): string {
    const secrets = secretsOf(this.#shards.options);
    const found = this.#ancestors.find(({ ids }) =>
      ids.some((id) => digests.includes(digestOfId(secrets, id))),
    );
    return found !== undefined && this.#mayKnow(found) ? found.ids.join(' ') : SuccessionAnswer.Unknown;
  }

  stop(): void {
    this.#isStopped = true;
    for (const question of this.#questions) question.stop();
  }

  #mayKnow({ isPlanned }: Ancestor): boolean {
    const { options, first } = this.#shards;
    const isLate = options.clock.monotonicMs() >= this.#startedAtMs + TOOL_MS;
    return !isPlanned || (isLate && first.replica.leader !== null);
  }
}
