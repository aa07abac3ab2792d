/** `envelopedb import --from URL`: reads its options, and reports on standard error. */

import { counted } from '../base/counted.ts';
import { EnvelopeError } from '../base/errors.ts';
import { escapeBytes } from '../display/escape.ts';
import { formatBytes } from '../display/figures.ts';
import { checkSelectable } from '../tools/exchange/databases.ts';
import { type FollowStatus, followRedis, RESUMABLE } from '../tools/exchange/follow/follow_redis.ts';
import { keepCopy } from '../tools/exchange/follow/keep_copy.ts';
import {
  INCOMPLETE,
  importFromRedis,
  type RedisImportOptions,
} from '../tools/exchange/from_redis/import_from_redis.ts';
import { parseRedisUrl, type RedisPlace } from '../tools/exchange/from_redis/redis_url.ts';
import { exitOnSignal } from '../tools/exchange/transfer.ts';
import { UsageError, type Values } from './args.ts';
import { NOT_ALL_COPIED } from './exit_status.ts';
import { Progress } from './progress.ts';
import { accessOfUrl } from './security_flags.ts';

type Target = Pick<RedisImportOptions, 'addresses' | 'access' | 'timeoutMs' | 'kept'>;

const DIFFERENCES_SHOWN = 100;
const KEY_BYTES_SHOWN = 200;
const NO_ENTER =
  'the input has ended, and no Enter has said that the writers are paused. In a script, pause them, and then run: echo | envelopedb import --finish ...';

export async function importRedis(values: Values, target: Target): Promise<void> {
  const from = placeOf(values);
  const bucket = String(values.bucket).trim() || null;
  if (bucket !== null && from.database === null)
    throw new UsageError('--bucket needs a database in the URL of --from, such as redis://host/0');
  const progress = new Progress(process.stderr);
  const say = (line: string): void => {
    progress.end();
    process.stderr.write(`${line}\n`);
  };
  const goal = values.finish === true ? 'finish' : values.follow === true ? 'follow' : null;
  const keepsCopy = values['keep-copy'] === true;
  if (keepsCopy && goal !== null) throw new UsageError('--keep-copy takes neither --follow nor --finish');
  let [differences, changed, omissions, repairs] = [0, 0, 0, 0];
  const restoreSignals = exitOnSignal(
    () => `interrupted\n${goal === null && !keepsCopy ? INCOMPLETE : RESUMABLE}`,
  );
  const options: RedisImportOptions = {
    ...target,
    from,
    bucket,
    warn: (message) => {
      omissions++;
      say(`envelopedb: warning: ${message}`);
    },
    onSetup: (message) => say(`envelopedb: note: ${message}`),
    onProgress: (phase, { number, keys: total }, keys) =>
      progress.note(`${phase} database ${number}: ${Math.min(keys, total)} of ${total} keys`),
    onDifference: ({ number }, { key, why, isUnsupported }) => {
      differences++;
      // What cannot be copied is always named. Keys that change meanwhile may be all keys.
      if (isUnsupported === true || ++changed <= DIFFERENCES_SHOWN)
        say(`${describeKey(number, key)}: ${why}`);
    },
  };
  if (keepsCopy) {
    await keepCopy(options).finally(restoreSignals);
    process.exitCode = NOT_ALL_COPIED;
    return say('the move has ended: the copy has its true expiries, and Redis is no longer followed');
  }
  const enter = goal === 'finish' ? awaitEnter() : null;
  const running =
    goal === null
      ? importFromRedis(options)
      : followRedis({
          ...options,
          goal,
          note: say,
          onHazard: (message) => say(`envelopedb: warning: ${message}`),
          isPaused: () => enter?.hasCome() === true,
          onStatus: (status) => progress.note(describeStatus(status)),
          onComparison: () => {
            [differences, changed, omissions] = [0, 0, 0];
            say('the writers have paused: comparing the keys that were written last');
          },
          onRepair: ({ number }, { key, why }) => {
            if (++repairs <= DIFFERENCES_SHOWN) say(`${describeKey(number, key)}: ${why}; copying it again`);
          },
        });
  const databases = await running.finally(() => {
    if (enter !== null) process.stdin.destroy();
    restoreSignals();
    progress.end();
  });
  if (databases === null) {
    if (goal === 'finish') throw new EnvelopeError('IMPORT', 'another run has taken the move over');
    return say('another run has taken the move over');
  }
  if (repairs > 0) say(`copied ${counted(repairs, 'key')} again`);
  for (const database of databases)
    say(
      `${target.kept ? 'read' : 'copied'} ${counted(database.keys, 'key')} from database ${database.number} into bucket ${database.bucket}`,
    );
  if (databases.length === 0) say('Redis has no keys');
  else if (differences + omissions === 0)
    say(`compared: the copy ${target.kept ? 'has every key of' : 'is the same as'} Redis`);
  else if (differences === 0) say('compared: no other difference was found');
  else {
    const shown =
      changed > DIFFERENCES_SHOWN ? `, of which ${differences - changed + DIFFERENCES_SHOWN} are listed` : '';
    say(`compared: the copy differs in ${counted(differences, 'key')}${shown}`);
    if (changed > 0 && goal === null && !target.kept)
      say('If programs still write to Redis, stop them, empty the buckets and copy again.');
  }
  if (omissions > 0) say(`not everything was copied: see the ${counted(omissions, 'warning')} above`);
  await checkSelectable(target, databases, options.warn);
  if (differences + omissions > 0) process.exitCode = NOT_ALL_COPIED;
  if (goal !== null) say('the move is finished: Redis is no longer followed');
}

/** The end of the input is no Enter: under nohup or in a container it comes at once, and a lull would then end the move. */
function awaitEnter(): { hasCome: () => boolean } {
  let [hasCome, hasEnded] = [false, false];
  process.stdin.on('data', () => {
    hasCome = true;
  });
  process.stdin.on('end', () => {
    hasEnded = true;
  });
  return {
    hasCome() {
      if (hasEnded && !hasCome) throw new Error(NO_ENTER);
      return hasCome;
    },
  };
}

function describeKey(database: number, key: Buffer): string {
  return `database ${database}, key '${escapeBytes(key.subarray(0, KEY_BYTES_SHOWN))}'`;
}

function describeStatus(status: FollowStatus): string {
  if (status.phase === 'connecting') return 'waiting for Redis';
  if (status.phase === 'loading') return `loading the snapshot: ${counted(status.keys, 'key')}`;
  const lag = `${(status.lag.ms / 1000).toFixed(1)} s and ${formatBytes(status.lag.bytes)} behind`;
  return status.phase === 'following' ? `following: ${lag}` : `waiting for the writers to pause: ${lag}`;
}

function placeOf(values: Values): RedisPlace {
  const parsed = parseRedisUrl(String(values.from));
  if (!parsed.ok) throw new UsageError(`--from: ${parsed.why}`);
  const access = accessOfUrl(values, 'from', parsed.value.access, 'rediss');
  const masterName = String(values['from-master']);
  return { ...parsed.value, access, ...(masterName !== '' && { masterName }) };
}
