/** A connection's stale reads never go back in time, although the leader answers those that their node's replica cannot. */
import { expect, it } from 'vitest';
import { utf8 } from '../../src/codec/bytes.ts';
import { ShardRig } from './rig.ts';

it.each(['MINREV 1', 'MINREV 1 REV'])(
  'a lagging replica waits after the leader has answered STALE %s',
  (terms) => {
    const rig = new ShardRig(3);
    rig.operate('SHARD SPLIT INTO 2');
    const leader = rig.shardsOf(1).map.ofKey(utf8('k')).leader ?? 0;
    const lagging = (leader % 3) + 1;
    const [writer, reader] = [rig.client(leader), rig.client(lagging)];
    const { disk } = rig.machine(lagging);
    writer.ask('SET k old');
    expect(reader.ask('READ STALE GET k')).toBe('old');
    disk.setSickness({ of: 'any', delayUs: Number.POSITIVE_INFINITY });
    writer.ask('SET k old');
    rig.run(3000);
    writer.ask('SET k new');
    expect(reader.ask('READ STALE GET k')).toBe('old');

    expect([reader.ask(`READ STALE ${terms} GET k`)].flat()).toContain('new');
    expect(reader.ask('READ STALE GET k')).toMatch(/too stale/);
    disk.setSickness(null);
    rig.run(3000);
    expect(reader.ask('READ STALE GET k')).toBe('new');
  },
);
