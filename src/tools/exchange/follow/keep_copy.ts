/** `envelopedb import --from URL --keep-copy`: ends a move whose Redis is gone or has lost its data. It never connects to Redis. */

import { EnvelopeError, toError } from '../../../base/errors.ts';
import { bucketOfDatabase } from '../../../protocol/databases.ts';
import { BucketLink } from '../bucket_link.ts';
import type { RedisImportOptions } from '../from_redis/import_from_redis.ts';
import { scanKeys } from '../from_redis/read_keys.ts';
import { Importer } from '../importer.ts';
import type { Write } from '../record.ts';
import { releases } from './held_expiry.ts';
import { bucketsOfMove, MoveState } from './move_state.ts';

/** Stops a follower that still runs, and sets back the held expiries. It may be repeated. @throws EnvelopeError */
export async function keepCopy(options: RedisImportOptions): Promise<void> {
  const { buckets, stateBucket } = bucketsOfMove(options.from.database, options.bucket);
  using state = new MoveState({ ...options, bucket: stateBucket });
  try {
    const move = await state.adopt(options.from.database);
    if (move === null) throw new Error(`there is no unfinished move: the bucket ${stateBucket} is empty`);
    const { plan, positions } = move;
    const scope = positions.some((position) => position?.hasFieldExpiry !== false) ? 'fields' : 'keys';
    for (const bucket of [...buckets.values(), ...plan.higher.map(bucketOfDatabase)])
      await releaseAll({ ...options, bucket }, scope);
    await state.end();
    if (positions.includes(null))
      options.warn('the copy lacks keys: the move had not loaded a whole snapshot');
    options.warn(
      'the copy was not compared with Redis: it lacks the functions, and any write that was skipped or never arrived',
    );
  } catch (error) {
    throw new EnvelopeError('IMPORT', toError(error).message);
  }
}

async function releaseAll(
  options: RedisImportOptions & { bucket: string },
  scope: 'keys' | 'fields',
): Promise<void> {
  const [reader, writer] = [new BucketLink(options), new BucketLink(options)];
  async function* writes(): AsyncGenerator<Write> {
    for await (const keys of scanKeys(reader))
      if (keys.length > 0) for await (const words of releases(reader, keys, scope)) yield { line: 0, words };
  }
  try {
    await new Importer(writer, options.warn).run(writes());
  } finally {
    reader.close();
    writer.close();
  }
}
