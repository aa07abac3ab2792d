/** After a restore, the indices of some hundred shards add up to more than 2^53. Here a few shards do, by a restore in the year 2300. */
import { expect, it } from 'vitest';
import { fetchBackup } from '../../src/backup/fetch_backup.ts';
import { sumOfIndices } from '../../src/backup/history/lines.ts';
import { Target } from '../../src/directory/target.ts';
import { ShardRig } from '../shards/rig.ts';
import { QUIET, runTool, startRestored, toolMachine } from '../shards/tool_rig.ts';
import { StandbyRig } from './standby_rig.ts';

function restored(): ShardRig {
  const rig = new ShardRig(1);
  rig.operate('SHARD SPLIT INTO 8');
  const machine = toolMachine(rig);
  const network = rig.network.attach(machine.process, 'backup');
  const options = { ...QUIET, from: { host: 'node1', port: 9000 }, base: null, bytesPerSecond: 1 << 26 };
  runTool(rig, machine, (seams) =>
    fetchBackup(new Target(seams.disk, '/backup'), { ...options, ...seams, network }),
  );
  return startRestored(machine.disk, '/backup', 1, Date.UTC(2300, 0, 1));
}

it('each write wakes a waiting feed at once, and is news to a standby', () => {
  const rig = restored();
  const standby = new StandbyRig(rig, 'server').startAll().catchUp();
  const [writer, reader] = [rig.client(), rig.client()];
  const offset = (): bigint => BigInt(standby.client().fields('INFO replication').slave_repl_offset);
  for (let count = 0; count < 4; count++) {
    const before = offset();
    reader.send(`FEED ${reader.ask('FEED $')[0]} WAIT 5000`);
    rig.run(50);
    writer.ask(`SET k ${count}`);
    rig.run(50);
    expect(reader.poll()?.[1]).toHaveLength(1);
    standby.catchUp();
    expect(offset()).toBeGreaterThan(before);
  }
});

it('one more entry makes a moment of a history the later one', () => {
  const upTo = (index: number) =>
    sumOfIndices(
      [index, 2 ** 52, 2 ** 52].map((index, group) => ({ group, index, term: 1, checksum: null })),
    );
  expect(upTo(2 ** 52 + 1)).toBeGreaterThan(upTo(2 ** 52));
});
