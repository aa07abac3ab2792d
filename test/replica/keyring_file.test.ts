import { expect, it } from 'vitest';
import { SimDisk } from '../../sim/env/disk.ts';
import { SimProcess } from '../../sim/env/process.ts';
import { SimRandom } from '../../sim/env/random.ts';
import { Scheduler } from '../../sim/env/scheduler.ts';
import { Trace } from '../../sim/env/trace.ts';
import { KEYRING_FILE, readKeyring } from '../../src/replica/keyring_file.ts';

it('a file of zeros is damaged, although it begins with a valid empty frame', () => {
  const scheduler = new Scheduler();
  const disk = new SimDisk({
    scheduler,
    random: new SimRandom('keys'),
    trace: new Trace(),
    faults: {},
  }).attach(new SimProcess('node', scheduler));
  disk.makeDirectory('/data');
  disk.create(`/data/${KEYRING_FILE}`).append(new Uint8Array(200));
  expect(() => readKeyring({ disk, directory: '/data' })).toThrow('the keys of the members are not intact');
});
