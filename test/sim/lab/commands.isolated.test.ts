/** Labs in threads, and against EnvelopeDB nodes. `test/package` runs the manual's labs from the installed package. */
import { spawnSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { afterAll, describe, expect, it } from 'vitest';
import { type Lab, playLab, testLab } from '../../../sim/index.ts';
import { loadLab } from '../../../sim/lab/load.ts';
import { connect } from '../../../src/client/index.ts';

const directory = mkdtempSync(join(tmpdir(), 'envelopedb-lab-'));

afterAll(() => rmSync(directory, { recursive: true, force: true }));

function saved(name: string, text: string): string {
  writeFileSync(join(directory, name), text);
  return join(directory, name);
}

function runAsTest(file: string | URL): Promise<void> {
  return new Promise((resolve) => testLab((_name, _options, body) => resolve(body()), file, { seeds: 12 }));
}

describe('a lab as a test', () => {
  it('fails with the commands that replay and shrink its seed, also in TypeScript', async () => {
    await expect(runAsTest(new URL('./counter_lab.ts', import.meta.url))).rejects.toThrow(
      /seed (\d+) FAILED: model\n.*replay: npm run sim -- --seed \1 --lab test\/sim\/lab\/counter_lab\.ts\nshrink: /s,
    );
  });

  it('fails if runs share state, and passes once the lab is a function', async () => {
    const lab = '({ machines: 1, startMachine() {}, draw: () => next++, perform() {}, check() {} })';
    const shared = saved('shared state.mjs', `let next = 0; export default ${lab};`);
    await expect(runAsTest(shared)).rejects.toThrow(
      /FAILED: determinism\ntwo runs of this seed differ.*--lab '.*shared state\.mjs'/s,
    );
    await runAsTest(saved('fresh.cjs', `\ufeffmodule.exports = () => { let next = 0; return ${lab}; };\r\n`));
  });

  it('fails if a scenario is missing, or is none', async () => {
    const bodies: (() => Promise<void>)[] = [];
    const scenarios = ['none.json', saved('empty.json', '{}')];
    testLab((_name, _options, body) => bodies.push(body), 'test/sim/lab/counter_lab.ts', { scenarios });
    for (const [at, name] of ['none.json', 'empty.json'].entries())
      await expect(bodies[at]()).rejects.toThrow(name);
  });

  it('fails if its file is missing', async () => {
    await expect(runAsTest('none.mjs')).rejects.toThrow(/^there is no lab file none\.mjs$/);
  });
});

it('a loop that never waits ends the command, with its place', () => {
  const perform = 'async perform() { for (;;) await null; }';
  const file = saved(
    'spin.mjs',
    `export default { machines: 1, startMachine() {}, draw: () => 1,\n${perform}, check() {} };`,
  );
  const args = ['--import', 'tsx', 'sim/main.ts', '--lab', file, '--seed', '1'];
  const { status, stderr } = spawnSync(process.execPath, args, { encoding: 'utf8' });
  expect(stderr).toMatch(/never waits.*\n.*spin\.mjs:2:/);
  expect(status).toBe(1);
});

it.each(['commonjs', 'module'])(
  'a failure in TypeScript has its line, in a project of the type %s',
  async (type) => {
    mkdirSync(join(directory, type));
    symlinkSync(resolve('node_modules'), join(directory, type, 'node_modules'));
    saved(`${type}/package.json`, JSON.stringify({ type }));
    saved(
      `${type}/app.ts`,
      'type Id = number;\n\nexport function newId(): Id {\n  return Math.random();\n}\n',
    );
    const lab = '{ machines: 1, startMachine() {}, draw: () => 1, perform: () => newId(), check() {} }';
    const file = saved(`${type}/app.lab.ts`, `import { newId } from './app';\nexport default ${lab};`);
    await expect(runAsTest(file)).rejects.toThrow(/real randomness.*\n +at \S* ?\(?[^\s,]*app\.ts:4:/);
  },
);

it('a file without a lab is named in the error', async () => {
  const file = saved('named.mjs', 'export const lab = {};');
  await expect(loadLab(file)).rejects.toThrow(`${file}: it must \`export default\` the lab`);
});

it("a machine's own driver and the clients' locks run deterministically against failing nodes", async () => {
  const lab: Lab = {
    nodes: 3,
    machines: 1,
    stormMs: 3000,
    async startMachine(context) {
      let db = null;
      while (db === null)
        db = await connect(context.url, { seams: context }).catch(() => context.sleep(50).then(() => null));
      const bucket = db.bucket();
      context.serve(() => bucket.increment('count'));
    },
    draw: ({ count }) => count % 2,
    async perform(op, { db, ask }) {
      if (op === 0) return await ask('machine1', 'add');
      await (await db.tryLock('lock', { ttlMs: 500 }))?.release();
      return null;
    },
    async check({ db, calls }) {
      const counts = calls.flatMap(({ op, result }) =>
        op === 0 && result.type === 'ok' ? [Number(result.value)] : [],
      );
      expect(new Set(counts).size).toBe(counts.length);
      expect(Number(await db.bucket().get('count'))).toBeGreaterThanOrEqual(Math.max(1, ...counts));
    },
  };
  const [first, again] = [await playLab(lab, '2'), await playLab(lab, '2')];
  expect(first.failure).toBeNull();
  expect(first.crashes).toBeGreaterThan(0);
  expect(again).toEqual(first);
});
