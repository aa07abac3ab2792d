/** A node starts with a damaged configuration entry. */
import { expect, it } from 'vitest';
import { ServerRig } from './rig.ts';

it.each([
  ['fetched from the others', 4],
  ['replaced by another leader', 3],
])(
  'recovers its membership and can lead again when the damaged configuration entry is %s',
  (_how, members) => {
    const rig = new ServerRig(3);
    const id = rig.leader();
    const client = rig.connect(id);
    client.ask('SET k v\n');
    if (members === 3) for (const other of rig.machines) rig.network.block(`node${id}`, `node${other.id}`);
    client.ask('MEMBER ADD nowhere:1\n', 100);
    rig.kill(id);
    const { disk } = rig.machine(id);
    const [segment] = disk.files().filter((path) => path.endsWith('.log'));
    disk.flipByte(segment, Buffer.from(disk.readRaw(segment)).indexOf('nowhere'));
    const leader = rig.connect(rig.leader());
    rig.boot(id);
    rig.network.healAll();
    rig.run(3000);
    expect(leader.ask(`MEMBER TRANSFER ${id}\n`, 1000)).toBe('+OK\r\n');
    expect(rig.machine(id).node?.status()).toMatchObject({
      role: 'leader',
      nodes: members,
      damaged_entries: 0,
    });
  },
);
