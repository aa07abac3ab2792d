/** The list of profiles. */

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

export function profileOfSeed(seed: string): Profile | undefined {
  return PROFILES.find(({ name }) => seed.endsWith(`/${name}`));
}
