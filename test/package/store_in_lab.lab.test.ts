/** Runs the labs of the embedded store and of docs/seams.md in a project that has the package installed. */
import { writeFileSync } from 'node:fs';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { blocksOf } from './blocks_of.ts';
import { Consumer } from './consumer.ts';

let consumer: Consumer;
const write = (file: string, text: string): void => writeFileSync(consumer.pathOf(file), text);

beforeAll(() => {
  consumer = new Consumer();
  consumer.install('abstract-level');
  for (const block of ['embedding.md', 'processes.md', 'seams.md'].flatMap(blocksOf)) {
    const file = /^\/\/ (\S+)\n/.exec(block)?.[1];
    if (file !== undefined) write(file, block);
  }
});

afterAll(() => consumer.remove());

function expectHeld(lab: string): void {
  expect(consumer.shell(`npx envelopedb sim --lab ${lab} --seed 1`).output).toContain('every check held');
}

it('runs the store on a machine', () => expectHeld('store.lab.mjs'));

it('runs the Level adapter in a process', () => {
  write(
    'visits.mjs',
    `import { EnvelopeLevel } from 'envelopedb/level';
    const level = new EnvelopeLevel('./store', { segmentBytes: 65_536, tuning: { memtableBytes: 4096 } });
    let count = (await level.keys().all()).length;
    console.log('found', count);
    for (;;) {
      await level.put(String(++count), 'page '.repeat(40), { sync: true });
      console.log('stored', count);
      await new Promise((resolve) => setTimeout(resolve, 10));
    }`,
  );
  expectHeld('visits.lab.mjs');
});

it('runs the log on the real seams', () => {
  expect(consumer.shell('node main.mjs').output).toBe('start number 1\n');
});
