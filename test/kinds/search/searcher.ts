import { type ShardClient, ShardRig } from '../../shards/rig.ts';

/** A client of a simulated cluster, with short ways to search the index `i`. */
export function searcher(nodes = 1) {
  const rig = new ShardRig(nodes);
  const client = rig.client();
  const ask = (verb: string, query: string, options: string) =>
    client.ask([verb, 'i', query, ...options.split(' ').filter(Boolean)]);
  const search = (query: string, options = '') => ask('FT.SEARCH', query, options);
  /** In the order of the answer, or the error. */
  const keys = (query: string, options = '') => {
    const reply = search(query, `NOCONTENT LIMIT 0 1000 ${options}`);
    return typeof reply === 'string' ? reply : reply.slice(1).join(' ');
  };
  const aggregate = (query: string, ...steps: string[]) => {
    const words = steps.flatMap((step) =>
      /^(APPLY|FILTER) /.test(step) ? wordsOfExpression(step) : step.split(' '),
    );
    const reply = client.ask(['FT.AGGREGATE', 'i', query, ...words]);
    return typeof reply === 'string' ? reply : reply.slice(1).map(objectOf);
  };
  return { rig, client, search, keys, aggregate, info: () => objectOf(client.ask('FT.INFO i')) };
}

/** The rows of FT.HYBRID, with the vector as `$v`. */
export function hybridOf(client: ShardClient, words: string, vector: Uint8Array) {
  return objectOf(client.ask([...`FT.HYBRID i ${words} PARAMS 2 v`.split(' '), vector])).results.map(
    objectOf,
  );
}

function wordsOfExpression(step: string): string[] {
  const [, verb, expression, name] = /^(\w+) (.*?)(?: AS (\w+))?$/.exec(step) ?? [];
  return name === undefined ? [verb, expression] : [verb, expression, 'AS', name];
}

export function objectOf(pairs: ReturnType<ShardClient['ask']>): ReturnType<ShardClient['ask']> {
  return Object.fromEntries(
    pairs.flatMap((name: string, at: number) => (at % 2 === 0 ? [[name, pairs[at + 1]]] : [])),
  );
}

export function blobOf(...components: number[]): Uint8Array {
  return new Uint8Array(Float32Array.from(components).buffer);
}
