/** The field by which a write of samples or of the retention says that all members know `PeerRevision.PresentRetention`. */

import { mayUse, PeerRevision } from '../../base/peer_revision.ts';
import * as field from '../../kv/requests/field_codecs.ts';
import type { CommandContext } from '../../protocol/command.ts';
import type { TimedWrite } from './series/series.ts';

export const TIMED = { knowsPresent: field.optional(field.flag) };

export function timedRevision({ knowsPresent }: TimedWrite): number {
  return knowsPresent === undefined ? 0 : PeerRevision.PresentRetention;
}

export function knowsPresentIn(context: CommandContext): true | undefined {
  return mayUse(context, PeerRevision.PresentRetention) || undefined;
}
