/** Everything generic works for a kind that `src` has never heard of (`tally.ts`). */

import { Readable } from 'node:stream';
import { describe, expect, it, vi } from 'vitest';
import { type ClientReply, ReplyReader } from '../../src/client/reply_reader.ts';
import { addKind } from '../../src/kinds/index.ts';
import { keysIn, memberRange } from '../../src/kv/records/collections.ts';
import { StateMachine } from '../../src/kv/state_machine.ts';
import type { Words } from '../../src/protocol/kind_exchange.ts';
import { COMMAND_TABLE } from '../../src/server/features/command_table.ts';
import { requireSuccess } from '../../src/tools/exchange/bucket_link.ts';
import { formatJson } from '../../src/tools/exchange/json_format.ts';
import { Instant } from '../../src/tools/exchange/read_instant.ts';
import { readWrites } from '../../src/tools/exchange/read_writes.ts';
import { toBuffer } from '../../src/tools/exchange/record.ts';
import { formatRedis } from '../../src/tools/exchange/redis_format.ts';
import { linkThrough } from '../exchange/simulated_link.ts';
import { ServerRig } from '../server/rig.ts';
import { TALLY } from './tally.ts';

addKind(TALLY);
for (const [verb, command] of TALLY.definitions.flatMap(({ commands }) => commands))
  COMMAND_TABLE.add(verb, command);

/** Three nodes, and a client of a follower, so that every request is forwarded. */
function start() {
  const applied = vi.spyOn(StateMachine.prototype, 'applyNothing');
  const rig = new ServerRig(3);
  const client = rig.connect((rig.leader() % 3) + 1);
  rig.run(500);
  const machines = new Set(applied.mock.contexts as StateMachine[]);
  applied.mockRestore();
  const say = (lines: string) => client.ask(`${lines}\r\n`).replaceAll('\r\n', ' ').trim();
  const call = (words: Words): ClientReply => {
    const bulks = words.map(toBuffer).map((word) => `$${word.length}\r\n${word}\r\n`);
    const reader = new ReplyReader();
    reader.push(client.askForBytes(`*${words.length}\r\n${bulks.join('')}`));
    return reader.next() ?? expect.fail('no reply');
  };
  /** The member records in the store of each node. */
  const members = () =>
    [...machines].map((machine) => {
      const { view } = machine.reading();
      const { length } = keysIn(view, { gte: memberRange(0).gte, lt: memberRange(1000).lt });
      view.release();
      return length;
    });
  return { rig, say, call, members };
}

describe('a newly registered data type', () => {
  it('has its own TYPE name, and refuses the commands of other data types', () => {
    const { say, call } = start();
    expect(say('TPUSH t a\nTPUSH t b\nTGET t 1\nTYPE t\nMEMORY USAGE t')).toBe(':1 :2 $1 b +tally :3');
    expect(say('SET s 1\nSCAN 0 TYPE tally')).toBe('+OK *2 $1 0 *1 $1 t');
    for (const line of ['GET t', 'VCARD t', 'TPUSH s a']) expect(say(line)).toMatch(/^-WRONGTYPE/);
    expect(call(['COPY', 't', 'u'])).toEqual({ type: 'error', text: 'ERR a tally cannot be copied' });
  });

  it('works in MULTI and in scripts, which undo it when they fail', () => {
    const { say, call, members } = start();
    expect(say('MULTI\nTPUSH t a\nTGET t 0\nEXEC')).toBe('+OK +QUEUED +QUEUED *2 :1 $1 a');
    expect(say('MULTI\nTPUSH t b\nINCR t\nEXEC')).toContain('-EXECABORT');
    expect(call(['EVAL', "return redis.call('TPUSH', 't', 'c')", '0'])).toEqual({
      type: 'integer',
      value: 2,
    });
    expect(call(['EVAL', "redis.call('TPUSH', 't', 'd') error('no')", '0']).type).toBe('error');
    expect([say('TGET t 1'), members()]).toEqual(['$1 c', [2, 2, 2]]);
  });

  it.each(['PEXPIRE t 100', 'DEL t', 'SET t 1', 'FLUSHDB', 'MULTI\nTPUSH u a\nDEL u\nDEL t\nEXEC'])(
    'has its members freed on every node after %j',
    (lines) => {
      const { rig, say, members } = start();
      expect(say('TPUSH old a\nTPUSH old b\nEXPIRE old 1000\nRENAME old t\nTGET t 1')).toBe(
        ':1 :2 :1 +OK $1 b',
      );
      expect(members()).toEqual([2, 2, 2]);
      say(lines);
      rig.run(3000);
      expect(members()).toEqual([0, 0, 0]);
    },
  );

  it('appears in FEED and COMMAND', () => {
    const { say } = start();
    const revision = /:(\d+)/.exec(say('FEED $'))?.[1];
    expect(say(`TPUSH t a\nFEED ${revision}`)).toMatch(/^:1 \*2 :\d+ \*1 \*4 :\d+ \$3 set \$1 t \$-1$/);
    expect(say('COMMAND INFO tget')).toContain(
      '*1 *10 $4 tget :3 *1 +readonly :1 :1 :1 *3 +@read +@list +@slow *0 *1 *6 $5 flags *2 +RO +access ',
    );
    expect(say('COMMAND DOCS tpush')).toContain('Appends an item');
    expect(say('COMMAND GETKEYS TPUSH t a')).toBe('*1 $1 t');
  });

  it('obeys access rules about categories, commands and keys', () => {
    const { say } = start();
    expect(say('ACL SETUSER ann on nopass ~a* %R~r* +@list')).toBe('+OK');
    expect(say('ACL SETUSER bob on nopass ~* +@all -tpush')).toBe('+OK');
    expect(say('AUTH ann any\nTPUSH a1 x\nTGET r1 0')).toBe('+OK :1 $-1');
    expect(say('TPUSH r1 x')).toContain("no permissions to access the 'r1' key");
    expect(say('TGET b1 0')).toContain("no permissions to access the 'b1' key");
    expect(say('AUTH bob any\nTPUSH a1 x')).toContain("no permissions to run the 'tpush' command");
  });

  it.each([formatJson, formatRedis])(
    'survives an export by %o and an import, beside a vector set',
    async (format) => {
      const { rig, say, call } = start();
      say('TPUSH t a\nTPUSH t b\nSET s 1\nVADD v VALUES 2 2 0 e');
      const options = { scope: 'BUCKET', prefix: Buffer.alloc(0), warn: expect.fail } as const;
      const { instant } = await Instant.open(linkThrough(rig.connect(1)), options, async () => null);
      const chunks = (await Array.fromAsync(instant.pages())).flatMap(({ records }) => records.map(format));
      say('USE other');
      for await (const { words } of readWrites(Readable.from(chunks), null)) requireSuccess([call(words)]);
      expect(say('TGET t 0\nTGET t 1\nTGET t 2\nGET s\nVCARD v')).toBe('$1 a $1 b $-1 $1 1 :1');
    },
  );
});
