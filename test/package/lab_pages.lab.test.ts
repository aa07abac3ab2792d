/** Follows docs/bank.md and docs/lab.md, step by step, in a project that has the package installed. */
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { IS_LONG } from '../long.ts';
import { blocksOf } from './blocks_of.ts';
import { Consumer, ROOT } from './consumer.ts';

let consumer: Consumer;

beforeAll(() => {
  consumer = new Consumer();
});

afterAll(() => consumer.remove());

/** Hides what changes with the machine, or with any change to the server's timing, such as the order of steps. */
function shapeOf(output: string): string {
  return output
    .replace(/^hash \w+$/m, 'hash')
    .replaceAll(/^shrinking: .*\n/gm, '')
    .replaceAll(/\b(ann|bob|cy)\b/g, 'NAME')
    .replaceAll(/\d+(\.\d+)?(?! (steps on|nodes?|clients?|machines?|seeds|held|failed))/g, 'N')
    .replaceAll(/ +/g, ' ')
    .replace(/(^ ?N\. .*\n)+/m, (story) => story.split('\n').sort().join('\n'));
}

/** Runs the command in a block's first line, and compares its output with the rest. */
function expectSession(block: string, status: number): void {
  const [command, ...printed] = block.split('\n');
  const ran = consumer.shell(command.replace(/^\$ /, ''));
  expect(shapeOf(ran.output)).toBe(shapeOf(printed.join('\n')));
  expect(ran.status).toBe(status);
}

if (IS_LONG)
  it('finds, shrinks, draws and fixes the bug of docs/bank.md', () => {
    const [install, bank, lab, campaign, shrink, draw, test, runTest, fix, afterFix] = blocksOf('bank.md');
    // `Consumer` has unpacked that release. `install.test.ts` installs it with npm.
    const { name, version } = JSON.parse(readFileSync(join(ROOT, 'package.json'), 'utf8'));
    expect(install).toBe(`npm install ./${name}-${version}.tgz vitest\n`);
    consumer.install('vitest');
    consumer.link('vitest', 'vitest/vitest.mjs');
    const files = { 'bank.mjs': bank, 'bank.lab.mjs': lab, 'bank.test.mjs': test };
    for (const [file, text] of Object.entries(files)) writeFileSync(consumer.pathOf(file), text);

    expectSession(campaign, 1);
    expectSession(shrink, 0);
    expect(consumer.shell(draw).status).toBe(1);
    const report = readFileSync(consumer.pathOf('bank.html'), 'utf8');
    for (const shown of [
      'the bank holds',
      'transfer from=',
      '<style>\n',
      'npx envelopedb sim replay failure-1.json',
    ])
      expect(report).toContain(shown);
    const failed = consumer.shell(runTest);
    expect(failed.output).toContain(/^replay: .*\nshrink: .*/m.exec(campaign)?.[0]);
    expect(failed.status).toBe(1);

    writeFileSync(
      consumer.pathOf('bank.mjs'),
      bank.replace(/export async function transfer.*/s, () => fix),
    );
    for (const command of afterFix.trimEnd().split('\n'))
      expect(consumer.shell(command)).toMatchObject({ status: 0 });
  });

it('shrinks the register of docs/lab.md, which holds once it is fixed', () => {
  const [lab, shrink] = blocksOf('lab.md');
  writeFileSync(consumer.pathOf('register.lab.mjs'), lab);
  expectSession(shrink, 0);
  const fixed = lab.replace(/\/\/ The bug: .*`(.*)`/, "if (type === 'read') $1");
  writeFileSync(consumer.pathOf('register.lab.mjs'), fixed);
  const { output } = consumer.shell('npx envelopedb sim --lab register.lab.mjs --seeds 5');
  expect(output).toMatch(/^5 seeds: 5 held/);
});
