/** What the console's calls answer and refuse, at real nodes with mutual TLS. */
import type { RequestOptions } from 'node:https';
import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest';
import type {
  CutCell,
  Gathered,
  HitPage,
  IndexList,
  IndexPage,
  KeyList,
  NodeLists,
  Overview,
  Plots,
  PromptAnswer,
  Table,
  ValuePage,
} from '../../src/server/admin/console/views.ts';
import { makeAuthority } from '../process/certificates.ts';
import { ConsoleCluster } from './console_cluster.ts';

let cluster: ConsoleCluster;
let root: RequestOptions;
/** May read keys that begin with `shop:`, and ask for the traffic. */
let shop: RequestOptions;
/** Has a certificate, and may run only INFO. */
let scraper: RequestOptions;
let ca: string;

const soon = (check: () => unknown) => vi.waitFor(check, { timeout: 60_000, interval: 100 });
const many = (count: number, word: (at: number) => string[]): string[] =>
  Array.from({ length: count }, (_none, at) => word(at)).flat();

async function prompt(text: string, user = root): Promise<string> {
  return (await cluster.call<PromptAnswer>('prompt', { text }, user)).replies
    .map((reply) => reply.text)
    .join('\n');
}

async function pagesOf(key: string): Promise<ValuePage[]> {
  const pages: ValuePage[] = [];
  for (let from: string | null = ''; from !== null; from = pages[pages.length - 1].next)
    pages.push(await cluster.call<ValuePage>('value', { key, from }, root));
  return pages;
}

beforeAll(async () => {
  const authority = await makeAuthority();
  const { flags } = await authority.issue();
  ca = authority.ca;
  // The second node has the default console, and the third no admin port.
  const own = (port: string) => [
    ['--admin-port', port, '--admin-console', 'data', '--admin-names', 'db.example'],
    ['--admin-port', port],
    [],
  ];
  cluster = await ConsoleCluster.start(3, (at, port) => [...flags, '--slowlog-ms', '0', ...own(port)[at]]);
  cluster.nodes.access = { tls: { ca } };
  await cluster.nodes.leader();
  // On a busy machine the first leader may not last.
  await soon(() =>
    cluster.run([
      [
        'ACL',
        'SETUSER',
        'shop',
        'on',
        '>shop',
        '%R~shop:*',
        'bucket:default',
        '+@read',
        '+traffic|keys',
        '+traffic|bigkeys',
        '+slowlog|get',
      ],
      ['ACL', 'SETUSER', 'scraper', 'on', '+info'],
      ['MSET', 'shop:1', 'open', 'bank:1', 'secret'],
    ]),
  );
  await cluster.nodes.lock('root', 'pä:ss');
  [root, shop, scraper] = [
    { ca, auth: 'root:pä:ss' },
    { ca, auth: 'shop:shop' },
    (await authority.issue('scraper')).tls,
  ];
  await soon(async () =>
    expect((await cluster.call<Overview>('overview', {}, root)).nodes.map(({ state }) => state)).toEqual([
      'up',
      'up',
      'up',
    ]),
  );
  return () => authority.remove();
});

afterAll(() => cluster.nodes.stop());

