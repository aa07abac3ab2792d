/** The trials that each seed runs beside its world, some of them only now and then. */

import { toError } from '../../src/base/errors.ts';
import { setRareProbe } from '../../src/base/rare.ts';
import type { SimRandom } from '../random.ts';
import { tryAccess } from './access_trial.ts';
import { tryAddresses } from './address_trial.ts';
import { tryBackups } from './backup_trial.ts';
import { tryBase } from './base_trial.ts';
import { tryBuckets } from './bucket_trial.ts';
import { tryBulk } from './bulk_trial.ts';
import { tryCatchingUp } from './catch_up_trial.ts';
import { tryClients } from './client_trial.ts';
import { tryCodecs } from './codec_trial.ts';
import { tryCommands } from './command_trial.ts';
import { tryCopy } from './copy_trial.ts';
import { tryCores } from './core_trial.ts';
import { tryDamage } from './damage_trial.ts';
import { tryDialling } from './dial_trial.ts';
import { tryDivergence } from './divergence_trial.ts';
import { tryDoors } from './door_trial.ts';
import { tryDrifts } from './drift_trial.ts';
import { tryEmbedded } from './embedded_trial.ts';
import { tryEndings } from './ending_trial.ts';
import { tryEngine } from './engine_trial.ts';
import { tryExploring } from './explorer_trial.ts';
import { tryHanging } from './hang_trial.ts';
import { tryInstalls } from './install_trial.ts';
import { tryLimits } from './limit_trial.ts';
import { tryLog } from './log_trial.ts';
import { tryLostDisk } from './lost_disk_trial.ts';
import { tryMembers } from './member_trial.ts';
import { tryMemtable } from './memtable_trial.ts';
import { tryMending } from './mend_trial.ts';
import { tryOperating } from './operator_trial.ts';
import { tryPace } from './pace_trial.ts';
import { tryRanges } from './range_trial.ts';
import { tryReads } from './reads_trial.ts';
import { tryRetries } from './retry_trial.ts';
import { tryRouters } from './router_trial.ts';
import { tryScripts } from './script_trial.ts';
import { trySlowLink } from './slow_link_trial.ts';
import { tryStaleReads } from './stale_trial.ts';
import { tryStore } from './store_trial.ts';
import { tryTime } from './time_trial.ts';
import type { Mark } from './trial.ts';
import { tryVectors } from './vector_trial.ts';
import { tryVotes } from './vote_trial.ts';
import { tryLongWork } from './work_trial.ts';
import { tryWritePace } from './write_pace_trial.ts';

interface Trial {
  readonly name: string;
  /** What went wrong, or null. */
  readonly run: (random: SimRandom, mark: Mark) => string | null;
  /** Of a thousand seeds, how many run it. Those of whole nodes take as long as a world. */
  readonly permille: number;
}

const TRIALS: readonly Trial[] = [
  { name: 'codec trial', run: tryCodecs, permille: 1000 },
  { name: 'address trial', run: tryAddresses, permille: 1000 },
  { name: 'base trial', run: tryBase, permille: 1000 },
  { name: 'log trial', run: tryLog, permille: 1000 },
  { name: 'vote trial', run: tryVotes, permille: 1000 },
  { name: 'store trial', run: tryStore, permille: 1000 },
  { name: 'time trial', run: tryTime, permille: 1000 },
  { name: 'pace trial', run: tryPace, permille: 1000 },
  { name: 'core trial', run: tryCores, permille: 1000 },
  { name: 'router trial', run: tryRouters, permille: 1000 },
  { name: 'engine trial', run: tryEngine, permille: 1000 },
  { name: 'memtable trial', run: tryMemtable, permille: 1000 },
  { name: 'member trial', run: tryMembers, permille: 200 },
  { name: 'stale trial', run: tryStaleReads, permille: 100 },
  { name: 'range trial', run: tryRanges, permille: 1000 },
  { name: 'lost disk trial', run: tryLostDisk, permille: 400 },
  { name: 'mend trial', run: tryMending, permille: 700 },
  { name: 'divergence trial', run: tryDivergence, permille: 600 },
  { name: 'damage trial', run: tryDamage, permille: 1000 },
  { name: 'copy trial', run: tryCopy, permille: 1000 },
  { name: 'embedded trial', run: tryEmbedded, permille: 1000 },
  { name: 'bucket trial', run: tryBuckets, permille: 400 },
  { name: 'work trial', run: tryLongWork, permille: 250 },
  { name: 'write pace trial', run: tryWritePace, permille: 500 },
  { name: 'ending trial', run: tryEndings, permille: 1000 },
  { name: 'command trial', run: tryCommands, permille: 1000 },
  { name: 'explorer trial', run: tryExploring, permille: 500 },
  { name: 'install trial', run: tryInstalls, permille: 1000 },
  { name: 'reads trial', run: tryReads, permille: 1000 },
  { name: 'client trial', run: tryClients, permille: 500 },
  { name: 'dial trial', run: tryDialling, permille: 1000 },
  { name: 'hang trial', run: tryHanging, permille: 300 },
  { name: 'retry trial', run: tryRetries, permille: 300 },
  { name: 'slow link trial', run: trySlowLink, permille: 100 },
  { name: 'catch-up trial', run: tryCatchingUp, permille: 200 },
  { name: 'drift trial', run: tryDrifts, permille: 1000 },
  { name: 'bulk trial', run: tryBulk, permille: 30 },
  { name: 'limit trial', run: tryLimits, permille: 150 },
  { name: 'operator trial', run: tryOperating, permille: 300 },
  { name: 'access trial', run: tryAccess, permille: 600 },
  { name: 'door trial', run: tryDoors, permille: 400 },
  { name: 'script trial', run: tryScripts, permille: 400 },
  { name: 'backup trial', run: tryBackups, permille: 300 },
  { name: 'vector trial', run: tryVectors, permille: 500 },
];

/** Runs them in turn up to the first that fails; null: none did. */
export function runTrials(
  random: SimRandom,
  mark: Mark,
): { readonly name: string; readonly problem: string } | null {
  for (const { name, run, permille } of TRIALS) {
    const draws = random.fork(name);
    if (permille < 1000 && !draws.chance(permille)) continue;
    setRareProbe({ sometimes: mark, maybe: () => false });
    try {
      const problem = run(permille < 1000 ? draws.fork('trial') : draws, mark);
      if (problem !== null) return { name, problem };
    } catch (error) {
      // It fails its seed, not the whole campaign.
      return { name, problem: toError(error).stack ?? String(error) };
    } finally {
      setRareProbe(null);
    }
  }
  return null;
}
