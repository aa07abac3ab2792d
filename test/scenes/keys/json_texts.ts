/** JSON that the model does not draw: odd spellings, names and numbers, the corners of paths, and the limits (`docs/types/json.md`). */

import { isDeepStrictEqual } from 'node:util';
import { times } from '../../../sim/database/explore/talks/helpers/lists.ts';
import { satisfying, type Talk } from '../../../sim/database/explore/talks/talk.ts';
import { ANY_ERROR } from '../../../sim/database/model/execute.ts';
import { type Expected, type Matcher, Refusal } from '../../../sim/database/model/reply.ts';
import { comparableText, faultInRedis, isContainer, isJson } from '../../../src/kinds/json/whole_texts.ts';
import { ANY_LIST, ANYTHING, type Case, expectAll } from '../rigs/cases.ts';
import { type Place, type Scene, scene } from '../rigs/scene.ts';
import { inScratchDatabase } from '../rigs/scratch.ts';
import { cellsOf, inUtf8 } from '../rigs/tables.ts';

const KEY = 'json text';
const RICH = String.raw`{"a":[-10.5E+1,true ,{ }],"\u00Ef\/\\":null}`;
const TEXTS = [
  ...Array.from(RICH, (_one, at) => RICH.slice(0, at) + RICH.slice(at + 1)),
  ...String.raw`0 -0.5 9e-09 1. .5 +1 -01 1e - 0x1 NaN true false null True [1,] [,] [} {] [1}  {1:1} {"a"} {"a":1,} [][] 1,2 "\x41" "\u00g0" "\ug000" "\u000g" "\'" "\b\f\n\r\t\"" "\é"`.split(
    ' ',
  ),
  ...[' ', '\t', '\r\n', '\f', '\x1f', '\x7f', '\xa0'].flatMap((blank) =>
    ['"_"', '_[_1_,_{_"a"_:_[_]_}_]_'].map((text) => text.replaceAll('_', blank)),
  ),
];
const NAMES = ['', ' a  b ', '\\', '"]},\'/', '\b\f\n\r\t\0', 'é\uffee😀', '__proto__', '0', '*', 'null'];
/** Each list ascends, and spellings that `=` joins are equal. */
const ORDERED = [
  '-9007199254740993 -9007199254740992 -1.5 0=-0.0 9 10=1E1 9007199254740992 9007199254740993 10000000000000000000001',
  String.raw`"" "\n" "10" "9" "B" "a"="\u0061" "a!" "\uffee" "😀"="\ud83d\ude00" "😁"`,
  'false true',
  'null',
].flatMap((list, type) =>
  list.split(' ').flatMap((equal, rank) => equal.split('=').map((text) => ({ text, type, rank }))),
);
const OPERANDS = [
  '0',
  '-1',
  '3',
  '-2',
  '10',
  '0.1',
  '-2.5',
  '2.0',
  '1E3',
  '1e-310',
  '1e21',
  '1.5e308',
  '-9007199254740993',
];

