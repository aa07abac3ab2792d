/** Runs an undo on a machine beside a simulated cluster. */
import type { SimProcess } from '../../sim/env/process.ts';
import { SimRandom } from '../../sim/env/random.ts';
import type { Finding } from '../../src/changes/undo/restorer.ts';
import { Scope } from '../../src/changes/undo/scope.ts';
import { AmbiguousUndo, type UndoOptions, undo } from '../../src/changes/undo/undo.ts';
import { fromUtf8 } from '../../src/codec/bytes.ts';
import type { ShardRig } from '../shards/rig.ts';
import { QUIET, runTool, toolMachine } from '../shards/tool_rig.ts';
import type { HistoryRig } from './history_rig.ts';

let runs = 0;

/** `conflicts` has a text for each key or index that is in conflict or refused. @param meanwhile Called once per millisecond. */
export function runUndo(
  rig: ShardRig,
  history: HistoryRig,
  options: Partial<UndoOptions> & Pick<UndoOptions, 'atMs'> & { readonly diskBytes?: number },
  meanwhile?: (tool: SimProcess) => void,
) {
  const machine = toolMachine(rig);
  if (options.diskBytes !== undefined) machine.disk.setCapacity(options.diskBytes);
  const findings: Finding[] = [];
  const name = `undo${++runs}`;
  const report = runTool(
    rig,
    machine,
    (seams) =>
      undo({
        ...QUIET,
        ...seams,
        network: rig.network.attach(machine.process, name),
        objects: history.store.attach(seams.clock),
        random: new SimRandom(name),
        addresses: [{ host: 'node1', port: 9000 }],
        ...{
          directory: '/scratch',
          memtableBytes: 1 << 16,
          timeoutMs: 20_000,
          formatTime: String,
          formatBytes: String,
        },
        ...{ untilMs: null, history: null, scope: new Scope([], []), conflicts: 'keep', losses: 'deletions' },
        ...{ only: [], isDryRun: false, cluster: 'same', gap: 'refuse' },
        ...options,
        onEvent(event) {
          if (event.type === 'finding') findings.push(event);
          options.onEvent?.(event);
        },
      }),
    () => meanwhile?.(machine.process),
  );
  const conflicts = findings.flatMap(({ name, since, refusal }) =>
    (since ?? refusal) ? `${fromUtf8(name)} ${[since, refusal].filter(Boolean).join(': ')}` : [],
  );
  const counts = Object.fromEntries(Object.entries(report.keys).filter(([, count]) => count > 0));
  return { ...report, counts, conflicts };
}

/** Runs an undo whose accident is ambiguous, and returns the candidates that it lists. */
export function candidatesOf(...[rig, history, options]: Parameters<typeof runUndo>) {
  try {
    runUndo(rig, history, { isDryRun: true, ...options });
  } catch (error) {
    if (error instanceof AmbiguousUndo) return error.candidates;
    throw error;
  }
  throw new Error('the undo has found its accident');
}
