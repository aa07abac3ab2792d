/** Fixed steps of discovery and of `MEMBER SHRINK` on simulated nodes. The discovery trial has the random faults. */
import { describe, expect, it } from 'vitest';
import { type ClusterRun, runOnCluster } from '../../sim/database/trials/cluster/cluster_run.ts';
import {
  DiscoveringMachines,
  type DiscoverySetup,
} from '../../sim/database/trials/cluster/discovering_machines.ts';
import type { Machine } from '../../sim/database/world/machine.ts';
import { encodeCommand } from '../../src/client/command_connection.ts';
import { exclusionOf, placeMembers, podPatternOf } from '../../src/server/cluster/placement/size_limit.ts';
import { FOUND } from '../../src/server/discovery/waiting_port.ts';
import { isFoundedAfter } from '../../src/server/options/charter.ts';

class Scene {
  readonly run: ClusterRun;
  readonly nodes: DiscoveringMachines;

  constructor(run: ClusterRun, setup: DiscoverySetup) {
    this.run = run;
    this.nodes = new DiscoveringMachines(run, setup);
  }

  /** Starts those of the machines that are down, and waits until they are the cluster. */
  assemble(machines = this.run.machines): void {
    this.nodes.boot(...machines);
    this.run.waitFor('a whole cluster', () => this.nodes.areWhole(machines));
  }

  /** Starts the later nodes one by one, so that each has the id of its machine. */
  assembleInOrder(): void {
    const { machines } = this.run;
    for (let count = this.nodes.setup.founders; count <= machines.length; count++)
      this.assemble(machines.slice(0, count));
  }

  /** Returns the answer, or the text of the error. */
  ask(command: string, machine = this.run.machines[0]): string {
    const caller = this.run.call(machine);
    const answer = caller.ask(...command.split(' '));
    return caller.errors[0] ?? String(answer);
  }

  split(): void {
    for (const command of ['SHARD SET REPLICAS 3', 'SHARD SPLIT INTO 4'])
      expect(this.ask(command)).toBe('OK');
    this.run.waitFor('settled shards', () => /shards:4.*settled:yes/s.test(this.ask('SHARD STATUS')));
  }

  shrink(count: number, machine?: Machine): void {
    this.run.waitFor('the shrink', () => this.ask(`MEMBER SHRINK ${count}`, machine) === 'OK');
  }

  waitForReason(machine: Machine, reason: string): void {
    this.run.waitFor(reason, () => this.nodes.reasons.get(machine)?.includes(reason) === true);
  }
}

function play(
  nodes: number,
  setup: DiscoverySetup,
  steps: (scene: Scene, machines: readonly Machine[]) => void,
): void {
  const task = (run: ClusterRun): void => {
    steps(new Scene(run, setup), run.machines);
    run.crash(...run.machines);
  };
  expect(runOnCluster('discovery', task, () => ({ nodes })).failure).toBeNull();
}

const idOf = ({ node }: Machine): number | undefined => node?.replica.raft.id;

describe('founding', () => {
  it('waits for every founder, and says for which', () =>
    play(3, { founders: 3 }, (scene, [first, second]) => {
      scene.nodes.boot(first, second);
      scene.run.advance(60_000);
      expect(scene.run.running).toEqual([]);
      expect(scene.nodes.reasons.get(first)).toContain('that it is empty: node3:9000: connection refused');
      scene.assemble();
    }));

  it.each([
    ['has other --peers', { founders: 2 }],
    ['has --restore-from', { founders: 3, backup: { failurePermille: 0 } }],
    ['cluster secret', { founders: 3, security: { clusterSecret: { secret: 'another', stage: 'require' } } }],
  ] as const)('waits for a founder with other settings: %s', (reason, setup) =>
    play(3, { founders: 3 }, (scene, [first, second, third]) => {
      scene.nodes.boot(first, third);
      scene.nodes.setup = setup;
      scene.nodes.boot(second);
      scene.waitForReason(first, reason);
    }),
  );

  it('replaces a founder that loses its disk after it has answered', () =>
    play(3, { founders: 3 }, (scene, machines) => {
      scene.nodes.boot(...machines);
      scene.run.waitFor('the decision', () => machines[0].node !== null);
      scene.nodes.loseDisk(machines[2]);
      scene.assemble();
      expect(machines.map(idOf)).toEqual([1, 2, 4]);
    }));

  it('drops a late answer with the charter of a first founder that has lost its disk since', () =>
    play(3, { founders: 3 }, (scene, [first, second, third]) => {
      const { run, nodes } = scene;
      nodes.boot(first, second, third);
      run.waitFor('the decision', () => first.disk.files().some((path) => path.includes('founder.json')));
      run.crash(second, third);
      run.waitFor('the first founder', () => first.node !== null);
      // The second founder gets the charter at once, but its round lasts until the inquiry to the third has timed out.
      run.world.network.block(second.host, third.host);
      nodes.boot(second);
      run.advance(50);
      nodes.loseDisk(first);
      nodes.boot(first, third);
      run.advance(3500);
      run.world.network.unblock(second.host, third.host);
      scene.assemble();
      expect([first, second, third].map(idOf)).toEqual([1, 2, 3]);
    }));

  it('does not happen again once a founder has seen the cluster', () =>
    play(3, { founders: 3 }, (scene, [first, second, third]) => {
      scene.assemble();
      scene.nodes.loseDisk(second, third);
      scene.nodes.boot(second);
      scene.waitForReason(second, 'has no leader');
      scene.run.crash(second);
      scene.nodes.loseDisk(first);
      scene.nodes.boot(first, second, third);
      scene.run.advance(20_000);
      expect(scene.run.running).toEqual([]);
      expect(scene.nodes.reasons.get(first)).toContain('node2:9000: it knows of a cluster');
    }));
});

