/**
 * A **scene** is an ordinary test on simulated nodes: fixed steps that check one promise of the manual from end to end. Each gets a
 * new cluster. Scenes do not import Vitest, so that hunts of planted bugs and the explorer's count of branches can play them too.
 */

import { playSteps } from '../../../sim/database/explore/run/short_run.ts';
import type { Scene } from '../../../sim/database/explore/scene_files.ts';
import type { Setup } from '../../../sim/database/explore/short_scenario.ts';
import { Talk } from '../../../sim/database/explore/talks/talk.ts';
import { Arguments } from '../../../sim/database/model/syntax.ts';
import {
  type Changes,
  CLUSTER_TUNING,
  type ClusterRun,
  runOnCluster,
} from '../../../sim/database/trials/cluster/cluster_run.ts';
import type { Machine } from '../../../sim/database/world/machine.ts';
import type { Failure } from '../../../sim/database/world/result.ts';
import { DEFAULT_TIMING } from '../../../src/raft/core.ts';
import { DEFAULT_TIMEOUTS } from '../../../src/server/options/node_options.ts';

export type { Scene };

export type Check = (t: Talk) => void;

/** By default one node, with a client that is connected to it. */
export type Place = Partial<Setup> & { readonly client?: string };

/** The cluster is that of a short scenario, and so are the checks at its end: no timer, memory or request may be left over. */
export function scene(title: string, check: Check, { client = 'a@1', ...setup }: Place = {}): Scene {
  const play = (noise: number): Failure | null =>
    playSteps({ noise, setup: { nodes: 1, ...setup } }, (harness) => {
      check(new Talk(harness, harness.lineOf(client), [title], new Arguments([])));
      return [];
    }).result.failure;
  return { title, seeds: 1, play };
}

/** The timeouts of a real node, for the scenes that compare them with those of clients and links. */
export const productionTimes: Changes = () => ({
  timing: DEFAULT_TIMING,
  tuning: { ...CLUSTER_TUNING, ...DEFAULT_TIMEOUTS },
});

export interface ClusterSceneOptions {
  readonly seeds?: number;
  readonly changes?: Changes;
  /** The coverage marks that show that the scene has reached its subject. */
  readonly marks?: readonly string[];
}

/** Makes one scene at the leader and one at a follower. */
export function atLeaderAndFollower(
  title: string,
  check: (run: ClusterRun, machine: Machine) => void,
): Scene[] {
  return [
    clusterScene(`${title}, at the leader`, (run) => check(run, run.start())),
    clusterScene(`${title}, at a follower`, (run) =>
      check(run, run.machines[run.start().id % run.machines.length]),
    ),
  ];
}

/** The scene starts three nodes itself, so it can give them any options. */
export function clusterScene(
  title: string,
  task: (run: ClusterRun) => void,
  { seeds = 1, changes, marks = [] }: ClusterSceneOptions = {},
): Scene {
  const play = (seed: number): Failure | null => {
    const result = runOnCluster(`${seed}`, task, changes);
    const missed = marks.find((mark) => !result.marks.includes(mark));
    return (
      result.failure ?? (missed === undefined ? null : { check: 'marks', message: `not reached: ${missed}` })
    );
  };
  return { title, seeds, play };
}
