/** Writes a history as the JSON lines that `history_file.ts` reads. */
import type { Call, Op } from './model.ts';

/** One line a call, by time of invocation. */
export function formatHistory(calls: readonly Call[]): string {
  return [...calls]
    .sort((a, b) => a.call - b.call || a.id - b.id)
    .map((call) => `${formatCall(call)}\n`)
    .join('');
}

function formatCall(call: Call): string {
  const { process, call: called, return: returned } = call.written ?? call;
  const rest = JSON.stringify({ op: withoutDefaults(call.op), result: call.result }).slice(1);
  return `{"process":${JSON.stringify(process)},"call":${called},"return":${returned},${rest}`;
}

/** Omits fields that have their default value. */
function withoutDefaults(op: Op): object {
  if (op.type !== 'scan') return op;
  const entries = Object.entries(op).filter(([name, value]) => name === 'prefix' || value !== null);
  return Object.fromEntries(entries);
}
