/**
 * What `envelopedb promote` asks the nodes of a standby and of its primary. The command is `STANDBY digest request`, and the reply a
 * digest and an answer. Both are MessagePack. Each has its SHA-256, because TCP's checksum is weak.
 */

import type { Retirement } from '../../base/retirement.ts';
import * as field from '../../kv/requests/field_codecs.ts';
import { RETIRE_FIELDS } from '../../kv/retire.ts';
import type { GroupId, Index } from '../../log/entry.ts';

/** The key in the system bucket that holds a promoted cluster's `Promotion`, as JSON. */
export const PROMOTION_KEY = 'promotion';
/** The key in the system bucket that a `probe` writes. */
export const PROBE_KEY = 'standby-probe';
/** A part of the log travels in pieces of this size. */
export const CARRIED_BYTES_MAX = 512 * 1024;
const ANCESTORS_MAX = 16;

export interface GroupIndex {
  readonly group: GroupId;
  readonly index: Index;
}

/** It decides the new cluster's state and its number, so nodes with different plans refuse each other. */
export interface Plan {
  readonly history: string;
  /** The primary's wall time at the last moment. */
  readonly timeMs: number;
  /** See `ManifestState`. */
  readonly mark: number;
  /** In the order of the groups. */
  readonly positions: readonly GroupIndex[];
  /** The nodes' addresses, in the order of their ids. Empty for a standalone server. */
  readonly members: readonly string[];
  /** See `Retirement`. */
  readonly successor: readonly string[];
  readonly ids: readonly string[];
  /** The addresses of the primary, as far as they are known, if it has retired in favour of these nodes. Otherwise null. */
  readonly retired: readonly string[] | null;
  /** When the nodes stopped following, which decides the new revisions. Absent unless all of them have reported it. */
  readonly heldAtMs?: number | undefined;
  /** The addresses at which the nodes have followed the primary. Absent with `heldAtMs`. */
  readonly primary?: readonly string[] | undefined;
}

export interface Promotion {
  readonly plan: Plan;
  /** The revisions of the transactions that were open and undecided at the plan's positions. */
  readonly aborted: readonly GroupIndex[];
  /** The predecessor's own ancestors. */
  readonly earlier?: readonly Ancestor[];
}

/** A cluster whose place was taken by this one, or by another of its ancestors. */
export interface Ancestor extends Pick<Plan, 'history' | 'timeMs' | 'heldAtMs' | 'ids'> {
  /** It had retired, so its successor has all its writes. */
  readonly isPlanned: boolean;
  readonly addresses: readonly string[];
}

/** The nearest comes first. */
export function ancestorsOf(promotion: Promotion | null): Ancestor[] {
  if (promotion === null) return [];
  const { history, timeMs, heldAtMs = timeMs, ids, retired, primary } = promotion.plan;
  const addresses = primary === undefined ? [] : [...new Set([...primary, ...(retired ?? [])])];
  const all = [
    { history, timeMs, heldAtMs, ids, isPlanned: retired !== null, addresses },
    ...(promotion.earlier ?? []),
  ];
  return all.slice(0, ANCESTORS_MAX);
}

/** The entries that a node lacks of one group, and how many of their bytes it has received. */
export interface Lack {
  readonly group: GroupId;
  readonly from: Index;
  readonly to: Index;
  readonly offset: number;
}

/** The bytes at a lack's offset. Its first entries have `totalBytes` together: see `packEntries`. */
export interface Carried extends Lack {
  readonly totalBytes: number;
  readonly bytes: Uint8Array;
}

export interface PrimaryState {
  readonly role: 'primary';
  /** Null unless the node was restored or promoted as a member, or has joined. */
  readonly address: string | null;
  /** Null until a backup or a standby has named it. */
  readonly history: string | null;
  readonly retirement: Retirement | null;
  readonly promotion: Promotion | null;
}

