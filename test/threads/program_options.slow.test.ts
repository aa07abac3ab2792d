/** A thread does not depend on how the program around it was started. */
import { execFileSync } from 'node:child_process';
import { expect, it } from 'vitest';
import { scratchFolder } from '../scratch_folder.ts';

it('a program that is given on the command line can flush its store', () => {
  const program = `
    const { open } = await import('${new URL('../../src/index.ts', import.meta.url)}');
    const db = await open(process.argv[1]);
    await db.bucket().put('k', 'v');
    await db.compact();
    console.log(db.bucket().get('k'));
    await db.close();`;
  const args = ['--input-type=module', '--eval', program, scratchFolder()];
  expect(execFileSync(process.execPath, args, { encoding: 'utf8' })).toBe('v\n');
}, 60_000);
