import type { Seams } from '../seams.ts';
import { NodeClock } from './clock.ts';
import { NodeDisk } from './disk.ts';
import { NodeNetwork } from './network.ts';
import { NodeRandom } from './random.ts';

/** The real disk, clock, network and randomness, for code that also runs on a lab's. See docs/seams.md. */
export function realSeams(): Seams {
  return {
    disk: new NodeDisk({ reads: 'pread' }),
    clock: new NodeClock(),
    network: new NodeNetwork(),
    random: new NodeRandom(),
  };
}