describe('access', () => {
  it('needs TLS and a user, as the client port does', async () => {
    const ways = [{ auth: 'root:pä:ss' }, { ca }, { ca, auth: 'root:no' }, shop, scraper, root];
    const answers = await Promise.all(ways.map((way) => cluster.post('overview', {}, way)));
    expect(answers.map(({ status }) => status)).toEqual([403, 401, 401, 403, 200, 200]);
    expect(answers[1].headers).not.toHaveProperty('www-authenticate');
  });

  it('shows no data without the setting', async () => {
    await soon(async () => expect((await cluster.post('overview', {}, root, 1)).status).toBe(200));
    for (const name of [
      'hot',
      'big',
      'slow',
      'clients',
      'start',
      'buckets',
      'keys',
      'value',
      'prompt',
      'indexes',
      'index',
      'query',
    ])
      expect(await cluster.post(name, { key: 'bank:1', text: 'GET bank:1' }, root, 1)).toMatchObject({
        status: 403,
        text: 'this node runs without --admin-console data',
      });
  });

  it('shows a user only the keys that it may read, from all nodes', async () => {
    for (const at of [1, 2])
      await cluster.run(
        Array.from({ length: 12_000 }, (_none, n) => ['GET', n % 2 ? 'shop:1' : 'bank:1']),
        at,
      );
    const names = async (list: string, user: RequestOptions) => {
      const { rows, gaps } = await cluster.call<Gathered<NodeLists['hot']>>(list, {}, user);
      return [...rows.map(({ key }) => key.name), ...gaps];
    };
    expect(await names('big', root)).toContainEqual(expect.stringContaining('still running'));
    for (const list of ['hot', 'big']) {
      await soon(async () => expect(await names(list, root)).toContain('bank:1'));
      await soon(async () => expect(await names(list, shop)).toEqual(['shop:1']));
    }
    expect((await cluster.post('slow', {}, root)).text).not.toContain('TRAFFIC');
    await prompt('GET bank:1');
    expect((await cluster.post('slow', {}, root)).text).toContain('GET bank:1');
    expect((await cluster.post('slow', {}, shop)).text).toContain('"GET"');
    expect((await cluster.post('slow', {}, shop)).text).not.toContain('bank');
    expect((await cluster.call<KeyList>('keys', {}, shop)).entries.map(({ name }) => name)).toEqual([
      'shop:',
    ]);
    await cluster.run([['XADD', 'shop:orders', '1', 'f', 'v']]);
    expect(await cluster.call('value', { key: 'shop:orders' }, shop)).toMatchObject({ type: 'stream' });
    expect(await cluster.call('buckets', {}, shop)).toEqual(['default']);
    expect((await cluster.post('value', { key: 'bank:1' }, shop)).text).toMatch(/^NOPERM/);
    expect((await cluster.post('keys', { bucket: 'other' }, shop)).text).toMatch(/^NOPERM/);
  });

  it('shows a user only the indexes of its buckets, and only its own documents in them', async () => {
    await cluster.run([
      ['ACL', 'SETUSER', 'reader', 'on', '>reader', '~*', 'bucket:empty', '+@read', '+use'],
      ...['shop', 'bank'].flatMap((owner) => [
        ['HSET', `${owner}:good`, 'n', '1'],
        ['HSET', `${owner}:bad`, 'n', 'many'],
      ]),
      ['FT.CREATE', 'all', 'PREFIX', '2', 'shop:', 'bank:', 'SCHEMA', 'n', 'NUMERIC'],
      ...['empty', 'hidden'].flatMap((bucket) => [
        ['USE', bucket],
        ['FT.CREATE', 'other', 'SCHEMA', 'n', 'TAG'],
      ]),
    ]);
    const listed = async (user: RequestOptions) =>
      (await cluster.call<IndexList>('indexes', {}, user)).indexes.map(
        ({ bucket, name, documents, skipped }) => `${bucket} ${name} ${documents} ${skipped}`,
      );
    await soon(async () =>
      expect(await listed(root)).toEqual(['default all 2 2', 'empty other 0 0', 'hidden other 0 0']),
    );
    expect(await listed(shop)).toEqual(['default all 1 1']);
    expect(await listed({ ca, auth: 'reader:reader' })).toEqual(['empty other 0 0']);
    expect((await cluster.post('indexes', {}, scraper)).text).toMatch(/^NOPERM/);
    expect((await cluster.call<IndexPage>('index', { index: 'all' }, shop)).skippedKeys).toMatchObject([
      { key: { name: 'shop:bad' }, why: expect.stringContaining('numeric') },
    ]);
    expect(await cluster.call<HitPage>('query', { index: 'all' }, shop)).toMatchObject({
      total: 1,
      hits: [{ key: { name: 'shop:good' }, lines: ['n: 1'] }],
    });
    for (const name of ['index', 'query'])
      expect((await cluster.post(name, { bucket: 'hidden', index: 'other' }, shop)).text).toMatch(/^NOPERM/);
  });

  it('runs only the commands that a user may run', async () => {
    for (const list of ['slow', 'clients'])
      await soon(async () => expect((await cluster.post(list, {}, scraper)).text).toMatch(/^NOPERM/));
    expect((await cluster.call<Overview>('overview', {}, scraper)).shards).toBeNull();
    expect((await cluster.call<Plots>('plots', {}, scraper)).heat).toBeNull();
    expect(await prompt('GET shop:1\nSET shop:1 closed', shop)).toMatch(/^"open"\n\(error\) NOPERM/);
    expect(await prompt('ACL WHOAMI')).toBe('"root"');
  });

  it('answers only to its own names', async () => {
    const hosts = [
      'rebound.example',
      '127.0.0.1.rebound.example',
      'localhost:80',
      '[::1]:1',
      'DB.example:9101',
    ];
    const as = (host: string) => ({
      ...root,
      headers: { host },
      checkServerIdentity: () => undefined,
      servername: '',
    });
    for (const send of [
      (host: string) => cluster.request('/', as(host)),
      (host: string) => cluster.post('identity', {}, as(host)),
    ])
      expect((await Promise.all(hosts.map(send))).map(({ status }) => status)).toEqual([
        403, 403, 200, 200, 200,
      ]);
    const statuses = [0, 1].map((at) => cluster.request('/status', as(hosts[0]), '', at));
    expect((await Promise.all(statuses)).map(({ status }) => status)).toEqual([403, 200]);
  });

  it('refuses what another site can make a browser send', async () => {
    const forged = [
      { 'content-type': 'text/plain' },
      { origin: 'https://other.example' },
      { origin: 'null' },
      { 'sec-fetch-site': 'same-site' },
    ];
    for (const headers of forged)
      expect((await cluster.post('prompt', { text: 'SET forged 1' }, { ...root, headers })).status).toBe(403);
    for (const method of ['GET', 'OPTIONS']) {
      const { status, headers } = await cluster.request('/console/api/prompt', { ...root, method });
      expect([status, headers['access-control-allow-origin']]).toEqual([405, undefined]);
    }
    expect(await prompt('EXISTS forged')).toBe('(integer) 0');
    expect((await cluster.request('/', { ca })).headers['content-security-policy']).toContain(
      "frame-ancestors 'none'",
    );
  });

  it('survives bad input, and serves no other file', async () => {
    const post = { ...root, method: 'POST', headers: { 'content-type': 'application/json' } };
    expect((await cluster.request('/console/api/keys', post, '{')).status).toBe(400);
    expect((await cluster.request('/console/api/keys', post, 'null')).status).toBe(200);
    expect((await cluster.post('value', { key: 'shop:1', from: 'x' }, root)).status).toBe(400);
    expect((await cluster.post('constructor', {}, root)).status).toBe(404);
    for (const name of ['../site.js', '%2e%2e/site.js', '/site.js', 'missing.md'])
      expect((await cluster.request(`/console/${name}`, root)).status).toBe(404);
  });
});

