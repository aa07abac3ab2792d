/** Chromium opens the report of the README's planted bug. */
import { execFile } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { expect, it, onTestFinished } from 'vitest';
import type { RunRecord } from '../../../sim/report/record.ts';
import { CHROMIUM, isReadable, launchChromium } from '../../chromium.ts';
import { scratchFolder } from '../../scratch_folder.ts';

const EXAMPLE = /^npm run sim -- (--seed \S+ --mutant \S+ --report) /m;

if (CHROMIUM === undefined) process.stderr.write("left out: the report's page; needs Chromium on the PATH\n");

it.skipIf(CHROMIUM === undefined)('opens at the fault and says what it is, also on a phone', async () => {
  const file = join(scratchFolder(), 'run.html');
  const args = EXAMPLE.exec(readFileSync('README.md', 'utf8'))?.[1].split(' ') ?? expect.unreachable();
  const code = new Promise((resolve) => {
    execFile(process.execPath, ['scripts/run.mjs', 'sim/main.ts', ...args, file], (error) =>
      resolve(error?.code),
    );
  });
  const browser = await launchChromium();
  onTestFinished(() => browser.close());
  expect(await code).toBe(1);
  for (const width of [1280, 390]) {
    const page = await browser.newPage({ viewport: { width, height: 720 } });
    const errors: Error[] = [];
    page.on('pageerror', (error) => errors.push(error));
    await page.goto(pathToFileURL(file).href);
    const headline = await page.innerText('#reason');
    expect(headline).toMatch(
      /^Client \d+ [^\\]* from node \d at \d+\.\d+ s, but [^\\]* at \d+\.\d+ s, before the \w+ began\.$/,
    );
    expect([await isReadable(page, '#verdict'), await isReadable(page, '#reason')]).toEqual([true, true]);
    expect(await page.evaluate('document.documentElement.scrollWidth')).toBe(width);
    const { operations }: RunRecord = JSON.parse((await page.textContent('#record')) ?? '');
    expect(operations.filter(({ isOffending }) => isOffending).length).toBeOneOf([2, 3, 4]);
    await page.evaluate('new Promise((drawn) => requestAnimationFrame(() => requestAnimationFrame(drawn)))');
    const [, client, node] = /^Client (\d+) .* from node (\d)/.exec(headline) ?? [];
    expect(await page.getAttribute('#diagram', 'aria-label')).toContain(`node ${node}, client ${client}`);
    expect(errors).toEqual([]);
  }
});
