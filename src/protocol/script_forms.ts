/**
 * The RESP3 replies of scripts and collections that `Result` has no type for. Each travels as a map of one pair: the name
 * of the form, and the result as RESP2 shows it.
 */
import { fromUtf8 } from '../codec/bytes.ts';
import type { Result } from '../kv/requests/result.ts';
import { LazyList, type Reply } from './reply.ts';

/**
 * - `map`: names and values, alternating;
 * - `pairs`: the same, but RESP3 shows an array of pairs;
 * - `pair-map`: an array of pairs, which RESP3 shows as a map.
 */
export type ListForm = 'map' | 'set' | 'pairs' | 'pair-map';

export const BY_PROTOCOL = 'by-protocol';

type Form = readonly [ListForm | 'big-number'] | readonly ['verbatim', format: string];

export function inForm(form: Form, inResp2: Result): Result {
  return { type: 'map', items: [{ type: 'names', names: form }, inResp2] };
}

/** For the few commands whose RESP3 reply is no other form of their RESP2 reply. */
export function byProtocol(inResp2: Result, inResp3: Result): Result {
  return { type: 'map', items: [{ type: 'names', names: [BY_PROTOCOL] }, inResp2, { type: 'ok' }, inResp3] };
}

/** Restores the RESP3 reply from the name of its form and its RESP2 reply. */
export function replyInForm([name, format]: readonly string[], inResp2: Reply): Reply {
  if (inResp2 instanceof LazyList && (name === 'map' || name === 'set'))
    return new LazyList(name, inResp2.length, inResp2.each);
  if (inResp2.type === 'array')
    return {
      type: name === 'map' || name === 'pairs' || name === 'pair-map' ? name : 'set',
      items: inResp2.items,
    };
  if (inResp2.type !== 'bulk' || inResp2.value === null) return inResp2;
  const { value } = inResp2;
  return name === 'verbatim'
    ? { type: 'verbatim', text: value, format }
    : { type: 'big-number', text: fromUtf8(value) };
}
