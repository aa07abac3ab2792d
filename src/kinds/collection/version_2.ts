/**
 * Second versions of requests. What a log entry writes must never change, and that includes the answers that sessions store. So a
 * command whose behaviour was corrected has a second request type with the same fields, which a node uses once all members know it.
 */

import { assert } from '../../base/assert.ts';
import { interned } from '../../base/interned.ts';
import { mayUse, PeerRevision } from '../../base/peer_revision.ts';
import type { Operation } from '../../kv/operations/operation.ts';
import type { Request } from '../../kv/requests/request.ts';
import type { CommandContext } from '../../protocol/command.ts';
import type { Definition } from '../../protocol/definition.ts';
import { AnswerSpace } from './answer_list.ts';

const SUFFIX = '-v2';

export type Version = 1 | 2;
type Version2<Type extends string> = `${Type}${typeof SUFFIX}`;

/** The entry, and the second version of its operation. Both run the same function, which asks `isVersion2`. */
export function inTwoVersions(
  first: Definition,
  peerRevision: Operation['peerRevision'] = PeerRevision.SecondVersions,
): Definition[] {
  const { operation } = first;
  assert(operation !== null, 'only an operation has versions');
  const type = interned(operation.type + SUFFIX) as Request['type'];
  return [first, { operation: { ...operation, type, tag: type, peerRevision }, commands: [] }];
}

export function isVersion2({ type }: { readonly type: string }): boolean {
  return type.endsWith(SUFFIX);
}

export function versionOf(request: { readonly type: string }): Version {
  return isVersion2(request) ? 2 : 1;
}

/** The second version of a command that may return fewer items returns what fits. */
export function spaceFor(request: { readonly type: string; readonly share?: number }): AnswerSpace | null {
  return isVersion2(request) ? new AnswerSpace(request.share) : null;
}

export function knowsVersion2(context: CommandContext): boolean {
  return mayUse(context, PeerRevision.SecondVersions);
}

const NAMES = new Map<string, string>();

/** The latest version of the request type that all members know. */
export function latest<Type extends string>(type: Type, context: CommandContext): Type | Version2<Type> {
  return knowsVersion2(context) ? version2Of(type) : type;
}

export function version2Of<Type extends string>(type: Type): Version2<Type> {
  // Joining the name for each command would make every lookup of its operation hash it again.
  let name = NAMES.get(type);
  if (name === undefined) {
    name = interned(type + SUFFIX);
    NAMES.set(type, name);
  }
  return name as Version2<Type>;
}
