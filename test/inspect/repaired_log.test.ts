/** The offline tools on a log that a node has repaired or fenced while it ran. */
import { describe, expect, it } from 'vitest';
import { fromUtf8 } from '../../src/codec/bytes.ts';
import type { GroupLog } from '../../src/log/group_log.ts';
import { inspect } from '../../src/tools/inspect/inspect.ts';
import { salvageLog } from '../../src/tools/inspect/salvage_log.ts';
import { DIRECTORY, entry, Machine } from '../log/harness.ts';

const SEGMENT = `${DIRECTORY}/000001.log`;
const ALL = ['1/1', '2/1', '3/1', '4/1'];

/** Entries 1 to 4, of which the log's owner then changes something. */
function logAfter(damaged: 'payload' | 'header' | 'nothing', change: (log: GroupLog) => void) {
  const machine = new Machine({ damage: 'name' });
  let log = machine.open();
  for (const index of [1, 2, 3, 4]) log.group(1).append(entry(index, 1));
  log.flush();
  machine.settle();
  machine.close(log);
  const second = itemsOf(machine).find(({ fields }) => fields.index === 2)?.offset ?? 0;
  if (damaged !== 'nothing') machine.disk.flipBit(SEGMENT, second + (damaged === 'header' ? 16 : 40));
  log = machine.open();
  change(log.group(1));
  log.flush();
  machine.settle();
  machine.close(log);
  return machine;
}

function itemsOf({ disk }: Machine) {
  return [...inspect(disk, SEGMENT, { values: 'hidden' })];
}

function salvaged({ disk }: Machine) {
  // This disk has no directories.
  const exists = disk.exists.bind(disk);
  disk.exists = (path) => path === DIRECTORY || exists(path);
  const { lastIndex, lost, entry } = salvageLog(disk, DIRECTORY, 1);
  const entries = Array.from({ length: lastIndex }, (_none, at) => entry(at + 1));
  return {
    entries: entries.map((one) => one && fromUtf8(one.payload)),
    lost: lost.map(({ from, to }) => [from, to]),
  };
}

describe('a refetched entry', () => {
  it.each([
    'payload',
    'header',
  ] as const)('replaces one with a damaged %s, and keeps the later ones', (where) => {
    const machine = logAfter(where, (log) => log.repair(entry(2, 1)));
    expect(salvaged(machine)).toEqual({ entries: ALL, lost: [] });
    expect(itemsOf(machine).filter(({ type }) => type === 'refetch')).toMatchObject([
      { fields: { index: 2 } },
    ]);
  });
});

describe('a fence', () => {
  it('replaces no entry, and says that later ones may be lost', () => {
    const machine = logAfter('nothing', (log) => log.fence(3));
    expect(salvaged(machine)).toEqual({ entries: ALL, lost: [[5, null]] });
    const items = itemsOf(machine).filter(({ type }) => type === 'fence' || type === 'damage');
    expect(items).toMatchObject([{ type: 'fence', fields: { index: 4, term: 3 } }]);
  });

  it('means no loss once entries follow it', () => {
    const machine = logAfter('nothing', (log) => {
      log.fence(3);
      log.append(entry(5, 4));
    });
    expect(salvaged(machine)).toEqual({ entries: [...ALL, '5/4'], lost: [] });
  });
});
