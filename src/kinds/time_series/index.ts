/** Time series: numbers by their time, compressed in chunks. */

import type { Kind } from '../../protocol/definition.ts';
import { collectionKind } from '../collection/whole_value.ts';
import { SERIES_CHANGES } from './changes.ts';
import { exportFromEither, SERIES_EXCHANGE } from './exchange.ts';
import { readSeries } from './rdb_reader.ts';
import { SeriesWriter } from './rdb_writer.ts';
import { SERIES_READS } from './reads.ts';
import { afterCopy, afterRename } from './rules/links.ts';
import { SERIES_TYPE, Series } from './series/series.ts';
import { SERIES_TRANSFER } from './transfer.ts';
import { SERIES_WRITES } from './writes.ts';

export const TIME_SERIES: Kind = {
  value: {
    ...collectionKind(SERIES_TYPE, ['raw', 'raw']),
    afterRename,
    afterCopy,
    isSound: (keys, key) => Series.existing(keys, key).isSound(),
  },
  definitions: [...SERIES_WRITES, ...SERIES_READS, ...SERIES_TRANSFER],
  exchange: SERIES_EXCHANGE,
  rdb: {
    name: SERIES_TYPE,
    versions: [7, 8, 9],
    writtenVersion: 9,
    peerRevision: 21,
    module: 'RedisTimeSeries',
    hasRedisCommands: true,
    read: readSeries,
    write: (newQueue, key) => new SeriesWriter(newQueue, key),
    exportFromEither,
  },
  changes: SERIES_CHANGES,
};
