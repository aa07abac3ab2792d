/** The offline tools on a log that a node has repaired or fenced while it ran. */
import { describe, expect, it } from 'vitest';
import { fromUtf8 } from '../../src/codec/bytes.ts';
import type { GroupLog } from '../../src/log/group_log.ts';
import { inspect } from '../../src/tools/inspect/inspect.ts';
import { salvageLog } from '../../src/tools/inspect/salvage_log.ts';
import { DIRECTORY, entry, Machine } from '../log/harness.ts';

const SEGMENT = `${DIRECTORY}/000001.log`;
const ALL = ['1/1', '2/1', '3/1', '4/1'];

type Change = (log: GroupLog) => void;

/** Entries 1 to 4. Each step is then a life of the log's owner, or damage to a record. */
function logAfter(...steps: (Change | { record: number; part: 'header' | 'payload' })[]) {
  const machine = new Machine({ damage: 'name' });
  const fill: Change = (log) => {
    for (const index of [1, 2, 3, 4]) log.append(entry(index, 1));
  };
  for (const step of [fill, ...steps]) {
    if (typeof step === 'object') {
      const { offset } = itemsOf(machine).filter(({ type }) => type === 'entry')[step.record - 1];
      machine.disk.flipBit(SEGMENT, offset + (step.part === 'header' ? 16 : 40));
      continue;
    }
    const log = machine.open();
    step(log.group(1));
    log.flush();
    machine.settle();
    machine.close(log);
  }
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
  it.each(['payload', 'header'] as const)(
    'replaces one with a damaged %s, and keeps the later ones',
    (where) => {
      const machine = logAfter({ record: 2, part: where }, (log) => log.repair(entry(2, 1)));
      expect(salvaged(machine)).toEqual({ entries: ALL, lost: [] });
      expect(itemsOf(machine).filter(({ type }) => type === 'refetch')).toMatchObject([
        { fields: { index: 2 } },
      ]);
    },
  );
});

describe('an entry that a later leader has replaced', () => {
  it('is reported as lost, and not used, if its replacement is destroyed', () => {
    const replace: Change = (log) => {
      log.append(entry(4, 2));
      log.append(entry(5, 2));
    };
    const machine = logAfter(replace, { record: 5, part: 'header' });
    expect(salvaged(machine)).toEqual({ entries: ['1/1', '2/1', '3/1', null, '5/2'], lost: [[4, 4]] });
  });

  it('is not lost, although it was destroyed', () => {
    const destroyed = { record: 2, part: 'header' } as const;
    const machine = logAfter((log) => log.append(entry(3, 2)), destroyed, destroyed);
    expect(salvaged(machine)).toEqual({ entries: ['1/1', null, '3/2'], lost: [[2, 2]] });
  });
});

describe('a refetched last entry', () => {
  it('is used, although the record before it no longer shows its index', () => {
    const machine = logAfter({ record: 4, part: 'payload' }, (log) => log.repair(entry(4, 1)));
    machine.disk.flipBit(SEGMENT, (itemsOf(machine).find(({ type }) => type === 'damage')?.offset ?? 0) + 16);
    expect(salvaged(machine).entries).toEqual(ALL);
  });
});

describe('a fence', () => {
  it('replaces no entry, and says that later ones may be lost', () => {
    const machine = logAfter((log) => log.fence(3));
    expect(salvaged(machine)).toEqual({ entries: ALL, lost: [[5, null]] });
    const items = itemsOf(machine).filter(({ type }) => type === 'fence' || type === 'damage');
    expect(items).toMatchObject([{ type: 'fence', fields: { index: 4, term: 3 } }]);
  });

  it.each([
    [3, [[6, null]]],
    [4, []],
  ])('holds until an entry of a later term follows: %i', (term, lost) => {
    const machine = logAfter((log) => {
      log.fence(3);
      log.append(entry(5, term));
    });
    expect(salvaged(machine)).toEqual({ entries: [...ALL, `5/${term}`], lost });
  });
});
