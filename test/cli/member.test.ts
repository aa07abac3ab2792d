/** The output of `envelopedb member` against a real node. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { type HostOptions, startNode } from '../../src/cli/host.ts';
import { runMember } from '../../src/cli/member.ts';
import { version } from '../../src/cli/version.ts';
import { PEER_REVISION } from '../../src/server/peers/peer_protocol.ts';
import { freePorts } from '../process/ports.ts';

it('member add tells a voter from a new learner, and member list shows versions only on request', async () => {
  const directory = mkdtempSync(join(tmpdir(), 'envelopedb-member-'));
  const [port = 0, other = 0] = await freePorts(2);
  const node = `127.0.0.1:${port}`;
  const members = [{ host: '127.0.0.1', port }];
  const asPrimary = (): HostOptions => ({
    type: 'founder',
    id: 1,
    members,
    directory,
    clear: false,
    logLevel: 'silent',
    asPrimary,
    hasPeers: true,
  });
  const running = await startNode(asPrimary());
  try {
    expect(await runMember({ action: 'add', which: node, node })).toBe('node 1 is a voter already\n');
    const added = 'node 2 is a learner; start it with --join, and it becomes a voter\n';
    expect(await runMember({ action: 'add', which: `127.0.0.1:${other}`, node })).toBe(added);
    const list = { action: 'list', which: null, node };
    expect(await runMember(list)).toBe(
      `NODE ADDRESS ROLE\n1 ${node} voter leader\n2 127.0.0.1:${other} learner\n`,
    );
    expect((await runMember({ ...list, showsVersions: true })).split('\n')).toEqual([
      'NODE ADDRESS VERSION REVISION ROLE',
      `1 ${node} ${version()} ${PEER_REVISION} voter leader`,
      `2 127.0.0.1:${other} unknown unknown learner`,
      'upgrade: unknown',
      '',
    ]);
  } finally {
    await new Promise((resolve) => running.stop(resolve));
    rmSync(directory, { recursive: true });
  }
});
