/** Splits on file systems that refuse hard links, each with its own error. */
import { expect, it } from 'vitest';
import { DiskError } from '../../src/base/errors.ts';
import { ShardRig } from './rig.ts';

it.each(['EISDIR', 'EINVAL', 'ENOENT'])('a split copies the tables if link fails with %s', (errno) => {
  const rig = new ShardRig(1);
  const keys = Array.from({ length: 50 }, (_none, at) => `key${at}`);
  rig.client().pipeline(...keys.map((key) => `SET ${key} value`), 'FLUSH');
  rig.kill(1);
  const { disk, process } = rig.machine(1);
  const attached = disk.attach(process);
  attached.link = (from) => {
    throw new DiskError('link', from, errno, 'this file system has no hard links');
  };
  rig.bootWith(1, { disk: attached });
  rig.leader();
  rig.operate('SHARD SPLIT INTO 2');
  expect(rig.client().ask(['MGET', ...keys])).toEqual(keys.map(() => 'value'));
});
