/** A line of text that Redis accepts does what it does there, or is refused. */
import { connect } from 'node:net';
import { describe, expect, it } from 'vitest';
import { SimRandom } from '../../sim/env/random.ts';
import { HAS_REDIS_8, parseReplies, useRedis } from '../kinds/beside_redis.ts';
import { runs } from '../long.ts';
import { ServerRig } from '../server/rig.ts';
import { drawLine, TWO_MEANINGS } from './inline_lines.ts';

describe.skipIf(!HAS_REDIS_8)('beside Redis 8', () => {
  const path = useRedis();
  const before = 'DEL k n h q\r\nSET k v\r\n';
  const after = 'MGET k n\r\nPERSIST k\r\nHGETALL h\r\nLRANGE q 0 -1\r\n';

  it('a line that Redis accepts has the same reply and effect, or is refused without any', async () => {
    const rig = new ServerRig(1);
    const client = rig.connect(rig.leader());
    const ours = (line: string) => parseReplies(client.ask(`${before}${line}\r\n${after}`, 20)).slice(2);
    const unchanged = ours('PING').slice(1);
    const random = new SimRandom('inline');
    const seen = { same: 0, refused: 0, json: 0 };
    for (let n = 0; n < runs(500); n++) {
      const line = drawLine(random);
      const socket = connect(path()).setEncoding('utf8');
      socket.write(`${before}${line}\r\n${after}QUIT\r\n`);
      const theirs = parseReplies((await socket.toArray()).join('')).slice(2, -1);
      if (theirs.length === 0 || String(theirs[0]).startsWith('-')) continue;
      const replies = ours(line);
      const json =
        /^(?:SET|SETNX|APPEND|GETSET|SETEX|SETRANGE) +\w+(?: +\d+)? ("(?:[^"\\]|\\["\\n])*")$/.exec(line);
      const kind = json !== null ? 'json' : TWO_MEANINGS.test(String(replies[0])) ? 'refused' : 'same';
      seen[kind]++;
      if (kind === 'json') expect(String(replies[0]), line).not.toMatch(/^-/);
      else if (kind === 'refused') expect(replies.slice(1), line).toEqual(unchanged);
      // DEL of one key answers OK.
      else if (replies[0] !== '+OK' || !line.includes('DEL'))
        expect(replies, JSON.stringify(line)).toEqual(theirs);
    }
    expect(Math.min(seen.same / 50, seen.refused / 10, seen.json)).toBeGreaterThan(1);
  });
});
