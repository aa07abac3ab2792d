/**
 * Turns a node of a retired cluster into a standby of its successor, so that one command switches back.
 *
 * The node runs on until the copy is complete, and until its own followers have fetched its last writes. So a successor that is
 * lost meanwhile costs nothing, and a crash only begins the copy again.
 */

import { EnvelopeError, type Outcome } from '../../base/errors.ts';
import type { Retirement } from '../../base/retirement.ts';
import type { Compression } from '../../io/compression.ts';
import { resultOf, runSteps, type Steps } from '../../io/steps.ts';
import { readSystemKey } from '../../server/cluster/system_keys.ts';
import type { Node } from '../../server/node/node.ts';
import { HISTORY_KEY } from '../../wire/backup/history_transfer.ts';
import { Follower } from '../../backup/follower/follower.ts';
import type { Source } from '../../backup/follower/source.ts';
import { Waits } from '../../backup/waits.ts';
import { type FormerPrimary, StandbyFiles } from './standby_files.ts';
import { tuningOf } from './standby_node.ts';

const STEP_MS = 500;
/** After a failure that needs a person, such as a refused login. */
const RETRY_MS = 30_000;

export interface FormerPrimaryOptions {
  readonly openSource: (successor: readonly string[], done: (outcome: Outcome<Source>) => void) => void;
  readonly compressions: readonly Compression[];
  /** The node is about to stop. */
  readonly onLeaving: () => void;
  /** The node has stopped, and the directory is a standby's. */
  readonly onStandby: (former: FormerPrimary) => void;
  readonly onFailure: (error: Error) => void;
}

export function followSuccessor(node: Node, retirement: Retirement, options: FormerPrimaryOptions): void {
  const { clock } = node.internals.options;
  runSteps(
    live(node, retirement, options),
    clock,
    () => null,
    (outcome) => {
      if (!outcome.ok) options.onFailure(outcome.error);
      else if (outcome.value !== null) options.onStandby(outcome.value);
    },
  );
}

/** Returns null if somebody else has stopped the node. */
function* live(
  node: Node,
  retirement: Retirement,
  options: FormerPrimaryOptions,
): Steps<FormerPrimary | null> {
  const { options: own, peers } = node.internals;
  const { disk, directory, clock, logger } = own;
  const files = new StandbyFiles(disk, directory);
  const waits = new Waits(clock);
  let copied: { readonly isPlanned: boolean } | null = null;
  for (let logged = ''; copied === null;) {
    const onTrouble = ({ message: why }: Error): void => {
      if (why !== logged) logger.log('warn', 'standby-stalled', { source: retirement.successor.join(), why });
      logged = why;
    };
    try {
      copied = yield* copySuccessor(node, retirement, files, { ...options, onTrouble });
    } catch (error) {
      if (node.isStopped) return null;
      if (!(error instanceof EnvelopeError) || error.code === 'ASSERTION') throw error;
      onTrouble(error);
      yield* waits.pause(RETRY_MS);
    }
    if (node.isStopped) return null;
  }
  const { configuration } = node.replica.raft;
  const addresses = new Map(
    configuration.members.map(({ id, address }) => [id, own.addresses?.get(id) ?? address]),
  );
  const former = {
    retirement,
    address: addresses.get(own.id) ?? peers.address,
    peers: [...addresses.values()],
  };
  options.onLeaving();
  yield (done) => node.stop(done);
  // After a planned switch the successor has all that the node had.
  if (!copied.isPlanned) logger.log('warn', 'data-set-aside', { directory: yield* files.setAside() });
  yield* files.begin(own, former);
  return former;
}

function* copySuccessor(
  node: Node,
  { successor }: Retirement,
  files: StandbyFiles,
  options: FormerPrimaryOptions & { readonly onTrouble: (error: Error) => void },
): Steps<{ readonly isPlanned: boolean }> {
  const { options: own, shards } = node.internals;
  const { disk, clock } = own;
  const source = yield* resultOf<Source>(
    (done) => options.openSource(successor, done),
    () => {},
  );
  yield* files.removeRemains();
  const follower = yield* Follower.open({
    disk,
    clock,
    source,
    compressions: options.compressions,
    tuning: tuningOf(own),
    directory: files.copy,
    onEvent: (event) => {
      if (event.type === 'trouble' && event.error !== null && event.forMs > STEP_MS)
        options.onTrouble(event.error);
    },
  });
  try {
    const history = readSystemKey(shards, HISTORY_KEY) ?? '';
    yield* follower.takeBase(undefined, history);
    const parting = source.contact?.().ancestors.find((one) => one.history === history);
    if (parting === undefined)
      throw new EnvelopeError('OTHER_HISTORY', `${source.address} is not the successor of this cluster`);
    while (!node.isStopped && node.hasFollowers) {
      if (typeof (yield* follower.next(STEP_MS)) === 'object') yield* follower.takeBase();
      if (follower.isCheckpointDue) yield* follower.checkpoint();
    }
    return parting;
  } finally {
    yield (done) => follower.close(() => done(null));
  }
}
