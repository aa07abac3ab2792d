import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { type CommandSpec, type Parsed, parse } from '../../src/cli/args.ts';
import { CONSOLE_COMMANDS } from '../../src/cli/console_commands.ts';
import { parseAmount } from '../../src/cli/units.ts';
import { runs } from '../long.ts';

const PROGRAM = { name: 'kv', version: '1.2.3' };

const SPECS: readonly CommandSpec[] = [
  {
    name: 'serve',
    summary: 'Serve a directory',
    usage: 'kv serve PORT [options]',
    positionals: [{ name: 'PORT', description: 'Where to listen' }],
    options: {
      data: { type: 'string', valueName: 'DIR', default: './data', description: 'Where data is kept' },
      nodes: {
        type: 'integer',
        valueName: 'N',
        default: 3,
        min: 1,
        max: 9,
        description:
          'How many nodes there are, which is a number that is explained here at such a length that it wraps',
      },
      level: {
        type: 'string',
        valueName: 'LEVEL',
        default: 'info',
        choices: ['info', 'error'],
        description: 'What is logged',
      },
      clear: { type: 'flag', description: 'Wipe the data first' },
    },
  },
  { name: 'stop', summary: 'Stop', usage: 'kv stop', positionals: [], options: {} },
];

const run = (...argv: string[]): Parsed => parse(argv, SPECS, PROGRAM);

/** Returns the message of a usage error, after checking the ending that all of them share. */
function usageError(...argv: string[]): string {
  const parsed = run(...argv);
  if (parsed.kind !== 'print') return expect.fail('this was taken for a good command line');
  expect(parsed.exitCode).toBe(2);
  const [, message] = /^kv: (.*)\nSee: kv .*--help\n$/s.exec(parsed.text) ?? [];
  return message;
}

function printed(...argv: string[]): string {
  const parsed = run(...argv);
  if (parsed.kind !== 'print') return expect.fail('nothing was to be printed');
  expect(parsed.exitCode).toBe(0);
  return parsed.text;
}

describe('a command line', () => {
  it('fills in the defaults', () => {
    expect(run('serve', '80')).toEqual({
      kind: 'run',
      command: 'serve',
      values: { data: './data', nodes: 3, level: 'info', clear: false },
      given: [],
      positionals: ['80'],
    });
    expect(run('stop')).toEqual({ kind: 'run', command: 'stop', values: {}, given: [], positionals: [] });
  });

  it('takes options before and after arguments, with or without =, and keeps the last of repeated ones', () => {
    const argv = ['serve', '--data', 'a', '--nodes=5', '80', '--clear', '--level', 'error', '--data=b'];
    expect(run(...argv)).toMatchObject({
      kind: 'run',
      values: { data: 'b', nodes: 5, level: 'error', clear: true },
      positionals: ['80'],
    });
  });

  it('treats everything after -- as arguments', () => {
    expect(run('serve', '--clear', '--', '--data')).toMatchObject({ positionals: ['--data'] });
  });

  it('accepts a value that starts with a dash if = joins it to its option', () => {
    expect(run('serve', '80', '--data=--odd')).toMatchObject({ values: { data: '--odd' } });
    expect(usageError('serve', '80', '--data', '--clear')).toBe('--data needs a value: --data DIR');
  });

  it('accepts exactly the whole numbers within the bounds', async () => {
    await fc.assert(
      fc.property(fc.oneof(fc.integer({ min: -20, max: 20 }).map(String), fc.string()), (text) => {
        const parsed = run('serve', '80', `--nodes=${text}`);
        if (/^0*[1-9]$/.test(text.trim())) expect(parsed).toMatchObject({ values: { nodes: Number(text) } });
        else expect(parsed).toMatchObject({ kind: 'print', exitCode: 2 });
      }),
      { numRuns: runs(200) },
    );
  });

  it.each([
    [
      'BYTES',
      {
        '256MiB': 2 ** 28,
        '1.5 GB': 1.5 * 2 ** 30,
        '2mb': 2 ** 21,
        '1kB': 1024,
        '512Mi': 2 ** 29,
        '1g': 1e9,
        '256M': 256e6,
        '1k': 1000,
        '7 B': 7,
        '1ib': null,
        '1.2.3k': null,
        '1GB 5MB': null,
        '1,5GB': null,
        '2s': null,
      },
    ],
    [
      'MS',
      {
        '2s': 2000,
        '1.5 min': 90_000,
        '1H': 3_600_000,
        '1h30min': null,
        '1,5s': null,
        '-1s': null,
        '1.2.3s': null,
      },
    ],
  ])('reads an amount of %s with one unit, and guesses at nothing', (kind, amounts) => {
    for (const [text, amount] of Object.entries(amounts)) expect(parseAmount(text, kind), text).toBe(amount);
  });

  it('trims white space around a number or a choice, but not around a path', () => {
    expect(run('serve', '80', '--nodes', ' 5\r\n', '--level', '\ufefferror ', '--data', ' d ')).toMatchObject(
      {
        values: { nodes: 5, level: 'error', data: ' d ' },
      },
    );
    expect(usageError('serve', '80', '--data', ' ')).toBe('--data needs a value: --data DIR');
  });

  it('never throws, whatever is typed', async () => {
    const word = fc.oneof(
      fc.string(),
      fc.constantFrom(
        'serve',
        'stop',
        '--data',
        '--nodes',
        '--clear',
        '--',
        '-h',
        '-',
        '--__proto__',
        '--no-clear',
      ),
    );
    await fc.assert(
      fc.property(fc.array(word, { maxLength: 6 }), (argv) => {
        const parsed = run(...argv);
        if (parsed.kind === 'print') expect(parsed.text.endsWith('\n')).toBe(true);
        else expect(SPECS.map((spec) => spec.name)).toContain(parsed.command);
      }),
      { numRuns: runs(500) },
    );
  });
});

