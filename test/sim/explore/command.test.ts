/** `sim explore`, and `replay` and `shrink` with short scenarios. */

import { spawnSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, it } from 'vitest';
import { exploreCommand } from '../../../sim/cli/explore.ts';
import { writeCorpus } from '../../../sim/database/explore/corpus_file.ts';
import { encodeShortScenario, parseShortScenario } from '../../../sim/database/explore/scenario_file.ts';
import { IS_LONG } from '../../long.ts';
import { say, scenarioOf, send } from './steps.ts';

const folder = mkdtempSync(join(tmpdir(), 'envelopedb-explore-'));
afterAll(() => rmSync(folder, { recursive: true }));

const NEEDED = [say('a@proxy', 'SUBSCRIBE news'), send('b@1', 'PUBLISH news hello')];
const TEXT = encodeShortScenario(
  scenarioOf({ nodes: 3 }, send('c@2', 'SET k v', 'GET k'), ...NEEDED, { waitMs: 10 }),
);
const file = join(folder, 'one.json');
writeFileSync(file, TEXT);

function sim(...args: string[]) {
  return spawnSync(process.execPath, ['--import', 'tsx', 'sim/main.ts', ...args], { encoding: 'utf8' });
}

if (IS_LONG)
  it('a corpus below the gate fails, and the unreached places are named', () => {
    const { status, stdout } = sim('explore', '--minutes', '0', '--jobs', '1', '--corpus', file);
    expect(stdout).toMatch(/^src\/proxy\/proxy_batch\.ts: \d+ at lines \d+/m);
    expect(stdout).toMatch(/^FAILED: proxy [1-7]\d\.\d % is below the gate of 85 %/m);
    expect(stdout).toMatch(/^1 scenarios: 1 held, 0 failed\n$/m);
    expect(status).toBe(1);
    expect(readFileSync(file, 'utf8')).toBe(TEXT);
  });

it('a corpus with a bad line is refused, with its number', async () => {
  const bad = join(folder, 'bad.jsonl');
  writeFileSync(bad, `\ufeff${TEXT}{}`);
  await expect(exploreCommand(['--corpus', bad])).rejects.toMatchObject({
    code: 'FORMAT',
    message: expect.stringContaining(`line 2 of ${bad} is not a short scenario`),
  });
});

it('a compressed corpus is read, and a damaged one is refused', async () => {
  const packed = join(folder, 'packed.jsonl.gz');
  writeCorpus(packed, [TEXT, '{}']);
  await expect(exploreCommand(['--corpus', packed])).rejects.toThrow('line 2 of');
  writeFileSync(packed, readFileSync(packed).subarray(0, -5));
  await expect(exploreCommand(['--corpus', packed])).rejects.toMatchObject({
    code: 'USAGE',
    message: expect.stringContaining('is damaged'),
  });
});

it('a failure shrinks to the steps that it needs, and is drawn', () => {
  const [small, page] = [join(folder, 'small.json'), join(folder, 'run.html')];
  const bug = ['--mutant', 'proxy-delivers-both-copies'];
  expect(sim('shrink', file, ...bug, '--out', small).status).toBe(0);
  expect(parseShortScenario(readFileSync(small, 'utf8'), small).steps).toEqual(NEEDED);
  const { status, stdout } = sim('replay', small, ...bug, '--report', page);
  expect(stdout).toContain('FAILED: messages');
  expect(status).toBe(1);
  expect(readFileSync(page, 'utf8')).toMatch(/^<!doctype html>/i);
});