describe('founders that lose their disks', () => {
  /** The two later members keep the data, and are down. */
  const loseFounders = (scene: Scene): void => {
    const { machines } = scene.run;
    scene.assembleInOrder();
    expect(scene.ask('SET a 1')).toBe('OK');
    scene.run.crash(...machines);
    scene.nodes.loseDisk(...machines.slice(0, 3));
  };

  it('found nothing unless an operator asks', () =>
    play(5, { founders: 3 }, (scene, machines) => {
      loseFounders(scene);
      scene.nodes.isFoundingRequested = false;
      scene.nodes.boot(...machines.slice(0, 3));
      scene.run.advance(30_000);
      expect(scene.run.running).toEqual([]);
      expect(scene.nodes.reasons.get(machines[1])).toContain('envelopedb member found --node node1:9000');
      const tool = scene.run.connect(machines[1]);
      tool.send(encodeCommand(FOUND));
      scene.run.advance(100);
      expect(tool.answers).toMatchObject([{ text: expect.stringContaining('ask node1:9000, the first of') }]);
    }));

  it('stop a second cluster when an earlier member returns, until the earlier cluster is retired', () =>
    play(5, { founders: 3 }, (scene, machines) => {
      const { run, nodes } = scene;
      const [founders, survivor] = [machines.slice(0, 3), machines[3]];
      const serving = () => founders.filter(({ node }) => node?.readiness().isReady);
      loseFounders(scene);
      nodes.mayFoundAgain = true;
      scene.assemble(founders);
      nodes.boot(survivor);
      run.advance(3000);
      expect(serving()).toEqual([]);
      const [refusal] = nodes.refusals.values();
      expect(refusal).toContain('another cluster at these addresses still has its data at node4:9000');
      expect(nodes.refusals.has(survivor)).toBe(false);

      run.crash(...machines);
      nodes.boot(...founders);
      run.advance(3000);
      expect(serving()).toEqual([]);

      run.crash(...machines);
      nodes.setup = { founders: 3, retiredClusters: [Number(/\d+$/.exec(refusal))] };
      scene.assemble(founders);
      nodes.boot(survivor);
      run.advance(5000);
      expect(serving()).toHaveLength(3);
    }));

  it('wait for the third founder without --discover, and stop when they find its data', () =>
    play(3, { founders: 3, mayJoin: false, founding: 'at-once' }, (scene, [first, second, third]) => {
      scene.nodes.isFoundingRequested = false;
      scene.assemble();
      scene.run.crash(third);
      scene.nodes.loseDisk(first, second);
      scene.nodes.mayFoundAgain = true;
      scene.nodes.boot(first, second);
      scene.run.advance(5000);
      expect(scene.run.running).toEqual([]);
      scene.nodes.boot(third);
      scene.run.advance(1000);
      expect(scene.nodes.refusals.get(second)).toContain('node 2 has lost its data directory');
      expect(scene.run.running).toEqual([third]);
    }));
});

it.each([
  ['an earlier founding', 2 ** 50, false, true],
  ['a later founding', 2 ** 52, false, false],
  ['a cluster of 1.2.0', 7, false, true],
  ['a restored cluster', 7, true, false],
])(
  'a cluster with a date is known to be later than %s: %i, %s, %s',
  (_, cluster, hasStoredAddresses, isLater) => {
    expect(isFoundedAfter(2 ** 51, { cluster, hasStoredAddresses })).toBe(isLater);
  },
);

