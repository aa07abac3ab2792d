/** A simulated cluster, and beside it a standby node that is shown a follower's moments when the test says so. */
import { expect } from 'vitest';
import { SimRandom } from '../../../sim/env/random.ts';
import { simSecrets } from '../../../sim/env/secrets.ts';
import { ClusterSource } from '../../../src/backup/follower/cluster_source.ts';
import { silentLogger } from '../../../src/io/logger.ts';
import type { Steps } from '../../../src/io/steps.ts';
import type { Node, NodeOptions } from '../../../src/server/node/node.ts';
import { openFront, standbyOf } from '../../../src/standby/views/open_front.ts';
import type { Standby } from '../../../src/standby/views/standby.ts';
import { FollowerRig } from '../../backup/follower_rig.ts';
import { ShardClient, ShardRig } from '../../shards/rig.ts';
import { QUIET } from '../../shards/tool_rig.ts';

/** The standby's host is `node9`, so that this id reaches it. */
export const STANDBY = 9;

export class StandbyRig extends ShardRig {
  readonly following = new FollowerRig(this);
  readonly front: Node;
  readonly standby: Standby;

  constructor(shards = 1, options: Partial<NodeOptions> = {}) {
    super(1, options);
    if (shards > 1) this.operate(`SHARD SPLIT INTO ${shards}`);
    const { following } = this;
    const { clock, machine } = following;
    const status = () => {
      const lagMs = following.follower?.status().lagMs ?? null;
      return { source: 'node1:9000', lagMs, trouble: null, progress: null };
    };
    const given: NodeOptions = {
      id: 1,
      members: [{ host: `node${STANDBY}`, port: 9000 }],
      directory: '/front',
      disk: machine.disk.attach(machine.process),
      clock,
      network: this.network.attach(machine.process, `node${STANDBY}`),
      random: new SimRandom('standby'),
      secrets: simSecrets(clock, new SimRandom('secrets')),
      logger: silentLogger,
      standby: { status } as NonNullable<NodeOptions['standby']>,
      onFailure: (error) => {
        throw error;
      },
      ...options,
    };
    this.front = following.run(openFront(given));
    this.standby = standbyOf(this.front);
    this.run(100);
    following.open(this.source(), { journalLimits: this.standby.journalLimits });
  }

  reader(): ShardClient {
    return new ShardClient(this, STANDBY);
  }

  source(options: Partial<ConstructorParameters<typeof ClusterSource>[0]> = {}): ClusterSource {
    const { machine, clock } = this.following;
    const network = this.network.attach(machine.process, 'follower');
    const from = { host: 'node1', port: 9000 };
    return new ClusterSource({ ...QUIET, clock, network, from, bytesPerSecond: 1 << 26, ...options });
  }

  /** Builds a copy, and shows it in place of any earlier one. */
  takeBase(meanwhile?: () => void): void {
    this.following.run(
      this.following.follower.takeBase(() => this.show()),
      meanwhile,
    );
  }

  /** Shows all that the cluster has acknowledged. */
  catchUp(): void {
    if (this.following.follower.moment === null) this.takeBase();
    this.following.catchUp();
    this.following.run(this.show());
  }

  /** Applies and shows one moment. */
  advance(meanwhile?: () => void): void {
    this.following.run(this.following.follower.next(60_000), meanwhile);
    this.following.run(this.show());
  }

  *show(): Steps<void> {
    const { replay, moment } = this.following.follower;
    if (replay !== null && moment !== null) yield* this.standby.show(replay, moment);
  }
}

export function started(shards = 2, ...commands: (string | string[])[]) {
  const rig = new StandbyRig(shards);
  const primary = rig.client();
  for (const reply of primary.pipeline(...commands)) expect(String(reply)).not.toMatch(/^-/);
  rig.catchUp();
  return { rig, primary, reader: rig.reader() };
}

/** Lets a test stop at a moment in which a transaction has committed in its home, and not in its other shard. */
export function hasHalfApplied({ following }: StandbyRig): boolean {
  const states = [...(following.follower.replay?.groups.values() ?? [])].flatMap(
    ({ machine }) => machine.shard ?? [],
  );
  return states.some(({ intents }) =>
    [...intents.keys()].some((txn) => states.some(({ decisions }) => decisions.has(txn))),
  );
}
