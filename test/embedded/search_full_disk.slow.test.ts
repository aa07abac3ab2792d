import { expect, it } from 'vitest';
import { utf8 } from '../../src/codec/bytes.ts';
import { written } from '../../src/embedded/bucket.ts';
import type { Engine } from '../../src/embedded/engine.ts';
import { SearchTicks } from '../../src/embedded/search_ticks.ts';
import { parseDefinition } from '../../src/kinds/search/define/definition_parser.ts';
import { Words } from '../../src/kinds/search/words.ts';
import type { Write } from '../../src/kv/requests/request.ts';
import { EngineRig, settled } from './rig.ts';

const set = (n: number): Write => ({ type: 'set', bucket: 'b', key: utf8(`k${n}`), value: utf8('{"n":1}') });

it('on a full disk, ticks remove deleted documents from an index, but do not merge', async () => {
  const rig = new EngineRig('full disk');
  let engine = rig.mustOpen();
  const write = (request: Write) => settled(rig, written(engine, request, 'buffered'));
  const text = JSON.stringify(parseDefinition(new Words('ON JSON SCHEMA $.n NUMERIC'.split(' ').map(utf8))));
  await write({ type: 'search-define', bucket: 'b', index: 'i', action: 'create', text, migrates: true });
  await Promise.all(Array.from({ length: 1100 }, (_none, n) => write(set(n))));
  engine.close(() => {});
  rig.pass(1_000_000);
  engine = rig.open({
    diskSpace: () => ({ freeBytes: 1 << 20, totalBytes: 1 << 30 }),
    diskReserveBytes: 4 << 20,
  }) as Engine;
  await write({ type: 'delete-range', bucket: 'b', from: utf8(''), to: null });
  const ticks = new SearchTicks(engine);
  expect([engine.outOfSpace === null, engine.machine.isIndexing]).toEqual([false, true]);
  await settled(rig, ticks.tick());
  await expect(settled(rig, ticks.tick(true))).rejects.toMatchObject({ code: 'NO_SPACE' });
});
