/** MONITOR and LATENCY. The expected shapes are those of Redis 8.8. */
import { describe, expect, it } from 'vitest';
import { utf8 } from '../../src/codec/bytes.ts';
import { ProxyRig } from '../proxy/rig.ts';
import { type ShardClient, ShardRig } from '../shards/rig.ts';
import { command, get, put, RawDriver } from './driver/raw_driver.ts';

/** The lines so far, without time and address. */
function linesOf(rig: ShardRig, monitor: ShardClient): string[] {
  rig.run(50);
  const lines: string[] = [];
  for (let line = monitor.poll(); line !== undefined; line = monitor.poll())
    lines.push(line.replace(/^\d+\.\d{6} \[(\d+) (\S+@)?\S+\]/, '$1$2'));
  return lines;
}

function monitored() {
  const rig = new ShardRig(1);
  const monitor = rig.client();
  expect(monitor.ask('MONITOR')).toBe('OK');
  return { rig, monitor, client: rig.client() };
}

describe('MONITOR', () => {
  it('shows the commands of all dialects, quoted and cut, until RESET', () => {
    const { rig, monitor, client } = monitored();
    client.pipeline(
      ['SET', Uint8Array.of(97, 10, 0, 255, 34, 7, 8), 'b'],
      'SELECT 2',
      'READ LEASE GET k',
      'USE shop',
    );
    client.raw.ask(`set k two words\nSET k ${'v'.repeat(1030)}\nNOPE\nGET\n`);
    const driver = new RawDriver(rig, 1);
    driver.call(get('d'));
    expect(linesOf(rig, monitor)).toEqual([
      '0 "SET" "a\\n\\x00\\xff\\"\\a\\b" "b"',
      '0 "SELECT" "2"',
      '2 "READ" "LEASE" "GET" "k"',
      '2 "USE" "shop"',
      '0shop@ "SET" "k" "two words"',
      `0shop@ "SET" "k" "${'v'.repeat(1024)}... (6 more bytes)"`,
      '0 "GET" "d"',
    ]);
    expect(monitor.ask('RESET')).toBe('RESET');
    driver.call(put('d', 'v', driver.open()(0, 1)));
    expect(linesOf(rig, monitor)).toEqual([]);
  });

  it("shows what a proxy relays, and is refused for the proxy's clients and for drivers", () => {
    const rig = new ProxyRig();
    const monitors = [1, 2, 3].map((id) => rig.client(id));
    for (const monitor of monitors) monitor.ask('MONITOR');
    const application = rig.application();
    application.ask('GET k');
    expect(application.ask('MONITOR')).toContain('does not work through the proxy');
    expect(new RawDriver(rig, 1).call(command('MONITOR')).error.message).toContain('a connection of its own');
    const lines = monitors.flatMap((monitor) => linesOf(rig, monitor));
    expect(lines.filter((line) => line.includes('GET'))).toEqual(['0 "GET" "k"']);
  });

  it('shows no password', () => {
    const { rig, monitor, client } = monitored();
    client.pipeline(
      'ACL SETUSER ann on >secret +@all',
      'AUTH ann secret',
      'AUTH secret',
      'HELLO 2 AUTH ann secret',
    );
    client.pipeline(
      'HELLO secret',
      'HELLO 2 ann secret',
      'READ LEASE AUTH secret',
      'TXN THEN 2 AUTH secret',
      'SESSION DO 1 1 AUTH secret',
    );
    const lines = linesOf(rig, monitor);
    expect(lines.join()).not.toContain('secret');
    expect(lines).toContain('0 "AUTH" "(redacted)" "(redacted)"');
    expect(lines).toContain('0 "HELLO" "2" "AUTH" "(redacted)" "(redacted)"');
  });

  it.each(['-@admin', 'resetkeys ~a*', 'resetbuckets bucket:default', 'resetchannels'])(
    'ends for a user after %s, and is refused from then on',
    (rules) => {
      const rig = new ShardRig(1);
      const [monitor, admin, again] = [rig.client(), rig.client(), rig.client()];
      expect(monitor.pipeline('ACL SETUSER ann on >pw +@all ~* &*', 'AUTH ann pw', 'MONITOR')[2]).toBe('OK');
      admin.pipeline(`ACL SETUSER ann ${rules}`, 'GET secret');
      expect([linesOf(rig, monitor), monitor.raw.isClosed]).toEqual([[], true]);
      expect(again.pipeline('AUTH ann pw', 'MONITOR')[1]).toMatch(/^-NOPERM/);
    },
  );

  it('cuts off a client that does not read', () => {
    const rig = new ShardRig(1);
    const connection = rig.dial(1, { onData: () => {}, onEnd: () => {}, onClose: () => {} });
    connection.write(utf8('MONITOR\n'));
    rig.run(50);
    connection.pause();
    const client = rig.client();
    const isListed = (): boolean => client.ask('CLIENT LIST').includes('cmd=monitor');
    expect(isListed()).toBe(true);
    for (let round = 0; round < 30 && isListed(); round++)
      client.raw.ask(`EXISTS ${'\0'.repeat(1024)}\n`.repeat(100), 20);
    expect(isListed()).toBe(false);
  });
});

describe('LATENCY', () => {
  it('records slow commands and syncs once it has a threshold', () => {
    const rig = new ShardRig(1);
    const client = rig.client();
    rig.machine(1).disk.setSlowness(200);
    client.ask('SET k v');
    expect(client.pipeline('LATENCY LATEST', 'LATENCY DOCTOR')).toEqual([
      [],
      expect.stringContaining('is off'),
    ]);
    client.pipeline('CONFIG SET latency-monitor-threshold 5', 'SET k v');
    rig.run(1000);
    client.ask('SET k v');
    const number = expect.any(Number);
    expect(client.ask('LATENCY LATEST').sort()).toEqual([
      ['command', number, number, number],
      ['fsync', number, number, number],
    ]);
    expect(client.ask('LATENCY HISTORY command')).toEqual([
      [number, number],
      [number, number],
    ]);
    expect(client.ask('LATENCY GRAPH command')).toMatch(
      /^command - high \d+ ms, low \d+ ms \(all time high \d+ ms\)\n-+\n/,
    );
    expect(client.ask('LATENCY DOCTOR')).toContain('The disk is slow');
    expect(
      client.pipeline('LATENCY RESET x command', 'LATENCY HISTORY command', 'LATENCY GRAPH command'),
    ).toEqual([1, [], "-ERR No samples available for event 'command'"]);
  });

  it('records a stall of the event loop, but no wait that a client asked for', () => {
    const rig = new ShardRig(1);
    const client = rig.client();
    client.pipeline('CONFIG SET latency-monitor-threshold 100', 'BLPOP q 0.3', 'FEED $ WAIT 300');
    rig.machine(1).process.pause();
    rig.run(300);
    rig.machine(1).process.resume();
    rig.run(20);
    expect(client.ask('LATENCY HISTORY command')).toEqual([]);
    expect(client.ask('LATENCY HISTORY event-loop')[0][1]).toBeGreaterThanOrEqual(290);
  });
});
