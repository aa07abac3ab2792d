/** The schema in `proto/` passes `buf lint`, breaks no released driver, and matches the generated TypeScript. */
import { spawnSync } from 'node:child_process';
import { cpSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, it } from 'vitest';

const RELEASED = 'test/fixtures/released_schema';
const FILE = 'envelopedb/v1/envelopedb.proto';
const scratch = mkdtempSync(join(tmpdir(), 'envelopedb-schema-'));
afterAll(() => rmSync(scratch, { recursive: true }));

function run(script: string, ...args: string[]): { status: number | null; output: string } {
  const { status, stdout, stderr } = spawnSync(process.execPath, [script, ...args], { encoding: 'utf8' });
  return { status, output: stdout + stderr };
}

const buf = (...args: string[]) => run('node_modules/@bufbuild/buf/bin/buf', ...args);
const CLEAN = { status: 0, output: '' };

it('passes buf lint and buf format', () => {
  expect(buf('lint', 'proto')).toEqual(CLEAN);
  expect(buf('format', '--diff', '--exit-code', 'proto')).toEqual(CLEAN);
});

it('passes buf breaking against the released schema, which a renumbered field does not', () => {
  expect(buf('breaking', 'proto', '--against', RELEASED)).toEqual(CLEAN);
  const changed = join(scratch, 'proto');
  cpSync('proto', changed, { recursive: true });
  writeFileSync(
    join(changed, FILE),
    readFileSync(join(changed, FILE), 'utf8').replace('lane = 2', 'lane = 9'),
  );
  expect(buf('breaking', changed, '--against', RELEASED).output).toMatch(/"lane".* was deleted/);
});

it('has current TypeScript: run scripts/generate_wire.mjs after a change', () => {
  const generated = join(scratch, 'generated.ts');
  expect(run('scripts/generate_wire.mjs', generated)).toEqual(CLEAN);
  expect(readFileSync('src/wire/envelopedb_pb.ts', 'utf8')).toBe(readFileSync(generated, 'utf8'));
});
