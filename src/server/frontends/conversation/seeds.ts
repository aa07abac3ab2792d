import type { Random } from '../../../io/random.ts';
import type { Request } from '../../../kv/requests/request.ts';

/** Fills in the `seed` of a request that draws at random, such as SPOP, and of those that it carries. */
export function withSeeds<Some extends Request>(request: Some, random: Random): Some {
  if ('seed' in request) return { ...request, seed: random.below(2 ** 32) };
  if (request.type === 'session-write') return { ...request, write: withSeeds(request.write, random) };
  if (request.type !== 'transaction') return request;
  const [success, failure] = [request.success, request.failure].map((points) =>
    points.map((point) => withSeeds(point, random)),
  );
  return { ...request, success, failure };
}
