/** Makes the requests that earlier releases logged. */
import { decodeRequest, encodeRequest } from '../../src/kv/operations/request_codec.ts';
import type { Request } from '../../src/kv/requests/request.ts';
import '../../src/migrate/index.ts';

/** The peer revision from which a tag has its `-v2`. */
const SINCE: readonly [RegExp, number][] = [
  [/^(append|set-range)-v2$/, 20],
  [/^json-.*-v2$/, 17],
  [/^bit-.*-v2$/, 16],
  [/^(list|set|zset|stream)-.*-v2$/, 12],
];

/** The request as a cluster of that peer revision had it. */
export function asOf(revision: number, request: Request): Request {
  const [tag, ...fields] = encodeRequest(request) as [string, ...unknown[]];
  const isLater = SINCE.some(([pattern, since]) => revision < since && pattern.test(tag));
  return isLater ? decodeRequest([tag.slice(0, -'-v2'.length), ...fields]) : request;
}
