import { expect, vi } from 'vitest';
import { asOf } from '../../sim/database/direct/old_requests.ts';
import { PEER_REVISION } from '../../src/base/peer_revision.ts';
import { utf8 } from '../../src/codec/bytes.ts';
import { isPoint } from '../../src/kv/operations/operation.ts';
import { StateMachine } from '../../src/kv/state_machine.ts';
import { makeCommand } from '../../src/protocol/command_table.ts';
import { Rig, TINY } from '../lsm/rig.ts';
import { CONTEXT } from '../protocol/readable.ts';

type Line = string | readonly (string | Uint8Array)[];

const MIB = 1024 * 1024;

/** A state machine without a node around it. `revision` is the peer revision that a command's parser may count on. */
export function loneMachine(usualRevision = PEER_REVISION) {
  const store = new Rig('lone machine').open({ ...TINY, memtableBytes: 16 * MIB });
  const machine = new StateMachine(store);
  /** The time of the next entries. */
  const clock = { timeMs: 1 };
  const requestOf = (line: Line, revision = usualRevision) => {
    const [verb, ...args] = (typeof line === 'string' ? line.split(' ') : line).map((word) =>
      typeof word === 'string' ? utf8(word) : word,
    );
    const command = makeCommand(verb, args, {
      ...CONTEXT,
      valueBytes: 16 * MIB,
      commonRevision: () => revision,
    });
    return command.verb === 'ask' ? asOf(revision, command.request) : expect.fail(JSON.stringify(command));
  };
  const run = (line: Line, revision?: number) => {
    const point = requestOf(line, revision);
    if (!isPoint(point)) return expect.fail(`not a point request: ${line}`);
    const write = { type: 'transaction', guards: [], success: [point], failure: [] } as const;
    const result = machine.applyWrite(store.appliedIndex + 1, { timeMs: clock.timeMs, write }, 'wanted');
    return result?.type === 'transaction' ? result.results[0] : expect.fail(JSON.stringify(result));
  };
  const writtenBy = (line: string, revision?: number): number => {
    const put = vi.spyOn(store, 'put');
    run(line, revision);
    const bytes = put.mock.calls.reduce((sum, [key, value]) => sum + key.length + value.length, 0);
    put.mockRestore();
    return bytes;
  };
  return { store, machine, clock, requestOf, run, writtenBy };
}
