import { spawnSync } from 'node:child_process';
import { expect, it } from 'vitest';
import { LOADER } from '../loader.ts';
import { scratchFolder } from '../scratch_folder.ts';

const PROGRAM = `
  import { OutputTarget } from '${new URL('../../src/changes/output_target.ts', import.meta.url)}';
  import { sampleEvent } from '${new URL('sample_event.ts', import.meta.url)}';
  new OutputTarget(process.stdout).write([sampleEvent(1, { after: new Uint8Array(2e6) })]).next();`;

it.skipIf(process.platform === 'win32')('fails when a file as standard output takes only a part', () => {
  const script = 'ulimit -f 1000; exec "$0" --import "$1" --input-type module --eval "$2" > "$3"';
  const words = [process.execPath, LOADER, PROGRAM, `${scratchFolder()}/events`];
  const { stderr } = spawnSync('sh', ['-c', script, ...words], { encoding: 'utf8' });
  expect(stderr).toContain('append standard output: EFBIG');
});
