/**
 * The message in which a node reports its version and its part in an upgrade (`upgrade.ts`). It is the first frame on each new
 * main link, and is repeated at each change: `[34, [], common, version, mark, hold]`. The empty list is reserved.
 */
import { decodeNumber } from '../../kv/requests/field_codecs.ts';
import { decodeVersion, UNKNOWN } from './member_versions.ts';
import { messageTypes, type NodeMessage } from './node_messages.ts';
import type { UpgradeState } from './upgrade.ts';

export const { Revisions: UPGRADE_REPORT } = messageTypes({ Revisions: 34 });

export interface UpgradeReport extends UpgradeState {
  readonly version: string;
}

export function encodeUpgradeReport({ common, mark, hold }: UpgradeState, version = UNKNOWN): NodeMessage {
  return [UPGRADE_REPORT, [], common, version, mark, hold];
}

/** @throws EnvelopeError `FORMAT` */
export function decodeUpgradeReport([, , common, version, mark, hold]: NodeMessage): UpgradeReport {
  return {
    version: decodeVersion(version),
    common: decodeNumber(common),
    mark: decodeNumber(mark),
    hold: decodeNumber(hold),
  };
}
