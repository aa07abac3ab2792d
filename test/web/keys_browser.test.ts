/** Chromium looks at the values of one real node. ENVELOPEDB_SCREENSHOTS names a folder for pictures. */
import { join } from 'node:path';
import type { Browser, Locator, Page } from 'playwright-core';
import { afterAll, afterEach, beforeAll, describe, expect, it, vi } from 'vitest';
import { CHROMIUM, isReadable, launchChromium, textsOn, watchCanvases } from '../chromium.ts';
import { ConsoleCluster } from './console_cluster.ts';

const SCREENSHOTS = process.env.ENVELOPEDB_SCREENSHOTS;
/** Only catches hangs. */
const PATIENCE = { timeout: 60_000 };
const START_MS = Date.UTC(2026, 0, 1);
const [WIDE, NARROW] = [1280, 360].map((width) => ({ width, height: 740 }));

let cluster: ConsoleCluster;
let browser: Browser;
let page: Page;
/** Errors of the page, and violations of its security policy. */
const problems: string[] = [];

const value = (): Locator => page.getByRole('region', { name: 'Value', exact: true });
const see = (text: string | RegExp): Promise<void> => page.getByText(text).first().waitFor();
const press = (name: string): Promise<void> => page.getByRole('button', { name, exact: true }).click();
const many = <Item>(count: number, item: (at: number) => Item): Item[] =>
  Array.from({ length: count }, (_none, at) => item(at));
const open = (query: string) => page.goto(`http://127.0.0.1:${cluster.adminPorts[0]}/#keys?${query}`);

/** @param sample Its second and its value. */
async function openSeries(
  key: string,
  count: number,
  sample: (at: number) => [number, unknown],
): Promise<void> {
  const add = ([second, one]: [number, unknown]) => ['TS.ADD', key, `${START_MS + 1000 * second}`, `${one}`];
  await cluster.run(many(count, sample).map(add));
  await open(`key==${key}`);
  await value().getByRole('heading', { name: key, exact: true }).waitFor();
  await value().locator('canvas').waitFor();
}

/** Cuts the plot into 20 columns, and gives the height of the highest blue pixel in each, from 0 to 1, or null. */
function skyline(): Promise<(number | null)[]> {
  return page.evaluate(`(() => {
    const canvas = document.querySelector('.chart canvas');
    const [width, height] = [canvas.width - 68, canvas.height - 34];
    const { data } = canvas.getContext('2d').getImageData(54, 10, width, height);
    const tops = Array(20).fill(null);
    for (let at = 0; at < width * height; at++)
      if (data[4 * at + 3] > 40 && data[4 * at + 2] - data[4 * at] > 90)
        tops[Math.floor((20 * (at % width)) / width)] ??= 1 - at / width / height;
    return tops;
  })()`);
}

/** `#` for a column in which something is drawn. */
const columns = async (): Promise<string> =>
  (await skyline()).map((top) => (top === null ? ' ' : '#')).join('');

/** Checks that the view fits a phone. */
async function look(name: string): Promise<void> {
  for (const size of [NARROW, WIDE]) {
    await page.setViewportSize(size);
    await expect.poll(() => page.evaluate('document.documentElement.scrollWidth'), PATIENCE).toBe(size.width);
    if (SCREENSHOTS !== undefined)
      await page.screenshot({ path: join(SCREENSHOTS, `${name}-${size.width}.png`) });
  }
}

if (CHROMIUM === undefined)
  process.stderr.write("left out: the console's values; needs Chromium on the PATH\n");

