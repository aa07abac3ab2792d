/** A hot document stays parsed. No record, reply, count or digest may depend on that. */
import { afterEach, describe, expect, it, vi } from 'vitest';
import { setTinySizes } from '../../../src/base/sizes.ts';
import { fromUtf8, utf8 } from '../../../src/codec/bytes.ts';
import { DocumentRecord } from '../../../src/kinds/json/document_record.ts';
import { storeKey } from '../../../src/kv/records/key_space.ts';
import { ShardRig } from '../../shards/rig.ts';
import { applyLog, deleteAtLimit, openNode, request } from './document_log.ts';

const ITEMS = Array.from({ length: 10_000 }, (_none, id) => ({ id, text: 't'.repeat(30) }));
const LONG = JSON.stringify(ITEMS);

afterEach(() => {
  setTinySizes([]);
  vi.restoreAllMocks();
});

function hotNode(json: string) {
  const node = openNode();
  const run = (...words: string[]) => node.apply(request(words));
  run('JSON.SET', 'k', '$', json);
  run('JSON.TYPE', 'k');
  run('JSON.TYPE', 'k');
  return { ...node, run, record: () => node.store.peek(storeKey('b', utf8('k'))) as DocumentRecord };
}

describe('a log of documents', () => {
  /** The figures of release 1.2.0. */
  const earlier = { records: 3167247985, replies: 733399163, counted: 57165220 };

  it.each([
    ['no resident set', 0, []],
    ['a tiny resident set', 45_000, []],
    ['a normal resident set', undefined, []],
    ['tiny spans', undefined, ['json-span-characters']],
  ])(
    'gives the same with %s',
    (_name, residentBytes, tiny) => {
      setTinySizes(tiny);
      const node = openNode(residentBytes);
      expect(applyLog(node, 'documents', 2000, 'whole')).toEqual(earlier);
      expect(node.digest.windows.at(-1)?.digest).toBe(1788140777);
    },
    60_000,
  );

  it('gives with JGET and its relatives what 1.2.0 gives, which scans the text for each', () => {
    const node = openNode();
    expect({ ...applyLog(node, 'parts', 2000, 'whole'), digest: node.digest.windows.at(-1)?.digest }).toEqual(
      { records: 2419407094, replies: 1861909024, counted: 42940142, digest: 563387644 },
    );
  }, 60_000);

  it('only counts less with singular paths', () => {
    const { counted, ...rest } = applyLog(openNode(), 'documents', 2000, 'singular');
    expect(earlier).toMatchObject(rest);
    expect(counted).toBeLessThan(earlier.counted);
  }, 60_000);

  it('meets the limit of steps exactly where 1.2.0 does', () => {
    expect(deleteAtLimit(openNode(), 32_937)).toEqual({ type: 'count', count: 2 });
    expect(deleteAtLimit(openNode(), 32_938)).toMatchObject({
      message: expect.stringContaining('max JSON steps'),
    });
  });
});

