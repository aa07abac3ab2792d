/** Makes the requests that earlier releases logged. */
import { PEER_REVISION } from '../../../src/base/peer_revision.ts';
import { withoutAnswers } from '../../../src/kinds/json/command_parts.ts';
import { decodeRequest, encodeRequest } from '../../../src/kv/operations/request_codec.ts';
import type { Request } from '../../../src/kv/requests/request.ts';
import '../../../src/migrate/index.ts';

/** The peer revision from which a tag has its `-v2`. */
const SINCE: readonly [RegExp, number][] = [
  [/^(append|set-range)-v2$/, 20],
  [/^json-.*-v2$/, 17],
  [/^bit-.*-v2$/, 16],
  [/^(list|set|zset|stream)-.*-v2$/, 12],
];

/** The request as a cluster of that peer revision had it. */
export function asOf(revision: number, today: Request): Request {
  const request = revision < 21 ? beforeRevision21(today) : today;
  const [tag, ...fields] = encodeRequest(request) as [string, ...unknown[]];
  const isLater = SINCE.some(([pattern, since]) => revision < since && pattern.test(tag));
  return isLater ? decodeRequest([tag.slice(0, -'-v2'.length), ...fields]) : request;
}

function beforeRevision21(request: Request): Request {
  if (request.type === 'restore-packed') return { ...request, revision: undefined };
  if (request.type === 'search-define' && request.action === 'create') {
    const { migrates: _, text, ...rest } = request;
    return { ...rest, text: JSON.stringify({ ...JSON.parse(text), rules: 1 }) };
  }
  if (request.type === 'vindex-create') return { ...request, type: 'index-create' };
  if (request.type === 'vindex-drop') return { ...request, type: 'index-drop' };
  if ('answers' in request && request.answers === 'exact') return withoutAnswers(request);
  const { isLoaded: _isLoaded, isLong: _isLong, ...rest } = request as Request & Record<string, unknown>;
  return rest as Request;
}

/** Before it, drops and ticks had no entries of their own type. */
const ERASING = 6;
const OTHER_ENTRY = 7;
const ERASING_ENTRY = 5;

export function entryOf(revision: number, payload: Uint8Array): Uint8Array {
  return revision < ERASING && payload[0] === ERASING_ENTRY ? payload.with(0, OTHER_ENTRY) : payload;
}

/** The old commands of JSON and of streams had other answers, and old indexes of JSON keep their rules for arrays. */
export function inFormOf(revision: number, request: Request): Request {
  if (revision === PEER_REVISION) return request;
  const differs =
    request.type === 'search-define'
      ? request.text.includes('"on":"JSON"')
      : /^(json|stream)-/.test(request.type);
  return differs ? request : asOf(revision, request);
}
