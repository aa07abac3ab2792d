/**
 * The life of a node that has `--peers`: it finds its place, and runs. With `--discover` it begins again as an empty node once
 * the cluster has confirmed its removal and has room for it.
 */
import type { Outcome } from '../../base/errors.ts';
import { rarely } from '../../base/rare.ts';
import { runSteps } from '../../io/steps.ts';
import { type DiscoveryOptions, discover, drawIdentity } from '../discovery/discovery.ts';
import { DiscoveryFiles } from '../discovery/discovery_files.ts';
import { RemovalWatch } from '../discovery/removal_watch.ts';
import type { Node } from './node.ts';

export interface DiscoveringNodeOptions extends DiscoveryOptions {
  /** Opens the node as the member that its directory names. It is called again after each removal. */
  readonly open: (done: (outcome: Outcome<Node>) => void) => void;
  /** The open node is about to stop, because it was removed. */
  readonly onLeaving: () => void;
  readonly onFailure: (error: Error) => void;
}

export function runDiscoveringNode(options: DiscoveringNodeOptions): void {
  const { open, onFailure } = options;
  const watch = (node: Node): void => {
    if (!options.mayJoin) return;
    const { cluster, trust } = node.internals.peers;
    const member = { cluster, trust, raft: node.replica.raft };
    const removal = new RemovalWatch(options, member, (members) => {
      if (!node.isStopped) startOver(options, node, members);
    });
    node.onStopped = () => removal.stop();
  };
  discover(options, (error) => {
    if (error !== null) onFailure(error);
    else open((opened) => (opened.ok ? watch(opened.value) : onFailure(opened.error)));
  });
}

/** Records that the data is to be deleted. Discovery then deletes it, also after a crash. */
function startOver(options: DiscoveringNodeOptions, node: Node, seen: readonly string[]): void {
  const { disk, directory, clock, random, logger, onLeaving, onFailure } = options;
  rarely('a removed node clears its data');
  logger.log('warn', 'discovery-removed', { node: node.replica.raft.id, directory });
  onLeaving();
  const discards = node.internals.options.identity ?? 0;
  const record = { identity: drawIdentity(random), charter: null, seen, discards };
  node.stop((error) => {
    if (error !== null) return onFailure(error);
    runSteps(
      new DiscoveryFiles(disk, directory).writeRecord(record),
      clock,
      () => null,
      (written) => (written.ok ? runDiscoveringNode(options) : onFailure(written.error)),
    );
  });
}
