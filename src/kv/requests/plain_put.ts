/** A driver's put without condition or expiry. It is frequent, so log entries and lanes have a short form for it. */
import type { RequestOf, Write } from './request.ts';

const ALWAYS = { type: 'always' } as const;

const NEVER = { type: 'never' } as const;

/** The most common write of drivers. It has a short log entry, and does not look up the key that it replaces. */
export function isPlainPut(write: Write): write is RequestOf<'set-if'> {
  return (
    write.type === 'set-if' &&
    write.condition.type === 'always' &&
    write.expiry.type === 'never' &&
    write.answer === 'revision'
  );
}

export function plainPut(bucket: string, key: Uint8Array, value: Uint8Array): RequestOf<'set-if'> {
  return { type: 'set-if', bucket, key, value, condition: ALWAYS, expiry: NEVER, answer: 'revision' };
}
