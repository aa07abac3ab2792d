/** Searches agree with a model all through the life of a set or an index: while its index lags, at rest, and across rebuilds. */

import { between, withFields } from '../../../sim/database/explore/talks/talk.ts';
import type { Case } from '../rigs/cases.ts';
import { scene } from '../rigs/scene.ts';
import { numbers } from '../rigs/tables.ts';
import { type Filter, type VectorClient, VectorModel, withVectorClient } from '../rigs/vector_client.ts';

/** Each matches fewer elements than a search asks for, so none may be missed. Some share their cached fields. */
const RARE: readonly Filter[] = [
  ['.n % 50 == 5', (n) => n % 50 === 5],
  ['.n < 2 or .n in [71, 72, 73, 75]', (n) => n < 2 || [71, 72, 73, 75].includes(n)],
  ['5 in .o.l and .o.s != "s25"', (n) => n % 20 === 5 && n !== 25],
  ['.o.s == "s3" or 11 in .o.l', (n) => n === 3 || n % 20 === 11],
];
const COMMON: Filter = ['.n % 2 == 1 and .o.s', (n) => n % 2 === 1];

const living = (shape: string) => withVectorClient((client) => liveThrough(client, shape));

export const SCENES = [
  ...['set-cosine-Q8', 'set-l2-PQ', 'set-cosine-BIN', 'index-ip-NOQUANT'].map((shape) =>
    scene(`searches of ${shape} agree with the model`, living(shape)),
  ),
  scene('searches of an index on shards agree with the model', living('index-cosine-Q8'), { splits: [8000] }),
  scene('searches that walk the graph in short slices agree with the model', living('set-l2-Q8'), {
    tiny: ['graph-', 'filter-', 'field-table-rows', 'field-table-spare', 'vector-step'],
    maybes: { 'short-slice': 30 },
  }),
];

export function liveThrough(client: VectorClient, shape: string): void {
  const model = new VectorModel('life', shape);
  const isCoarse = /PQ|BIN/.test(shape);
  const isWalked = client.t.state.world.options.tinySizes.includes('graph-scanned-per-link');
  const nearest = (): Case => model.search({ count: 6, missedMax: isCoarse || isWalked ? 3 : 0 });
  const rare = (filter: Filter): Case => model.search({ count: 12, options: 'EF 1', filter });
  const change = (writesOf: () => Case[]): number => {
    const removedNext = model.elements.get(model.nameOf(9))?.vector;
    const estimates = (): Case[] => (model.isSet ? [model.estimate(removedNext)] : []);
    client.expect(...writesOf(), nearest(), rare(RARE[0]), ...estimates());
    const report = client.awaitFields(model.info, model.atRest);
    const common = model.search({ count: 8, missedMax: isCoarse ? 8 : 4, options: 'EF 8', filter: COMMON });
    client.expect(nearest(), common, ...RARE.map(rare), ...estimates());
    return Number(report.get('generation'));
  };
  change(() => [...model.fill(0, 50), ...model.define(), model.label(49, 48), ...model.fill(50, 72)]);
  const first = change(() => [
    model.label(71, 105),
    model.label(14, 5),
    model.label(55, 7),
    model.remove(9),
    ...model.fill(72, 76),
  ]);
  const rebuilt = change(() => [
    ...numbers(20, 40).map((id) => model.remove(id)),
    ...model.fill(40, 76),
    ...model.fill(0, 14),
    model.label(12, 155),
  ]);
  if (model.isSet && rebuilt <= first)
    client.t.fail('the index is not rebuilt after most vectors were replaced');
  model.centre = shape.includes('l2') ? 3 : 0;
  change(() => [model.remove(9), ...model.fill(76, 92), model.label(4, 205)]);
  client.expect(
    model.search({ count: 100, options: 'TRUTH' }),
    model.search({ count: 12, options: 'EF 1 FILTER-EF 1000', filter: RARE[0] }),
    ...(isCoarse
      ? []
      : [[`${model.info} RECALL`, withFields({ recall: between(isWalked ? 0.8 : 0.98, 1) })] as const]),
    ...(model.isSet ? listings(model) : []),
    ...model.destroy(),
  );
}

function listings(model: VectorModel): Case[] {
  const { name, elements } = model;
  return [
    [`VRANGE ${name} - +`, [...elements.keys()].sort()],
    ...[4, 4, 4, 30, elements.size].map(
      (count): Case => [`VRANDMEMBER ${name} ${count}`, model.sample(count, count)],
    ),
    [`VRANDMEMBER ${name} -200`, model.sample(200, elements.size / 2)],
  ];
}
