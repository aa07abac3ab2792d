/**
 * Chromium uses the console of a real cluster, in which a hot key, a big key and a slow disk are planted, and a node dies.
 * The long tests do so with 1,024 shards and a million keys. ENVELOPEDB_SCREENSHOTS names a folder for pictures.
 */
import { execFileSync, spawnSync } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import type { Browser, Locator, Page } from 'playwright-core';
import { afterAll, afterEach, beforeAll, describe, expect, it, onTestFinished, vi } from 'vitest';
import { utf8 } from '../../src/codec/bytes.ts';
import { SLOTS, slotOf } from '../../src/codec/slots.ts';
import type { Plots } from '../../src/server/admin/console/views.ts';
import { CHROMIUM, launchChromium } from '../chromium.ts';
import { IS_LONG } from '../long.ts';
import { ConsoleCluster } from './console_cluster.ts';

const [SHARDS, KEYS] = IS_LONG ? [1024, 1_000_000] : [4, 1000];
const SCREENSHOTS = process.env.ENVELOPEDB_SCREENSHOTS;
/** Only catches hangs. */
const PATIENCE_MS = 120_000;
const MARKUP = '<img src=x onerror=alert(1)>';
const canPreload = process.platform === 'linux' && spawnSync('cc', ['--version']).status === 0;

let cluster: ConsoleCluster;
let browser: Browser;
let page: Page;
let scratch = '';
let address = '';
let isLoading = true;
/** Errors of the page, violations of its security policy, and requests to anywhere else. */
const problems: string[] = [];
/** Calls that failed, which the page repeats. A test that fails prints them. */
const refusals: string[] = [];

const region = (name: string): Locator => page.getByRole('region', { name, exact: true });
const click = (name: string): Promise<void> => page.getByRole('link', { name, exact: true }).click();
const see = (name: string, text: string | RegExp): Promise<void> =>
  region(name).getByText(text).first().waitFor();

/** Playwright's `waitForFunction` evaluates text in the page from its second try on, which the page's policy forbids. */
const until = (condition: string): Promise<void> =>
  expect.poll(() => page.evaluate(condition), { timeout: PATIENCE_MS }).toBe(true);

async function open(fragment = ''): Promise<void> {
  await page.goto('about:blank');
  await page.goto(address + fragment);
}

const press = async (...keys: string[]): Promise<void> => {
  for (const key of keys) await page.keyboard.press(key);
};
const hasFocus = (text: string): Promise<void> => until(`document.activeElement.textContent === '${text}'`);
/** Shorter than the pause after which a view loads again by itself. */
const AT_ONCE = { timeout: 4000 };
const listed = (): Promise<string[]> => region('Keys').getByRole('listitem').allTextContents();

async function enter(label: string, text: string): Promise<void> {
  await page.getByLabel(label, { exact: true }).fill(text);
  await press('Enter');
}

async function logIn(user: string, password: string): Promise<void> {
  await page.getByLabel('User').fill(user);
  await enter('Password', password);
  await page.getByText(`${user} at node`).waitFor();
}

/** Checks that the view fits a wide window and a phone. */
async function look(name: string): Promise<void> {
  for (const colorScheme of SCREENSHOTS === undefined ? [null] : (['dark', 'light'] as const)) {
    for (const width of [390, 1280]) {
      await page.emulateMedia({ colorScheme });
      await page.setViewportSize({ width, height: 800 });
      await until('document.documentElement.scrollWidth <= innerWidth');
      if (SCREENSHOTS === undefined) continue;
      await pause(500);
      await page.screenshot({
        path: join(SCREENSHOTS, `${name}-${colorScheme}-${width}.png`),
        fullPage: true,
      });
    }
  }
}

async function plant(): Promise<void> {
  // One shard at a time, since three nodes on one machine cannot keep a thousand busy.
  const pairs = Array.from({ length: SHARDS }, (): string[] => []);
  for (let at = 0; at < KEYS; at++) {
    const key = `user:${at}`;
    pairs[Math.floor((slotOf(utf8(key)) * SHARDS) / SLOTS)].push(key, `{"score":${at % 1000}}`);
  }
  // Leaders are still being spread.
  for (const words of pairs)
    await vi.waitFor(() => cluster.run([['MSET', ...words]]), { timeout: PATIENCE_MS });
  await cluster.run([
    ['SET', 'report:yearly', 'x'.repeat(500_000)],
    ['HSET', `page:${MARKUP}`, MARKUP, `<script>alert(2)</script>`],
    ...['1', '2', '3'].map((id) => ['XADD', 'jobs', id, 'to', 'alice', 'subject', 'Welcome']),
    ['XGROUP', 'CREATE', 'jobs', 'mail', '0'],
    ['SETRANGE', 'report:sparse', '400000', 'x'],
  ]);
}

