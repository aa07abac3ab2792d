import { readdirSync, readFileSync } from 'node:fs';
import { describe, expect, it } from 'vitest';
import { Draft } from '../../sim/database/model/database.ts';
import { Generator } from '../../sim/database/model/generator.ts';
import { bytesOf, textOf } from '../../sim/database/model/reply.ts';
import { commandsIn } from '../../sim/database/model/request.ts';
import { FAMILIES } from '../../sim/database/model/table.ts';
import { SimRandom } from '../../sim/env/random.ts';
import { utf8 } from '../../src/codec/bytes.ts';
import { isPoint, isWrite, keysOf } from '../../src/kv/operations/operation.ts';
import { ask } from '../../src/protocol/command.ts';
import { CommandTable, makeCommand } from '../../src/protocol/command_table.ts';
import { COMMAND_TABLE, COMMANDS } from '../../src/server/features/command_table.ts';
import { CONTEXT } from '../protocol/readable.ts';
import { ServerRig } from './rig.ts';

const DOCS = new URL('../../docs/', import.meta.url);
const manual = ['commands.md', ...readdirSync(new URL('types', DOCS)).map((name) => `types/${name}`)]
  .map((page) => readFileSync(new URL(page, DOCS), 'utf8'))
  .join('\n');

describe('the command table', () => {
  it('makes an added command work in RESP and text, pipelines, transactions, sessions and COMMAND', () => {
    const commands = new CommandTable({
      ...COMMANDS,
      DOZEN: {
        access: 'write',
        keys: 'first',
        args: [1, 1],
        parse: ([key], { bucket }) => ask({ type: 'add', bucket, key, by: 12n }),
      },
    });
    const rig = new ServerRig(3, { commands });
    const client = rig.connect((rig.leader() % 3) + 1);
    const say = (lines: string) => client.ask(`${lines}\r\n`).replaceAll('\r\n', ' ').trim();
    expect(say('dozen n\nGET n\nDOZEN n\nGET n')).toBe(':12 $2 12 :24 $2 24');
    expect(say('*2\r\n$5\r\nDOZEN\r\n$1\r\nn')).toBe(':36');
    expect(say('MULTI\nDOZEN n\nEXEC')).toBe('+OK +QUEUED *1 :48');
    const once = `SESSION DO ${say('SESSION OPEN').slice(1)} 1 DOZEN n`;
    expect(say(`${once}\n${once}`)).toBe(':60 :60');
    expect(say('DOZEN')).toMatch(/^-ERR wrong number of arguments/);
    expect(say('READ STALE DOZEN n')).toMatch(/^-ERR READ takes a read/);
    expect(say('COMMAND INFO dozen')).toContain('*1 *10 $5 dozen :2 *1 +write :1 :1 :1 *2 +@write +@slow ');
    expect(say('COMMAND')).toContain('$5 dozen');
    expect(say('COMMAND COUNT')).toBe(`:${Object.keys(COMMANDS).length + 1}`);
  });

  it('declares for each command the same access and keys as its parsed request', () => {
    const moment = { nowMs: () => 1e12, expiredThroughMs: () => 1e12, revision: () => 1, chosen: [] };
    const latest = () => new Draft(new Map(), moment);
    const families = FAMILIES.filter(({ name }) => /^(keys|scans|string|number|json|hash)$/.test(name));
    const checked = new Set();
    for (let seed = 0; seed < 20; seed++) {
      const generator = new Generator({ random: new SimRandom(`${seed}`), latest, families, without: [] });
      const drawn = Array.from({ length: 200 }, () => commandsIn(generator.request('store').action));
      for (const [verb, ...args] of drawn.flat()) {
        const { access, keys } = COMMANDS[verb];
        const command = makeCommand(utf8(verb), args.map(bytesOf), { ...CONTEXT, used: [] });
        if (command.verb !== 'ask') throw new Error(`${verb} ${args} is no request`);
        const { request } = command;
        const told = {
          none: [],
          first: args.slice(0, 1),
          second: args.slice(1, 2),
          two: args.slice(0, 2),
          all: args,
          pairs: args.filter((_word, at) => at % 2 === 0),
          // Of these families, only MSETEX.
          carried: args.filter((_word, at) => at % 2 === 1 && at < 2 * Number(args[0])),
        }[keys as string];
        const named = !isPoint(request) ? [] : keysOf(request).map(({ key }) => textOf(key));
        expect([verb, access, new Set(told)]).toEqual([
          verb,
          isWrite(request) ? 'write' : 'read',
          new Set(named),
        ]);
        checked.add(verb);
      }
    }
    expect(checked.size).toBeGreaterThan(60);
  });

  it('has every command that the tables and lists of the manual name', () => {
    const tables = manual.match(/^\| command \| answer \|\n(\|.*\n)+/gm)?.join('') ?? '';
    const described = [...tables.matchAll(/^\| `([A-Z_.]+)/gm)];
    const lists = manual.match(/as in Redis: (`[^`]+`(, )?)+/gi)?.join('') ?? '';
    const listed = [...lists.matchAll(/`([A-Z_.-]+)[^`]*`/g)];
    expect(described.length).toBeGreaterThan(40);
    expect(listed.length).toBeGreaterThan(100);
    const verbs = [...described, ...listed].map(([, verb]) => verb);
    expect(verbs.filter((verb) => COMMAND_TABLE.find(utf8(verb)) === null)).toEqual([]);
  });
});
