/** Tests of upgrades need a command that the last release lacks. Which ones it lacks changes with each release, so they pretend. */
import { PEER_REVISION } from '../src/base/peer_revision.ts';
import '../src/kinds/index.ts';
import { findOperation } from '../src/kv/operations/operation.ts';

/** Until the result is disposed of, ZUNIONSTORE needs this version's peer revision. */
export function pretendUnionIsNew(): Disposable {
  const operation = findOperation('zset-store-combined') as { peerRevision: unknown };
  const { peerRevision } = operation;
  operation.peerRevision = PEER_REVISION;
  return {
    [Symbol.dispose]() {
      operation.peerRevision = peerRevision;
    },
  };
}
