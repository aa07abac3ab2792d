/**
 * What removing an entry does about the groups that still refer to it. A group refers to an entry that is pending in it, or that
 * it has not read yet.
 */

import { compareBytes } from '../../codec/bytes.ts';
import * as field from '../../kv/requests/field_codecs.ts';
import type { Work } from '../../kv/work.ts';
import { isWord } from '../../protocol/arguments.ts';
import { checkRemoved } from '../collection/tree.ts';
import { Group } from './group.ts';
import type { Stream } from './stream.ts';
import type { Id } from './stream_id.ts';

/** `keep` leaves the id pending, `delete` removes it from all groups, and `acked` spares an entry that has a reference. */
const OPTIONS = { keep: 'KEEPREF', delete: 'DELREF', acked: 'ACKED' } as const;
export type Policy = keyof typeof OPTIONS;
const POLICIES = Object.keys(OPTIONS) as Policy[];

export const policyField = field.oneOf(...POLICIES);
export const POLICY_USAGE = '[KEEPREF|DELREF|ACKED]';

export function policyOf(word: Uint8Array): Policy | undefined {
  return POLICIES.find((policy) => isWord(word, OPTIONS[policy]));
}

/** The groups of a stream, opened for one command that removes entries. The caller saves the stream. */
export class References {
  readonly #groups: readonly Group[];
  readonly #policy: Policy;
  /** The lowest position of a group. Null if there is no group. */
  readonly #readThrough: Id | null;
  /** The members that the command removes. A pending entry counts as two. */
  #removed = 0;

  private constructor(groups: readonly Group[], policy: Policy) {
    this.#groups = groups;
    this.#policy = policy;
    this.#readThrough = groups.reduce<Id | null>(
      (least, { position: { lastId } }) =>
        least !== null && compareBytes(least, lastId) < 0 ? least : lastId,
      null,
    );
  }

  static *open(stream: Stream, policy: Policy): Work<References> {
    const groups: Group[] = [];
    for (const group of policy === 'keep' ? [] : Group.all(stream)) {
      groups.push(group);
      yield 1 + group.takeCost();
    }
    return new References(groups, policy);
  }

  /** Whether the policy spares the entry, and all later ones, because a group has yet to read them. */
  sparesFrom(id: Id): boolean {
    return this.#policy === 'acked' && this.#readThrough !== null && compareBytes(id, this.#readThrough) > 0;
  }

  /** Applies the policy to the id. Returns whether its entry may be removed. @throws Refused if the command removes too much. */
  *release(id: Id): Work<boolean> {
    if (this.sparesFrom(id)) return false;
    for (const group of this.#groups) {
      const pending = group.findPending(id);
      if (pending !== null && this.#policy === 'acked') return false;
      if (pending !== null) {
        group.removePending(pending);
        this.#removed += 2;
      }
      yield group.takeCost();
    }
    checkRemoved(++this.#removed);
    return true;
  }
}
