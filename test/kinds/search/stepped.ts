/** Runs a search step by step on the store of a simulated node, and reports what its steps took. */
import { assert } from '../../../src/base/assert.ts';
import { PEER_REVISION } from '../../../src/base/peer_revision.ts';
import { fromUtf8, utf8 } from '../../../src/codec/bytes.ts';
import { DATA_COMMANDS } from '../../../src/kinds/index.ts';
import { type Value, valueOfResult } from '../../../src/kinds/search/values.ts';
import { isCollectionScan } from '../../../src/kv/operations/operation.ts';
import { scanCollection } from '../../../src/kv/reads/stepped_reads.ts';
import { SteppedReading } from '../../../src/kv/records/reading.ts';
import { DEFAULT_BUCKET } from '../../../src/kv/requests/request.ts';
import { DEFAULT_LIMITS } from '../../../src/protocol/command.ts';
import { makeCommand } from '../../../src/protocol/command_table.ts';
import type { ShardRig } from '../../shards/rig.ts';

export interface Stepped {
  /** The store's answer with strings for its bytes, or the message of an error. */
  readonly answer: unknown;
  readonly bytesMax: number;
  /** The part that counts towards a refusal. */
  readonly refusableBytesMax: number;
  /** Of the longest step: its estimated work, and the processor time that it took. */
  readonly stepWorkMs: number;
  readonly stepMs: number;
  readonly billedWork: number;
}

/** @param records The length of a step. With 0 the search pauses wherever it can. */
export function stepped(
  rig: ShardRig,
  command: readonly (string | Uint8Array)[],
  { records = 2048, visible }: { readonly records?: number; readonly visible?: string } = {},
): Stepped {
  const [verb, ...words] = command.map((word) => (typeof word === 'string' ? utf8(word) : word));
  const context = { ...DEFAULT_LIMITS, commands: DATA_COMMANDS, commonRevision: () => PEER_REVISION };
  const made = makeCommand(verb, words, { ...context, bucket: DEFAULT_BUCKET, used: [] });
  assert(made.verb === 'ask' && isCollectionScan(made.request), 'the command is a search', { made });
  const reading = rig.shardsOf(1).first.stateMachine.reading();
  const request = visible === undefined ? made.request : { ...made.request, visible: [utf8(visible)] };
  const refusable = { bytes: 0, bytesMax: 0 };
  const hold = reading.memory.hold.bind(reading.memory);
  reading.memory.hold = (bytes) => {
    refusable.bytes += bytes;
    refusable.bytesMax = Math.max(refusable.bytesMax, refusable.bytes);
    hold(bytes);
  };
  const read = new SteppedReading(reading, scanCollection(reading, request));
  let [bytesMax, stepWorkMs, stepMs] = [0, 0, 0];
  for (;;) {
    const before = records === 0 ? null : process.cpuUsage();
    const result = read.step(records);
    if (before !== null) stepMs = Math.max(stepMs, process.cpuUsage(before).user / 1000);
    stepWorkMs = Math.max(stepWorkMs, -reading.allowance / 1e6);
    bytesMax = Math.max(bytesMax, reading.memory.bytes);
    if (result === null) continue;
    const answer = result.type === 'error' ? result.message : plain(valueOfResult(result));
    return {
      answer,
      bytesMax,
      refusableBytesMax: refusable.bytesMax,
      stepWorkMs,
      stepMs,
      billedWork: reading.billedWork,
    };
  }
}

function plain(value: Value): unknown {
  return value instanceof Uint8Array ? fromUtf8(value) : Array.isArray(value) ? value.map(plain) : value;
}

export function times<T>(count: number, item: (at: number) => T): T[] {
  return Array.from({ length: count }, (_none, at) => item(at));
}
