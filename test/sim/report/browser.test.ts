/** Chromium opens the report of the README's planted bug, and that of a run of the playground. */
import { execFile } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { expect, it, onTestFinished } from 'vitest';
import { parseLink } from '../../../sim/playground/link.ts';
import { Session } from '../../../sim/playground/session.ts';
import type { RunRecord } from '../../../sim/report/record.ts';
import { renderReport } from '../../../sim/report/render.ts';
import { CHROMIUM, isReadable, launchChromium, textsOn, watchCanvases } from '../../chromium.ts';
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

it.skipIf(CHROMIUM === undefined)(
  "shows a playground's run in its own lanes, and names the node",
  async () => {
    const session = new Session(parseLink('v1/stale-read/bug=reads-of-a-follower-unasked'));
    session.advanceTo(5_000_000);
    const file = join(scratchFolder(), 'run.html');
    writeFileSync(file, renderReport(session.finish(null, 'play')));
    const browser = await launchChromium();
    onTestFinished(() => browser.close());
    for (const width of [1280, 390, 360]) {
      const page = await browser.newPage({ viewport: { width, height: 720 } });
      await watchCanvases(page);
      await page.goto(pathToFileURL(file).href);
      expect(await page.innerText('#reason')).toMatch(/^You read door = "open" from node 2 at/);
      const texts = await textsOn(page, '#diagram');
      const names = [...texts.keys()].filter((text) => /^(node \d|client \d|you)$/.test(text));
      expect(names).toEqual(['node 1', 'node 2', 'node 3', 'client 1', 'client 2', 'you']);
      // A name stands up to 16 px below the top of its lane, and the first row 6 px.
      const laneAt = (y: number) =>
        names
          .toSorted((a, b) => Number(texts.get(a)) - Number(texts.get(b)))
          .findLast((name) => Number(texts.get(name)) - 8 < y);
      const labels = [...texts].filter(([text]) => /^(set door (open|locked)|get door → .*)$/.test(text));
      expect(
        labels.map(([, y]) => laneAt(y)),
        `${width} px`,
      ).toEqual(['you', 'you', 'you']);
    }
  },
);
