/** A server that listens on every address, in a network namespace that has only loopback. */
import { execFile, spawnSync } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { expect, it } from 'vitest';
import { PROGRAM } from '../loader.ts';

/** The PID namespace makes the server exit with the shell. */
const UNSHARE = ['--map-root-user', '--net', '--pid', '--kill-child'];
const hasNamespaces = spawnSync('unshare', [...UNSHARE, 'ip', 'link', 'set', 'lo', 'up']).status === 0;
if (!hasNamespaces) process.stderr.write('left out: a server on a wildcard; needs unshare and ip\n');

const SCRIPT = `
ip link set lo up
"$@" server --host "$WILDCARD" --port 9000 --data "$DATA" >&2 &
until "$@" cli 127.0.0.7:9000 <<EOF | grep master
CLUSTER NODES
EOF
do sleep 0.1; done`;

it.runIf(hasNamespaces).for(['0.0.0.0', '::'])(
  'a server on %s tells cluster clients the address that they dialled',
  async (host, { onTestFinished }) => {
    const directory = mkdtempSync(join(tmpdir(), 'envelopedb-wildcard-'));
    onTestFinished(() => rmSync(directory, { recursive: true, force: true }));
    const { stdout } = await promisify(execFile)(
      'unshare',
      [...UNSHARE, 'sh', '-c', SCRIPT, 'sh', process.execPath, ...PROGRAM],
      { env: { ...process.env, WILDCARD: host, DATA: directory }, timeout: 50_000, killSignal: 'SIGKILL' },
    );
    expect(stdout).toContain(' 127.0.0.7:9000@9000 ');
  },
);
