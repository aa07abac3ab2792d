import { describe, expect, it } from 'vitest';
import { type Lab, playLab } from '../../../sim/index.ts';
import { settingsOf } from '../../../sim/lab/settings.ts';
import { connect } from '../../../src/client/driver/connect.ts';

const QUIET: Lab = { nodes: 1, faults: {}, stormMs: 500, calmMs: 0, disturb() {} };

describe('the settings of a lab', () => {
  it('take effect on every node, in each spelling of the file, and after a crash', async () => {
    const answers: unknown[] = [];
    const { failure } = await playLab(
      {
        ...QUIET,
        nodes: 2,
        settings: {
          'value-bytes-max': '1KiB',
          connectionsMax: 77,
          slowlog: { entries: 5 },
          databases: undefined,
        },
        disturb: ({ crash }) => crash('node2', 10),
        async check(context) {
          for (const host of ['node1', 'node2']) {
            const db = await connect(`envelopedb://${host}:9001`, { seams: context });
            for (const name of ['maxclients', 'slowlog-max-len'])
              answers.push(...((await db.command(['CONFIG', 'GET', name])) as Map<string, string>).values());
          }
          await context.db.command(['SET', 'short', 'x'.repeat(1024)]);
          await context.db.command(['SET', 'long', 'x'.repeat(1025)]);
        },
      },
      1,
    );
    expect(answers).toEqual(['77', '5', '77', '5']);
    expect(failure?.message).toMatch(/1024/);
  });

  it('turn on keyspace events in all shards', async () => {
    const keys: string[] = [];
    const { failure } = await playLab(
      {
        ...QUIET,
        shards: 2,
        settings: { 'notify-keyspace-events': 'Ex', compression: 'zstd', 'cluster-port': 7000 },
        async check({ db }) {
          const events = await db.subscribe(['__keyevent@0__:expired']);
          for (const key of ['a', 'b']) await db.command(['SET', key, 1, 'PX', 10]);
          for await (const event of events)
            if (event.type === 'message' && keys.push(event.payload) === 2) break;
        },
      },
      1,
    );
    expect(failure).toBeNull();
    expect(keys.sort()).toEqual(['a', 'b']);
  });

  it.each<[unknown, string]>([
    [{ 'max-connections': 5 }, "node has no setting 'max-connections'; did you mean 'connections-max'?"],
    [{ heartbeatMs: 5 }, "heartbeat-ms takes a whole number from 10 to 10000, not '5'"],
    [{ 'heartbeat-ms': '1s' }, 'election-timeout-ms (400) must be at least 4 times heartbeat-ms (1000)'],
    [{ logBytes: '1MiB', log: { bytes: '2MiB' } }, 'log-bytes is set twice'],
    [{ compression: true }, 'compression must be text, a number, or a list of them'],
    [{ 'notify-keyspace-events': 'Q' }, "notify-keyspace-events takes Redis' flags"],
    [{ 'sentinel-port': 9001 }, 'cluster-port and sentinel-port must differ'],
    [{ data: '/data' }, 'a lab decides data itself: it gives its nodes their addresses'],
    [{ clear: true }, 'a lab decides clear itself'],
    [{ tls: { cert: 'a.pem' } }, 'a lab decides tls-cert itself: its nodes have no TLS'],
    [{ 'vector-threads': 2 }, 'a lab decides vector-threads itself: its nodes have no threads'],
  ])('refuse %j', (settings, message) => {
    expect(() => settingsOf({ ...QUIET, settings } as Lab)).toThrow(`settings: ${message}`);
  });

  it('need an object, and nodes', () => {
    expect(() => settingsOf({ ...QUIET, settings: 'a.toml' as never })).toThrow('settings takes an object');
    const lab = { ...QUIET, nodes: 0, machines: 1, startMachine() {}, settings: {} };
    expect(() => settingsOf(lab)).toThrow('settings needs nodes');
  });
});