const SHOP = String.raw`{"l":[0,1,2,3,4,5,6,7,8,9,10,11],"$é-1":1,"format":2,"r":"^a","o":[{"i":1,"s":"ab1","p":"b\\d","t":[1,5],"u":{"a":1,"b":[2]},"v":{"b":[2.0],"a":1}},{"i":2,"s":"A\nB","p":"(","t":[],"u":[],"v":{},"f":false},{"i":3,"s":"é","p":"^.$","t":[7,"x","ab"],"u":{"a":null},"v":{"b":null},"f":null},{"i":4,"s":1,"p":1,"u":[1],"v":[1,2]}]}`;
/** Paths into `SHOP`, and what they select. */
const PATHS = cellsOf(String.raw`
  $.l[10,-11,10,12]  [10,1,10]
  $.l[ 1:3 , -2: ]  [1,2,10,11]
  $.l[:0]  []
  $.l[-99:99:5]  [0,5,10]
  $.l[1::10]  [1,11]
  $.l[9:-1:]  [9,10]
  $.l[-99999999999999999999]  [0]
  $.l["0"]  []
  $[0:2]  []
  $é-1  1
  format  2
  ["l"][1]  1
  ..i  1
  $..["f",2]..i  [3]
  $..[?@.i>3].s  [1]
  $.l[0,?@>10]  [0,11]
  $.o[?@.f].i  [2,3]
  $.o[?!!@.f].i  [2,3]
  $.o[?!@.f&&@.i>1].i  [4]
  $.o[?@.i==1||@.i==2&&@.f||@.i==4].i  [1,2,4]
  $.o[?(@.i==1||@.i==2)&&@.t&&@.f].i  [2]
  $.o[?@i==$.format].i  [2]
  $.o[?@*==false].i  [2]
  $.o[?@.t[*]!=5].i  [2,3,4]
  $.o[?4<@.t[*]].i  [1,3]
  $.o[?@.t[?@>$.l[5]]].i  [3]
  $.o[?@..a==1].i  [1]
  $.o[?@.u==@.v].i  [1]
  $.o[?@.v==@.u].i  [1]
  $.o[?@.s=~"\d"].i  [1]
  $.o[?@.s=~""].i  [1,2,3]
  $.o[?@.s=~"(?i)^a\sb$"].i  [2]
  $.o[?@.s=~'^a'||@.s=~'a.B'].i  [1]
  $.o[?@.s=~@.p].i  [1,3]
  $.o[?@.s=~$..p].i  [1,3]
  $.o[?@.t[*]=~$.r].i  [3]
  $.o[?@.s=~"b{1,70}1{0,70}[({]{0,70}(x{2}){0,40}"].i  [1]
  $.o[?${'(@.i==0)||'.repeat(40)}@.i==4].i  [4]`);
const BAD_PATHS = [
  ...'$. $.. $[ $[] $[1 $[1,] $.l] $[a] $["a] $.l[::0] $.l[::-1] $[?] $[?(@.a] $[?@==] $[?@=1] $[?@==truer] $[?@=~1] $.\xff'.split(
    ' ',
  ),
  ...[
    '(',
    '(abcde){1000}',
    '((abcde){1,30}){30,}',
    '(\\Qabcde\\E){999}',
    'a'.repeat(1025),
    `(?si)${'[a-\\x{900}]'.repeat(5)}`,
  ].map((pattern) => `$[?@=~"${pattern}"]`),
  ...['a'.repeat(513), '(abc){700}'].map((pattern) => `$[?@=~"${pattern}"||@=~"${pattern}"]`),
  `$[?${'!'.repeat(40)}@]`,
];