describe('a replacement', () => {
  it('gets the shards of three nodes with three replicas', () =>
    play(3, { founders: 3 }, (scene, [first]) => {
      scene.assemble();
      scene.split();
      expect(scene.ask('SET a 1')).toBe('OK');
      scene.nodes.loseDisk(first);
      scene.assemble();
      expect(first.node?.status()).toMatchObject({ node: 4, shards_hosted: 4 });
      expect(scene.ask('GET a')).toBe('1');
    }));

  it('of a draining member gets no replicas', () =>
    play(4, { founders: 3 }, (scene, machines) => {
      scene.assemble();
      scene.split();
      expect(scene.ask('MEMBER DRAIN 4')).toBe('OK');
      scene.nodes.loseDisk(machines[3]);
      scene.assemble();
      scene.run.waitFor('the drain', () =>
        /settled:yes.*node_5:state=drained/s.test(scene.ask('SHARD STATUS')),
      );
    }));
});

describe('a removed node', () => {
  it('stays out after MEMBER REMOVE until it is restarted', () =>
    play(4, { founders: 3 }, (scene, machines) => {
      scene.assemble();
      expect(scene.ask('MEMBER REMOVE 4')).toBe('4');
      scene.run.advance(5000);
      expect(scene.nodes.areWhole(machines.slice(0, 3))).toBe(true);
      scene.run.crash(machines[3]);
      scene.assemble();
      expect(idOf(machines[3])).toBe(5);
    }));

  it('that was a founder keeps its data while it is shut out, and does not found', () =>
    play(3, { founders: 3 }, (scene, [first, second, third]) => {
      scene.assemble();
      scene.run.crash(third);
      scene.shrink(1, second);
      scene.nodes.loseDisk(second);
      scene.nodes.boot(second, third);
      scene.waitForReason(second, 'was shrunk to a size of 1');
      scene.run.advance(5000);
      expect(idOf(third)).toBe(3);
      scene.shrink(2);
      scene.assemble([first, second]);
      scene.shrink(3);
      scene.assemble();
      expect([first, second, third].map(idOf)).toEqual([1, 4, 5]);
    }));
});

describe('MEMBER SHRINK', () => {
  it('changes nothing if the rest lacks a majority or cannot hold the shards', () =>
    play(5, { founders: 3 }, (scene, machines) => {
      scene.assembleInOrder();
      scene.run.crash(machines[1], machines[2]);
      scene.run.settle();
      expect(scene.ask('MEMBER SHRINK 3')).toContain(
        'no healthy majority: node 2 at node2:9000 is not a healthy voter',
      );
      scene.assemble();
      scene.split();
      expect(scene.ask('MEMBER SHRINK 2')).toContain('each shard has 3 replicas');
      scene.run.crash(machines[1]);
      scene.run.advance(1000);
      expect(scene.ask('MEMBER SHRINK 3')).toContain('could not hold 3 replicas');
      expect(scene.ask('MEMBER SHRINK 5')).toBe('OK');
      expect(machines[0].node?.internals.shards.settings.current).toMatchObject({ draining: [] });
      expect(machines[0].node?.internals.shards.settings.current.sizeLimit).toBeUndefined();
    }));

  it('is undone by the earlier count while it drains', () =>
    play(4, { founders: 3 }, (scene) => {
      scene.assemble();
      scene.split();
      expect(scene.ask('MEMBER SHRINK 3')).toContain('draining node 4');
      expect(scene.ask('MEMBER SHRINK 4')).toBe('OK');
      scene.run.waitFor('its replicas', () =>
        /settled:yes.*node_4:state=up,replicas=3/s.test(scene.ask('SHARD STATUS')),
      );
    }));

  const membersAt = (...addresses: string[]) =>
    addresses.map((address, at) => ({ id: at + 1, address, identity: 0 }));

  it.each([
    [
      'pods by ordinal',
      ['db-10.x:1', 'db-3.x:1', 'db-0.x:1'],
      [],
      ['db-0.x:1=0', 'db-3.x:1=3', 'db-10.x:1=10'],
    ],
    ['pods while the first is replaced', ['db-2:1', 'db-1:1'], ['db-0:1'], ['db-1:1=1', 'db-2:1=2']],
    ['machines that count from 1', ['db-2:1', 'db-1:1'], ['db-1:1'], ['db-1:1=0', 'db-2:1=1']],
    [
      'other hosts by number',
      ['10.0.0.10:1', '10.0.0.9:10', '10.0.0.9:9'],
      [],
      ['10.0.0.9:9=0', '10.0.0.9:10=1', '10.0.0.10:1=2'],
    ],
  ])('places %s', (_what, addresses, founders, places) => {
    const members = membersAt(...addresses);
    const placed = placeMembers(members, podPatternOf(members, founders));
    expect(placed.map(({ address, place }) => `${address}=${place}`)).toEqual(places);
  });

  it('shuts out every pod beyond the count, and no other address', () => {
    const limit = { cluster: 1, count: 3, podPattern: 'db-*.x:1', removed: [] };
    const isOut = (address: string): boolean => exclusionOf(limit, address) !== null;
    expect(['db-2.x:1', 'db-3.x:1', 'db-7.x:1', 'other-7.x:1'].map(isOut)).toEqual([
      false,
      true,
      true,
      false,
    ]);
  });
});