export interface StandbyState {
  readonly role: 'standby';
  /** Drawn when the directory became a standby's. */
  readonly id: string;
  readonly source: string;
  /** Where it listens. */
  readonly listen: string;
  /** Null for a standalone server. */
  readonly address: string | null;
  readonly peers: readonly string[];
  /** Null before the first base. */
  readonly moment:
    | (Pick<Plan, 'history' | 'timeMs' | 'mark'> & { readonly positions: readonly HeldPosition[] })
    | null;
  /** What that moment has under `PROBE_KEY`. */
  readonly probe: string | null;
  /** Null unless all groups are retired at that moment. */
  readonly retirement: Retirement | null;
  /** Null until the node is bound to a plan. */
  readonly committed: Plan | null;
  /** Its wall time when a promotion stopped it. Absent while it follows, and up to peer revision 21. */
  readonly heldAtMs?: number;
  /** The primary's nodes, as far as it knows them. */
  readonly primary?: readonly string[];
  /** One of them has just answered it. */
  readonly hearsPrimary?: boolean;
  /** The primary has refused its login, so it may lack a change of the users. */
  readonly isLockedOut?: boolean;
  readonly trouble: string | null;
}

export interface HeldPosition extends GroupIndex {
  readonly term: number;
  readonly checksum: number | null;
}

interface Exchanges {
  state: [unknown, PrimaryState | StandbyState];

  /** Writes the word, and succeeds only if every shard takes writes. A standby that shows it follows this very cluster, and has all earlier writes. */
  probe: [{ readonly word: string }, null];
  /** Retires all groups. With `isServing`, it sends the proxies to the successor. */
  retire: [Retirement & { readonly replaces: boolean }, null];
  /** Answers 0 for a missing key. */
  revisions: [{ readonly bucket: string; readonly keys: readonly Uint8Array[] }, readonly number[]];

  /** Flushes the copy, so that `hold` has little to do. It fails if the tables could not be linked into place. */
  flush: [unknown, null];
  /** Stops following, also after a restart. */
  hold: [unknown, StandbyState];
  resume: [unknown, null];
  /** Answers null if the node no longer has these entries. */
  log: [Lack, Carried | null];
  /** Builds the files of the promoted node beside the copy. Answers what it lacks for that, or null when they are durable. */
  prepare: [{ readonly plan: Plan; readonly carried: Carried | null }, Lack | null];
  /** Binds the node to the prepared plan for good. It then restarts as a member of the new cluster. */
  commit: [{ readonly plan: Plan }, null];
}

export type PromotionRequest = {
  [Type in keyof Exchanges]: { readonly type: Type } & Exchanges[Type][0];
}[keyof Exchanges];
export type AnswerTo<Request extends PromotionRequest> = Exchanges[Request['type']][1];

/** Encodes an object as the list of these fields. */
function record<Value>(codecs: { [Name in keyof Value]-?: field.Codec<Value[Name]> }): field.Codec<Value> {
  const fields = field.fieldList(codecs);
  return {
    // Optional fields come last.
    encode: (value) =>
      fields
        .map(({ name, encode }) => encode(value[name as keyof Value]))
        .filter((item) => item !== undefined),
    decode(raw) {
      const items = field.decodeList(raw);
      return Object.fromEntries(fields.map(({ name, decode }, at) => [name, decode(items[at])])) as Value;
    },
  };
}

const { number, text } = field;
const LACK = { group: number, from: number, to: number, offset: number };

export const PLAN = record<Plan>({
  history: text,
  timeMs: number,
  mark: number,
  positions: field.list(record<GroupIndex>({ group: number, index: number })),
  members: field.list(text),
  successor: field.list(text),
  ids: field.list(text),
  retired: field.nullable(field.list(text)),
  heldAtMs: field.optional(number),
  primary: field.optional(field.list(text)),
});

export const PROMOTION_REQUEST = field.union<PromotionRequest>(
  {
    state: {},
    probe: { word: text },
    retire: RETIRE_FIELDS,
    revisions: field.ofKeys,
    flush: {},
    hold: {},
    resume: {},
    log: LACK,
    prepare: {
      plan: PLAN,
      carried: field.nullable(record<Carried>({ ...LACK, totalBytes: number, bytes: field.bytes })),
    },
    commit: { plan: PLAN },
  },
  'request',
);

/** Equal plans have the same text. */
export function planText(plan: Plan): string {
  return JSON.stringify(PLAN.encode(plan));
}