/** A value, a command without its key, the answer (`-` for an error), and the value after it. */
const EDITS = cellsOf(String.raw`
  {"a":1,"b":2,"c":3,"d":4,"e":5}  JSON.DEL $["b","a"]  2  {"e":5,"d":4,"c":3}
  {"9":1,"10":2,"a":3,"x":4,"y":5,"z":6}  JSON.DEL $["9","10","a"]  3  {"x":4,"y":5,"z":6}
  {"a":1,"b":2,"c":3,"d":4}  JSON.MERGE $ {"x":null,"a":null,"b":0,"e":5,"d":null}  OK  {"e":5,"b":0,"c":3}
  {"a":{"b":{"c":1}},"d":1}  JSON.MERGE $.* {"b":{"e":[null],"f":null}}  OK  {"a":{"b":{"c":1,"e":[null]}},"d":{"b":{"e":[null]}}}
  [0,1,2,3,4,5,6,7,8,9,10]  JSON.DEL $[10,2,2,-1,4:9]  7  [0,1,3,9]
  [[1],[2,3],4]  JSON.ARRPOP .[*]  1  [[],[2],4]
  {"b":[[1],[2]],"a":[3]}  JSON.ARRINSERT ..* 0 7  3  {"b":[7,[7,1],[7,2]],"a":[7,3]}
  [[],[1]]  JSON.ARRPOP $[*] -9223372036854775808  ,1  [[],[]]
  [1,2,3]  JSON.ARRTRIM $ 1 9223372036854775807  2  [2,3]
  [1,2,3]  JSON.ARRTRIM $ 1 1.5  -
  [[1,2],[]]  JSON.ARRINSERT $[*] 1 0  -
  [1]  JSON.ARRAPPEND $ 2 x  -
  [1]  JSON.ARRPOP $ 0 0  -
  [1]  JSON.ARRPOP FORMAT EXPAND .  -
  {"format":[1,2]}  JSON.ARRPOP format 0  1  {"format":[2]}
  [1,1.0,[1],1]  JSON.ARRINDEX $ 1 1 0  3
  [1,1e308]  JSON.NUMMULTBY $[*] 10  -
  [1]  JSON.NUMINCRBY $[0] "1"  -
  ["a"]  JSON.STRAPPEND $[0] 1  -
  [0.0,-0.5,"a",true,{},[0]]  JSON.CLEAR $[*]  2  [0.0,0,"a",true,{},[]]
  [1E2,1e2,-1,18446744073709551615]  JSON.TYPE $[*]  number,number,integer,integer
  [9223372036854775807,-9223372036854775808]  JSON.RESP  [,9223372036854775807,-9223372036854775808
  {"a":["é"]}  JSON.DEBUG MEMORY $.a  6
  {"a":1,"a":2}  JSON.NUMINCRBY a 1  3  {"a":3}
  {}  JSON.SET $.a 1 NX XX  -
  {}  JSON.MERGE $.a 1 NX  -
  {}  JSON.SET $["a","b"] 1  -
  {}  JSON.SET $.a [1] fpha fp32 nx format string  OK  {"a":[1.0]}
  {"a":1}  JSON.SET $.a [1] NX FPHA FP32  null
  {}  JSON.SET $.a [-65520] FPHA FP16  -
  {}  JSON.SET $ [[2049,-2051,65519,2e-8,4e-8],2049,[2049,"a"]] FPHA FP16  OK  [[2048.0,-2052.0,65504.0,0.0,6e-8],2049,[2049,"a"]]
  {}  JSON.SET $ [257,259,-0.1,1E+5] FPHA BF16  OK  [256.0,260.0,-0.1,99840.0]
  {}  JSON.SET $ [16777217,0.1,1.00000012,1e-7,1e13] FPHA FP32  OK  [16777216.0,0.1,1.0000001,1e-7,1e13]
  {"a":{}}  JSON.MSET $.b 1 KEY $.a.c 2 KEY $.b.x 3  OK  {"a":{"c":2},"b":1}
  {"a":[1,2],"b":{}}  JSON.MSET $.a [0] KEY $.a[*] 5 KEY $.b [] KEY $.b.c 1  OK  {"a":[5],"b":[]}
  {}  JSON.MSET $.b 1 KEY $.c x  -
  {"a":1,"a":2,"b":3,"\u0061":4,"c":5,"a":6}  JDEL a  1  {"b":3,"c":5}
  {"a":{"b":1},"a":{}}  JGET a.b  -
  {"a":{"b":1},"a":{ }}  JSET a.b 2  OK  {"a":{"b":1},"a":{"b":2 }}
  {"a":{"c":1},"a":{"b":1,"d":2}}  JDEL a.b  1  {"a":{"c":1},"a":{"d":2}}
  [0,1,2,3,4,5,6,7,8,9,10]  JGET [10]  10
  [1]  JSET [2] 1  -
  {"a":[1]}  JDEL a[0x0]  -
  {"a":{"b":1}}  JDEL ["a"]b  -
  {"a":{"":1}}  JDEL a.  -`);

/** A text, and how RedisJSON prints it. */
const SPELLINGS =
  String.raw`-0=-0.0 1E2=100.0 1.50=1.5 1e15=1000000000000000.0 -1e+16=-1e16 1e-5=0.00001 0.000001=1e-6
  18446744073709551615 18446744073709551616=1.8446744073709552e19 -9223372036854775808 -9223372036854775809=-9.223372036854776e18
  "\/"="/" {"\u0041":9e0}={"A":9.0} "\\u0041\"1e2" [true,false,0.10]=[true,false,0.1]`
    .split(/\s+/)
    .map((pair) => pair.split('='));

export const SCENES = [
  answering('a text is taken as JSON exactly if it is JSON', (t) =>
    TEXTS.flatMap((text) => syntaxAnswers(t, text)),
  ),
  ...['a@1', 'a@proxy'].map((client) =>
    answering(`each command of ${client} takes a name in any spelling`, () => NAMES.flatMap(nameAnswers), {
      client,
      tiny: ['json-'],
    }),
  ),
  answering('a path selects what the manual says', () => [
    set(SHOP),
    ...PATHS.map(([path, selected]) => answered(selected, 'JSON.GET', path)),
    ...BAD_PATHS.map((path) => answered(ANY_ERROR, 'JSON.GET', path)),
    ...comparisonAnswers(),
  ]),
  answering('two integers give an exact result, and other numbers a double', arithmeticAnswers),
  answering('an edit changes only what it names', editAnswers),
  answering('a document past a limit is refused', limitAnswers),
  answering('a long document that stays parsed is the same on every replica', longAnswers, { nodes: 3 }),
  scene(
    'an export knows what RedisJSON would refuse, and a copy which documents differ',
    inScratchDatabase(judgeForTools),
  ),
];

