/** Events between MARK and CONFIRM, or between two runs of a continuous backup, that seeds seldom or never draw. */

import { bytesOf } from '../../../sim/database/model/reply.ts';
import { ArchiverMachine } from '../../../sim/database/world/audit/history/archiver_machine.ts';
import { SimObjectStore } from '../../../sim/env/object_store.ts';
import type { ArchiverEvent } from '../../../src/backup/archiver/archiver.ts';
import {
  decodeContent,
  encodeContent,
  type LogObject,
  type Position,
} from '../../../src/backup/history/contents.ts';
import type { Confirmed } from '../../../src/wire/backup/history_transfer.ts';
import { decodeAnswer } from '../../../src/wire/backup/table_transfer.ts';
import { type Drill, drill, othersThan } from '../rigs/drill.ts';

const MARK = ['BACKUP', 'MARK', '0'];
const CONFIRM = ['BACKUP', 'CONFIRM'];

export const SCENES = [
  drill('a mark holds while nothing happens', (d) => expectMark(d, 'holds', () => {})),
  drill('a mark is void once another node has led', (d) =>
    expectMark(d, 'void', (leader) => {
      d.handOver(othersThan(leader)[0]);
      d.handOver(leader);
      d.insist(leader, ['SET', 'k', 'v']);
    }),
  ),
  drill('the mark of a leader that is cut off is void', (d) =>
    expectMark(d, 'void', (leader) => {
      d.cut(othersThan(leader), [leader]);
      d.until('the leader steps down', () => !d.replica(leader).isLeader);
    }),
  ),
  drill(
    'a mark is void once its group has split',
    (d) =>
      expectMark(d, 'void', (leader) => {
        d.t.state.isRearranged = true;
        d.expect(leader, 'OK', ['SHARD', 'SPLIT', 'AT', '8000']);
        const shards = () => d.world.machine(leader).node?.internals.shards.map.all ?? [];
        d.until('the split is done', () => shards().length === 2);
      }),
    { splits: [] },
  ),
  drill('a backup does not continue a log whose last entry had another term', (d) =>
    expectGap(d, (position) => ({ ...position, term: position.term + 1 })),
  ),
  drill('a backup does not continue a log whose last entry had other bytes', (d) =>
    expectGap(d, (position) => ({ ...position, checksum: (position.checksum ?? 0) + 1 })),
  ),
];

function expectMark(d: Drill, expected: 'holds' | 'void', meanwhile: (leader: number) => void): void {
  const leader = d.leader();
  d.insist(leader, ['SET', 'k', 'v']);
  const line = d.connect(leader);
  line.ask([MARK]);
  meanwhile(leader);
  const [reply] = line.ask([CONFIRM]) ?? [];
  if (!Array.isArray(reply)) d.t.fail(`CONFIRM is answered ${reply}`);
  const { holds } = decodeAnswer(bytesOf((reply as string[])[1])) as Confirmed;
  d.t.compare(holds ? 'holds' : 'void', expected, CONFIRM);
}

/** The changed position is what the store has after all nodes were set back to copies, and have written other entries. */
function expectGap(d: Drill, change: (position: Position) => Position): void {
  const { world } = d;
  const store = new SimObjectStore(world.random.fork('store'));
  const events: ArchiverEvent['type'][] = [];
  const following = { intervalMs: 100, baseEveryMs: 60_000, keepMs: 0 };
  const onEvent = ({ type }: ArchiverEvent) => type === 'trouble' || events.push(type);
  const archiver = new ArchiverMachine('archiver', { world, store, following, skewMsMax: 0, onEvent });
  d.until('a base is stored', () => events.includes('base'));
  d.insist(d.leader(), ['SET', 'k', 'v']);
  world.advance(3 * following.intervalMs);
  archiver.stop();
  for (const [name, bytes] of [...store.objects].filter(([name]) => name.startsWith('log/')).slice(-1)) {
    const content = decodeContent<LogObject>(bytes, name);
    store.objects.set(name, encodeContent({ ...content, positions: content.positions.map(change) }));
  }
  d.insist(d.leader(), ['SET', 'k', 'w']);
  events.length = 0;
  archiver.heal();
  d.until('the backup goes on', () => events.includes('stored'));
  archiver.stop();
  d.t.compare(events.slice(0, 3), ['resumed', 'gap', 'begun'], ['BACKUP', 'LOG']);
}
