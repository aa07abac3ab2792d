import { expect, it } from 'vitest';
import { SimRandom } from '../../sim/env/random.ts';
import { Records } from '../../src/kinds/search/records.ts';
import type { Write } from '../../src/kv/requests/request.ts';
import { loneMachine } from '../kinds/lone_machine.ts';
import { checksumOf } from '../lsm/rig.ts';

const WORDS = 'run running Runs the Straße caf\\-é shoes a1 generously x'.split(' ');
const DEFINITION = {
  ...{
    rules: 1,
    on: 'HASH',
    prefixes: [''],
    filter: '@g != "x"',
    language: 'english',
    score: 1,
    options: [],
  },
  fields: [
    { path: 't', name: 't', type: 'TEXT', flags: ['SORTABLE'] },
    { path: 'g', name: 'g', type: 'TAG', flags: [] },
    { path: 'n', name: 'n', type: 'NUMERIC', flags: [] },
  ],
};

it('writes nothing for tags that only come in another order, as the release did', () => {
  const { store, machine, requestOf } = loneMachine(20);
  const stored = ['FT.CREATE i SCHEMA g TAG', 'HSET k g a,b,c', 'HSET k g a,c,b'].map((line, at) => {
    const write = requestOf(line.replace(/(?<=g )a/, 'a'.repeat(300))) as Write;
    machine.applyWrite(at + 1, { timeMs: 1, write }, 'wanted');
    return new Records(store, 1).get('kk')?.slice();
  });
  expect(stored[2]).toEqual(stored[1] ?? expect.fail());
});

// The sum is that of release 1.2.0, whose replicas compare digests with ours during an upgrade.
it('writes the released records for an index until a tick migrates it', () => {
  const { store, machine, requestOf } = loneMachine(20);
  const random = new SimRandom('search lists');
  const apply = (write: Write) => {
    const index = store.appliedIndex + 1;
    expect(machine.applyWrite(index, { timeMs: 10 * index, write }, 'wanted')?.type).not.toBe('error');
  };
  const run = (line: string) => apply(requestOf(line) as Write);
  const key = () => `k${random.below(900)}`;
  const text = () => Array.from({ length: 1 + random.below(9) }, () => random.pick(WORDS)).join(',');
  apply({
    type: 'search-define',
    bucket: 'b',
    index: 'i',
    action: 'create',
    text: JSON.stringify(DEFINITION),
  });
  for (let left = 3000; left > 0; left--) {
    run(`HSET ${key()} ${random.pick(['t', 't', 'g'])} ${text()} n ${random.pick(['1', '2', '3', 'bad'])}`);
    if (left % 7 === 0) run(`DEL ${key()} ${key()}`);
    if (left % 11 === 0) run(`PEXPIRE ${key()} ${random.below(9000)}`);
    if (left % 50 === 0) apply({ type: 'tick' });
  }
  expect(new Records(store, 1).loadCounts().documents).toBeGreaterThan(300);
  expect(checksumOf(store)).toBe(1558954868);
});
