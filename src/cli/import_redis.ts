/** `envelopedb import --from URL`: reads its options, and reports on standard error. */

import type { AccessOptions } from '../client/seams.ts';
import { escapeBytes } from '../tools/console/escape.ts';
import {
  INCOMPLETE,
  importFromRedis,
  type RedisImportOptions,
} from '../tools/exchange/from_redis/import_from_redis.ts';
import { counted } from '../tools/exchange/from_redis/omissions.ts';
import { parseRedisUrl, type RedisPlace } from '../tools/exchange/from_redis/redis_url.ts';
import { exitOnSignal } from '../tools/exchange/transfer.ts';
import { UsageError, type Values } from './args.ts';
import { Progress } from './progress.ts';
import { readOptionFile } from './security_flags.ts';

type Target = Pick<RedisImportOptions, 'addresses' | 'access' | 'timeoutMs'>;

/** The exit status when the copy has ended, but is not the same as Redis. */
const DIFFERS = 3;
const DIFFERENCES_SHOWN = 100;
const KEY_BYTES_SHOWN = 200;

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
  let [differences, changed, omissions] = [0, 0, 0];
  const restoreSignals = exitOnSignal(() => `interrupted\n${INCOMPLETE}`);
  const databases = await importFromRedis({
    ...target,
    from,
    bucket,
    warn: (message) => {
      omissions++;
      say(`envelopedb: warning: ${message}`);
    },
    onProgress: (phase, { number, keys: total }, keys) =>
      progress.note(`${phase} database ${number}: ${Math.min(keys, total)} of ${total} keys`),
    onDifference: ({ number }, { key, why, isUnsupported }) => {
      differences++;
      // What cannot be copied is always named. Keys that change meanwhile may be all keys.
      if (isUnsupported === true || ++changed <= DIFFERENCES_SHOWN)
        say(`database ${number}, key '${escapeBytes(key.subarray(0, KEY_BYTES_SHOWN))}': ${why}`);
    },
  }).finally(() => {
    restoreSignals();
    progress.end();
  });
  for (const database of databases)
    say(
      `copied ${counted(database.keys, 'key')} from database ${database.number} into bucket ${database.bucket}`,
    );
  if (databases.length === 0) say('Redis has no keys');
  else if (differences + omissions === 0) say('compared: the copy is the same as Redis');
  else if (differences === 0) say('compared: no other difference was found');
  else {
    const shown =
      changed > DIFFERENCES_SHOWN ? `, of which ${differences - changed + DIFFERENCES_SHOWN} are listed` : '';
    say(`compared: the copy differs in ${counted(differences, 'key')}${shown}`);
    if (changed > 0) say('If programs still write to Redis, stop them, empty the buckets and copy again.');
  }
  if (omissions > 0) say(`not everything was copied: see the ${counted(omissions, 'warning')} above`);
  if (differences + omissions > 0) process.exitCode = DIFFERS;
}

function placeOf(values: Values): RedisPlace {
  const parsed = parseRedisUrl(String(values.from));
  if (!parsed.ok) throw new UsageError(`--from: ${parsed.why}`);
  const inUrl = parsed.value.access;
  const password = readOptionFile(values, 'from-password-file') ?? inUrl.password;
  if (inUrl.user !== undefined && password === undefined)
    throw new UsageError(
      '--from names a user but no password: write user:password@, or :password@, or add --from-password-file',
    );
  const [ca, cert, key] = (['from-tls-ca', 'from-tls-cert', 'from-tls-key'] as const).map((name) =>
    readOptionFile(values, name),
  );
  if (inUrl.tls === undefined && (ca ?? cert ?? key) !== undefined)
    throw new UsageError('the --from-tls options need a URL that begins with rediss://');
  if ((cert === undefined) !== (key === undefined))
    throw new UsageError('--from-tls-cert and --from-tls-key need each other');
  const access: AccessOptions = {
    ...inUrl,
    ...(password !== undefined && { password }),
    ...(inUrl.tls && { tls: { ca, cert, key } }),
  };
  return { ...parsed.value, access };
}
