/** A line of text has one meaning, or is refused. */
import { expect, it } from 'vitest';
import { encode } from '../../sim/database/world/audit/wire.ts';
import { utf8 } from '../../src/codec/bytes.ts';
import { ClientParser } from '../../src/protocol/client_parser.ts';
import { DEFAULT_LIMITS } from '../../src/protocol/command.ts';
import { COMMAND_TABLE } from '../../src/server/features/command_table.ts';
import { parseReplies } from '../kinds/beside_redis.ts';
import { forSeeds } from '../properties/seeds.ts';
import { ProxyRig } from '../proxy/rig.ts';
import { BLANKS, drawWords, TWO_MEANINGS } from './inline_lines.ts';
import { readable } from './readable.ts';

function parse(input: string): unknown {
  const parser = new ClientParser(DEFAULT_LIMITS, COMMAND_TABLE);
  parser.push(utf8(input));
  return readable(parser.next());
}

function refusalOf(line: string): string {
  const command = parse(`${line}\r\n`) as { verb?: string; message: string };
  return command.verb === 'invalid' ? command.message : '';
}

it.each([
  'SET lock yours NX EX 500',
  'set lock yours nx',
  'SET lock yours\tGET',
  'SET lock "a b" XX',
  'SET lock yours NX EX 0',
  'SET lock yours IFREV 7',
  'SET lock {"owner": "me"} NX PX 100',
  'SET lock [1, 2] NX',
  "SET k 'two words'",
  'SET k "\\x41"',
  'SET k v ',
  'APPEND k  v',
  "SETEX k 10 'v'",
  "GETSET k 'v'",
  'MSET a "b"',
  'HSET h name "Alice"',
  'RPUSH q 5" 6"',
  'PUBLISH news "hello"',
  'SESSION DO 1 1 SET lock yours NX',
  'TXN THEN 3 SET "k" v',
  'TXN THEN 4 HSET h name "Alice"',
])('refuses %j, which has two meanings', (line) => expect(refusalOf(line)).toMatch(TWO_MEANINGS));

it.each([
  ['SET user:1 {"name": "Alice", "score": 100}', 'SET|user:1|{"name": "Alice", "score": 100}'],
  ['SET order:99 "Pending"', 'SET|order:99|"Pending"'],
  ['SETEX k 5 "a \\"b\\""', 'SETEX|k|5|"a \\"b\\""'],
  ['SET greeting hello world', 'SET|greeting|hello world'],
  ['SET note my ex wife', 'SET|note|my ex wife'],
  ["SET k it's", "SET|k|it's"],
  ['SETX k IFEQ "a" VALUE v NX', 'SETX|k|IFEQ|"a"|VALUE|v NX'],
  ['JSET k name "Bob"', 'JSET|k|name|"Bob"'],
  ['SET "lock" yours NX EX 500', 'SET|lock|yours|NX|EX|500'],
  ['SET "a b" "c\\n"', 'SET|a b|c\n'],
  ['SET "k" {"a": 1} EX 60', 'SET|k|{"a": 1}|EX|60'],
  ['SET\tk\tv\tNX', 'SET|k|v|NX'],
  ['"GET" \'k\'', 'GET|k'],
  ['SETEX k "10" v', 'SETEX|k|10|v'],
  ['MSET a "b c" d "e f"', 'MSET|a|b c|d|e f'],
  ['HSET h name "Alice Smith" city "Rome"', 'HSET|h|name|Alice Smith|city|Rome'],
  ['HSET h name "Alice Smith" nick O\'Brien', "HSET|h|name|Alice Smith|nick|O'Brien"],
  ["RPUSH q '\"a\"' ''", 'RPUSH|q|"a"|'],
  ['RPUSH q {"a": 1} [1, "b"]', 'RPUSH|q|{"a": 1}|[1, "b"]'],
  ['PUBLISH news "hello world"', 'PUBLISH|news|hello world'],
  ['ECHO "hello"', 'ECHO|hello'],
  ['EXISTS a b', 'EXISTS|a|b'],
  ['JSON.SET "a b" $ {"a": 1} NX', 'JSON.SET|a b|$|{"a": 1}|NX'],
  ['JSON.SET k $ "\\"a\\x41\\""', 'JSON.SET|k|$|"aA"'],
  ['VSIM k ELE e FILTER .a=="b"', 'VSIM|k|ELE|e|FILTER|.a=="b"'],
  ['READ STALE HGET h "a b"', 'READ|STALE|HGET|h|a b'],
  ['SESSION DO 1 1 SET "k" v NX', 'SESSION|DO|1|1|SET|k|v|NX'],
  ['SESSION DO 1\t1 MSET a b', 'SESSION|DO|1|1|MSET|a|b'],
  ['TXN THEN 4 SET k "a b" NX', 'TXN|THEN|4|SET|k|a b|NX'],
  [
    'TXN IF ABSENT a AND VALUE k = "a" THEN 3 SET k "b" ELSE 4 JSET k p "c"',
    'TXN|IF|ABSENT|a|AND|VALUE|k|=|"a"|THEN|3|SET|k|"b"|ELSE|4|JSET|k|p|"c"',
  ],
])('reads %j', (line, words) => {
  expect(refusalOf(line)).toBe('');
  expect(parse(`${line}\r\n`)).toEqual(parse(encode([words.split('|')])));
});

it('reads any words that follow a quoted key as in RESP', () => {
  const quote = (word: string): string => `"${word.replace(/[\\"]/g, '\\$&')}"`;
  forSeeds(300, (random) => {
    const [verb, ...args] = drawWords(random);
    const line = `${verb} ${args.map(quote).join(random.pick(BLANKS))}\r\n`;
    const inResp = parse(encode([[verb, ...args]])) as { verb?: string };
    expect(parse(line), line).toMatchObject(inResp.verb === 'invalid' ? { verb: 'invalid' } : inResp);
  });
});

it('reads a line of quotes and brackets that never close in linear time', () => {
  for (const word of ['\\"', "\\'", '{"', '[', "{it's"])
    expect(parse(`RPUSH q it's ${`${word}${'x'.repeat(20)} `.repeat(50_000)}\n`)).toBeDefined();
});

it('keeps a held lock, at a node and through the proxy, also inside MULTI', () => {
  const rig = new ProxyRig(2);
  for (const { raw } of [rig.client(), rig.application()]) {
    const ask = (text: string) => parseReplies(raw.ask(text, 1000));
    const refused = expect.stringMatching(TWO_MEANINGS);
    expect(ask('SET lock mine\nSET lock yours NX EX 500\nSET "lock" yours NX\n')).toEqual([
      '+OK',
      refused,
      '_$',
    ]);
    const aborted = expect.stringMatching(/^-EXECABORT/);
    expect(ask('MULTI\nSET lock yours NX\nEXEC\nGET lock\n')).toEqual(['+OK', refused, aborted, '$mine']);
    expect(ask('MULTI\nMSET a "b c" d "e f"\nMGET a d\nEXEC\n').at(-1)).toEqual([
      '*',
      '+OK',
      ['*', '$b c', '$e f'],
    ]);
    expect(ask('DEL a d none\n')).toEqual([':2']);
  }
});
