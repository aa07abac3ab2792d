import { symlinkSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { describe, expect, it, onTestFinished } from 'vitest';
import type { Lab } from '../../../sim/lab/lab.ts';
import { freshEngine } from '../../../sim/lab/postgres/engine.ts';
import { recordLab } from '../../../sim/lab/record_lab.ts';
import { drawScenario } from '../../../sim/lab/scenario.ts';
import { encodeScenario, parseScenario } from '../../../sim/lab/scenario_file.ts';
import { settingsOf } from '../../../sim/lab/settings.ts';
import { IS_LONG } from '../../long.ts';
import { played, program, written } from './programs.ts';

const pathOf = (file: string): string => fileURLToPath(new URL(file, import.meta.url));

/** `a` and `b` are two connections of `pg`. `show` prints the rows of a query, or its error's code. */
const withClients = (text: string): string =>
  program(`
    import { setTimeout as sleep } from 'node:timers/promises';
    import pg from ${JSON.stringify(pathOf('../../../node_modules/pg/lib/index.js'))};
    const connect = async (options) => {
      const client = new pg.Client({ connectionString: process.env.DATABASE_URL, ...options }).on('error', () => {});
      await client.connect();
      return client;
    };
    const show = (client, ...query) =>
      client.query(...query).then(({ rows }) => rows.map(Object.values).join(';'), ({ code }) => code).then(console.log);
    const [a, b] = [await connect(), await connect()];
    ${text}`);

const labOf = (text: string, lab: Lab = {}): Lab => ({
  postgres: true,
  processes: { app: withClients(text) },
  setup: ({ sql }) => sql('CREATE TABLE t (n int); INSERT INTO t VALUES (1)'),
  ...lab,
});

async function printedBy(text: string, lab?: Lab, seed?: string): Promise<string[]> {
  const { stdout, failure } = await played(labOf(text, lab), seed);
  expect(failure).toBeNull();
  return stdout;
}

describe('PostgreSQL in a lab', { timeout: 60_000 }, () => {
  it('takes time and randomness from the run, and starts each run afresh', async () => {
    const text = `
      await a.query('CREATE EXTENSION pgcrypto; CREATE EXTENSION "uuid-ossp"; CREATE TABLE own (id serial)');
      await sleep(3000);
      await show(a, 'INSERT INTO own DEFAULT VALUES RETURNING id, now()::timestamp(0)::text');
      for (const call of ['random()', 'gen_random_uuid()', 'uuid_generate_v4()', "gen_salt('bf')"]) await show(a, 'SELECT ' + call);`;
    const [first, other, again] = [
      await played(labOf(text)),
      await played(labOf(text), '2'),
      await played(labOf(text)),
    ];
    expect(first.failure).toBeNull();
    expect(first.stdout[0]).toBe('1,2024-01-01 00:00:03');
    expect([again.stdout, again.hash]).toEqual([first.stdout, first.hash]);
    expect(other.stdout.filter((line) => first.stdout.includes(line))).toEqual([first.stdout[0]]);
    expect(process.exitCode).toBeUndefined();
  });

  it('samples the same rows in each new database', async () => {
    const text = `
      await a.query('INSERT INTO t SELECT generate_series(2, 60)');
      await show(a, 'SELECT n FROM t TABLESAMPLE BERNOULLI(50)');`;
    const first = await printedBy(text);
    (await freshEngine()).discard();
    expect(await printedBy(text)).toEqual(first);
  });

  it('serves the pools of pg, postgres, Drizzle and Knex at once', async () => {
    let rows: unknown;
    const { failure, stdout } = await played({
      postgres: true,
      processes: { app: pathOf('postgres/libraries.mjs') },
      setup: ({ sql }) => sql('CREATE TABLE rows (library text, n int)'),
      async check({ sql }) {
        rows = await sql('SELECT library, sum(n) FROM rows GROUP BY 1 ORDER BY 1');
      },
    });
    expect([failure, stdout]).toEqual([null, ['done']]);
    expect(rows).toEqual(['drizzle', 'knex', 'pg', 'postgres'].map((library) => ({ library, sum: 190 })));
  });

  it('keeps the statements and settings of connections apart', async () => {
    const printed = await printedBy(`
      const c = await connect({ ssl: true, options: '-c search_path=own' });
      for (const client of [a, b, a]) await show(client, { name: 'same', text: client === a ? 'SELECT 1' : 'SELECT 2' });
      await a.query("SET TIME ZONE 'Asia/Tokyo'");
      await b.query('SELECT set_config($1, $2, false)', ['app.tenant', 'seven']);
      for (const client of [a, b, c, a])
        await show(client, "SELECT current_setting('TimeZone') z, current_setting('app.tenant') t, current_setting('search_path') = 'own'");
      await show(a, 'SELECT 1 / $1', [0]);
      await show(a, 'SELECT 1 / $1', [1]);`);
    expect(printed.join(' ')).toBe(
      '1 2 1 Asia/Tokyo,,false UTC,seven,false UTC,,true Asia/Tokyo,,false 22012 1',
    );
  });

  it.each([
    ['a function', "SELECT enter('seven')", "current_setting('app.tenant')", 'seven,'],
    ['DO', 'DO $$ BEGIN SET search_path = own; END $$', "current_schemas(false) = '{}'", 'true,false'],
    ['SET SESSION AUTHORIZATION', 'SET SESSION AUTHORIZATION own', 'session_user', 'own,postgres'],
  ])('keeps what %s sets in its connection, also after a crash', async (_name, change, read, seen) => {
    const text = `
      await a.query(${JSON.stringify(change)});
      for (const client of [b, a, b, a]) await show(client, ${JSON.stringify(`SELECT ${read}`)});`;
    const printed = await printedBy(
      `console.log('up'); await sleep(2000); { const [a, b] = [await connect(), await connect()]; ${text} }`,
      {
        setup: ({ sql }) =>
          sql(`CREATE ROLE own;
          CREATE FUNCTION enter(tenant text) RETURNS text RETURN set_config('app.tenant', tenant, false)`),
        async disturb({ printed, crash }) {
          await printed('up');
          crash('postgres1', 100);
        },
      },
    );
    const [own, other] = seen.split(',');
    expect(printed).toEqual(['up', other, own, other, own]);
  });

  it("starts a connection with its database's, role's and own defaults, and resets it to them", async () => {
    const printed = await printedBy(`
      await a.query("CREATE ROLE own; ALTER ROLE own SET work_mem = '6MB'; ALTER DATABASE postgres SET work_mem = '5MB'");
      const as = (user, options) => connect({ connectionString: undefined, user, options });
      for (const client of [b, await connect(), await as('own'), await as('own', '-c work_mem=7MB')]) {
        await client.query("SET work_mem = '9MB'");
        await client.query('RESET ALL');
        await show(client, 'SHOW work_mem');
      }`);
    expect(printed).toEqual(['4MB', '5MB', '6MB', '7MB']);
  });

  it("discards a connection's own statements, locks and channels, and no other's", async () => {
    const printed = await printedBy(`
      const named = { name: 'same', text: 'SELECT 1' };
      for (const client of [a, b]) await client.query(named);
      b.on('notification', () => console.log('heard'));
      await b.query('LISTEN news; SELECT pg_advisory_lock(1)');
      await b.query('DISCARD ALL');
      for (const client of [a, b]) await show(client, named);
      await show(a, 'SELECT pg_try_advisory_lock(1)');
      await a.query('NOTIFY news');`);
    expect(printed).toEqual(['1', '26000', 'true']);
  });

  it('makes others wait for a transaction that has written', async () => {
    const printed = await printedBy(`
      await a.query('BEGIN; UPDATE t SET n = 2');
      show(b, 'SELECT n FROM t');
      await sleep(500);
      console.log('rolls back');
      await a.query('ROLLBACK');`);
    expect(printed).toEqual(['rolls back', '1']);
  });

  it('executes a query that still waits when its connection ends', async () => {
    const printed = await printedBy(`
      await a.query('BEGIN; UPDATE t SET n = 2');
      b.query('UPDATE t SET n = n * 10').catch(() => {});
      await b.end();
      await sleep(100);
      await a.query('COMMIT');
      await show(a, 'SELECT n FROM t');`);
    expect(printed).toEqual(['20']);
  });

  it.each([
    ['BEGIN', 'SELECT n FROM t', '2,true'],
    ['BEGIN', 'SELECT n FROM t FOR UPDATE', '1,true'],
    ['BEGIN ISOLATION LEVEL REPEATABLE READ', 'SELECT n FROM t', '1,true'],
  ])('lets a write overtake %s; %s only where PostgreSQL would show it', async (begin, read, seen) => {
    const printed = await printedBy(`
      await a.query('${begin}');
      const [{ at }] = (await a.query('SELECT now()::text at')).rows;
      await a.query('${read}');
      b.query('UPDATE t SET n = 2');
      await sleep(500);
      await show(a, 'SELECT n, now()::text = $1 FROM t', [at]);
      await a.query('COMMIT');`);
    expect(printed).toEqual([seen]);
  });

  it('delivers a notification at the commit, to those who listen', async () => {
    const printed = await printedBy(`
      const c = await connect();
      for (const [name, client] of Object.entries({ a, b, c })) client.on('notification', ({ payload }) => console.log(name, payload));
      for (const client of [b, c]) await client.query('LISTEN "News"');
      await c.query('UNLISTEN *');
      await a.query("BEGIN; SELECT pg_notify('News', 'lost'); ROLLBACK; BEGIN; SELECT pg_notify('News', 'hello')");
      await sleep(100);
      console.log('commits');
      await a.query('COMMIT');`);
    expect(printed).toEqual(['commits', 'b hello']);
  });

  it('starts and stops listening at the commit, and only for that connection', async () => {
    const printed = await printedBy(`
      for (const [name, client] of Object.entries({ a, b })) client.on('notification', ({ payload }) => console.log(name, payload));
      await b.query('LISTEN news');
      await a.query("UNLISTEN *; NOTIFY news, '; unlisten news'");
      await a.query('BEGIN; LISTEN news; ROLLBACK');
      await b.query('UNLISTEN news; SELECT 1 / 0').catch(() => {});
      await a.query("NOTIFY news, 'two'");
      await b.query({ text: 'UNLISTEN news', name: 'prepared' });
      await a.query("LISTEN news; NOTIFY news, 'three'");`);
    expect(printed).toEqual(['b ; unlisten news', 'b two', 'a three']);
  });

  it.each([
    [
      'currval and lastval',
      "await a.query('CREATE TABLE s (id serial)'); for (const one of [a, b]) await one.query('INSERT INTO s DEFAULT VALUES'); await b.query('SELECT lastval()'); console.log('own'); await a.query('SELECT lastval()');",
    ],
    [
      'temporary tables',
      "await a.query('CREATE TEMP TABLE x (n int)'); console.log('own'); await b.query('CREATE TEMP TABLE IF NOT EXISTS x (n int)');",
    ],
    [
      'in a function',
      "await a.query('DO $$ BEGIN NULL; END $$; LISTEN news'); console.log('own'); await a.query('DO $$ BEGIN LISTEN news; END $$');",
    ],
    [
      'beside a savepoint',
      "await a.query('BEGIN; LISTEN news; SAVEPOINT s'); console.log('own'); await a.query('ROLLBACK TO s');",
    ],
  ])('fails the run where one session would answer wrongly: %s', async (words, text) => {
    const { failure, stdout } = await played(labOf(text));
    expect([stdout, failure]).toMatchObject([
      ['own'],
      { check: 'not simulated', message: expect.stringContaining(words) },
    ]);
  });

  it('gives an advisory lock to one connection, until it ends', async () => {
    const printed = await printedBy(`
      const c = await connect();
      await a.query('SELECT pg_advisory_lock(7)');
      await show(b, 'SELECT pg_try_advisory_lock(7) x, pg_try_advisory_lock(8) y, pg_advisory_unlock(7)');
      await b.query('BEGIN');
      const locked = b.query('SELECT pg_advisory_xact_lock($1)', [7]).then(() => console.log('b has it'));
      await c.query('SELECT pg_sleep(1)');
      console.log('a ends after', Math.floor(performance.now() / 1000));
      await Promise.all([a.end(), locked]);
      await show(c, 'SELECT pg_try_advisory_lock(7)');
      await b.query('COMMIT');
      await show(c, 'SELECT pg_try_advisory_lock(7)');`);
    expect(printed).toEqual(['false,true,false', 'a ends after 1', 'b has it', 'false', 'true']);
  });

  it.each([
    ['crash', 'postgres1'],
    ['disconnect', 'postgres1'],
    ['crash', 'app1'],
    ['disconnect', 'app1'],
  ] as const)('keeps what was committed and no more, after a %s of %s', async (fault, host) => {
    const text = `
      await a.query('UPDATE t SET n = 2');
      await a.query('BEGIN; UPDATE t SET n = 3');
      console.log('open');`;
    // The peer of a dead host sees an end, a reset or nothing, as the seed decides.
    for (const seed of ['1', '2', '3', '4']) {
      const lab: Lab = {
        // The process must not start again within the run.
        processes: { app: withClients(`if (Date.now() % 60_000 < 1000) { ${text} }`) },
        async disturb(context) {
          await context.printed('open');
          context[fault](host, 2000);
        },
        check: async ({ sql }) => void expect(await sql('SELECT n FROM t')).toEqual([{ n: 2 }]),
      };
      expect(await printedBy('', lab, seed)).toEqual(['open']);
    }
  });

  it('says so when a failure may come from the single session', async () => {
    const text = `await a.query('BEGIN; UPDATE t SET n = 2'); await show(b, 'SELECT 1'); await a.query('COMMIT');`;
    const { failure } = await played(labOf(text, { eventually: ({ output }) => output.length > 0 }));
    expect(failure?.message).toMatch(/query of app1 has waited .* UPDATE t SET n = 2\nPGlite runs one/);
  });

  it.each([
    ["a.query('COPY t FROM STDIN')", 'COPY FROM STDIN'],
    [
      "await a.query('SELECT pg_advisory_lock(1)'); await b.query('BEGIN; DELETE FROM t'); b.query('SELECT pg_advisory_lock(1)')",
      'Take the lock first',
    ],
    [
      "await a.query('SELECT pg_advisory_lock(1)'); b.query('BEGIN; DELETE FROM t; COMMIT; SELECT pg_advisory_lock(1)')",
      'Take the lock first',
    ],
  ])('refuses %s', async (text, advice) => {
    const { failure } = await played(labOf(text));
    expect(failure).toEqual({ check: 'not simulated', message: expect.stringContaining(advice) });
  });

  it("takes values and returns rows in the lab's own sql, also without processes", async () => {
    const values = [7, "it's", null, new Date(5), { a: [1] }, ['x"', null]];
    const { failure } = await played({
      postgres: true,
      draw: () => 0,
      async perform(_op, { sql }) {
        const [row] = await sql(
          'SELECT $1::int a, $2::text b, $3::int c, $4::timestamptz d, $5::jsonb e, $6::text[] f',
          values,
        );
        expect(Object.values(row)).toEqual(values);
        expect(await sql('SELECT 1 a; SELECT 2 b')).toEqual([{ b: 2 }]);
      },
      stormMs: 0,
      calmMs: 0,
      check: ({ sql }) => sql('SELECT * FROM missing'),
    });
    expect(failure?.message).toMatch(/relation "missing" does not exist\n.*postgres\.isolated/);
  });

  it('draws faults for the database unless it is spared, and saves them', () => {
    const kindsFor = (postgres: NonNullable<Lab['postgres']>): string[] => {
      const settings = settingsOf({
        postgres,
        processes: { app: program('') },
        faults: { crashEveryMs: 2000, pauseEveryMs: 2000, partitionEveryMs: 2000 },
      });
      const text = encodeScenario(drawScenario(settings, '1', 30_000), 'lab');
      const { faults } = parseScenario(text, 'file', settings);
      return [...new Set(faults.map(({ kind }) => kind))];
    };
    expect(kindsFor(true).sort()).toEqual(['crash', 'cut', 'pause']);
    expect(kindsFor({ faults: false })).toEqual([]);
    expect(() => kindsFor('yes' as never)).toThrow('postgres takes true');
    expect(() => settingsOf({ postgres: true, processes: { postgres: program('') } })).toThrow(
      'another name',
    );
  });

  it('names queries and their answers in a report', async () => {
    const text = `await show(a, 'SELECT n FROM t WHERE n = $1', [1]); await show(a, 'SELECT x');`;
    const { record } = await recordLab(labOf(text, { faults: {} }), '1', {
      stormMs: 5000,
      replay: '',
      commit: null,
    });
    expect(record.messages.map(({ text }) => text)).toEqual(
      expect.arrayContaining([
        'SELECT n FROM t WHERE n = $1 -- 1',
        'SELECT 1: (1)',
        'ERROR 42703: column "x" does not exist',
      ]),
    );
  });

  if (IS_LONG)
    it("runs migrations with Knex's own command", async () => {
      const knexfile = written({
        'knexfile.js': "module.exports = { client: 'pg', connection: process.env.DATABASE_URL };",
        'migrations/1.js': "exports.up = exports.down = (knex) => knex.raw('CREATE TABLE made ()');",
      });
      symlinkSync(pathOf('../../../node_modules'), join(dirname(knexfile), 'node_modules'));
      const folder = process.cwd();
      process.chdir(dirname(knexfile));
      onTestFinished(() => process.chdir(folder));
      const file = pathOf('../../../node_modules/knex/bin/cli.js');
      const { failure } = await played({
        postgres: true,
        processes: { migrate: { file, args: ['migrate:latest'] } },
        check: async ({ sql }) => void (await sql('TABLE made')),
      });
      expect(failure).toBeNull();
    });

  if (IS_LONG)
    it('fails the run, and no later one, when PGlite crashes', async () => {
      const sql = "CREATE FUNCTION f() RETURNS int LANGUAGE plpgsql AS 'BEGIN RETURN f(); END'; SELECT f()";
      const { failure } = await played(labOf(`await a.query(${JSON.stringify(sql)})`));
      expect(failure).toEqual({ check: 'not simulated', message: expect.stringContaining(sql) });
      expect(await printedBy("await show(a, 'TABLE t')")).toEqual(['1']);
      expect(process.exitCode).toBeUndefined();
    });

  if (IS_LONG)
    it('makes a new database after a run that has loaded a library', async () => {
      const text = `await a.query("LOAD 'pgoutput'"); await show(a, 'TABLE t');`;
      for (const _run of [1, 2]) expect(await printedBy(text)).toEqual(['1']);
    });
});
