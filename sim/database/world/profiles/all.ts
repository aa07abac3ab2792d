/** The list of profiles. */

import { EnvelopeError } from '../../../../src/base/errors.ts';
import type { SimRandom } from '../../../env/random.ts';
import { AUDITED_PROFILES } from '../audit/profiles.ts';
import { CATCH_UP } from './catch_up.ts';
import { FLOOD } from './flood.ts';
import { MEMBERSHIP } from './membership.ts';
import { PAUSED_LEADER } from './paused_leader.ts';
import type { Profile } from './profile.ts';
import { TABLE_REPAIR } from './table_repair.ts';
import { UNDO } from './undo.ts';

export const PROFILES: readonly Profile[] = [
  MEMBERSHIP,
  TABLE_REPAIR,
  PAUSED_LEADER,
  CATCH_UP,
  FLOOD,
  UNDO,
  ...AUDITED_PROFILES,
];

/** The profiles that a seed runs after its general world. */
export function drawProfiles(random: SimRandom): Profile[] {
  return PROFILES.filter(({ name, permille }) => random.fork(name).chance(permille));
}

/** A seed that ends in one of these is refused. If it ran the general world instead, its failure would seem fixed. */
const RETIRED_NAME =
  /\/(access|backup|bulk|client-library|commands|divergence|drift|limits|login|long-work|lost-disk|operator|pipelines|retries|scripts|slow-link|stale-reads)$/;

/** @throws EnvelopeError `USAGE` */
export function profileOfSeed(seed: string): Profile | undefined {
  const retired = RETIRED_NAME.exec(seed)?.[1];
  if (retired === undefined) return PROFILES.find(({ name }) => seed.endsWith(`/${name}`));
  const names = PROFILES.map(({ name }) => name).join(', ');
  throw new EnvelopeError('USAGE', `seed ${seed}: the profile ${retired} is retired; there are ${names}`);
}
