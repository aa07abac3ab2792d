/** Chromium plays the page that `npm run playground` serves, and the command line replays its links. */

import { type ChildProcess, execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import type { Browser, Page } from 'playwright-core';
import { afterAll, afterEach, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { CHROMIUM, isReadable, launchChromium, textsOn, watchCanvases } from '../chromium.ts';
import { FIREFOX, textInFirefox } from '../firefox.ts';
import { IS_LONG } from '../long.ts';
import { scratchFolder } from '../scratch_folder.ts';

/** Only catches hangs. */
const PATIENCE_MS = 120_000;

let server: ChildProcess;
let browser: Browser;
let page: Page;
let address: string;
/** Errors of the page, violations of its security policy, and requests to anywhere else. */
const problems: string[] = [];

/** `npm run sim -- play`. */
function play(...args: string[]): Promise<{ code: unknown; output: string }> {
  return new Promise((resolve) => {
    execFile(process.execPath, ['--import', 'tsx', 'sim/main.ts', 'play', ...args], (error, stdout, stderr) =>
      resolve({ code: error?.code ?? 0, output: stdout + stderr }),
    );
  });
}

async function open(fragment: string): Promise<void> {
  await page.goto('about:blank');
  await page.goto(`${address}#${fragment}`);
  await page.waitForSelector('body[aria-busy=false]');
}

/** Waits until time stands still and the address shows it. */
async function rest(): Promise<{ link: string; hash: string }> {
  await page.evaluate('new Promise((done) => requestAnimationFrame(() => requestAnimationFrame(done)))');
  await page.waitForSelector('body[aria-busy=false] #play:has-text("Play")');
  await page.click('#show-help');
  const fragment = (await page.innerText('#replay')).replace('npm run sim -- play ', '');
  await page.keyboard.press('Escape');
  await page.waitForURL((url) => url.hash === `#${fragment}`);
  return { link: page.url(), hash: await page.innerText('#hash') };
}

async function type(command: string): Promise<void> {
  await page.fill('#command', command);
  await page.keyboard.press('Enter');
  await page
    .locator('#events .typed', { hasText: command })
    .locator('samp:not(:has-text("waiting"))')
    .waitFor();
}

function see(text: string): Promise<void> {
  return page.locator('#events', { hasText: text }).waitFor();
}

/** Names the parts that overlap, leave the window, or need scrolling. A narrow page may scroll down. */
function layoutProblems(): Promise<string[]> {
  return page.evaluate(`(() => {
    scrollTo(0, 0);
    const parts = [...document.querySelectorAll('header > *, .bar > *, .card, #scissors button, #clients span, #hint, #legend, #strip, aside > *')]
      .filter((part) => part.checkVisibility()).map((part) => [part.id || part.textContent, part.getBoundingClientRect()]);
    const height = innerWidth < 1180 ? document.documentElement.scrollHeight : innerHeight;
    const overlap = (a, b) => a.left + 1 < b.right && b.left + 1 < a.right && a.top + 1 < b.bottom && b.top + 1 < a.bottom;
    return [
      ...parts.flatMap(([name, a], at) => parts.slice(at + 1).filter(([, b]) => overlap(a, b)).map(([other]) => name + ' overlaps ' + other)),
      ...parts.filter(([, { right, bottom }]) => right > innerWidth + 1 || bottom > height + 1).map(([name]) => name + ' is outside'),
      ...[...document.querySelectorAll('html, #story, #verdict')]
        .filter((part) => part.scrollHeight > (part.id ? part.clientHeight : height) || part.scrollWidth > part.clientWidth).map((part) => (part.id || 'the page') + ' scrolls'),
    ];
  })()`);
}

if (CHROMIUM === undefined)
  process.stderr.write("left out: the playground's page; needs Chromium on the PATH\n");

if (FIREFOX === undefined) process.stderr.write('left out: the hash in Firefox; needs Firefox on the PATH\n');

describe.skipIf(CHROMIUM === undefined)('the playground in Chromium', () => {
  beforeAll(async () => {
    const child = spawn(process.execPath, ['--import', 'tsx', 'sim/playground/main.ts', '--port', '0'], {
      stdio: ['ignore', 'pipe', 'inherit'],
    });
    server = child;
    const greeting = Promise.race([once(child.stdout, 'data'), once(child, 'exit')]);
    browser = await launchChromium();
    address = /http:\/\/127\.0\.0\.1:\d+\//.exec(String(await greeting))?.[0] ?? '';
    expect(address).not.toBe('');
    page = await browser.newPage({ viewport: { width: 1280, height: 720 } });
    page.setDefaultTimeout(PATIENCE_MS);
    await watchCanvases(page);
    page.on('pageerror', (error) => problems.push(error.message));
    page.on('console', (message) => message.type() === 'error' && problems.push(message.text()));
    page.on('request', (request) => {
      if (!request.url().startsWith(address) && !request.url().startsWith('file:'))
        problems.push(request.url());
    });
  });

  afterEach(() => {
    expect(problems.splice(0)).toEqual([]);
  });

  afterAll(async () => {
    server?.kill();
    await browser?.close();
  });

  it.each([
    ...(IS_LONG
      ? [
          ['election', 'Node 1 leads in term 2'],
          ['partition', 'Node 3 reaches nodes 1, 2 again'],
          ['torn-log', 'torn bytes off its log'],
          ['bit-rot', 'Node 2 repairs its table from node 3'],
        ]
      : []),
    ['stale-read', 'GET door'],
  ])('plays %s to its end, with the hash and verdict of the command line', async (story, event) => {
    if (page.url() === 'about:blank') await open('v1/free/t=0');
    // A story stops by itself, so it can run faster than a visitor may choose.
    await page.evaluate("document.querySelector('#speed').add(new Option('fast', '8'))");
    await page.selectOption('#speed', 'fast');
    await page.click(`#story-${story}`);
    await see(event);
    const { link, hash } = await rest();
    expect(await page.locator('#steps .coming').count()).toBe(0);
    expect(await layoutProblems()).toEqual([]);
    const { code, output } = await play(link);
    expect(output).toContain(`hash ${hash}\n`);
    if (story === 'stale-read') {
      const verdict = await page.innerText('#verdict.failed #verdict-text');
      expect(verdict).toMatch(/^You read door = "open" from node 2 at .*, but "locked" was acknowledged/);
      expect(output).toContain(`failed: linearizability: ${verdict}`);
    } else expect(await page.innerText('#verdict')).toContain('all is correct');
    expect(code).toBe(story === 'stale-read' ? 1 : 0);
  });

  it('lets a visitor break everything, go back, and replay it with a report', async () => {
    const markup = '<img src=x onerror=alert(1)></script>';
    await open('v1/free/seed=7/t=3.5');
    await page.selectOption('#speed', 'real time');
    await page.click('#node-2');
    await page.click('#flip');
    await type(`SET k "${markup} é"`);
    await type('GET k');
    await type('VADD v VALUES 2 0.1 0.7 a');
    await type('VSIM v VALUES 2 0.3 0.2 WITHSCORES');
    await type('ACL SETUSER ann on >secret');
    await type('INFO');
    await see('Node 2 repairs its table');
    await page.click('#tear');
    await see('Node 2 loses power');
    await page.click('#kill:has-text("Restart")');
    await page.click('#add');
    await see('Node 4 has caught up');
    await page.click('#add[aria-disabled=false]');
    await page.click('#split');
    await see('leads shard 8192');
    await page.click('#play');
    await page.getByLabel('cut the link between nodes 1 and 3').click();
    await page.click('#freeze');
    await page.click('#node-4');
    await page.click('#kill');
    await page.click('#step');
    const { link, hash } = await rest();
    for (const kind of ['flip,2', 'tear,2', 'start,2', 'add', 'split', 'cut,1,3', 'freeze,2', 'kill,4'])
      expect(link).toContain(`,${kind}`);
    expect(await page.innerText('#events')).toContain(`"${markup} é"`);
    expect(await page.locator('img').count()).toBe(0);
    expect(await page.innerText('#verdict')).toContain('all is correct');
    expect(await layoutProblems()).toEqual([]);

    const folder = scratchFolder();
    const report = join(folder, 'run.html');
    const replayed = play(link, '--report', report);
    await page.click('#step');
    await page.click('#back');
    expect(await rest()).toEqual({ link, hash });
    expect((await replayed).output).toContain(`hash ${hash}\nevery check held`);
    await page.goto(pathToFileURL(report).href);
    expect(await page.innerText('#identity')).toContain(hash);
    expect(await page.locator('img').count()).toBe(0);
  });

  it('works by keyboard, in the dark, and does not start by itself if motion is unwanted', async () => {
    await page.emulateMedia({ colorScheme: 'dark', reducedMotion: 'reduce' });
    await open('v1/free');
    expect(await page.evaluate('getComputedStyle(document.body).backgroundColor')).toBe('rgb(16, 21, 28)');
    for (const key of ['2', 'k', '1', 'c', 'Tab']) await page.keyboard.press(key);
    expect(await page.evaluate('getComputedStyle(document.activeElement).outlineStyle')).toBe('solid');
    expect((await rest()).link).toBe(`${address}#v1/free/seed=1/t=4/4,kill,2/4,isolate,1`);
    await page.locator('#time').press('ArrowLeft');
    expect((await rest()).link).toContain('/t=3.9/');
    expect(await page.getAttribute('#node-2', 'aria-label')).toMatch(/^node 2, follower in term 1/);
    for (let repeat = 0; repeat < 3; repeat++) await page.keyboard.down('f');
    await page.keyboard.up('f');
    expect((await rest()).link).toBe(`${address}#v1/free/seed=1/t=3.9/3.9,freeze,1`);
  });

  it('shows election timers, which run down without a leader and stop with the clock', async () => {
    const timersAt = async (seconds: number): Promise<number[]> => {
      await open(`v1/free/t=${seconds}/1,isolate,3/1.1,freeze,2`);
      const timers = await page.locator('.card .timer:visible').all();
      return Promise.all(timers.map(async (one) => Number(/\d+/.exec(`${await one.getAttribute('title')}`))));
    };
    const [running, frozen, ...ofLeader] = await timersAt(1.1);
    expect(ofLeader).toEqual([]);
    expect(await timersAt(1.2)).toEqual([running - 100, frozen]);
  });

  it('fits a phone and a tablet, also with five nodes and shards', async () => {
    onTestFinished(() => page.setViewportSize({ width: 1280, height: 720 }));
    for (const link of ['v1/partition/t=4.5', 'v1/free/t=6/1,add/3,add/4,split']) {
      await open(link);
      for (const width of [360, 390, 768, 1024]) {
        await page.setViewportSize({ width, height: 740 });
        await page.click('#node-2');
        await page.evaluate(
          'new Promise((drawn) => requestAnimationFrame(() => requestAnimationFrame(drawn)))',
        );
        expect(await layoutProblems(), `${link} at ${width} px`).toEqual([]);
        for (const top of [0, 10_000]) {
          await page.evaluate(`scrollTo(0, ${top})`);
          expect(await isReadable(page, '#verdict'), `${width} px wide, ${top} px down`).toBe(true);
        }
      }
    }
    expect(await page.locator('.card:has(.shard)').count()).toBe(5);
  });

  it('labels a wrong read in the lane of its client, on a phone', async () => {
    onTestFinished(() => page.setViewportSize({ width: 1280, height: 720 }));
    await page.setViewportSize({ width: 360, height: 740 });
    await open('v1/stale-read/t=5/bug=reads-of-a-follower-unasked');
    const texts = await textsOn(page, '#strip');
    const [, y] = [...texts].find(([text]) => text.startsWith('get door → ')) ?? [];
    // It is the last lane.
    expect(y).toBeGreaterThan(Number(texts.get('you')) - 10);
  });

  it('shows the reply to GET after MONITOR, also from a restarted node, and accuses nobody', async () => {
    await open('v1/free/t=2/1,type,1,SET%20a%201/1.3,kill,1/1.4,start,1');
    await page.selectOption('#speed', 'real time');
    await type('MONITOR');
    await type('GET a');
    expect(await page.locator('#events samp').allInnerTexts()).toEqual([
      'OK',
      'OK',
      '"1"',
      expect.stringContaining('"GET" "a"'),
    ]);
    expect(await page.innerText('#verdict')).toContain('all is correct');
  });

  it.each([
    ['election/t=5.6/4.1,kill,3', 5, 0, ''],
    ['partition/t=5.5/4.4,rejoin,3', 2, 0, 'You mended a link before'],
    ['bit-rot/t=5.5/4,flip,1/4,flip,2/4,flip,3', 2, 1, 'Every copy of some keys is damaged'],
  ])('shows what became of the story in %s', async (link, done, coming, remark) => {
    await open(`v1/${link}`);
    expect(await page.locator('#steps .done').count()).toBe(done);
    expect(await page.locator('#steps .coming').count()).toBe(coming);
    expect(
      (await page.locator('#remark:visible').allInnerTexts()).join().slice(0, remark.length || undefined),
    ).toBe(remark);
    expect(await layoutProblems()).toEqual([]);
  });

  it.each([
    ['t=5.44502/5.11502,rejoin,3', 'OK', 'You were told OK only after it had committed'],
    ['t=6.5', '(nil)', 'Your write got no OK, and a read did not find it'],
  ])('says what became of the write in the partition at %s', async (link, reply, outcome) => {
    await open(`v1/partition/seed=1/${link}`);
    await page.locator('#steps .coming').waitFor({ state: 'detached' });
    expect(await page.locator('#events samp').last().innerText()).toBe(reply);
    expect(await page.locator('#steps li', { hasText: 'OK' }).allInnerTexts()).toEqual([
      expect.stringContaining(outcome),
    ]);
    expect(await layoutProblems()).toEqual([]);
  });

  it('keeps the actions and the moment when the bug is switched', async () => {
    const actions = '1,type,3,SET%20a%201/1.5,isolate,2/1.5,type,3,SET%20a%202/1.7,type,2,GET%20a';
    await open(`v1/free/t=3/${actions}`);
    await page.check('#bug');
    expect((await rest()).link).toBe(
      `${address}#v1/free/seed=1/t=3/bug=reads-of-a-follower-unasked/${actions}`,
    );
    expect(await page.innerText('#verdict')).toContain('You read a = "1" from node 2');
    await page.uncheck('#bug');
    expect((await rest()).link).toBe(`${address}#v1/free/seed=1/t=3/${actions}`);
    expect(await page.innerText('#verdict')).toContain('all is correct');
  });

  it.skipIf(FIREFOX === undefined)('gives the hash that Firefox gives', async () => {
    const typed = [
      'VADD v VALUES 2 0.1 0.7 a',
      'VSIM v VALUES 2 0.3 0.2 WITHSCORES',
      'GEOADD g 13.4 52.5 é',
      'GEOPOS g é',
    ];
    const actions = typed.map((line) => `2,type,1,${encodeURIComponent(line)}`).join('/');
    const fragment = `v1/election/t=6/1,flip,1/${actions}/2.5,add/3,split/5.5,tear,2`;
    const inFirefox = textInFirefox(`${address}#${fragment}`, 'body[aria-busy=false] #hash');
    await open(fragment);
    const hash = await page.innerText('#hash');
    expect(hash).toMatch(/^\w{16}$/);
    expect(await inFirefox).toBe(hash);
  });

  it('keeps the range of the slider while it is dragged', async () => {
    await open('v1/free/t=8');
    const { x, y, width, height } = (await page.locator('#time').boundingBox()) ?? expect.unreachable();
    await page.mouse.move(x + 0.8 * width, y + height / 2);
    await page.mouse.down();
    for (const beyond of [0, 1, 2]) {
      await page.mouse.move(x + width + beyond, y + height / 2);
      await page.evaluate(
        'new Promise((drawn) => requestAnimationFrame(() => requestAnimationFrame(drawn)))',
      );
    }
    await page.mouse.up();
    expect((await rest()).link).toContain('/t=10');
  });

  it('says what is wrong with a link, as the command line does', async () => {
    await open('v1/free/4,kil');
    const why = "'4,kil' is not an action; was the link cut short?";
    expect(await page.innerText('#notice')).toContain(why);
    expect(await play(page.url())).toEqual({ code: 2, output: `sim: ${why}\n` });
  });

  it('prints what the manual shows', async () => {
    const manual = readFileSync('docs/playground.md', 'utf8');
    const [, link, shown] = /```sh\nnpm run sim -- play (\S+)\n```\n\n```\n(.*?)```/s.exec(manual) ?? [];
    // The hash changes with any byte that a node sends.
    const withoutHash = (text: string): string => text.replace(/hash \w{16}/, 'hash');
    expect(withoutHash((await play(link)).output)).toBe(withoutHash(shown));
  });
});
