/** Describes a client's request and its reply. */
import type { Operation, OperationKind } from '../check/history.ts';

const VALUE_LENGTH_MAX = 60;
/** The simulated clients fill their values up behind a unique word, in plain text or in JSON. */
const PADDING = /(?<=^c\d+\.\d+)[ ."x]+$|,"pad":"\.*"(?=\}$)/;
const BLIND: ReadonlySet<OperationKind> = new Set(['set', 'delete', 'append', 'mset', 'drop']);

export function describeOperation({ kind, key, argument, parts }: Operation): string {
  if (kind === 'drop') return `drop bucket ${key.slice(0, key.indexOf('/'))}`;
  if (parts !== undefined) return `${kind} ${parts.map((part) => part.key).join(' ')}`;
  return argument === null ? `${kind} ${key}` : `${kind} ${key} ${shorten(argument)}`;
}

/** Null if there was no reply, or only an acknowledgement. */
export function describeAnswer({ kind, result, returnedAt }: Operation): string | null {
  if (returnedAt === null || BLIND.has(kind)) return null;
  return result === null ? 'none' : shorten(result);
}

export function isWriting({ kind }: Operation): boolean {
  return kind !== 'get' && kind !== 'exists' && kind !== 'mget' && kind !== 'scan';
}

/** A value in a sentence. JSON keeps its own quotes. */
export function describeValue(value: string | null): string {
  if (value === null) return 'nothing';
  return value.startsWith('{') ? shorten(value) : `"${shorten(value)}"`;
}

function shorten(padded: string): string {
  const text = padded.replace(PADDING, '');
  return text.length > VALUE_LENGTH_MAX ? `${text.slice(0, VALUE_LENGTH_MAX)}...` : text;
}
