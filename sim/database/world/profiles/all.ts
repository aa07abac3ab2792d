/** The list of profiles. */

import type { SimRandom } from '../../../env/random.ts';
import { AUDITED_PROFILES } from '../audit/profiles.ts';
import { CATCH_UP } from './catch_up.ts';
import { FLOOD } from './flood.ts';
import { MEMBERSHIP } from './membership.ts';
import { PAUSED_LEADER } from './paused_leader.ts';
import type { Profile } from './profile.ts';
import { TABLE_REPAIR } from './table_repair.ts';

export const PROFILES: readonly Profile[] = [
  MEMBERSHIP,
  TABLE_REPAIR,
  PAUSED_LEADER,
  CATCH_UP,
  FLOOD,
  ...AUDITED_PROFILES,
];

/** The profiles that a seed runs after its general world. */
export function drawProfiles(random: SimRandom): Profile[] {
  return PROFILES.filter(({ name, permille }) => random.fork(name).chance(permille));
}

export function profileOfSeed(seed: string): Profile | undefined {
  return PROFILES.find(({ name }) => seed.endsWith(`/${name}`));
}

/** Scenarios of earlier releases may name these. They replay in the general world. */
export const RETIRED_PROFILES: readonly string[] =
  'access backup bulk divergence drift limits login long-work lost-disk operator pipelines retries scripts slow-link'.split(
    ' ',
  );
