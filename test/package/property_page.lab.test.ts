/** Follows docs/property_tests.md and the searches of docs/lab.md, in a project that has the package installed. */
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { blocksOf } from './blocks_of.ts';
import { Consumer, ROOT } from './consumer.ts';

const [SERVER, TEST, , FIX] = blocksOf('property_tests.md');
const LAB = TEST.replaceAll(/^(import .*'(envelopedb|fast-check|vitest).*|test.*)\n/gm, '');

let consumer: Consumer;
const write = (file: string, text: string): void => writeFileSync(consumer.pathOf(file), text);

beforeAll(() => {
  consumer = new Consumer();
  for (const name of ['vitest', 'fast-check']) consumer.install(name);
  consumer.link('vitest', 'vitest/vitest.mjs');
});

afterAll(() => consumer.remove());

it("the README's property test finds the bug of the manual, and holds once that is fixed", () => {
  expect(readFileSync(join(ROOT, 'README.md'), 'utf8')).toContain(TEST);
  write('ids.mjs', SERVER);
  write('ids.test.mjs', `${TEST}\nfc.configureGlobal({ seed: 1, numRuns: 20 });`);
  const failed = consumer.shell('npx vitest run');
  expect(failed.output).toMatch(
    /next -> (\d+).*machine 1 loses a save.*next -> \1.*an id was given twice.*report: failure-\d+.html/s,
  );
  expect(failed.status).toBe(1);
  const [wrong, right] = FIX.split('\n').map((line) => line.slice(1));
  write('ids.mjs', SERVER.replace(wrong, right));
  expect(consumer.shell('npx vitest run')).toMatchObject({ status: 0 });
});

it.each(['requests', 'explore'])('%s finds that bug, and saves it', (command) => {
  write('ids.mjs', SERVER);
  write('ids.lab.mjs', `${LAB}\nexport default lab;`);
  expect(consumer.shell(`npx envelopedb sim ${command} --lab ids.lab.mjs`)).toMatchObject({
    status: 1,
    output: expect.stringContaining('an id was given twice'),
  });
  expect(consumer.shell(`npx envelopedb sim replay failure-${command}.json`).output).toContain(
    'an id was given twice',
  );
});

it("a process's marks reach the campaign and the explorer, and do nothing outside a lab", () => {
  const marked = `import { maybe, sometimes } from 'envelopedb/marks';
    sometimes('it starts'); sometimes('it is odd', false); console.log(maybe('rare') || 'usual');`;
  expect(consumer.run('marked.mjs', marked)).toBe('usual\n');
  write('marked.lab.mjs', "export default { processes: { app: 'marked.mjs' }, faults: {}, stormMs: 10 };");
  expect(consumer.shell('npx envelopedb sim --lab marked.lab.mjs --seeds 2 --require-marks')).toMatchObject({
    status: 1,
    output: expect.stringContaining('reached in 2 seeds: it starts\n  never reached: it is odd'),
  });
  const explore = 'npx envelopedb sim explore --lab marked.lab.mjs --corpus corpus.jsonl';
  const [corpus] = /^corpus of \d+ scenarios?: [1-9]\d* branch(es)?, 1 mark$/m.exec(
    consumer.shell(`${explore} --runs 3`).output,
  ) ?? ['none'];
  expect(consumer.shell(`${explore} --minutes 0`).output).toContain(corpus);
});