describe('a usage error', () => {
  it.each([
    [['serv'], "unknown command 'serv'\n(Did you mean serve?)"],
    [['--clear', 'serve'], "unknown option '--clear'"],
    [['serve', '80', '--dat', 'x'], "unknown option '--dat'\n(Did you mean --data?)"],
    [['stop', '--password=secret'], "unknown option '--password=***'"],
    [['stop', '-asecret'], "unknown option '-a***'"],
    [['redis://ann:secret@db'], "unknown command 'redis://***@db'"],
    [['serve'], "missing required argument 'PORT'"],
    [
      ['serve', '80', 'redis://ann:secret@db'],
      "too many arguments for 'serve'. Expected 1 argument but got 2: 80, redis://***@db.",
    ],
    [['serve', '80', '--data'], '--data needs a value: --data DIR'],
    [['serve', '80', '--data='], '--data needs a value: --data DIR'],
    [['serve', '80', '--nodes', '10'], "--nodes takes a whole number from 1 to 9, not '10'"],
    [['serve', '80', '--nodes', '1e0'], "--nodes takes a whole number from 1 to 9, not '1e0'"],
    [['serve', '80', '--level', 'loud'], "--level takes one of info, error, not 'loud'"],
  ])('for %j names the mistake', (argv, message) => {
    expect(usageError(...argv)).toBe(message);
  });

  it('points to the help of the command that was meant', () => {
    expect(run('serve', '80', '--nope')).toMatchObject({
      text: expect.stringContaining('See: kv serve --help\n'),
    });
    expect(run('nope')).toMatchObject({ text: expect.stringContaining('See: kv --help\n') });
  });

  it('prints the help overview when there are no arguments', () => {
    expect(run()).toEqual({ kind: 'print', text: printed('--help'), exitCode: 2 });
  });
});

describe('help', () => {
  it('prints the version', () => {
    expect(printed('--version')).toBe('1.2.3\n');
  });

  it('lists the commands', () => {
    expect(printed('--help')).toMatch(/Commands:\n +serve +Serve a directory\n +stop +Stop\n/);
    expect(printed('-h')).toBe(printed('--help'));
    expect(printed('help')).toBe(printed('--help'));
  });

  it('shows the usage of a command, and the choices and defaults of its options', () => {
    const help = printed('serve', '--help');
    expect(help).toContain('Usage: kv serve PORT [options]\n');
    expect(help).toMatch(/--level <LEVEL> +What is logged: info, error \(default: info\)\n/);
  });

  it('is printed for every form of the request, even with other mistakes', () => {
    const help = printed('serve', '--help');
    expect(printed('serve', '-h')).toBe(help);
    expect(printed('help', 'serve')).toBe(help);
    expect(printed('serve', '--nodes', '99', '--what', '--help')).toBe(help);
  });

  it('is never wider than 100 columns', () => {
    for (const text of [printed('--help'), printed('serve', '--help'), printed('stop', '--help')]) {
      for (const line of text.split('\n')) expect(line.length).toBeLessThanOrEqual(100);
    }
  });
});

describe('a subcommand whose arguments are a server command', () => {
  const cli = (line: string): Parsed => parse(['cli', ...line.split(' ')], CONSOLE_COMMANDS, PROGRAM);

  it.each([
    ['db:1 --user ann', ['db:1'], { user: 'ann' }],
    ['db:1 --user ann INCRBY n -1', ['db:1', 'INCRBY', 'n', '-1'], { user: 'ann' }],
    ['SET a:1 --user -h -- --help', ['SET', 'a:1', '--user', '-h', '--', '--help'], { user: 'default' }],
    [
      '-h db -p7 vadd k VALUES 1 -0.5 e',
      ['vadd', 'k', 'VALUES', '1', '-0.5', 'e'],
      { host: 'db', port: '7' },
    ],
    ['--port=7 -- GET -k', ['GET', '-k'], { port: '7' }],
  ])('reads its own options only before the server command: %s', (line, positionals, values) => {
    expect(cli(line)).toMatchObject({ kind: 'run', positionals, values });
  });

  it('refuses --host without a value, and runs nothing', () => {
    expect(cli('--host --port 7 SET k v')).toMatchObject({ kind: 'print', exitCode: 2 });
  });

  it.each(['-h', '--help', 'db:1 -h', '-h -p 7', '-h db --help GET k'])('prints help for %s', (line) => {
    expect(cli(line)).toMatchObject({ exitCode: 0, text: expect.stringContaining('-h, --host <HOST>') });
  });

  it.each([
    ['-p', '--port needs a value: --port PORT'],
    ['-x GET k', "unknown option '-x'"],
  ])('refuses %s', (line, why) => {
    expect(cli(line)).toMatchObject({ exitCode: 2, text: expect.stringContaining(why) });
  });
});