describe('values', () => {
  it.each([
    ['hash', [['HSET', 'hash', ...many(250, (at) => [`f${at}`, 'v'])]]],
    ['set', [['SADD', 'set', ...many(250, (at) => [`m${at}`])]]],
    ['list', [['RPUSH', 'list', ...many(250, (at) => [`e${at}`])]]],
    ['zset', [['ZADD', 'zset', ...many(250, (at) => [`${at}`, `m${at}`])]]],
    ['stream', many(250, (at) => [`${at + 1}`]).map((id) => ['XADD', 'stream', id, 'f', 'v'])],
    [
      'vectorset',
      many(250, (at) => [`${at}`]).map((at) => ['VADD', 'vectorset', 'VALUES', '2', '1', at, `e${at}`]),
    ],
  ])('the pages of a %s have each member once', async (type, commands) => {
    await cluster.run(commands);
    const pages = await pagesOf(type);
    const rows = pages.flatMap(({ content }) => (content as Table).rows.map(String));
    expect([pages[0].type, pages.length, rows.length, new Set(rows).size]).toEqual([type, 3, 250, 250]);
  });

  it('a long string is cut between characters, and other bytes are escaped', async () => {
    const text = '€'.repeat(30_000);
    await cluster.run([
      ['SET', 'long', text],
      ['SET', Uint8Array.of(0xff, 0), Uint8Array.of(0x1b, 0xfe)],
    ]);
    const pages = await pagesOf('long');
    expect([pages.length, pages.map(({ content }) => content).join('') === text]).toEqual([3, true]);
    expect(await pagesOf('\xff\0')).toMatchObject([{ name: '"\\xff\\x00"', content: '\\x1b\\xfe' }]);
    expect(await pagesOf('missing')).toMatchObject([{ type: 'none' }]);
  });

  it('a page has fewer members if they are large', async () => {
    await cluster.run([['RPUSH', 'large', ...many(3, () => ['x'.repeat(300_000)])]]);
    expect((await pagesOf('large')).map(({ content }) => (content as Table).rows.length)).toEqual([1, 1, 1]);
    expect(await prompt('LRANGE large 0 -1')).toContain('the limit of 262144 bytes was reached');
  });

  it('a long member comes in pages of its own, and never in place of another', async () => {
    const text = '€'.repeat(20_000);
    const fields = many(30, (at) => [`f${at}`, 'v']);
    await cluster.run([
      ['RPUSH', 'queue', text],
      ['XADD', 'wide', '1', ...fields],
    ]);
    const readerOf = async (key: string) => {
      const { member } = ((await pagesOf(key))[0].content as Table).rows[0][1] as CutCell;
      return (memberFrom: string | null = '') =>
        cluster.call<ValuePage>('value', { key, member, memberFrom }, root);
    };
    const read = await readerOf('queue');
    const first = await read();
    expect(`${first.content}${(await read(first.next)).content}` === text).toBe(true);
    await cluster.run([['LSET', 'queue', '0', `${text}!`]]);
    expect((await read()).content).toContain('has changed');
    expect((await (await readerOf('wide'))()).content).toContain('f29: v');
  });

  it('a stream shows its groups with their lag', async () => {
    await cluster.run([
      ...['1', '2', '3'].map((id) => ['XADD', 'jobs', id, 'f', 'v']),
      ['XGROUP', 'CREATE', 'jobs', 'mail', '0'],
      ['XREADGROUP', 'GROUP', 'mail', 'a', 'COUNT', '1', 'STREAMS', 'jobs', '>'],
    ]);
    expect((await pagesOf('jobs'))[0].groups?.rows).toEqual([['mail', '1', '1', '2', '1-0']]);
  });
});