function answering(title: string, tableOf: (t: Talk) => Case[], place?: Place): Scene {
  return scene(
    title,
    inScratchDatabase((t) => expectAll(t, tableOf(t))),
    place,
  );
}

function answered(expected: Expected, verb: string, ...words: string[]): Case {
  return [[verb, KEY, ...words], expected];
}

function set(text: string): Case {
  return answered('OK', 'SET', inUtf8(text));
}

/** Undefined if the text is no JSON. */
function parsed(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    return undefined;
  }
}

function spelling(value: unknown): Matcher {
  return satisfying(`${JSON.stringify(value)}`, (reply) =>
    isDeepStrictEqual(parsed(Buffer.from(`${reply}`, 'latin1').toString()), value),
  );
}

function nested(depth: number): string {
  return '['.repeat(depth) + ']'.repeat(depth);
}

/** A document that is long enough to stay parsed. Its name `y` keeps its spelling until a path opens that level. */
function longAnswers(): Case[] {
  const list = times(150, (at) => `the element ${at}`);
  const text = (name: string, n: number): string =>
    `{"odd":{"${name}":1},"list":${JSON.stringify(list)},"n":${n}}`;
  const cases = [
    answered('OK', 'JSON.SET', '$', text('y', 0)),
    answered('OK', 'JSET', 'odd', '{"\\u0079":1}'),
  ];
  for (const n of [1, 2, 3]) cases.push(answered('OK', 'JSON.SET', '$.n', `${n}`));
  cases.push(answered(text('\\u0079', 3), 'GET'));
  for (const at of [0, 75, 152]) {
    list.splice(at, 0, 'a', 'b');
    cases.push(
      answered([list.length - 1, list.length], 'JSON.ARRINSERT', '$["list","list"]', `${at}`, '"b"'),
      answered('OK', 'JSON.SET', `$.list[${at}]`, '"a"'),
      answered(text('y', 3), 'GET'),
    );
  }
  return [
    ...cases,
    answered([3], 'JSON.ARRTRIM', '$.list', '130', '132'),
    answered(JSON.stringify([list.slice(130, 133)]), 'JSON.GET', '$.list'),
  ];
}

function syntaxAnswers(t: Talk, text: string): Case[] {
  const value = parsed(text);
  t.compare(Number(isJson(Buffer.from(text))), Number(value !== undefined), [text]);
  if (value === undefined) return [answered(ANY_ERROR, 'JSON.SET', '$', inUtf8(text))];
  t.compare(Number(isContainer(Buffer.from(text))), Number(value instanceof Object), [text]);
  return [set(text), answered(spelling(value), 'JSON.GET', 'SPACE', ' ')];
}

/** Each command must take the name, which is also a value, in any spelling. */
function nameAnswers(name: string): Case[] {
  const [bytes, plain] = [name, JSON.stringify(name)].map(inUtf8);
  const escaped = `"${name.replaceAll(/./gs, (unit) => `\\u${unit.charCodeAt(0).toString(16).toUpperCase().padStart(4, '0')}`)}"`;
  const path = `$['${plain.slice(1, -1).replaceAll(/['/]/g, '\\$&')}']`;
  return [
    answered('OK', 'JSON.SET', '$', `{"z": [{${plain}: 1}, ${plain}], ${escaped}: ${escaped}}`),
    answered(['z', bytes], 'JSON.OBJKEYS'),
    answered([bytes.length], 'JSON.STRLEN', `$[${escaped}]`),
    answered(bytes, 'JGET', `[${plain}]`),
    answered(['{', 'z', ['[', ['{', bytes, 1], bytes], bytes, bytes], 'JSON.RESP'),
    answered([[[bytes, 1], bytes]], 'JSON.GET', 'FORMAT', 'EXPAND', '$.z[*]'),
    answered(1, 'JSON.ARRINDEX', 'z', escaped),
    answered([2 * bytes.length], 'JSON.STRAPPEND', path, plain),
    answered(spelling(name), 'JSON.ARRPOP', 'z'),
    answered(1, 'JDEL', `z[0][${escaped}]`),
    answered('OK', 'JSET', `z[0][${plain}]`, plain),
    answered('OK', 'JSON.MERGE', '$', `{"y":{${plain}:2}}`),
    answered(spelling({ z: [{ [name]: name }], [name]: name + name, y: { [name]: 2 } }), 'GET'),
  ];
}

