import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import * as fc from 'fast-check';
import { afterAll, describe, expect, it } from 'vitest';
import { parse, UsageError } from '../../src/cli/args.ts';
import { configure, describeConfiguration } from '../../src/cli/config.ts';
import { NODE_COMMANDS } from '../../src/cli/node_commands.ts';
import { diskOptionsOf, SETTINGS, tuningOf } from '../../src/cli/settings.ts';
import { formatAmount, parseAmount } from '../../src/cli/units.ts';

const directory = mkdtempSync(join(tmpdir(), 'envelopedb-config-'));
const file = join(directory, 'node.toml');
const [spec] = NODE_COMMANDS.filter(({ name }) => name === 'node');
afterAll(() => rmSync(directory, { recursive: true }));

function load(content: string | Buffer, environment = {}, ...flags: string[]) {
  writeFileSync(file, content);
  const parsed = parse(['node', ...flags], [spec], { name: 'envelopedb', version: '' });
  if (parsed.kind !== 'run') throw new Error(parsed.text);
  return configure(spec, parsed, { ENVELOPEDB_CONFIG: file, ...environment });
}

describe('settings', () => {
  it('come from flags, else the environment, else the file', () => {
    const { values, sources } = load(
      'data = "f"\nhost = "f"\nlisten = "f"',
      { ENVELOPEDB_DATA: 'e', ENVELOPEDB_HOST: 'e' },
      '--data',
      './data',
    );
    expect(values).toMatchObject({ data: './data', host: 'e', listen: 'f' });
    expect(Object.fromEntries(sources)).toEqual({ data: '--data', host: 'ENVELOPEDB_HOST', listen: file });
  });

  const TEXT =
    'peers = ["a:1", "ä:2"]\nmemory_bytes = "1.5 GiB"\nanswerTimeoutMs = "2s"\n[Log]\nlevel = "WARN"';
  it.each([TEXT, `\uFEFF${TEXT.replaceAll('\n', ' \r\n')}`, Buffer.from(`\uFEFF${TEXT}`, 'utf16le')])(
    'are read from files in UTF-8 or UTF-16, with CRLF or a byte order mark: %#',
    (content) => {
      expect(load(content).values).toMatchObject({
        peers: 'a:1,ä:2',
        'memory-bytes': 3 * 2 ** 29,
        'answer-timeout-ms': 2000,
        'log-level': 'warn',
      });
    },
  );

  it.each([
    ['log-levle = "warn"', "no setting 'log-levle'; did you mean 'log-level'?"],
    ['max-connections = 5', "did you mean 'connections-max'?"],
    ['[snapshots]\nbytesPerSecondMax = 1', "did you mean 'snapshot-bytes-per-second'?"],
    ['clear = true', 'clear can only be given as --clear'],
    ['\nhost: a', 'node.toml, line 2'],
    ['memory-bytes = "2 gigs"', "not '2 gigs'; it may have a unit: KiB to TiB"],
    ['memtable-bytes = 64', 'memtable-bytes takes a whole number from 1024'],
    ['restore-at = 2027-02-30T14:05:00Z', 'restore-at is not a day of the calendar'],
    ['host = true', 'host must be text'],
    ['log_level = "warn"\nlog-level = "info"', 'log-level is set twice'],
    ['election-timeout-ms = 399', 'from 400'],
    ['heartbeat-ms = 200', 'at least 4 times heartbeat-ms'],
    ['page-cache-bytes = "1GiB"', 'raise memory-bytes by 200 MiB'],
    ['resident-bytes = "300MiB"', 'raise memory-bytes by 76 MiB'],
    [Buffer.from('host = "ä"', 'latin1'), 'not text in UTF-8'],
  ])('are refused with the cause: %s', (content, why) => {
    expect(() => tuningOf(load(content).values)).toThrow(why);
  });

  it('ignore unrelated variables, and warn of a misspelt one', () => {
    const { sources, warnings } = load('', {
      ENVELOPEDB_PORT: 'tcp://10.0.0.1:9001',
      ENVELOPEDB_SERVICE_HOST: 'a',
      ENVELOPEDB_HOST: '',
      ENVELOPEDB_LOGLEVEL: 'warn',
    });
    expect([sources.size, warnings]).toEqual([
      0,
      ['ENVELOPEDB_LOGLEVEL is ignored; did you mean ENVELOPEDB_LOG_LEVEL?'],
    ]);
  });

  it.each([
    ['2027-01-04T14:05:00Z', '2027-01-04T14:05:00.000Z'],
    ['2027-01-04 02:05:00.5+08:00', '2027-01-04T02:05:00.500+08:00'],
    ['2027-01-04T14:05:00', '2027-01-04T14:05:00.000'],
    ['14:05:00', '14:05:00.000'],
  ])("take TOML's unquoted time %s with the zone that it has", (written, text) => {
    expect(load(`restore-at = ${written}`).values['restore-at']).toBe(text);
  });

  it('take true or false for a switch', () => {
    expect(load('discover = true').values.discover).toBe(true);
    expect(load('discover = true', { ENVELOPEDB_DISCOVER: 'false' }).values.discover).toBe(false);
    expect(() => load('', { ENVELOPEDB_DISCOVER: 'maybe' })).toThrow('takes true or false');
    const first = load('', { ENVELOPEDB_DISCOVER: 'true' });
    expect(load(describeConfiguration(spec, first)).values.discover).toBe(true);
  });

  it('are printed as an equivalent configuration file', () => {
    const first = load(TEXT, { ENVELOPEDB_DATA: 'a "b" \\ #c\nd' }, '--log-bytes', '1234567');
    expect(load(describeConfiguration(spec, first)).values).toEqual(first.values);
  });

  it('all affect the options of the node, and all appear in the manual', () => {
    const manual = readFileSync('docs/cli.md', 'utf8');
    const made = (values: Record<string, string | number>) => [tuningOf(values), diskOptionsOf(values)];
    for (const [name, option] of Object.entries(SETTINGS)) {
      expect(manual).toContain(`\`${name}\``);
      // The process tests cover these.
      if (/^(admin-|log-(level|format))/.test(name) || option.type === 'flag') continue;
      const other =
        option.type === 'integer' ? option.default + 1 : String('choices' in option && option.choices?.[1]);
      expect(
        made({ [name]: { 'hold-revision': 21, 'memory-bytes': 2 ** 31 }[name] ?? other }),
        name,
      ).not.toEqual(made({}));
    }
  });

  it('parse back every size and duration that they print, and report any bad file as a usage error', async () => {
    const amounts = fc
      .tuple(fc.nat(5000), fc.constantFrom(1, 1000, 1024, 60_000, 2 ** 30))
      .map(([a, b]) => a * b);
    await fc.assert(
      fc.property(
        amounts,
        fc.constantFrom('BYTES', 'MS', 'N'),
        (amount, kind) => parseAmount(formatAmount(amount, kind), kind) === amount,
      ),
      { seed: 1 },
    );
    const line = fc.tuple(
      fc.constantFrom('host', 'port', 'log', '__proto__', '""', 'log.level'),
      fc.constantFrom('1', '"a"', '[]', '[[1]]', '{ a = 1 }', 'nan', '1979-05-27', '"'),
    );
    await fc.assert(
      fc.property(fc.array(line, { maxLength: 3 }), (lines) => {
        try {
          return Number.isInteger(load(lines.map((parts) => parts.join(' = ')).join('\n')).values.port);
        } catch (error) {
          return error instanceof UsageError;
        }
      }),
      { seed: 1 },
    );
  });
});
