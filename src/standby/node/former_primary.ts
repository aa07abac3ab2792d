/**
 * Turns a node of a retired cluster into a standby of its successor, so that one command switches back.
 *
 * The node runs on until the copy is complete, and until its own followers have fetched its last writes. So a successor that is
 * lost meanwhile costs nothing, and a crash only begins the copy again.
 */

import { Follower } from '../../backup/follower/follower.ts';
import type { Source } from '../../backup/follower/source.ts';
import { Waits } from '../../backup/waits.ts';
import { EnvelopeError, type Outcome } from '../../base/errors.ts';
import { isInFavourOf, type Retirement } from '../../base/retirement.ts';
import type { Compression } from '../../io/compression.ts';
import { resultOf, runSteps, type Steps } from '../../io/steps.ts';
import { readSystemKey } from '../../server/cluster/system_keys.ts';
import type { Node } from '../../server/node/node.ts';
import { HISTORY_KEY, type MarkedAncestor } from '../../wire/backup/history_transfer.ts';
import { type FormerPrimary, StandbyFiles } from './standby_files.ts';
import { tuningOf } from './standby_node.ts';

const STEP_MS = 500;
/** After a failure that needs a person, such as a refused login. */
const RETRY_MS = 30_000;
const OUTDATED = new Error('the copy is no longer wanted');

export interface FormerPrimaryOptions {
  readonly openSource: (successor: readonly string[], done: (outcome: Outcome<Source>) => void) => void;
  readonly compressions: readonly Compression[];
  /** The node is about to stop. */
  readonly onLeaving: () => void;
  /** The node has stopped, and the directory is a standby's. */
  readonly onStandby: (former: FormerPrimary) => void;
  readonly onFailure: (error: Error) => void;
}

export function followSuccessor(node: Node, options: FormerPrimaryOptions): void {
  const { clock } = node.internals.options;
  runSteps(
    live(node, options),
    clock,
    () => null,
    (outcome) => {
      if (!outcome.ok) options.onFailure(outcome.error);
      else if (outcome.value !== null) options.onStandby(outcome.value);
    },
  );
}

/** Returns null if somebody else has stopped the node. */
function* live(node: Node, options: FormerPrimaryOptions): Steps<FormerPrimary | null> {
  const { options: own, peers, shards } = node.internals;
  const { disk, directory, clock, logger } = own;
  const files = new StandbyFiles(disk, directory);
  const waits = new Waits(clock);
  let copied: { readonly isPlanned: boolean; readonly retirement: Retirement } | null = null;
  for (let logged = ''; copied === null;) {
    const { retirement } = shards;
    if (node.isStopped || retirement === null) return null;
    const onTrouble = ({ message: why }: Error): void => {
      if (why !== logged) logger.log('warn', 'standby-stalled', { source: retirement.successor.join(), why });
      logged = why;
    };
    // Another standby may take the place of a successor that is lost.
    const whyStop = (): Error | null =>
      node.isStopped || !isInFavourOf(shards.retirement, retirement.ids) ? OUTDATED : null;
    try {
      const steps = copySuccessor(node, retirement, files, { ...options, onTrouble });
      const { isPlanned } = yield* resultOf<MarkedAncestor>(
        (done) => runSteps(steps, clock, whyStop, done),
        () => {},
      );
      if (whyStop() === null) copied = { isPlanned: isPlanned && node.parting.isPlanned, retirement };
    } catch (error) {
      if (error === OUTDATED) continue;
      if (!(error instanceof EnvelopeError) || error.code === 'ASSERTION') throw error;
      onTrouble(error);
      yield* waits.pause(RETRY_MS);
    }
  }
  const { retirement } = copied;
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
): Steps<MarkedAncestor> {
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
    while (node.parting.hasFollowers) {
      if (typeof (yield* follower.next(STEP_MS)) === 'object') yield* follower.takeBase();
      if (follower.isCheckpointDue) yield* follower.checkpoint();
    }
    return parting;
  } finally {
    yield (done) => follower.close(() => done(null));
  }
}
