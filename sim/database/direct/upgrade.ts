/**
 * A run may begin at an earlier peer revision. Its entries then have the forms that a release of that revision logged, until a step
 * ends the upgrade, and ticks migrate the store between the later requests.
 *
 * The model knows only today's meanings. So requests that meant something else are left out while they would.
 */
import { PEER_REVISION } from '../../../src/base/peer_revision.ts';
import { isStringOfJson } from '../model/commands/search_scan.ts';
import { type Action, commandsIn } from '../model/request.ts';
import type { State } from './state.ts';
import type { Subject } from './subject.ts';

/** The last revision before each change of a form. */
export const OLD_REVISIONS = [21, 21, 20, 19, 15, 11, 5];
/** Before it, search indexes had other rules for filters and languages. */
const SECOND_RULES = 21;

/** Retention, rules, and the buckets that depend on their neighbours or on the direction of reading. */
const OF_SERIES = /^TS\.(CREATERULE|.* (RETENTION|EMPTY|\S*(twa|last)\S*)( |$)|M?REVRANGE .*first)/s;
const OF_DOCUMENTS = /^FT\.(SEARCH|AGGREGATE|HYBRID|INFO|TAGVALS)$/;

export function isLeftOut(action: Action, { peerRevision, host }: Subject, { records }: State): boolean {
  const isOld = peerRevision < PEER_REVISION;
  // The indexes lose their strings one after the other.
  const hasSomeStrings =
    host.machine.state.catalogue.uncheckedIndexes && records.values().some(isStringOfJson);
  if (!isOld && !hasSomeStrings) return false;
  return commandsIn(action).some((words) => {
    if (OF_DOCUMENTS.test(words[0])) return hasSomeStrings || peerRevision < SECOND_RULES;
    return words[0] === 'FT.DROPINDEX'
      ? words.length > 2 && peerRevision < SECOND_RULES
      : isOld && OF_SERIES.test(words.join(' '));
  });
}
