import { execFileSync, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, globSync, mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, join } from 'node:path';
import { transformSync } from 'esbuild';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { version } from '../../src/cli/version.ts';
import { IS_LONG } from '../long.ts';
import { buildOnce, Consumer, ROOT } from './consumer.ts';
import { DRIVER_EXAMPLES, FIRST_EXAMPLE_PRINTS, withNode } from './driver_examples.ts';

beforeAll(buildOnce);

describe('the built package', () => {
  it('has a file and types for each entry point and command in package.json', () => {
    const { exports, bin } = JSON.parse(readFileSync(join(ROOT, 'package.json'), 'utf8')) as {
      exports: Record<string, string | Record<string, string>>;
      bin: Record<string, string>;
    };
    const named = [...Object.values(exports), bin].flatMap((one) =>
      typeof one === 'string' ? [one] : Object.values(one),
    );
    expect(named.length).toBeGreaterThan(4);
    expect(named.filter((path) => !existsSync(join(ROOT, path)))).toEqual([]);
  });

  it.each([
    ['index', 'src/index'],
    ['client', 'src/client/index'],
    ['level', 'src/embedded/level/index'],
    ['sim', 'sim/index'],
    ['property', 'sim/property/index'],
    ['marks', 'src/marks'],
  ])('exports the same names from entry/%s.js as from the built module', (entry, module) => {
    // Vitest would take many seconds to transform the built modules.
    const namesOf = (path: string) => `Object.keys(await import('./${path}')).sort()`;
    const program = `console.log(JSON.stringify([${namesOf(`entry/${entry}.js`)}, ${namesOf(`dist/${module}.js`)}]))`;
    const printed = execFileSync(process.execPath, ['--input-type=module', '-e', program], { cwd: ROOT });
    const [entered, built] = JSON.parse(String(printed));
    expect(entered).toEqual(built);
  });

  it('contains no coverage probes, which only the simulator needs', () => {
    const modules = globSync('dist/**/*.js', { cwd: ROOT })
      .flatMap((path) =>
        readFileSync(join(ROOT, path), 'utf8').split(/^\/\/ (?=src\/|sim\/|node_modules\/)/m),
      )
      .filter((text) => text.startsWith('src/') && !/^src\/(base\/rare|marks)\.ts/.test(text));
    expect(modules.length).toBeGreaterThan(1000);
    const marked = modules.filter((text) => /\b(sometimes|rarely|maybe)(\$\d+)?\(/.test(text));
    expect(marked.map((text) => text.split('\n')[0])).toEqual([]);
  });

  it('is not built again by npx in a clone', () => {
    const before = statSync(join(ROOT, 'dist/stamp')).mtimeMs;
    const cache = mkdtempSync(join(tmpdir(), 'envelopedb-npx-'));
    onTestFinished(() => rmSync(cache, { recursive: true }));
    const { stdout, stderr } = spawnSync('npx', ['--offline', '--cache', cache, 'envelopedb', '--version'], {
      cwd: ROOT,
      encoding: 'utf8',
    });
    expect([stdout, stderr]).toEqual([`${version()}\n`, '']);
    expect(statSync(join(ROOT, 'dist/stamp')).mtimeMs).toBe(before);
  });
});

describe('the installed package', () => {
  let consumer: Consumer;
  /** The tests' sources by file name. The compiler takes seconds to start, so it checks them all at the end. */
  const typed: Record<string, string> = {};

  beforeAll(() => {
    consumer = new Consumer();
    consumer.install('@types/node');
  });

  afterAll(() => {
    try {
      if (Object.keys(typed).length > 0) consumer.check(typed);
    } finally {
      consumer.remove();
    }
  }, 120_000);

  it('opens a store without the Level packages', () => {
    const printed = consumer.run(
      'store.js',
      `import { open } from 'envelopedb';
      const db = await open('./data');
      const users = db.bucket('users', { values: 'json' });
      await users.put('alice', { score: 100 });
      await db.compact();
      console.log(users.get('alice').score, db.stats().tables);
      await db.close();
      await import('envelopedb/level').catch(({ code, message }) => console.log(code, message.includes('abstract-level')));`,
    );
    expect(printed).toBe('100 1\nERR_MODULE_NOT_FOUND true\n');
  });

  it('has one class of errors for all entry points, imported or required', () => {
    const printed = consumer.run(
      'classes.cjs',
      `const [store, driver] = [require('envelopedb'), require('envelopedb/client')];
      import('envelopedb').then(({ EnvelopeError }) =>
        console.log(store.EnvelopeError === EnvelopeError, driver.EnvelopeError === EnvelopeError));`,
    );
    expect(printed).toBe('true true\n');
  });

  it("takes a node's code from the cache that it brings, and starts as well if that is damaged", () => {
    const line =
      'env -u NODE_COMPILE_CACHE NODE_DEBUG_NATIVE=COMPILE_CACHE node_modules/.bin/envelopedb config server';
    const taken = /bundles\/node-store-.{8}\.js was accepted/;
    expect(consumer.shell(line)).toEqual({ status: 0, output: expect.stringMatching(taken) });
    for (const file of globSync(consumer.pathOf('node_modules/envelopedb/dist/cache/*/*')))
      writeFileSync(file, readFileSync(file).fill(7, 100));
    expect(consumer.shell(line)).toEqual({ status: 0, output: expect.not.stringMatching(taken) });
  });

  it('runs a simulation', () => {
    const { status, output } = consumer.shell('npx envelopedb sim --seed 2/membership');
    expect([status, output]).toEqual([0, expect.stringContaining('every check held')]);
  });

  it('replays a link of the playground with the hash that a clone gives', () => {
    const link = 'v1/free/seed=2/t=5/4,kill,3';
    const inClone = spawnSync(process.execPath, ['scripts/run.mjs', 'sim/main.ts', 'play', link], {
      cwd: ROOT,
      encoding: 'utf8',
    });
    expect(inClone.stdout).toMatch(/hash \w{16}/);
    expect(consumer.shell(`npx envelopedb sim play ${link}`)).toEqual({ status: 0, output: inClone.stdout });
  });

  it('replays a link with the planted bug, and names the installed command in its report', () => {
    const line = 'npx envelopedb sim play v1/stale-read/seed=1/t=5/bug=reads-of-a-follower-unasked';
    expect(consumer.shell(`${line} --report stale.html`)).toEqual({
      status: 1,
      output: expect.stringContaining('failed: linearizability: You read door = "open"'),
    });
    expect(readFileSync(consumer.pathOf('stale.html'), 'utf8')).toContain(`"replay":"${line}"`);
  });

  it('serves the playground, whose page names the installed command', async () => {
    const args = [consumer.pathOf('node_modules/.bin/envelopedb'), 'sim', 'playground', '--port', '0'];
    const server = spawn(process.execPath, args, { stdio: ['ignore', 'pipe', 'inherit'] });
    onTestFinished(() => void server.kill());
    const greeting = await Promise.race([once(server.stdout, 'data'), once(server, 'exit')]);
    const [address] = /http:\S+/.exec(String(greeting)) ?? expect.fail('the playground did not start');
    expect(await (await fetch(address)).text()).toContain('<title>EnvelopeDB playground');
    expect(await (await fetch(`${address}playground.js`)).text()).toContain('"npx envelopedb sim"');
  });

  it('says which commands of the simulator need a clone', () => {
    expect(consumer.shell('npx envelopedb sim mutants')).toMatchObject({
      status: 2,
      output: expect.stringContaining('needs a clone'),
    });
  });

  if (IS_LONG)
    it('runs a campaign of seeds', () => {
      const line = 'npx envelopedb sim --first 2 --seeds 1 --world general --storm-ms 500';
      expect(consumer.shell(line)).toMatchObject({ status: 0 });
    });

  it('checks histories as docs/histories.md says', () => {
    const page = readFileSync(join(ROOT, 'docs/histories.md'), 'utf8');
    const example = /```ts\n(.*?)```/s.exec(page)?.[1] ?? '';
    typed['history.ts'] = example;
    const { code } = transformSync(example, { loader: 'ts', format: 'esm', target: 'node26' });
    const told = code.replace(/^stream\.finish\(\)\.type;/m, 'console.log(stream.finish().type);');
    expect(consumer.run('history.js', told)).toBe('linearizable\n');
  });

  it('checks against an own model as docs/models.md says', () => {
    const page = readFileSync(join(ROOT, 'docs/models.md'), 'utf8');
    consumer.run('queue.mjs', /```js\n(\/\/ queue\.mjs.*?)```/s.exec(page)?.[1] ?? '');
    const program = /```js\n(import .*?)```/s.exec(page)?.[1] ?? '';
    expect(consumer.run('own_model.mjs', program)).toBe('not-linearizable\n');
  });

  it('works as a Level database when abstract-level is installed', () => {
    consumer.install('abstract-level');
    const printed = consumer.run(
      'level.js',
      `import { EnvelopeLevel } from 'envelopedb/level';
      const db = new EnvelopeLevel('./level', { valueEncoding: 'json' });
      await db.put('a', { n: 1 }, { sync: true });
      await db.batch([{ type: 'put', key: 'b', value: { n: 2 } }]);
      for await (const [key, value] of db.iterator({ gte: 'a' })) console.log(key, value.n);
      await db.close();`,
    );
    expect(printed).toBe('a 1\nb 2\n');
  });

  it('warns and keeps working when a bundler has left out the table-writer thread', () => {
    const program = (options: string): string =>
      `import { open } from 'envelopedb';
      open('./data', ${options}).then(async (db) => {
        for (let i = 0; i < 2000; i++) await db.bucket().put('k' + i, 'v', { durability: 'buffered' });
        await db.compact();
        console.log(await db.bucket().count());
        await db.close();
      }, (error) => console.log(error.code, error.message));`;
    const steps = program("{ background: 'steps', tuning: { memtableBytes: 16384 } }");
    for (const format of IS_LONG ? (['esm', 'cjs'] as const) : (['cjs'] as const)) {
      expect(consumer.runBundled('thread', program('{}'), { format })).toMatch(
        /^UNSUPPORTED run_writer_thread\.js is missing, .* envelopedb is external, or .* background: 'steps'/,
      );
      expect(consumer.runBundled('steps', steps, { format })).toBe('2000\n');
    }
    const packages = 'external' as const;
    expect(consumer.runBundled('whole', program('{}'), { format: 'esm', packages })).toBe('2000\n');
  });

  it.each(['README.md', 'docs/embedding.md', 'docs/level.md', 'docs/tuning.md'])(
    'runs the examples of %s as they are written',
    (page) => {
      const examples = [...readFileSync(join(ROOT, page), 'utf8').matchAll(/```ts\n(.*?)```/gs)];
      expect(examples.length).toBeGreaterThan(1);
      // A new user tries the first example on any version of Node, so it must run without transpiling.
      expect(consumer.run('first.mjs', examples[0][1])).toBe('{ score: 100 }\n');
      for (const [at, [, text]] of examples.entries()) {
        // An example that continues an earlier one needs an open store.
        const opening = text.includes('open(') ? '' : "await using db = await open('./data');\n";
        const imports = text.includes('import ') ? '' : "import { open } from 'envelopedb';\n";
        const source = text.includes('import ') ? text : `${imports}${opening}${text}`;
        typed[`${basename(page, '.md')}_${at}.ts`] = `${source}\nexport {};\n`;
        const { code } = transformSync(source, { loader: 'ts', format: 'esm', target: 'node26' });
        consumer.run(`example${at}.js`, code);
      }
    },
  );

  it('runs the examples of docs/vectors.md, with word counts standing in for the embedding model', () => {
    const [first, films] = [
      ...readFileSync(join(ROOT, 'docs/vectors.md'), 'utf8').matchAll(/```[jt]s\n(.*?)```/gs),
    ].map(([, text]) => text);
    expect(first.trim().split('\n').length).toBeLessThanOrEqual(20);
    const model = `import { crc32 } from 'node:zlib';
      process.argv.push(${JSON.stringify(join(ROOT, 'docs/formats'))}, readFileSync(${JSON.stringify(join(ROOT, 'docs/formats/log.md'))}, 'utf8').split('\\n\\n')[1]);
      const pipeline = () => (text) => {
        const data = new Float32Array(384);
        for (const word of text.split(' ')) data[crc32(word) % 384]++;
        return { data };
      };`;
    expect(consumer.run('search.mjs', first.replace(/import { pipeline.*/, model))).toMatch(
      /^1.00 log.md#1 /,
    );
    expect(consumer.run('films.mjs', transformSync(films, { loader: 'ts' }).code)).toBe('alien 5\n');
    typed['films.ts'] = `${films}// @ts-expect-error\nawait films.add({ id: 'x', vector: [1, 0] });`;
  });

  it("runs the examples of the driver's README against a node", async () => {
    const opening =
      "import { connect, DriverError } from 'envelopedb/client';\nawait using db = await connect('envelopedb://localhost:9001');\n";
    const [first, ...later] = DRIVER_EXAMPLES;
    const sources = later.map((text, at) => [`driver${at}.ts`, opening + text] as const);
    Object.assign(typed, { 'first_driver.ts': first }, Object.fromEntries(sources));
    await withNode((aimed) => {
      expect(consumer.run('driver.mjs', aimed(first))).toBe(FIRST_EXAMPLE_PRINTS);
      for (const [, source] of sources) {
        const { code } = transformSync(aimed(source), { loader: 'ts', format: 'esm', target: 'node26' });
        const promised = [...source.matchAll(/console\.log.* \/\/ (.*)/g)].map(([, line]) => `${line}\n`);
        expect(consumer.run('driver.mjs', code)).toBe(promised.join(''));
      }
    });
  });

  it("has types that depend on no other types, not even Node's", () => {
    consumer.check(
      {
        'alone.ts': `import { open, verifyStore } from 'envelopedb';
        await using db = await open('./data');
        const bytes: Uint8Array | undefined = db.bucket('raw', { values: 'buffer' }).get('k');
        await db.compact({ onProgress: ({ doneBytes }) => doneBytes.toFixed() });
        const { damage } = await verifyStore('./data');
        export { bytes, damage };`,
        'driver.ts': `import { connect } from 'envelopedb/client';
        await using db = await connect('envelopedb://localhost');
        const users = db.bucket<{ score: number }>('users', { values: 'json' });
        export const score: number | undefined = (await users.get('alice'))?.score;
        // @ts-expect-error
        await users.put('alice', 'text');`,
      },
      'none',
    );
    const withNode = `import { open } from 'envelopedb';
      await using db = await open('./data');
      const bytes: Buffer | undefined = db.bucket('raw', { values: 'buffer' }).get('k');
      await db.compact({ signal: AbortSignal.timeout(1000) });
      // @ts-expect-error
      await db.compact({ signal: 5 });
      export { bytes };`;
    typed['node.ts'] = withNode;
  });

  it('has types that reject wrong arguments to its entry points', () => {
    typed['types.ts'] = `import { type Bucket, type DatabaseStatistics, json, open } from 'envelopedb';
      import { EnvelopeLevel } from 'envelopedb/level';
      import { playLab } from 'envelopedb/sim';
      const db = await open('./data');
      const score: unknown = db.bucket('users', { values: 'json' }).get('alice');
      const typed: Bucket<string, { score: number }> = db.bucket('users', { values: json<{ score: number }>() });
      const known: number | undefined = typed.get('alice')?.score;
      const bytes: Uint8Array | undefined = db.bucket('raw', { values: 'buffer' }).get('k');
      const stats: DatabaseStatistics = db.stats();
      const level = new EnvelopeLevel<string, number>(db, { bucket: 'l', valueEncoding: 'json' });
      await level.put('a', 1, { sync: true, ttlMs: 1000 });
      await level.batch().put('b', 2).write({ sync: true });
      // @ts-expect-error: its values are numbers.
      await level.put('a', 'text');
      console.log(score, bytes, stats.levels, (await playLab({ nodes: 1 }, 1)).failure);`;
  });
});
