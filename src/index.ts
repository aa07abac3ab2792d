/// <reference lib="esnext.disposable" preserve="true" />
/** The package's public door. */

export type { If } from './base/condition.ts';
export { CorruptionError, DiskError, EnvelopeError, LimitError } from './base/errors.ts';
export { changes } from './changes/changes.ts';
export type { ChangesOptions } from './changes/changes_options.ts';
export type {
  ChangeEvent,
  ChangePosition,
  DefinitionEvent,
  DropEvent,
  KeyEvent,
  SnapshotEndEvent,
  StreamEvent,
} from './changes/stream/event.ts';
export {
  Client,
  ClientError,
  type ConnectOptions,
  type ReadChoice,
  type StaleChoice,
} from './client/client.ts';
export { OnceClient, type OnceOptions } from './client/once_client.ts';
export type { ClientReply } from './client/reply_reader.ts';
export type { Page, Pairs, Scored, StreamEntry } from './codec/collection_values.ts';
export {
  type BucketOptions,
  type Encoded,
  type Encoding,
  type JsonOptions,
  json,
  type KeyEncoding,
  type KeysOrValues,
  type TypeOf,
  type ValueEncoding,
} from './codec/encoding.ts';
export type { Bounds, Range } from './codec/range.ts';
export type { Batch } from './embedded/batch.ts';
export type {
  Bucket,
  BucketReader,
  ClearOptions,
  Entry,
  PutOptions,
  ScanOptions,
  WriteOptions,
} from './embedded/bucket.ts';
export type { Backup, BackupOptions, BackupProgress, Checkpoint } from './embedded/checkpoint.ts';
export type { WaitOptions } from './embedded/collection_key.ts';
export type {
  HashHandle,
  ListHandle,
  SetHandle,
  SortedSetHandle,
  StreamHandle,
} from './embedded/collections_generated.ts';
export type { Cursor } from './embedded/cursor.ts';
export {
  type CompactOptions,
  type Database,
  open,
  type Snapshot,
} from './embedded/database.ts';
export type { DatabaseStatistics } from './embedded/database_statistics.ts';
export type { Durability, StoreTuning } from './embedded/engine_options.ts';
export type { OpenOptions } from './embedded/open_options.ts';
export type { Scan } from './embedded/scan.ts';
export type { SearchIndex } from './embedded/search_index.ts';
export type {
  AggregateStep,
  AggregateValue,
  QueryOptions,
  Reducer,
  SearchField,
  SearchFields,
  SearchHit,
  SearchIndexInfo,
  SearchOptions,
  SearchParameter,
  SearchResult,
  SearchSchema,
  SearchWorkOptions,
  SortKey,
} from './embedded/search_types.ts';
export type { Bitmap, BitOperator } from './embedded/sketches/bitmap.ts';
export type {
  BloomFilter,
  BloomFilterOptions,
  CuckooFilter,
  CuckooFilterOptions,
} from './embedded/sketches/filters.ts';
export type {
  CountMinSketch,
  CountMinSketchOptions,
  TDigest,
  TDigestOptions,
  TopK,
  TopKOptions,
} from './embedded/sketches/summaries.ts';
export type {
  AddSampleOptions,
  Aggregation,
  Sample,
  SampleRange,
  TimeSeries,
  TimeSeriesOptions,
} from './embedded/sketches/time_series.ts';
export type { Info, InfoValue } from './embedded/sketches/typed_key.ts';
export type {
  AddSuggestionOptions,
  CompleteOptions,
  Suggestion,
  Suggestions,
} from './embedded/suggestions.ts';
export type { Synchronous, Transaction } from './embedded/transaction.ts';
export type {
  HashInTransaction,
  ListInTransaction,
  SetInTransaction,
  SortedSetInTransaction,
  StreamInTransaction,
} from './embedded/transaction_generated.ts';
export type {
  VectorItem,
  VectorMatch,
  VectorSearchOptions,
  VectorStatistics,
  Vectors,
  VectorsOptions,
  VectorWorkOptions,
} from './embedded/vectors.ts';
export type { Clock, Timer } from './io/clock.ts';
export type { AppendFile, Disk, DiskSpace, ReadFile } from './io/disk.ts';
export type { LogFields, Logger, LogLevel } from './io/logger.ts';
export type { Address, Connection, ConnectionHandler, Listener, Network } from './io/network.ts';
export type { PageCacheStatistics } from './io/node/page_cache.ts';
export { realSeams } from './io/node/real_seams.ts';
export type { Random } from './io/random.ts';
export type { Seams } from './io/seams.ts';
export type { Secrets } from './io/secrets.ts';
export type { MemberChange, MemberFields } from './protocol/kind_changes.ts';
export { Node, type NodeOptions } from './server/node/node.ts';
export type { SecurityOptions } from './server/options/security.ts';
export type { Damage, Verification } from './tools/inspect/verify.ts';
export { type VerifyOptions, verifyStore } from './tools/inspect/verify_store.ts';