describe('a hot document', () => {
  it('is parsed by reads that pause, and then takes little of a batch of reads', () => {
    const { machine, apply } = openNode();
    const begin = () => machine.readInSlices(request(['JSON.GET', 'k', '[7].id']) as never, 0);
    const end = (read: ReturnType<typeof begin>) => {
      while (read !== 'due' && 'step' in read && read.step(1) === null);
    };
    apply(request(['JSON.SET', 'k', '$', LONG]));
    const outdated = [begin(), begin()];
    apply(request(['JSON.SET', 'k', '$', LONG.replace('"id":7,', '"id":8,')]));
    for (const read of [...outdated, begin(), begin()]) end(read);
    expect(begin()).toEqual({ type: 'value', value: utf8('8') });
    expect(machine.touchedBytes).toBeLessThan(LONG.length / 50);
  });

  it('is not encoded for a change, and shares its other spans', () => {
    const { run, record } = hotNode(LONG);
    const before = new Set(record().root.spans);
    const encoding = vi.spyOn(DocumentRecord.prototype, 'lendBytes');
    run('JSON.NUMINCRBY', 'k', '$[5000].id', '1');
    run('JSON.ARRPOP', 'k', '$', '0');
    expect(record().root.spans.filter((span) => !before.has(span))).toHaveLength(2);
    expect(encoding).not.toHaveBeenCalled();
  });

  it.each(['JSON.SET k $', 'SET k'])('is not scanned by JGET and its relatives after %s', (command) => {
    const { run, record } = hotNode('0');
    run(...command.split(' '), LONG);
    for (const _ of [1, 2]) run('JGET', 'k', '[0]');
    const before = new Set(record().root.spans);
    run('JINCR', 'k', '[5000].id', '1');
    run('JSET', 'k', '[10000]', '1');
    run('JDEL', 'k', '[0].id');
    expect(record().root.spans.filter((span) => !before.has(span))).toHaveLength(3);
  });

  it('is encoded whole by a TextEncoder that stops early in a buffer that fits exactly, as that of Node 26 does', () => {
    const json = JSON.stringify([...ITEMS, 'я'.repeat(300)]);
    const record = hotNode(json).record();
    const encoder = TextEncoder.prototype;
    const { encodeInto } = encoder;
    vi.spyOn(encoder, 'encodeInto').mockImplementation(function (this: typeof encoder, text, target) {
      return encodeInto.call(
        this,
        text,
        text.includes('я') ? target.subarray(0, utf8(text).length - 1) : target,
      );
    });
    expect(fromUtf8(record.lendBytes().subarray(record.start))).toBe(json);
  });

  it('fills the memtable with dear commands, so that a restart repeats few of them', () => {
    const { run, store, record } = hotNode(LONG);
    for (let left = 3; left > 0; left--) run('JSON.NUMINCRBY', 'k', '$[*].id', '1');
    expect(store.unflushedBytes).toBeGreaterThan(4 * LONG.length);
    expect(record()).toBeInstanceOf(DocumentRecord);
  });

  it('shows a divergence in the digest when another field changes', () => {
    const [one, other] = [LONG, LONG.replace('"id":7,', '"id":8,')].map((json) => {
      const { run, store, digest } = hotNode(json);
      while (store.appliedIndex <= 200) run('JSON.SET', 'k', '$[5000].id', '1');
      return digest.windows[1].digest;
    });
    expect(one).not.toBe(other);
  });

  it.each([
    ['too long', `[${Array(5).fill(LONG)}]`],
    ['mostly brackets', `${'['.repeat(500)}"${'s'.repeat(2000)}"${']'.repeat(500)}`],
  ])('stays text if it is %s', (_name, json) => {
    const { run, record } = hotNode(json);
    run('JSON.ARRAPPEND', 'k', '$', '1');
    expect(record()).not.toBeInstanceOf(DocumentRecord);
    expect(run('STRLEN', 'k')).toMatchObject({ results: [{ count: json.length + 2 }] });
  });
});

describe('100 appends to a document of 500 kB', () => {
  const SCRIPT =
    "for n = 1, 100 do for _, key in ipairs(KEYS) do redis.call('JSON.ARRAPPEND', key, '$', n) end end";

  function appendTo(rig: ShardRig, keys: string[]): unknown[] {
    const client = rig.client();
    for (const key of keys) client.pipeline(['JSON.SET', key, '$', LONG]);
    const appends = keys.flatMap((key) => Array(100).fill(`JSON.ARRAPPEND ${key} $ 1`));
    const replies = [
      client.pipeline('MULTI', ...appends, 'EXEC').at(-1),
      ...client.pipeline(['EVAL', SCRIPT, `${keys.length}`, ...keys]),
    ];
    return [...replies, ...client.pipeline(...keys.map((key) => `JSON.ARRLEN ${key}`))];
  }

  it('work in a transaction and in a script', () => {
    expect(appendTo(new ShardRig(3), ['a'])).toEqual([expect.any(Array), null, 10_200]);
  });

  it('work across shards', () => {
    const rig = new ShardRig(1);
    rig.operate('SHARD SPLIT INTO 2');
    expect(appendTo(rig, ['a', 'b'])).toEqual([expect.any(Array), null, 10_200, 10_200]);
  });
});

it('a path is singular if it names one place', () => {
  const hasSingularPaths = (path: string) => 'hasSingularPaths' in request(['JSON.DEL', 'k', path]);
  const singular = ['$', '.a.b', '$.a:b[-1]', '$["a,*"]'];
  expect([...singular, '$..a', '$.*', '$[0,1]', '$[1:]', '$[?(@)]'].filter(hasSingularPaths)).toEqual(
    singular,
  );
});
