/** What the tools ask about a whole JSON text. Nothing here pauses, so a node must not call it. */

import { strictUtf8 } from '../../codec/bytes.ts';
import { Refused } from '../../kv/records/live_keys.ts';
import { finish } from '../../kv/work.ts';
import { operandOf, WHOLE } from './document.ts';
import { scanJson } from './json_scan.ts';
import { type Json, openJson, StepCounter } from './json_tree.ts';
import { RULES } from './rules.ts';
import { isNumberToken, tokenAt } from './spelling.ts';

const REDIS_DEPTH_MAX = 127;

export function isJson(value: Buffer): boolean {
  return (
    /^[\s[{"\dtfn-]/.test(value.toString('latin1', 0, 1)) &&
    finish(scanJson(strictUtf8(value) ?? '', [])) !== null
  );
}

/** Whether it begins like an object or an array. */
export function isContainer(value: Buffer): boolean {
  return /^\s*[[{]/.test(value.toString('latin1', 0, 16));
}

/** What RedisJSON would refuse in this valid text, or null. */
export function faultInRedis(text: string): string | null {
  for (let at = 0, depth = 0; at < text.length;) {
    const token = tokenAt(text, at);
    at += token.length;
    depth += Number(token === '[' || token === '{') - Number(token === ']' || token === '}');
    if (depth > REDIS_DEPTH_MAX) return `more than ${REDIS_DEPTH_MAX} levels`;
    if (isNumberToken(token) && !Number.isFinite(Number(token))) return 'a number beyond a double';
    if (token.includes('\\u') && /\p{Surrogate}/u.test(JSON.parse(token))) return 'half a surrogate pair';
  }
  return null;
}

/** The same for documents that differ only in spelling and in the order of members. One beyond the limits stays as it is. */
export function comparableText(json: string): string {
  try {
    return sorted(finish(openJson(finish(operandOf(json, RULES)).text, WHOLE, new StepCounter())));
  } catch (error) {
    if (error instanceof Refused) return json;
    throw error;
  }
}

function sorted(value: Json): string {
  if (typeof value === 'string') return value;
  if (Array.isArray(value)) return `[${value.map(sorted)}]`;
  return `{${Array.from(value as Map<string, Json>, ([name, item]) => `${JSON.stringify(name)}:${sorted(item)}`).sort()}}`;
}
