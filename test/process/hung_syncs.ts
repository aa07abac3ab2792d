/** Starts more syncs in the given directory than Node's pool has threads, then hashes a password and looks up a name. */
import { lookup } from 'node:dns/promises';
import { NodeDisk } from '../../src/io/node/disk.ts';
import { nodeSecrets } from '../../src/io/node/secrets.ts';

const directory = process.argv[2];
const disk = new NodeDisk({ reads: 'pread' });
for (let n = 0; n < 4; n++) {
  disk.create(`${directory}/file-${n}`).sync(() => {});
  disk.preallocate(`${directory}/spare-${n}`, 0, () => {});
  disk.syncDirectory(directory, () => {});
}
// Look up several times, because a directory must be opened before its sync can hang.
for (let n = 0; n < 3; n++) await lookup('localhost');
nodeSecrets.stretch('secret', 'salt', () => process.stdout.write('done'));
