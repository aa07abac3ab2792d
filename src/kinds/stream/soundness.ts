/** Checks that the parts of a stream agree, after a repair may have brought older records back. Its trees must be sound. */

import { AssertionError } from '../../base/errors.ts';
import { compareBytes, equalBytes } from '../../codec/bytes.ts';
import { Group } from './group.ts';
import { Producers } from './producers.ts';
import type { Stream } from './stream.ts';
import { ZERO_ID } from './stream_id.ts';

/** Do not save the stream afterwards. */
export function isSoundStream(stream: Stream): boolean {
  const { entries, groups } = stream;
  if (entries.size > 0 && compareBytes(entries.at(entries.size - 1).key(), stream.lastId) > 0) return false;
  const unused = stream.takeNumber();
  let members = new Producers(stream, 0).countMembers();
  if (members === null) return false;
  try {
    for (const group of Group.all(stream)) {
      if (!listsAgree(group, unused)) return false;
      members += 1 + 2 * (group.countConsumers() + group.countPending(null));
    }
  } catch (error) {
    // A group asserts that what one of its lists refers to is in the other.
    if (error instanceof AssertionError) return false;
    throw error;
  }
  return members === groups.size;
}

function listsAgree(group: Group, unusedNumber: number): boolean {
  let owned = group.countReleased();
  for (const consumer of group.consumers()) {
    if (consumer.number >= unusedNumber) return false;
    for (const pending of group.pendingFrom(ZERO_ID, consumer)) {
      if (pending.owner !== consumer.number || !equalBytes(group.ownerName(pending), consumer.name))
        return false;
      owned++;
    }
  }
  return owned === group.countPending(null);
}