async function load(): Promise<void> {
  const some = (at: number): string => `user:${at % 2 === 0 ? 7 : Math.floor(KEYS * Math.random())}`;
  while (isLoading) {
    // Requests fail while a node dies.
    await cluster
      .run(
        Array.from({ length: 100 }, (_none, at) => ['GET', some(at)]),
        1,
      )
      .catch(() => {});
    await pause(100);
  }
}

if (CHROMIUM === undefined)
  process.stderr.write("left out: the console's page; needs Chromium on the PATH\n");

describe.skipIf(CHROMIUM === undefined)('the console in Chromium', () => {
  beforeAll(async () => {
    scratch = mkdtempSync(join(tmpdir(), 'envelopedb-console-'));
    if (canPreload)
      execFileSync('cc', [
        '-std=c23',
        '-shared',
        '-fPIC',
        '-o',
        `${scratch}/sick.so`,
        'test/process/sick_disk.c',
        '-ldl',
      ]);
    // As the manual advises for many shards.
    if (IS_LONG) vi.stubEnv('UV_THREADPOOL_SIZE', '16');
    cluster = await ConsoleCluster.start(3, (at, port) => {
      if (at === 2 && canPreload)
        vi.stubEnv('LD_PRELOAD', `${scratch}/sick.so`).stubEnv('SICK_DISK', `${scratch}/sick`);
      return ['--admin-port', port, '--admin-console', 'data', '--zone', `rack-${at + 1}`];
    });
    vi.unstubAllEnvs();
    await cluster.nodes.leader();
    await cluster.nodes.split(SHARDS);
    await plant();
    void load();
    address = `http://127.0.0.1:${cluster.adminPorts[0]}/`;
    browser = await launchChromium();
    page = await browser.newPage();
    page.setDefaultTimeout(PATIENCE_MS);
    page.on('pageerror', (error) => problems.push(error.message));
    page.on('dialog', (dialog) => problems.push(dialog.message()));
    page.on('console', (message) => {
      if (message.type() === 'error' && !message.text().startsWith('Failed to load'))
        problems.push(message.text());
    });
    page.on('response', async (response) => {
      if (response.status() === 400)
        refusals.push(`${response.url()}: ${await response.text().catch(String)}`);
    });
    page.on('request', (request) => request.url().startsWith(address) || problems.push(request.url()));
  });

  afterEach(({ task }) => {
    const refused = refusals.splice(0);
    if (task.result?.state === 'fail') console.warn(refused.join('\n'));
    expect(problems.splice(0)).toEqual([]);
  });

  afterAll(async () => {
    isLoading = false;
    await browser?.close();
    await cluster?.nodes.stop();
    rmSync(scratch, { recursive: true, force: true });
  });

  it('shows the nodes and shards', async () => {
    await open();
    await see('Problems', '3 of 3 nodes answer');
    await see('node 3', 'rack-3');
    await see(`${SHARDS} shards`, '1, 2, 3');
    await look('health');
  });

  it("shows the age of the newest restorable moment, and a stale backup's place in the manual", async () => {
    await open();
    await see('Problems', '3 of 3 nodes answer');
    expect(await region('Problems').textContent()).not.toContain('restorable');
    await cluster.run([['BACKUP', 'REPORT', '7200000']], 1);
    await open();
    await see('Problems', /The newest restorable moment is 2h( [\w.]+)? old/);
    await look('stale-backup');
    await region('Problems').locator('li', { hasText: 'continuous backup' }).getByRole('link').click();
    await page.getByRole('heading', { name: 'A backup that falls behind' }).waitFor();
    await cluster.run([['BACKUP', 'REPORT', '1000']]);
    await open();
    await see('Problems', /restorable moment is [\d. ms]+ old/);
  });

  it('leads to the hot key and the big key with two clicks', async () => {
    await open();
    await click('Traffic');
    await region('Hot keys')
      .locator('tbody tr:first-child', { hasText: /^user:7default/ })
      .waitFor();
    await region('Big keys').locator('tbody tr:first-child', { hasText: 'report:yearly' }).waitFor();
    await see('Big keys', 'report:sparse');
    await look('traffic');
    await click('report:yearly');
    await see('Value', '488KiB');
  });

  it('browses keys by prefix, a page at a time', async () => {
    await open('#keys');
    await click('jobs');
    await see('Consumer groups', 'mail');
    await look('keys');
    // With many shards, the first page may end before this folder.
    await (IS_LONG ? open('#keys?prefix=user:') : click('user:'));
    await click('0');
    await see('Value', '"score"');
    await region('Keys').getByRole('button', { name: 'Next' }).click();
    await see('Keys', 'Page 2');
    await expect.poll(listed, { timeout: PATIENCE_MS }).toHaveLength(200);
    await page.getByLabel('Prefix or pattern').fill('user:99?');
    await page.keyboard.press('Enter');
    await click('999');
  });

  it('turns pages and reaches a value by keyboard, and Back returns to the page', async () => {
    await open('#keys');
    await enter('Prefix or pattern', 'user:');
    await see('Keys', 'Page 1');
    // Find, the trail's two links, Previous, Next.
    await press('Tab', 'Tab', 'Tab', 'Tab', 'Tab');
    for (const number of [2, 3]) {
      await until(`document.activeElement.matches('[aria-disabled=false]')`);
      await hasFocus('Next ›');
      await press('Enter');
      await see('Keys', `Page ${number}`);
    }
    await expect.poll(listed, { timeout: PATIENCE_MS }).toHaveLength(200);
    const [, second] = await listed();
    await press('Tab', 'ArrowDown', 'Enter');
    await see('Value', `user:${second}`);
    await hasFocus(second);
    await look('keyboard');
    await press('Shift+Tab');
    await hasFocus('Next ›');
    await click('Health');
    await page.goBack();
    await see('Keys', 'Page 3');
    expect(await page.getByLabel('Prefix or pattern').inputValue()).toBe('user:');
    await open('#keys');
    await page.getByRole('link', { name: 'report:' }).press('Enter');
    await hasFocus('sparse');
  });

  it('shows the present list and value after a click or Find, and later by itself', async () => {
    await cluster.run([['SET', 'fresh:a', 'first']]);
    await open('#keys');
    await enter('Prefix or pattern', 'fresh:');
    await click('a');
    await see('Value', 'first');
    await cluster.run([['MSET', 'fresh:a', 'second', 'fresh:b', '']]);
    await click('a');
    await region('Value').getByText('second').waitFor(AT_ONCE);
    await cluster.run([['SET', 'fresh:a', 'third']]);
    await see('Value', 'third');
    for (const name of ['c', 'd']) {
      await cluster.run([['SET', `fresh:${name}`, '']]);
      await page.getByRole('button', { name: 'Find' }).click();
      await page.getByRole('link', { name, exact: true }).waitFor(AT_ONCE);
    }
  });

  it('finds a key by its own name, tells similar names apart, and shows all of a member', async () => {
    const long = 'n'.repeat(600);
    const keys = [
      'arr0',
      'arr[0]',
      'k',
      'k ',
      'k\\xff',
      'k\u00a0',
      Uint8Array.of(0x6b, 0xff),
      `${long}1`,
      `${long}2`,
    ];
    await cluster.run([
      ['USE', 'names'],
      ...keys.map((key) => ['SET', key, 'v']),
      ['HSET', 'hash', 'short', 'v ', 'long', `${'word '.repeat(300)}the end`],
    ]);
    const lists = (names: unknown[]) => expect.poll(listed, { timeout: PATIENCE_MS }).toEqual(names);
    await open('#keys?bucket=names');
    await click('hash');
    await region('Value').getByRole('button', { name: 'Show all' }).click();
    await see('Value', 'the end');
    expect(new Set(await listed()).size).toBe(keys.length + 1);
    await look('names');
    await enter('Prefix or pattern', 'arr[0]');
    await lists(['arr[0]']);
    await click('use as a pattern');
    await lists(['arr0']);
    await enter('Prefix or pattern', 'k');
    await lists(['k', '"k "', '"k\\\\xff"', '"k\\xc2\\xa0"', '"k\\xff"']);
    await enter('Prefix or pattern', '"k\\xff"');
    await lists(['"k\\xff"']);
  });

  it("keeps the prompt's bucket, and what was typed", async () => {
    const field = page.getByLabel('Command');
    await open('#prompt');
    // The user looks elsewhere before the answer comes.
    await enter('Command', 'USE orders\nBLPOP nothing 0.3');
    await click('Health');
    await click('Prompt');
    await see('Prompt', '(nil)');
    await field.fill('SET kept 1');
    await press('ArrowDown', 'ArrowUp');
    await expect.poll(() => field.inputValue()).toContain('BLPOP');
    await press('ArrowDown');
    await click('Keys');
    await page.goBack();
    expect(await field.inputValue()).toBe('SET kept 1');
    await field.press('Enter');
    await see('Prompt', 'orders> SET kept 1');
    await page.reload();
    await enter('Command', 'GET kept');
    await see('Prompt', 'orders> GET kept');
    await see('Prompt', '"1"');
    await enter('Command', 'USE default');
    await see('Prompt', 'default>');
  });

  it('shows markup in keys, values and replies as text', async () => {
    await open('#keys?prefix=page:');
    await click(MARKUP);
    await see('Value', '<script>alert(2)</script>');
    await click('Prompt');
    await page.getByLabel('Command').fill(`HGETALL "page:${MARKUP}"`);
    await page.keyboard.press('Enter');
    await see('Prompt', '<script>alert(2)</script>');
    expect(await page.locator('main img, main script').count()).toBe(0);
    await look('prompt');
  });

  it('lists a search index with its skipped documents, and tries queries', async () => {
    const film = (at: number) => ({
      plot: `A crew of ${at} is hunted ${MARKUP}`,
      year: 1970 + at,
      shape: [1, at],
    });
    const schema =
      '$.plot AS plot TEXT $.year AS year NUMERIC SORTABLE $.shape AS shape VECTOR HNSW 6 TYPE FLOAT32 DIM 2 DISTANCE_METRIC L2';
    await cluster.run([
      ['USE', 'films'],
      ...Array.from({ length: 12 }, (_none, at) => ['JSON.SET', `film:${at}`, '$', JSON.stringify(film(at))]),
      ['JSON.SET', `film:${MARKUP}`, '$', '{"year":"old"}'],
      ['FT.CREATE', MARKUP, ...`ON JSON PREFIX 1 film: SCHEMA ${schema}`.split(' ')],
    ]);
    const search = async (query: string): Promise<void> => {
      await page.getByLabel('Query', { exact: true }).fill(query);
      await page.keyboard.press('Enter');
    };
    await open();
    await click('Search');
    await region('Indexes')
      .getByRole('row', { name: /films ready 12 1$/ })
      .waitFor();
    await click(MARKUP);
    await see('Fields', 'dim 2');
    await see('Skipped documents', 'expected a number');
    await search('(hunting');
    await see('Try a query', 'Syntax error');
    await page.getByLabel('Order').selectOption('year ↓');
    await search('hunting');
    await see('Try a query', '12 matches');
    await region('Try a query')
      .locator('li:first-child', { hasText: /^film:11.*<img/s })
      .waitFor();
    expect(await page.locator('main img').count()).toBe(0);
    await look('search');
    await region('Try a query').getByRole('button', { name: 'Next' }).click();
    await click('film:0');
    await see('Value', '1970');
    await page.goBack();
    await see('Try a query', 'film:0');
    await see('Try a query', 'Page 2');
    expect(await page.getByLabel('Query', { exact: true }).inputValue()).toBe('hunting');
    expect(await page.getByLabel('Order').inputValue()).toBe('-year');
    await page.getByLabel('Vector').fill('[1, 5]');
    await search('*=>[KNN 1 @shape $vector]');
    await see('Try a query', '__shape_score: 0');
    await click('film:5');
    await see('Value', '1975');
  });

  it.runIf(canPreload)('names a slow disk at once, and its link opens the manual there', async () => {
    await open();
    writeFileSync(`${scratch}/sick`, `sync ${cluster.nodes.directory} 1500`);
    onTestFinished(() => rmSync(`${scratch}/sick`));
    await region('Problems')
      .getByRole('listitem')
      .filter({ hasText: /Node 3 has a (slow disk|disk that hangs)/ })
      .getByRole('link')
      .click();
    await until(
      "Math.abs(document.getElementById('at-a-disk-that-hangs-or-crawls')?.getBoundingClientRect().top - 68) < 9",
    );
    await look('manual');
  });

  it('shows a dead node, its past and the elections', async () => {
    const { nodes } = cluster;
    const leads = async (): Promise<void> => {
      await cluster.run([['MEMBER', 'TRANSFER', '3']]).catch(() => {});
      const { nodes: seen } = await cluster.call<Plots>('plots');
      expect(seen[2].figures.cores.at(-1)).not.toBeNull();
      expect(await nodes.leader()).toBe(nodes.ports[2]);
    };
    await vi.waitFor(leads, { timeout: PATIENCE_MS, interval: 500 });
    await nodes.end(nodes.ports[2], 'SIGKILL');
    await open();
    await see('Problems', /Node 3 at .* is unreachable/);
    await see('Problems', 'too few live replicas');
    await look('dead');
    await click('Activity');
    await see('Elections', /Node [12] was elected/);
    await page.getByText('node 3', { exact: true }).waitFor();
    await region('Load by slot').locator('canvas').first().waitFor();
    expect(Math.max(...((await cluster.call<Plots>('plots')).heat ?? []).flat())).toBeGreaterThan(0);
    await look('activity');
    await click('Traffic');
    await see('Hot keys', 'Nothing from node 3');
  });

  it('asks for a login, and forgets it at the logout', async () => {
    isLoading = false;
    await cluster.nodes.lock('root', 'pä:ss');
    await open('#keys');
    for (const password of ['wrong', 'pä:ss']) {
      await page.getByLabel('User').fill('root');
      await page.getByLabel('Password').fill(password);
      await page.keyboard.press('Enter');
      if (password === 'wrong') await page.getByText('The user or the password is wrong').waitFor();
    }
    await see('Keys', 'jobs');
    await page.getByRole('button', { name: 'Log out' }).click();
    await page.getByLabel('Password').waitFor();
    expect(await page.getByText('jobs').count()).toBe(0);
    await look('login');
  });

  it('starts a restricted user where it may go, and says only what it may not see', async () => {
    await cluster.run([
      ['ACL', 'SETUSER', 'ann', 'on', '>ann', '~arr*', 'bucket:nam*', '+@read', '+use'],
      ['ACL', 'LOG', 'RESET'],
    ]);
    for (const fragment of ['', '#health', '#keys?bucket=default']) {
      await open(fragment);
      await logIn('ann', 'ann');
      await see('Keys', 'arr[0]');
    }
    await look('restricted-keys');
    await click('Prompt');
    await see('Prompt', 'names>');
    await click('Search');
    await see('Indexes', 'No search index that you may see');
    for (const view of ['Health', 'Activity', 'Traffic']) {
      await click(view);
      await expect.poll(() => page.getByRole('main').textContent()).toBe('You may not see this.');
    }
    const root = { auth: 'root:pä:ss' };
    expect((await cluster.post('prompt', { text: 'ACL LOG' }, root)).text).toContain('(empty');
    await page.goto(`${address}#keys?bucket=default`);
    await see('Keys', 'You may not see this.');
    await cluster.run([['ACL', 'SETUSER', 'ann', '+traffic|keys']]);
    await click('Traffic');
    await see('Clients', 'You may not see this.');
    await see('Hot keys', 'Nothing from node 3');
    expect(await page.getByRole('main').textContent()).not.toMatch(/No key has|No client|NOPERM/);
    await look('restricted-traffic');
  });

  it('ignores the login that the browser keeps for /status', async () => {
    await cluster.run([['ACL', 'SETUSER', 'viewer', 'on', '>secret', '+info']]);
    const tab = await browser.newPage();
    onTestFinished(() => tab.close());
    const status = new URL('/status', address).href;
    await tab.goto(status.replace('//', '//viewer:secret@'));
    expect((await tab.goto(status))?.status()).toBe(200);
    const [identity] = await Promise.all([tab.waitForResponse('**/api/identity'), tab.goto(address)]);
    expect(identity.status()).toBe(401);
    for (const leave of [() => tab.reload(), () => tab.getByRole('button', { name: 'Log out' }).click()]) {
      await tab.getByLabel('User').fill('root');
      await tab.getByLabel('Password').fill('pä:ss');
      await tab.keyboard.press('Enter');
      await tab.getByText('root at node').waitFor();
      await leave();
      await tab.getByLabel('Password').waitFor();
    }
  });
});
