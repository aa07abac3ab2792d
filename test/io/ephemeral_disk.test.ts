import { readFileSync } from 'node:fs';
import { expect, it, onTestFinished } from 'vitest';
import { fromUtf8, utf8 } from '../../src/codec/bytes.ts';
import { NodeDisk } from '../../src/io/node/disk.ts';
import { EphemeralDisk } from '../../src/io/node/ephemeral_disk.ts';
import { describeDisk } from './disk_compliance.ts';
import { makeRoot, settle } from './node_harness.ts';

const newDisk = (): EphemeralDisk => new EphemeralDisk(new NodeDisk({ reads: 'pread' }));

describeDisk('the ephemeral disk', () => ({ disk: newDisk(), ...makeRoot(), settle }));

it('stores no plaintext, and no two files alike', () => {
  const { root, cleanup } = makeRoot();
  onTestFinished(cleanup);
  const disk = newDisk();
  const stored = ['a', 'b'].map((name) => {
    const file = disk.create(`${root}/${name}`);
    for (let count = 0; count < 10; count++) file.append(utf8('a secret;'));
    expect(fromUtf8(file.view(20, 6))).toBe('secret');
    file.close();
    return readFileSync(`${root}/${name}`, 'latin1');
  });
  expect(stored[0]).not.toContain('secret');
  expect(stored[0]).not.toBe(stored[1]);
});