function comparisonAnswers(): Case[] {
  const signs = { '==': [0], '<': [-1], '<=': [-1, 0], '>': [1], '>=': [0, 1], '!=': [-1, 1, Number.NaN] };
  const reads = ORDERED.map(({ text, type, rank }) => {
    const orders = ORDERED.map((one) => (one.type === type ? Math.sign(one.rank - rank) : Number.NaN));
    const selected = Object.entries(signs).map(
      ([is, holding]) =>
        [
          `$[?@[0]${is}${text}][1]`,
          orders.flatMap((order, at) => (holding.includes(order) ? at : [])),
        ] as const,
    );
    return answered(
      spelling(Object.fromEntries(selected)),
      'JSON.GET',
      ...selected.map(([path]) => inUtf8(path)),
    );
  });
  return [set(`[${ORDERED.map(({ text }, at) => `[${text},${at}]`)}]`), ...reads];
}

/** Two integers give an exact one. Any other result is a double, and is written as one. */
function arithmeticAnswers(): Case[] {
  const isInteger = (text: string): boolean => /^-?\d+$/.test(text);
  const operations: [
    string,
    (a: number, b: number) => number,
    (a: bigint, b: bigint) => bigint | null,
    error: number,
  ][] = [
    ['JSON.NUMINCRBY', (a, b) => a + b, (a, b) => a + b, 0],
    ['JSON.NUMMULTBY', (a, b) => a * b, (a, b) => a * b, 0],
    ['JSON.NUMPOWBY', (a, b) => a ** b, (a, b) => (b < 0 ? null : a ** b), 5e-16],
  ];
  return operations.flatMap(([verb, roughly, exactly, error]) =>
    OPERANDS.flatMap((by) => {
      const near = (one: string): number => roughly(Number(one), Number(by));
      const good = OPERANDS.filter((one) => Number.isFinite(near(one)));
      const bad = OPERANDS.filter((one) => !good.includes(one)).slice(0, 2);
      const isRight = (one: string, found: string): boolean => {
        const exact = isInteger(one) && isInteger(by) ? exactly(BigInt(one), BigInt(by)) : null;
        if (exact !== null) return found === `${exact}`;
        return (
          !isInteger(found) &&
          Math.abs(Number(found) - near(one)) <= error * Math.abs(near(one)) + Number.MIN_VALUE
        );
      };
      const results = satisfying(`about ${good.map(near)}`, (reply) =>
        good.every((one, at) => isRight(one, `${reply}`.slice(1, -1).split(',')[at])),
      );
      return [
        set(`[[${good}],[${bad}]]`),
        answered(results, verb, '$[0][*]', by),
        ...bad.map((_one, at) => answered(ANY_ERROR, verb, `$[1][${at}]`, by)),
      ];
    }),
  );
}

