/**
 * The questions of discovery, and their answers. A node without an id cannot send a hello, so it sends an **inquiry** in its
 * place, after the same authentication. A connection carries one inquiry and one answer.
 */
import { STANDBY_STATES, type StandbyHealth } from '../../base/standby_nodes.ts';
import * as field from '../../kv/requests/field_codecs.ts';
import type { NodeId } from '../../raft/message.ts';
import { CHARTER, type Charter } from '../options/charter.ts';
import { MEMBER_KEYS, type MemberKeys } from './key_exchange.ts';

export type Inquiry =
  /** Asks whether the node is empty or a member. */
  | { readonly type: 'state'; readonly address: string; readonly identity: number }
  /** Asks a member to add the sender. It may be repeated. */
  | {
      readonly type: 'join';
      readonly cluster: number;
      readonly address: string;
      readonly identity: number;
      /** The member to remove first, from an `occupied` answer, or 0. So a late inquiry cannot remove a later member. */
      readonly replaces: NodeId;
      readonly isDraining: boolean;
    }
  /** Asks a member whether the sender's removal has committed. */
  | { readonly type: 'removal'; readonly cluster: number; readonly address: string; readonly node: NodeId }
  /** Asks a member to record the public key of the sender, which has its id already. */
  | {
      readonly type: 'introduce';
      readonly cluster: number;
      readonly node: NodeId;
      readonly identity: number;
      readonly key: string;
    };

export interface EmptyAnswer {
  readonly type: 'empty';
  readonly identity: number;
  readonly founders: readonly string[];
  readonly hasBackup: boolean;
}

export interface MemberAnswer {
  readonly type: 'member';
  readonly cluster: number;
  /** Null if the cluster was founded without discovery. */
  readonly charter: Charter | null;
  readonly addresses: readonly string[];
  /** `founding`: as far as this node knows, no election has taken place yet. */
  readonly state: 'founding' | 'no-leader' | 'serving';
}

export type InquiryAnswer =
  | EmptyAnswer
  | MemberAnswer
  | { readonly type: 'admitted'; readonly node: NodeId }
  /** A member with another data directory has the sender's address. */
  | { readonly type: 'occupied'; readonly node: NodeId; readonly isDraining: boolean }
  /** The removal has committed, and the cluster would take a new member at that address. */
  | { readonly type: 'removed'; readonly isByShrink: boolean }
  /** The sender's key is recorded, and these are the members'. */
  | { readonly type: 'keys'; readonly keys: MemberKeys; readonly isGuarded: boolean }
  /** Also stands for an answer that did not come. A standby answers every inquiry so, and adds its health. */
  | { readonly type: 'wait'; readonly why: string; readonly standby?: StandbyHealth | undefined };

const { text, number, flag } = field;
const texts = field.list(text);
const HEALTH: field.Codec<StandbyHealth> = {
  encode: ({ state, lagMs }) => [state, lagMs],
  decode(raw) {
    const [state, lagMs] = field.decodeList(raw);
    return { state: field.oneOf(...STANDBY_STATES).decode(state), lagMs: field.numberOrNull.decode(lagMs) };
  },
};

export const INQUIRY = field.union<Inquiry>(
  {
    state: { address: text, identity: number },
    join: { cluster: number, address: text, identity: number, replaces: number, isDraining: flag },
    removal: { cluster: number, address: text, node: number },
    introduce: { cluster: number, node: number, identity: number, key: text },
  },
  'inquiry',
);

export const INQUIRY_ANSWER = field.union<InquiryAnswer>(
  {
    empty: { identity: number, founders: texts, hasBackup: flag },
    member: {
      cluster: number,
      charter: field.nullable(CHARTER),
      addresses: texts,
      state: field.oneOf('founding', 'no-leader', 'serving'),
    },
    admitted: { node: number },
    occupied: { node: number, isDraining: flag },
    removed: { isByShrink: flag },
    keys: { keys: MEMBER_KEYS, isGuarded: flag },
    wait: { why: text, standby: field.optional(HEALTH) },
  },
  'answer to an inquiry',
);
