/** The types of replies that the model's values do not show, but by which libraries decode them. From Redis' manual. */

import { ErrorReply, type Reply } from '../../model/reply.ts';
import { isWords, type Request } from '../../model/request.ts';

/** A command, and how its reply begins in RESP2 and in RESP3 unless it is an error or null. */
const TYPES: readonly (readonly [command: RegExp, resp2: string, resp3: string])[] = [
  [/^(HGETALL|XREAD|XREADGROUP|XINFO STREAM|VINFO|LCS .* IDX) /s, '*', '%'],
  [/^(SMEMBERS|SINTER|SUNION|SDIFF) /, '*', '~'],
  [/^(ZSCORE|ZINCRBY) /, '$', ','],
  [/^(MSET|HMSET|P?SETEX|RENAME|LSET|LTRIM|TYPE|PFMERGE|XSETID|RESTORE|JSON\.(M?SET|MERGE)) /, '+', '+'],
  [/^(GET|GETDEL|GETEX|GETSET|GETRANGE|HGET|LINDEX|LMOVE|XADD|DUMP|H?INCRBYFLOAT) /, '$', '$'],
  [
    /^(MGET|HMGET|HKEYS|HVALS|LRANGE|ZRANGE\w*(?<!STORE)|XRANGE|KEYS|SMISMEMBER|ZMSCORE|B?[LZ]MPOP|B[LR]POP) /,
    '*',
    '*',
  ],
  [/^(VADD|VREM|VISMEMBER|VSETATTR) /, ':', '#'],
];

/** Null if it is not known. In RESP2, a null has the type of the other replies. */
export function replyTypeOf({ action }: Request, reply: Reply, protocol: number): string | null {
  if (reply === null && protocol === 3) return '_';
  if (reply instanceof ErrorReply || !isWords(action)) return null;
  const command = `${action.slice(0, 4).join(' ')} `;
  const type = TYPES.find(([pattern]) => pattern.test(command))?.[protocol === 2 ? 1 : 2] ?? null;
  return reply === null && type === '+' ? '$' : type;
}
