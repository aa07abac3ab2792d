/** Expiry where the nodes' clocks disagree by seconds and leadership moves between them. */

import { describe, expect, it } from 'vitest';
import { SimRandom } from '../../sim/env/random.ts';
import { utf8 } from '../../src/codec/bytes.ts';
import { storeKey } from '../../src/kv/records/key_space.ts';
import { ServerRig } from './rig.ts';

const KEYS = 60;
/** The keys expire one after the other. */
const APART_MS = 60;
const NAMES = Array.from({ length: KEYS }, (_none, n) => `key${n}`);

/** A complete reply is an error, or one line per key plus one per value. The network may split it anywhere. */
function isWhole(answer: string): boolean {
  if (!answer.endsWith('\r\n')) return false;
  const lines = answer.split('\r\n');
  return answer.startsWith('-') || lines.filter((line) => line.startsWith('$')).length === KEYS;
}

function found(answer: string): boolean[] {
  const lines = answer.split('\r\n');
  const there: boolean[] = [];
  for (let line = 1; there.length < KEYS; line += there.at(-1) === true ? 2 : 1) {
    if (!lines[line]?.startsWith('$')) throw new Error(`the answer is cut short: ${JSON.stringify(answer)}`);
    there.push(lines[line] !== '$-1');
  }
  return there;
}

describe('a key that expires', () => {
  it('is deleted on all nodes without any client request', () => {
    const rig = new ServerRig(3);
    const stored = () => rig.machines.map(({ node }) => node?.store.has(storeKey('default', utf8('k'))));
    expect(rig.connect(rig.leader()).ask('PSETEX k 1000 v\n')).toBe('+OK\r\n');
    expect(stored()).toEqual([true, true, true]);
    rig.run(1000);
    expect(stored()).toEqual([false, false, false]);
  });

  it('costs few ticks among busy writes, if the keys were deleted early', () => {
    const rig = new ServerRig(3);
    const leader = rig.leader();
    const node = rig.machine(leader).node ?? expect.fail('the leader is down');
    const client = rig.connect(leader);
    const ticksFor200Locks = () => {
      const before = node.groupLog.lastIndex;
      for (let n = 0; n < 200; n++) client.ask(`PSETEX lock${n} 100 v\nDEL lock${n}\n`, 10);
      return node.groupLog.lastIndex - before - 400;
    };
    expect(ticksFor200Locks()).toBeGreaterThan(30);
    ticksFor200Locks();
    expect(ticksFor200Locks()).toBeLessThanOrEqual(6);
    expect(client.ask('PSETEX last 1 v\n', 500)).toMatch(/OK/);
    expect(node.store.has(storeKey('default', utf8('last')))).toBe(false);
  });

  it('is swept without a pause if thousands are due', () => {
    const rig = new ServerRig(1);
    const client = rig.connect(rig.leader());
    client.ask(Array.from({ length: 5000 }, (_none, n) => `PSETEX key${n} 1000 v\n`).join(''), 1300);
    expect(client.ask('INFO stats\n')).toContain('expired_keys:5000');
  });

  for (const [at, offsets] of [
    [0, 1000, -1000],
    [-500, 500, 0],
  ].entries()) {
    it(`never reappears once it was read as expired, with clock offsets of ${offsets.join(', ')} ms`, () => {
      const random = new SimRandom(`expiry ${at}`);
      const rig = new ServerRig(3, {}, offsets);
      rig.leader();
      rig.run(200);
      const setter = rig.connect(1);
      for (const [n, name] of NAMES.entries()) setter.send(`PSETEX ${name} ${500 + APART_MS * n} v\n`);
      rig.run(300);
      expect(setter.take()).toBe('+OK\r\n'.repeat(KEYS));
      const gone = new Set<number>();
      let crashes = 0;
      for (let asked = 0; asked < 3000 && gone.size < KEYS; asked++) {
        const leader = rig.leader();
        const client = rig.connect(leader);
        let answer = client.ask(`MGET ${NAMES.join(' ')}\n`, 1);
        for (let waited = 0; waited < 500 && !isWhole(answer); waited++) answer += client.ask('', 0.5);
        client.end();
        if (!answer.startsWith(`*${KEYS}\r\n`) || !isWhole(answer)) continue;
        const before = gone.size;
        for (const [n, isThere] of found(answer).entries()) {
          expect([n, isThere && gone.has(n)]).toEqual([n, false]);
          if (!isThere) gone.add(n);
        }
        // Crash the leader right after the reply: a majority must already know the time that expired the key.
        if (gone.size > before && random.below(4) === 0) {
          rig.crash(leader);
          rig.leader();
          rig.boot(leader);
          crashes++;
        }
        rig.run(random.below(20));
      }
      expect(crashes).toBeGreaterThan(1);
      expect(gone.size).toBe(KEYS);
    });
  }
});
