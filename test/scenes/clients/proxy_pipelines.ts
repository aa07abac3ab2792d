/** The proxy keeps a connection's state itself. A pipeline that changes this state gets the same replies as at a node (docs/proxy.md). */

import { ErrorReply, type Expected, Refusal, type Reply } from '../../../sim/database/model/reply.ts';
import { BUCKET, RespLine, type Visit, visit } from '../rigs/visit.ts';

/** The SHA-1 of the script `return`. */
const DIGEST = '63143b6f8007b98c53ca2149822777b3566f9241';
const INCREMENT = 'MULTI; INCR a; EXEC';
const PIPELINES = [
  `EXEC; DISCARD; MULTI; EXEC; MULTI; INCR a; WHAT; INCR b; EXEC; ${INCREMENT}; GET b`,
  `MULTI; GET; DISCARD; ${INCREMENT}; MULTI; INCR a; RESET; HELLO 4; USE ${BUCKET}; EXEC; GET a`,
  `WATCH a; WATCH b; INCR a; ${INCREMENT}; ${INCREMENT}; WATCH a b; INCR b; ${INCREMENT}`,
  `WATCH a; INCR a; UNWATCH; ${INCREMENT}; WATCH a; INCR a; MULTI; DISCARD; ${INCREMENT}`,
  `WATCH a; INCR a; DISCARD; MULTI; UNWATCH; EXEC; WATCH a; INCR a; RESET; USE ${BUCKET}; ${INCREMENT}`,
  `WATCH c; SET c 1; DEL c; ${INCREMENT}; WATCH a; INCR a; USE ${BUCKET}2; MULTI; GET a; EXEC; GET a`,
  `SET ${BUCKET} 1; SELECT 0; GET ${BUCKET}; USE ${BUCKET}; SELECT -1; GET ${BUCKET}; MULTI; SELECT 0; EXEC; GET ${BUCKET}`,
  'CONSISTENCY LEASE; ERRORS CODES; CONSISTENCY; CONSISTENCY WHAT; ERRORS PLAIN; INCR a; GET a; CONSISTENCY; RESET; CONSISTENCY',
  `SCRIPT LOAD return; SCRIPT FLUSH WHAT; SCRIPT EXISTS ${DIGEST} ${'0'.repeat(40)}; EVALSHA ${DIGEST.toUpperCase()} 0; SCRIPT LOAD (`,
  'INCR a; RPUSH a x; INCR b; MGET a b; RPUSH l x y; BLPOP l 0; INCR l; BLPOP none 0.01; RENAME a b; GET b; EXISTS a l',
  `RESET; SUBSCRIBE v:a; GET a; PING; PING x; MULTI; CLIENT ID; SSUBSCRIBE v:a; UNSUBSCRIBE; GET a; SUNSUBSCRIBE; PING`,
];

export const SCENES = [
  visit('the proxy answers pipelines that change their connection as a node does', compareWays, {
    throughProxy: true,
  }),
  visit('the proxy answers such pipelines as a node does in short runs and on shards', compareWays, {
    throughProxy: true,
    splits: [8000],
    tiny: ['proxy'],
  }),
];

function compareWays(v: Visit): void {
  const [direct, proxied] = [v.line.entrance, v.entrance].map((entrance) => {
    const client = new RespLine(v, entrance);
    v.run(`DROP BUCKET ${BUCKET}`);
    return PIPELINES.map((pipeline) => client.run(`USE ${BUCKET}`, ...pipeline.split('; ')));
  });
  for (const [at, pipeline] of PIPELINES.entries()) v.compare(proxied[at], alike(direct[at]), [pipeline]);
}

/** Errors need only have the same code. */
function alike(reply: Reply): Expected {
  if (reply instanceof ErrorReply) return new Refusal(reply.text.split(' ')[0]);
  return typeof reply === 'object' && reply !== null ? reply.map(alike) : reply;
}