describe('the prompt', () => {
  it('runs a whole transaction, and sends no part of an open one', async () => {
    expect(await prompt('MULTI\nINCR n')).toMatch(/^Nothing was sent/);
    expect(await prompt('MULTI\nINCR n\nEXEC')).toBe('OK\nQUEUED\n1) (integer) 1');
  });

  it.each(['AUTH shop shop', 'reset', 'SUBSCRIBE news', 'MONITOR', 'GET "open'])(
    'sends no line beside %s',
    async (line) => {
      expect(await prompt(`SET sent 1\n${line}`)).toMatch(/^Nothing was sent/);
      expect(await prompt('EXISTS sent')).toBe('(integer) 0');
    },
  );

  it('stops after a bucket was refused', async () => {
    expect(await prompt('USE other\nGET shop:1', shop)).toMatch(/NOPERM.*\nNo later line was sent.$/);
  });

  it('sends nothing to a forbidden bucket, but lets the user leave it', async () => {
    await cluster.run([['ACL', 'SETUSER', 'db3', 'on', '>db3', '~*', 'bucket:db3', '+select', '+set']]);
    const run = (bucket: string, text: string) =>
      soon(() => cluster.call<PromptAnswer>('prompt', { bucket, text }, { ca, auth: 'db3:db3' }));
    const refused = [{ text: expect.stringContaining('NOPERM'), isError: true }];
    expect(await run('db4', 'SET a 1')).toEqual({ bucket: 'db4', replies: refused });
    expect(await run('db4', 'SELECT 5')).toEqual({ bucket: 'db4', replies: refused });
    expect(await run('db4', 'SELECT 3')).toMatchObject({ bucket: 'db3' });
    expect(await run('db3', 'SET a 1')).toEqual({ bucket: 'db3', replies: [{ text: 'OK', isError: false }] });
  });

  it('reports the bucket, and leaves no client behind', async () => {
    expect(await cluster.call('prompt', { text: 'SELECT 2' }, root)).toMatchObject({ bucket: 'db2' });
    await soon(async () => expect((await prompt('CLIENT LIST')).match(/name=console/g)).toHaveLength(1));
  });
});

it('lists search indexes a page at a time, each once', async () => {
  const names = many(25, (at) => [`index${10 + at}`]);
  await cluster.run([['USE', 'indexed'], ...names.map((name) => ['FT.CREATE', name, 'SCHEMA', 'n', 'TAG'])]);
  await soon(async () => {
    const first = await cluster.call<IndexList>('indexes', {}, root);
    const second = await cluster.call<IndexList>('indexes', { from: first.next }, root);
    const listed = [...first.indexes, ...second.indexes].filter(({ bucket }) => bucket === 'indexed');
    expect([first.indexes.length, listed.map(({ name }) => name), second.next]).toEqual([20, names, null]);
  });
});
