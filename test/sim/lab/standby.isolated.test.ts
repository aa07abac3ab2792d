import { describe, expect, it } from 'vitest';
import type { Lab } from '../../../sim/index.ts';
import { play } from '../../../sim/lab/play.ts';
import { recordLab } from '../../../sim/lab/record_lab.ts';
import { encodeScenario, parseScenario } from '../../../sim/lab/scenario_file.ts';
import { settingsOf } from '../../../sim/lab/settings.ts';
import { filesOfPage, labIn } from './page_lab.ts';
import { played, program } from './programs.ts';

const SMALL = { nodes: 1, standby: 1, faults: {}, stormMs: 4000, calmMs: 0 };

async function labOfManual(change = (text: string) => text): Promise<Lab> {
  const lab = await labIn(filesOfPage('lab.md', 'src/index.ts', change), 'failover.lab.mjs');
  return { ...lab, ...SMALL, standby: 2, thinkMsMax: 100 };
}

describe('the standby of a lab', () => {
  it('catches up through faults, and runs a saved scenario the same way', async () => {
    const lab: Lab = {
      ...SMALL,
      faults: { crashEveryMs: 500, pauseEveryMs: 700, partitionEveryMs: 700, outageMsMax: 300 },
      stormMs: 3000,
      setup: ({ db }) => db.bucket().put('count', '100'),
      draw: ({ client }) => (client === 1 ? 'read' : 'add'),
      async perform(op, { db, standbyDb }) {
        if (op === 'add') await db.command(['INCR', 'count']);
        else expect(Number(await standbyDb.bucket().get('count'))).toBeGreaterThanOrEqual(100);
      },
      async eventually({ db, standbyDb }) {
        const count = await db.bucket().get('count');
        return count !== '100' && count === (await standbyDb.bucket().get('count'));
      },
    };
    const { result, scenario, world } = await play(lab, '1');
    expect(result.failure).toBeNull();
    const struck = world.injector.struck.map(({ text }) => text).join('\n');
    for (const fault of [
      /standby 1 crashes/,
      /standby 1 .*pause/,
      /standby 1 cut off|cut off from standby 1/,
    ])
      expect(struck).toMatch(fault);
    const saved = parseScenario(encodeScenario(scenario, null), 'saved.json', settingsOf(lab));
    expect((await play(lab, saved)).result).toEqual(result);
  });

  it('lacks the last writes of a lost primary, as the story and the report show', async () => {
    const lab = await labOfManual();
    const run = (seed: number) => recordLab(lab, `${seed}`, { stormMs: 4000, replay: '', commit: null });
    let { result, record } = await run(2);
    // The standby may just have fetched all writes.
    for (let seed = 3; result.failure === null && seed < 10; seed++) ({ result, record } = await run(seed));
    expect(result.failure?.message).toMatch(/^order:.* is lost$/);
    expect(record.header.story?.flatMap(({ kind, text }) => (kind === 'fault' ? text : []))).toEqual([
      'node 1 crashes, and stays down',
      'the promotion begins',
      "the standby is promoted, without the primary's later writes",
      'node 1 starts again',
    ]);
    const lanesOf = (kind: string): string[] =>
      record.spans.flatMap((span) => (span.kind === kind ? record.lanes[span.lane].name : []));
    expect(lanesOf('sync')).toContain('standby 2');
    expect(lanesOf('leader').slice(0, 2)).toEqual(['node 1', expect.stringMatching(/^standby/)]);
    expect(record.messages.filter(({ kind }) => kind === 'damaged')).toEqual([]);
  });

  it('loses nothing in a planned switch', async () => {
    const { result, world } = await play(
      await labOfManual((text) => text.replace('losePrimary();', '')),
      '1',
    );
    expect(result.failure).toBeNull();
    expect(world.injector.struck.at(-1)?.text).toMatch(/the primary has retired/);
  });

  it('keeps a lost node down when its earlier crash ends, and restarts as a member', async () => {
    const { failure, events } = await played({
      ...SMALL,
      settings: { 'value-bytes-max': '1KiB' },
      async disturb({ crash, losePrimary, promote, standbyDb }) {
        crash('node1', 100);
        losePrimary();
        await promote();
        await standbyDb.bucket().put('after', 'yes');
        crash('standby1', 10);
      },
      async check({ standbyDb }) {
        expect(await standbyDb.bucket().get('after')).toBe('yes');
        await expect(standbyDb.bucket().put('long', 'x'.repeat(1025))).rejects.toThrow('1024');
      },
    });
    expect(failure).toBeNull();
    expect(events.slice(-2)).toEqual(['standby 1 starts again', 'node 1 starts again']);
  });

  it('serves unchanged processes, and refuses their writes', async () => {
    const file = program(`
      import { connect } from 'node:net';
      const { hostname, port } = new URL(process.env.REDIS_STANDBY_URL);
      console.log(process.env.ENVELOPEDB_STANDBY_URL);
      connect(port, hostname).on('data', (data) => console.log(String(data).replaceAll('\\r', '')))
        .write('*2\\r\\n$3\\r\\nGET\\r\\n$1\\r\\na\\r\\n*2\\r\\n$3\\r\\nDEL\\r\\n$1\\r\\na\\r\\n');`);
    const { failure, stdout } = await played({
      ...SMALL,
      stormMs: 200,
      processes: { app: file },
      setup: ({ db }) => db.bucket().put('a', 'copied'),
    });
    expect(failure).toBeNull();
    expect(stdout.join(' ')).toMatch(/^envelopedb:\/\/standby1:9001 \$6 copied +-READONLY/);
  });

  it('must be asked for, with nodes', async () => {
    const lab: Lab = { nodes: 1, stormMs: 100, calmMs: 0, disturb: ({ promote }) => promote() };
    expect((await played(lab)).failure?.message).toMatch('promote needs a standby');
    expect(() => settingsOf({ ...lab, standby: true as never })).toThrow('standby takes a whole number');
    expect(() => settingsOf({ ...lab, nodes: 0, standby: 1, machines: 1, startMachine() {} })).toThrow(
      'standby needs nodes',
    );
    expect(() => settingsOf({ ...lab, standby: 1, processes: { standby: program('') } })).toThrow(
      'give the process another name',
    );
  });
});
