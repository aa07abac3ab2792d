/** What else a Redis leaves to import: its append-only files, a streamed snapshot, and more than 16 databases. */
import { spawnSync } from 'node:child_process';
import { appendFileSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { encodeCommand } from '../../src/client/command_connection.ts';
import { importAof } from '../../src/tools/exchange/aof/import_aof.ts';
import { type ModuleSettings, parseModuleSettings } from '../../src/tools/exchange/aof/module_defaults.ts';
import { runCli } from '../cli/run_cli.ts';
import {
  contentOf,
  EXPIRY,
  HOST,
  LIBRARY,
  linkTo,
  RealRedis,
  sampleData,
  textOf,
} from '../exchange/real_redis.ts';
import { until } from '../jobs/failover_run.ts';
import { HAS_REDIS_8 } from '../kinds/beside_redis.ts';
import { PROGRAM } from '../loader.ts';
import { scratchFolder } from '../scratch_folder.ts';
import { expectFinishWithoutRepair, nodeFlag, startFollower, useNode } from './moving.ts';

const commands = (text: string): string[][] => text.split(/;\s*/).map((command) => command.split(' '));
const appended = (text: string): Buffer => Buffer.concat(commands(text).map((words) => encodeCommand(words)));

describe.skipIf(!HAS_REDIS_8)('an import', () => {
  const node = useNode(['--databases', '32']);
  const ask = async (text: string) => (await linkTo(node().ports).send(commands(text))).map(textOf);
  const run = (...words: string[]) => runCli([...words, ...nodeFlag(node())]);

  async function startAppending(...config: string[]) {
    const redis = await RealRedis.start({
      config: ['appendonly yes', 'aof-timestamp-enabled yes', ...config],
    });
    const directory = join(redis.directory, 'appendonlydir');
    const file = (part: string) =>
      join(directory, readdirSync(directory).find((name) => name.includes(part)) ?? part);
    const rewrite = async (): Promise<void> => {
      await redis.text('BGREWRITEAOF');
      await until(async () =>
        expect(await redis.text('INFO', 'persistence')).toContain('aof_rewrite_in_progress:0'),
      );
    };
    return { redis, directory, file, rewrite };
  }

  it("gives new filters and series Redis' settings, or says that it does not know them", async () => {
    const file = join(scratchFolder(), 'modules.aof');
    writeFileSync(
      file,
      appended(`SELECT 20; BF.ADD b x; BF.MADD b y; BF.INSERT own CAPACITY 7 ITEMS x; CF.ADD c x; EXPIREAT c ${EXPIRY.slice(0, -3)};
        COPY c copy; CF.ADD copy y; DEL c; CF.INSERT c CAPACITY 64 ITEMS x; TS.ADD t 1 1 LABELS RETENTION 1; TS.ADD t 1 2;
        TS.CREATE kept RETENTION 5`),
    );
    const warningsOf = async (moduleSettings?: ModuleSettings): Promise<string[]> => {
      const warnings: string[] = [];
      const link = {
        addresses: [{ host: HOST, port: node().ports[0] }],
        bucket: 'default',
        access: {},
        timeoutMs: 30_000,
      };
      await importAof([file], {
        ...link,
        moduleSettings,
        warn: (text) => warnings.push(text),
        onProgress() {},
      });
      return warnings;
    };
    expect(await warningsOf()).toContainEqual(expect.stringContaining("'BF.ADD b' got the defaults of"));
    const settings = parseModuleSettings(
      'bf-initial-size=500,bf-expansion-factor=4,cf-bucket-size=4,ts-retention-policy=99,ts-duplicate-policy=last',
    );
    expect(await warningsOf(settings as ModuleSettings)).toEqual([]);
    const [, ...infos] = await ask(
      'SELECT 20; BF.INFO b; BF.INFO own; CF.INFO c; CF.INFO copy; TS.INFO t; TS.INFO kept; TS.GET t; FLUSHDB',
    );
    expect(infos.map(String)).toEqual([
      expect.stringMatching(/Capacity 500 .*Expansion rate 4/),
      expect.stringMatching(/Capacity 7 .*Expansion rate 4/),
      expect.stringMatching(/buckets 16 .*Bucket size 4/),
      expect.stringMatching(/inserted 2 .*Bucket size 4/),
      expect.stringMatching(/retentionTime 99 /),
      expect.stringMatching(/retentionTime 5 .*duplicatePolicy last/),
      '1 2',
      'OK',
    ]);
  });

  it.each(['yes', 'no'])(
    'takes an appendonlydir whole, also twice, with aof-use-rdb-preamble %s',
    async (preamble) => {
      const { redis, directory, file, rewrite } = await startAppending(
        `aof-use-rdb-preamble ${preamble}`,
        'appendfilename "my data.aof"',
      );
      await redis.link.ask([
        ...sampleData(),
        ['FUNCTION', 'LOAD', LIBRARY],
        ...commands('SELECT 1; MSET a 1 b 2 c 3'),
      ]);
      await rewrite();
      await redis.link.ask([
        ...commands(`MOVE a 2; FLUSHDB; RPUSH d 1; SWAPDB 1 2; INCR a; COPY a e DB 2; SELECT 0; INCR n; MULTI; INCR n;
        RENAME hash renamed; EXEC; SPOP set 2; ZUNIONSTORE union 1 zset; SORT list ALPHA LIMIT 0 3 STORE sorted; LMOVE list other LEFT LEFT;
        XREADGROUP GROUP busy cat COUNT 2 STREAMS stream >; XACK stream busy 2-0; HEXPIRE renamed 9000 FIELDS 1 f1; SETEX s 9000 v;
        VADD vectors VALUES 2 1 2 e; FUNCTION DELETE lib`),
        ['FUNCTION', 'LOAD', LIBRARY.replace('=lib', `=${preamble}`).replace('one', preamble)],
      ]);
      await ask('SET n 40; SELECT 2; SET mine 1');
      for (const path of [directory, file('manifest')]) {
        const { code, stderr } = await run('import', path);
        expect(code, stderr).toBe(0);
        expect(stderr).toContain('read 2 keys of database 2 into bucket db2');
      }
      expect(await ask(`SELECT 2; DEL mine; FCALL ${preamble} 0; FCALL one 0`)).toEqual([
        'OK',
        '1',
        '1',
        expect.stringContaining('not found'),
      ]);
      for (const [number, bucket] of ['default', 'db1', 'db2'].entries()) {
        await redis.text('SELECT', String(number));
        expect(await contentOf(linkTo(node().ports, bucket))).toEqual(await contentOf(redis.link));
      }
    },
  );

  it('names a file that is only a part or is missing, and what it skips', async () => {
    const { redis, directory, file, rewrite } = await startAppending();
    await redis.text('INCR', 'n');
    await rewrite();
    expect((await run('import', file('base'))).code).toBe(0);
    await redis.text('INCR', 'n');
    const onlyPart = expect.stringContaining('import the directory');
    expect(await run('import', file('base'))).toMatchObject({ code: 3, stderr: onlyPart });
    expect(await run('import', file('incr'))).toMatchObject({ code: 1, stderr: onlyPart });

    appendFileSync(file('incr'), appended('GRAPH.QUERY filter x; FT.DROPINDEX i DD; MULTI; INCR n'));
    const said = expect.stringMatching(
      /skipped 'GRAPH.QUERY filter'.*search indexes are not copied.*an unfinished write/s,
    );
    expect(await run('import', directory, '--bucket', 'one')).toMatchObject({ code: 3, stderr: said });
    rmSync(file('incr'));
    expect(await run('import', directory)).toMatchObject({
      code: 1,
      stderr: expect.stringContaining('incr.aof'),
    });
    expect(await ask('GET n; USE one; GET n')).toEqual(['1', 'OK', '2']);
  });

  it.each(['a file', 'a pipe'])(
    'writes nothing of an RDB file with a wrong checksum, from %s',
    async (from) => {
      const redis = await RealRedis.start();
      await redis.text('SET', 'k', 'right');
      const { path, bytes } = await redis.save();
      const importing = (content: Buffer) => {
        writeFileSync(path, content);
        if (from === 'a file') return run('import', path);
        const words = [...PROGRAM, 'import', '-', ...nodeFlag(node())];
        const { status, stderr } = spawnSync(process.execPath, words, { input: content });
        return { code: status, stderr: String(stderr) };
      };
      expect(await importing(bytes)).toMatchObject({ code: 0 });
      const damaged = Buffer.from(bytes.toString('latin1').replace('right', 'wrong'), 'latin1');
      const said = expect.stringMatching(/checksum is wrong.*Imported: nothing/s);
      expect(await importing(damaged)).toMatchObject({ code: 1, stderr: said });
      expect(await ask('GET k')).toEqual(['right']);
    },
  );

  it('names the users, scripts and index settings that stay behind, and fails only for the last', async () => {
    const redis = await RealRedis.start({ config: ['user ann on >secret', 'maxmemory-policy allkeys-lru'] });
    await redis.link.ask([
      ['SCRIPT', 'LOAD', 'return 1'],
      ['SET', 'k', 'v'],
    ]);
    const setup = expect.stringMatching(/note: .*'ann', 'default'.*allkeys-lru.*not copied.*1 cached script/);
    expect(await run('import', '--from', redis.url)).toMatchObject({ code: 0, stderr: setup });
    await redis.link.ask(commands('VADD v VALUES 1 1 e M 300'));
    const capped = { code: 3, stderr: expect.stringMatching(/'v'.*M of 300 becomes 256/) };
    expect(await run('import', '--from', redis.url)).toMatchObject(capped);
    expect(await ask('VCARD v')).toEqual(['1']);
    expect(await run('import', (await redis.save()).path)).toMatchObject(capped);
  });

  it('lets no key expire until a single append-only file has ended', async () => {
    const path = join(node().directory, 'appendonly.aof');
    const { bytes } = await (await RealRedis.start()).save();
    const writes = `SET kept 1 PXAT 5; INCR kept; PEXPIREAT kept ${EXPIRY}; SET gone 1 PXAT 5; INCR gone`;
    writeFileSync(path, Buffer.concat([bytes, appended(writes)]));
    expect((await run('import', path)).code).toBe(0);
    expect(await ask('GET kept; PEXPIRETIME kept; EXISTS gone')).toEqual(['2', EXPIRY, '0']);
  });

  it.skipIf(spawnSync('redis-cli', ['--version']).status !== 0)(
    'takes the output of redis-cli --rdb -',
    async () => {
      const redis = await RealRedis.start();
      await redis.text('SET', 'k', 'v');
      const path = join(redis.directory, 'piped');
      writeFileSync(
        path,
        spawnSync('redis-cli', ['-h', HOST, '-p', String(redis.port), '--rdb', '-']).stdout,
      );
      expect(await run('import', path)).toMatchObject({ code: 0 });
      expect(await ask('GET k')).toEqual(['v']);
    },
  );

  it('takes databases above 15 there and back, and warns of one that SELECT cannot choose', async () => {
    const config = ['databases 64'];
    const redis = await RealRedis.start({ config });
    await redis.link.ask(commands('SELECT 20; SET k 20; SELECT 40; SET k 40'));
    const { code, stderr } = await run('import', (await redis.save()).path);
    expect([code, stderr.match(/SELECT \d+ fails.*/g)]).toEqual([
      3,
      ['SELECT 40 fails until the nodes run with --databases 41'],
    ]);
    expect(await ask('SELECT 20; GET k; MOVE k 31; SELECT 32')).toEqual([
      'OK',
      '20',
      '1',
      expect.stringContaining('out of range'),
    ]);
    const path = join(node().directory, 'all.rdb');
    expect((await run('export', path, '--format', 'rdb')).stderr).toContain('--databases 41');
    const back = await RealRedis.start({ config, rdb: readFileSync(path) });
    expect((await back.link.ask(commands('SELECT 31; GET k; SELECT 40; GET k'))).map(textOf).join()).toBe(
      'OK,20,OK,40',
    );
  });

  it('follows databases above 15', async () => {
    const redis = await RealRedis.start({ config: ['databases 32'] });
    await redis.link.ask(commands('SELECT 20; INCR n'));
    const finisher = startFollower(['--from', redis.url, ...nodeFlag(node())], '--finish');
    await until(() => expect(finisher.errors).toContain('pause the writers now'));
    await redis.link.ask(commands('INCR n; MOVE n 30'));
    await expectFinishWithoutRepair(finisher);
    expect(await ask('SELECT 30; GET n')).toEqual(['OK', '2']);
  });
});
