/** A change stream goes on with a promoted standby. */
import { describe, expect, it } from 'vitest';
import type { Switch } from '../../src/changes/stream/change_stream.ts';
import type { KeyEvent } from '../../src/changes/stream/event.ts';
import { ByteClient, ChangesRig, EventCopy } from './changes_rig.ts';
import { A, B, LOST, primary } from './standby_load.ts';
import { StandbyRig } from './standby_rig.ts';

const MEMBERS = Array.from({ length: 600 }, (_none, at) => `member${at}`).join(' ');

function started(nodes: number) {
  const rig = primary(nodes);
  rig
    .client()
    .pipeline(`SADD large ${MEMBERS}`, `SADD same ${MEMBERS}`, 'RPUSH list a b', 'SET timed x EX 999');
  const standby = new StandbyRig(rig, nodes === 1 ? 'server' : nodes).startAll().catchUp();
  rig.run(2500);
  const changes = new ChangesRig(rig).start({ start: 'snapshot' });
  changes.take();
  const expectEqual = (): void => {
    const copy = new EventCopy();
    copy.apply(changes.events);
    expect(copy.dump()).toEqual(new ByteClient(rig, 'standby1').dump());
  };
  return { rig, standby, changes, expectEqual };
}

const summary = ({ op, cause, key, after }: KeyEvent) =>
  `${op} ${cause} ${Buffer.from(key)} ${Buffer.from(after ?? [])}`.trim();

describe('a change stream', () => {
  it('has every write before and after a planned switch, also if it was down meanwhile', () => {
    const { rig, standby, changes, expectEqual } = started(3);
    changes.crash();
    rig.client().pipeline(`INCR ${A}`, `INCR ${A}`);
    standby.promote();
    standby.client().pipeline(`INCR ${A}`, `INCR ${A}`, `DEL ${B}`, 'FLUSH');
    rig.run(30_000);
    // Others take all places for backups.
    for (let at = 0; at < 12; at++) standby.client(at % 3).raw.ask('BACKUP KEEP - 1\r\n');
    expect(
      (changes.start().take() as KeyEvent[])
        .filter(({ cause }) => cause !== 'snapshot')
        .map(summary)
        .sort(),
    ).toEqual([`delete write ${B}`, ...[1, 2, 3, 4].map((value) => `update write ${A} ${value}`)]);
    expectEqual();
    // It finds the successor from its directory.
    for (const { id } of rig.machines) rig.kill(id);
    changes.run(changes.stream.checkpoint());
    changes.crash();
    standby.client().ask(`INCR ${A}`);
    expect((changes.start().take() as KeyEvent[]).map(summary)).toEqual([`update write ${A} 5`]);
  });

  it.each([false, true])('takes back the writes that a disaster has lost (crashes: %s)', (crashes) => {
    const { rig, standby, changes, expectEqual } = started(1);
    rig.network.block('standby1', 'node1');
    rig.operate('SHARD SPLIT INTO 4');
    rig
      .client()
      .pipeline(
        'SET ghost x',
        `SET ${A} lost`,
        `DEL ${B}`,
        'SREM large member7',
        'PERSIST timed',
        'LPOP list',
      );
    changes.take();
    rig.crash(1);
    standby.promote(LOST);
    standby.client().pipeline('RPUSH list c', 'SADD large new');
    if (crashes)
      for (
        let steps = 1;
        changes.stream.follower.moment?.isOrigin !== true || changes.stream.isInSnapshot;
        steps++
      ) {
        for (
          let left = steps;
          left > 0 && (changes.step() !== 'switch' || changes.stream.isInSnapshot);
          left--
        )
          if (left % 2 === 0) changes.run(changes.stream.checkpoint());
        changes.crash();
        changes.start();
      }
    const repaired = (changes.take() as KeyEvent[]).filter(({ cause }) => cause === 'switch');
    expect([...new Set(repaired.map(({ key }) => `${Buffer.from(key)}`))].sort()).toEqual(
      [A, B, 'ghost', 'large', 'list', 'timed'].sort(),
    );
    expectEqual();
  });

  it('stays with a primary that has forgotten the standby of a drill, also through a failure', () => {
    const { rig, standby, changes } = started(1);
    for (const host of ['standby1', 'tool']) rig.network.block(host, 'node1');
    rig.network.block('node1', 'standby1');
    rig.run(3000);
    standby.promote(LOST);
    expect(rig.client().pipeline('BACKUP FORGET standby1', `INCR ${A}`)).toEqual(['OK', 1]);
    rig.run(1000);
    rig.network.healAll();
    rig.run(70_000);
    rig.kill(1);
    rig.run(5000);
    rig.boot(1);
    rig.run(2000);
    rig.client().ask(`INCR ${A}`);
    expect((changes.take() as KeyEvent[]).map(summary)).toEqual(
      [1, 2].map((value) => `update write ${A} ${value}`),
    );
  });

  it('goes to the successor that its user names, although the lost primary runs on', () => {
    const { rig, standby, changes } = started(1);
    changes.run(changes.stream.checkpoint());
    changes.crash();
    for (const host of ['standby1', 'tool']) rig.network.block(host, 'node1');
    rig.network.block('node1', 'standby1');
    rig.run(3000);
    standby.promote(LOST);
    standby.client().ask(`INCR ${A}`);
    changes.start({ source: changes.cluster(rig, 'standby1') });
    rig.run(2000);
    expect((changes.take() as KeyEvent[]).map(summary)).toEqual([`update write ${A} 1`]);
  });

  function arrivesLate(meanwhile: (parts: ReturnType<typeof started>) => void) {
    const parts = started(1);
    const { rig, standby, changes, expectEqual } = parts;
    changes.crash();
    standby.promote();
    standby.client().pipeline(`INCR ${A}`, `INCR ${A}`, 'DEL large', 'FLUSH', 'MERGE');
    standby.crash(standby.machines[0]);
    meanwhile(parts);
    standby.startAll();
    rig.run(12_000);
    const switches: Switch[] = [];
    const events = changes.start({ onSwitch: (done) => switches.push(done) }).take() as KeyEvent[];
    expectEqual();
    return { switches, events, kept: originFiles(standby) };
  }

  it('has every write of a successor that has restarted before the stream came', () => {
    const { switches, events } = arrivesLate(() => {});
    expect(switches).toMatchObject([{ keys: 0, isFromOrigin: true }]);
    expect(events.slice(0, 2).map(summary)).toEqual([`update write ${A} 1`, `update write ${A} 2`]);
  });

  it('ends equal to a successor that has deleted its origin after a day', () => {
    const { switches, kept } = arrivesLate(({ standby }) => {
      standby.aheadMs = 25 * 3_600_000;
    });
    expect([switches, kept]).toMatchObject([[{ isFromOrigin: false }], []]);
  });

  it.each(['damaged', 'missing'])('ends equal to a successor with a %s table in its origin', (how) => {
    const { switches } = arrivesLate(({ standby }) => {
      const [{ disk, process }] = standby.machines;
      const [path] = originFiles(standby).sort((a, b) => disk.readRaw(b).length - disk.readRaw(a).length);
      if (how === 'damaged') disk.flipByte(path, 100);
      else disk.attach(process).remove(path);
    });
    expect(switches).toMatchObject([{ keys: 2, isFromOrigin: false }]);
  });
});

function originFiles({ machines: [{ disk }] }: StandbyRig): string[] {
  return disk.files().filter((path) => path.includes('/origin-tables/'));
}
