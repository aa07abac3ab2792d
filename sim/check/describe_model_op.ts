/** Writes an operation of a user's model in words. */
import { showValue } from './canonical.ts';

/** Writes `{ type: 'add', by: 2 }` as `add by=2`. Takes any value. */
export function describeModelOp(op: unknown): string {
  const fields = typeof op === 'object' && op !== null && !Array.isArray(op) ? Object.entries(op) : [];
  if (fields.length === 0) return word(op);
  const types = fields.filter(([name]) => name === 'type').map(([, type]) => word(type));
  const others = fields
    .filter(([name]) => name !== 'type')
    .map(([name, value]) => `${word(name)}=${word(value)}`);
  return [...types, ...others].join(' ');
}

/** A string loses its quotes unless it could then be taken for another value. */
function word(value: unknown): string {
  const isBare =
    typeof value === 'string' && /^(?!(true|false|null|undefined)$)[a-z_][\w.:/-]{0,59}$/i.test(value);
  return isBare ? value : showValue(value);
}