describe.skipIf(CHROMIUM === undefined)('the keys in Chromium', () => {
  beforeAll(async () => {
    cluster = await ConsoleCluster.start(1, (_at, port) => ['--admin-port', port, '--admin-console', 'data']);
    browser = await launchChromium();
    await vi.waitFor(() => cluster.run([['SET', 'ready', '']]), { ...PATIENCE, interval: 200 });
    page = await browser.newPage({ viewport: WIDE });
    page.setDefaultTimeout(PATIENCE.timeout);
    await watchCanvases(page);
    page.on('pageerror', (error) => problems.push(error.message));
    page.on('console', (message) => {
      if (message.type() === 'error' && !message.text().startsWith('Failed to load'))
        problems.push(message.text());
    });
  });

  afterEach(() => {
    expect(problems.splice(0)).toEqual([]);
  });

  afterAll(async () => {
    await browser?.close();
    await cluster?.nodes.stop();
  });

  const wave = (at: number): number => Math.round(100 * Math.sin(at / 20));
  const [BROKEN, WHOLE] = [/^#+ {4,}#+$/, /^#{20}$/];

  it.each<[string, number, (at: number) => [number, unknown], RegExp, string]>([
    ['gap', 600, (at) => [at < 300 ? at : at + 1800, wave(at)], BROKEN, 'between -100 and 100'],
    ['run-of-nan', 600, (at) => [at, at > 200 && at < 400 ? 'nan' : wave(at)], BROKEN, '◆ NaN'],
    ['half-nan', 300, (at) => [at, at % 2 === 0 ? wave(at) : 'nan'], WHOLE, 'Every sample'],
    ['huge', 50, (at) => [at, [1.5e308, 0, -1.5e308][at % 3]], WHOLE, 'and 1.5e+308'],
    ['close', 50, (at) => [at, 1e15 + (at % 4)], WHOLE, 'counts from 1000000000000000'],
    ['infinite', 50, (at) => [at, { 10: 'inf', 30: '-inf' }[at] ?? at], /^#.*#$/, '▲ inf ▼ -inf'],
  ])('plots the series %s', async (key, count, sample, drawn, caption) => {
    await openSeries(key, count, sample);
    await expect.poll(columns, PATIENCE).toMatch(drawn);
    await see(caption);
    await look(key);
  });

  it('draws a spike at its height, and zooms to its sample', async () => {
    await openSeries('spike', 2000, (at) => [at, at === 1250 ? 1000 : 0]);
    await see('between 0 and 1000.');
    await expect.poll(async () => (await skyline())[12], PATIENCE).toBeGreaterThan(0.95);
    await look('spike');
    const { x, y, width } = (await page.locator('.chart').boundingBox()) ?? expect.unreachable();
    const pointAt = async (): Promise<string> => {
      await page.mouse.move(x + 0.6 * width, y + 100, { steps: 2 });
      return [...(await textsOn(page, '.chart canvas')).keys()].join();
    };
    await expect.poll(pointAt, PATIENCE).toContain('max 0,mean 0,min 0');
    await page.mouse.down();
    await page.mouse.move(x + 0.7 * width, y + 100);
    await page.mouse.up();
    await see('Every sample, between 0 and 1000.');
    await look('zoomed');
    const zoom = async (): Promise<number[]> =>
      (/zoom=(\d+)-(\d+)/.exec(page.url()) ?? []).slice(1).map(Number);
    const [fromMs, toMs] = await zoom();
    await page.getByRole('button', { name: 'Later' }).press('Enter');
    await expect.poll(async () => (await zoom())[0], PATIENCE).toBe(Math.floor((fromMs + toMs) / 2));
    await see('between 0 and 0.');
    expect(await page.evaluate('document.activeElement.title')).toBe('Later');
    await page.goBack();
    await see('Every sample, between 0 and 1000.');
    await press('Reset zoom');
    await see('maximum of each 5s');
    await press('Zoom in');
    await expect.poll(zoom, PATIENCE).toEqual([START_MS + 499_750, START_MS + 1_499_250]);
  });

  it("shows a top-k list's items and a t-digest's quantiles", async () => {
    await cluster.run([
      ['TOPK.RESERVE', 'top', '150', '5000', '5', '0.9'],
      ['TOPK.INCRBY', 'top', ...many(120, (at) => [`item${at}`, `${1000 - at}`]).flat()],
      ['TDIGEST.CREATE', 'digest'],
      ['TDIGEST.ADD', 'digest', ...many(101, (at) => `${at}`)],
    ]);
    const row = (name: string): Promise<void> => value().getByRole('row', { name, exact: true }).waitFor();
    await open('key==top');
    await row('1 item0 1,000');
    await look('top-k');
    await value().getByRole('button', { name: 'Next' }).click();
    await row('120 item119 881');
    await open('key==digest');
    await row('median 50');
    await row('max 100');
    await look('t-digest');
  });

  it('brings each key and index that is opened on a phone into sight', async () => {
    await cluster.run([
      ['USE', 'phone'],
      ['MSET', ...many(60, (at) => [`k${10 + at}`, 'line\n'.repeat(100)]).flat()],
      ...many(20, (at) => ['FT.CREATE', `index${10 + at}`, 'SCHEMA', 'n', 'TAG']),
    ]);
    await page.setViewportSize(NARROW);
    await open('bucket=phone');
    const opens = async (name: string, heading: string): Promise<void> => {
      await page.getByRole('link', { name, exact: true }).click();
      await page.locator(heading).first().waitFor();
      await expect.poll(() => isReadable(page, heading), PATIENCE).toBe(true);
    };
    for (const key of ['k10', 'k69', 'k69']) await opens(key, '.value h2');
    await page.getByRole('link', { name: 'Search', exact: true }).click();
    await opens('index10', '.index-page h2');
    await page.setViewportSize(WIDE);
  });

  it('offers a new bucket by itself', async () => {
    await open('bucket=default');
    await Promise.all([page.waitForResponse('**/api/buckets'), page.reload()]);
    await cluster.run([
      ['USE', 'added'],
      ['SET', 'k', 'v'],
    ]);
    await page.getByRole('option', { name: 'added' }).waitFor({ state: 'attached' });
    expect(await page.getByLabel('Bucket').inputValue()).toBe('default');
  });

  it.each([
    ['+@read', 'lack the right +use'],
    ['+@read +use -list', 'lack the right +list'],
    ['+@read +use', 'No bucket that you may use has keys'],
  ])('tells a user with %s why it has no bucket', async (rights, why) => {
    await cluster.run([
      ['ACL', 'SETUSER', 'ann', 'reset', 'on', '>ann', '~*', 'bucket:shop*', ...rights.split(' ')],
    ]);
    await open('');
    await page.reload();
    await press('Log in');
    await page.getByLabel('User').fill('ann');
    await page.getByLabel('Password').fill('ann');
    await page.keyboard.press('Enter');
    await see(why);
  });
});