function editAnswers(): Case[] {
  const edits = EDITS.flatMap(([before, command, answer, after = before]): Case[] => {
    const words = command.split(' ').map((word) => (word === 'KEY' ? KEY : word));
    return [
      answered('OK', 'SET', before),
      [
        words.toSpliced(words[0] === 'JSON.DEBUG' ? 2 : 1, 0, KEY),
        answer === '-' ? ANY_ERROR : satisfying(answer, (reply) => `${reply}` === answer),
      ],
      answered(after, 'GET'),
    ];
  });
  const spellings = SPELLINGS.flatMap(([text, inRedis = text]) => [
    answered('OK', 'JSON.SET', '$', text),
    answered(inRedis, 'GET'),
  ]);
  const marks = [
    'SET [1]',
    'JSET [0] 2',
    'JSON.ARRAPPEND $ 1',
    'JINCR [0] 1',
    'EXPIRE 9999',
    'JSON.SET $ 1',
    'APPEND 0',
    'SET {x}',
  ];
  const types = marks.flatMap((command, at): Case[] => {
    const [[verb, ...words], isMarked] = [command.split(' '), at >= 2 && at < 6];
    const scanned = (type: string, keys: string[]): Case => [
      ['SCAN', '0', 'MATCH', KEY, 'TYPE', type],
      ['0', keys],
    ];
    return [
      answered(ANYTHING, verb, ...words),
      [['JSON.DEBUG', 'TYPE', KEY], isMarked ? 'ReJSON-RL' : 'string'],
      scanned('rejson-rl', isMarked ? [KEY] : []),
      scanned('string', isMarked ? [] : [KEY]),
    ];
  });
  return [...edits, ...spellings, answered(ANY_ERROR, 'JSON.SET', '$', '-1e999'), ...types];
}

function limitAnswers(): Case[] {
  const writes = [
    ['JSON.SET', '$', 512],
    ['JSET', '$', 512],
    ['JSON.SET', '$.b', 511],
    ['JSON.MERGE', '$.a[0]', 510],
    ['JSON.ARRAPPEND', '$.a', 510],
  ] as const;
  const wide = times(2200, (at) => at);
  return [
    ...writes.flatMap(([verb, path, depth]) => [
      set('{"a":[1]}'),
      answered(ANY_ERROR, verb, path, `[${nested(depth)},[]]`),
      answered(verb === 'JSON.ARRAPPEND' ? [2] : 'OK', verb, path, nested(depth)),
      answered(ANY_LIST, 'JSON.TYPE', '$'),
    ]),
    set(nested(41)),
    answered(new Refusal('nested'), 'JSON.RESP'),
    answered(ANY_LIST, 'JSON.RESP', '$[0]'),
    answered(new Refusal('nested'), 'JSON.GET', 'FORMAT', 'EXPAND', '$[0]'),
    answered(ANY_LIST, 'JSON.GET', 'FORMAT', 'EXPAND', '$[0][0]'),
    answered('[]', 'JSON.GET', '$.'.padEnd(65_536, '_')),
    answered(new Refusal('max JSON path'), 'JSON.GET', '$', '$.'.padEnd(65_536, '_')),
    set(`[[${wide}],1]`),
    answered([2201], 'JSON.ARRAPPEND', '$[0]', '-1'),
    answered('[2]', 'JSON.NUMINCRBY', '$[1]', '1'),
    answered(1100, 'JSON.DEL', '$[0][1::2]'),
    answered(`[[${wide.filter((at) => at % 2 === 0)},-1],2]`, 'GET'),
    answered('OK', 'SET', '["\xff"]'),
    answered(ANY_ERROR, 'JSET', '[1]', '1'),
    answered(ANY_ERROR, 'JSON.ARRAPPEND', '$', '1'),
    answered([null], 'JSON.MGET', '$'),
  ];
}

/** An export must know what RedisJSON would refuse, and a copy must tell documents that differ from those that are spelled differently. */
function judgeForTools(t: Talk): void {
  const taken = [
    nested(127),
    `[${'{},[],'.repeat(130)}1e308]`,
    `"1e999${nested(128)}"`,
    '"\\ud83d\\ude00\\\\ud800"',
  ];
  for (const text of [
    ...taken,
    `{"a":${nested(127)}}`,
    '[-1e999]',
    '9'.repeat(310),
    '{"\\uDC00":1}',
    '["a\\ud800"]',
  ])
    t.compare(Number(faultInRedis(text) === null), Number(taken.includes(text)), [text]);
  const classes = [
    ...SPELLINGS,
    ['[{"a":1, "b":{"c":1,"d":2}}]', '[{"b":{"d":2,"c":1},"a":1}]'],
    ...'[1,2] [2,1] [12] [[1],2] {"a":1,"b":2} {"a":2,"b":1} {"a:1,b":2} {} [] 1e999 2e999'
      .split(' ')
      .map((text) => [text]),
  ].map((texts) => new Set(texts.map(comparableText)));
  t.compare(
    classes.map(({ size }) => size),
    classes.map(() => 1),
  );
  t.compare(new Set(classes.flatMap((texts) => [...texts])).size, classes.length);
}
