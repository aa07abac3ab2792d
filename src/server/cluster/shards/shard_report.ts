/**
 * What a shard's leader tells all nodes, and the pulse that carries it: `[33, zone, reports, process, …]`. Each node
 * of a sharded cluster sends a pulse to every peer several times per election timeout, with the reports that have changed.
 */

import { SLOTS, type SlotRange } from '../../../codec/slots.ts';
import * as field from '../../../kv/requests/field_codecs.ts';
import type { Index, Term } from '../../../log/entry.ts';
import type { NodeId } from '../../../raft/message.ts';
import { messageTypes, type NodeMessage } from '../../peers/node_messages.ts';

export const ShardMessage = messageTypes({ Pulse: 33 });

export interface ShardReport extends SlotRange {
  readonly term: Term;
  /** The sender. It has `retired` once it no longer leads. */
  readonly leader: NodeId;
  readonly state: 'awake' | 'asleep' | 'retired';
  /** The end of the leader's log. While it is awake, a new index alone causes no new report. */
  readonly lastIndex: Index;
  readonly voters: readonly NodeId[];
  readonly learners: readonly NodeId[];
  /** The members of a change in progress that are neither, and whether there is such a change. */
  readonly leaving: readonly NodeId[];
  readonly isChanging: boolean;
  /** Keys of other shards remain from a split. */
  readonly isSweeping: boolean;
  /** The estimated table bytes of the shard's own keys, and the slot that halves them. */
  readonly bytes: number;
  readonly middle: number;
}

export interface Pulse {
  readonly zone: string;
  readonly reports: readonly ShardReport[];
  /** A random number for each start of the sender. A new one voids its earlier reports. */
  readonly process: number;
  /** The sender knows that the cluster has stored users. */
  readonly hasUsers: boolean;
  /** The sender has restarted, and still applies its logs. As a leader it would make clients wait. */
  readonly isCatchingUp?: boolean;
}

const nodes = field.list(field.number);
const FIELDS = field.fieldList({
  first: field.number,
  end: field.number,
  term: field.number,
  leader: field.number,
  state: field.oneOf('awake', 'asleep', 'retired'),
  lastIndex: field.number,
  voters: nodes,
  learners: nodes,
  leaving: nodes,
  isChanging: field.flag,
  isSweeping: field.flag,
  bytes: field.number,
  middle: field.number,
} satisfies field.FieldCodecs<ShardReport>);

export function encodePulse({ zone, reports, process, hasUsers, isCatchingUp }: Pulse): unknown[] {
  return [
    ShardMessage.Pulse,
    zone,
    reports.map((report) => field.encodeFields({ ...report, type: '' }, FIELDS)),
    process,
    hasUsers,
    isCatchingUp === true,
  ];
}

/** @throws EnvelopeError `FORMAT` */
export function decodePulse([, zone, encoded, process, hasUsers, isCatchingUp]: NodeMessage): Pulse {
  const reports = field
    .decodeList(encoded)
    .map((raw) => field.decodeFields('', FIELDS, field.decodeList(raw)) as ShardReport);
  if (reports.some(({ first, end }) => first < 0 || end <= first || end > SLOTS))
    throw field.malformed('a shard has no slots');
  return {
    zone: field.decodeText(zone),
    reports,
    process: field.decodeNumber(process),
    hasUsers: hasUsers === true,
    isCatchingUp: isCatchingUp === true,
  };
}

export function isEmptyPulse([, , reports]: readonly unknown[]): boolean {
  return Array.isArray(reports) && reports.length === 0;
}

export function membersIn({ voters, learners, leaving }: ShardReport): NodeId[] {
  return [...voters, ...learners, ...leaving];
}
