/// <reference lib="esnext.disposable" preserve="true" />
/** The public door `envelopedb/client`. It loads no server or storage code. */
export type { If } from '../base/condition.ts';
export { EnvelopeError } from '../base/errors.ts';
export type { Page, Pairs, Scored, StreamEntry } from '../codec/collection_values.ts';
export {
  type BucketOptions,
  type Encoding,
  json,
  type KeyEncoding,
  type ValueEncoding,
} from '../codec/encoding.ts';
export type { Bounds, Range } from '../codec/range.ts';
export { Client, ClientError, type ConnectOptions, type ReadChoice, type StaleChoice } from './client.ts';
export type { Batch } from './driver/batch.ts';
export type {
  Bucket,
  Entry,
  FeedOptions,
  ScanOptions,
  VectorItem,
  VectorMatch,
  VectorSearchOptions,
} from './driver/bucket.ts';
export type {
  CampaignOptions,
  Cluster,
  LockOptions,
  ReplyOptions,
  SubscribeOptions,
} from './driver/cluster.ts';
export type {
  HashHandle,
  ListHandle,
  SetHandle,
  SortedSetHandle,
  StreamHandle,
} from './driver/collections_generated.ts';
export { type ClusterOptions, connect } from './driver/connect.ts';
export { DriverError, type DriverErrorCode } from './driver/driver_error.ts';
export type { DriverSeams } from './driver/engine/seams.ts';
export type { Bytes } from './driver/key_space.ts';
export type { Lock } from './driver/lock.ts';
export type { CallOptions, PutOptions, ReadOptions } from './driver/options.ts';
export type { Reply } from './driver/reply.ts';
export type { Change, Feed, Scan } from './driver/streams.ts';
export type { Message } from './driver/subscription.ts';
export type { Transaction, TransactionOptions } from './driver/transaction.ts';
export type {
  HashInTransaction,
  ListInTransaction,
  SetInTransaction,
  SortedSetInTransaction,
  StreamInTransaction,
} from './driver/transaction_generated.ts';
export { OnceClient, type OnceOptions } from './once_client.ts';
export type { ClientReply } from './reply_reader.ts';
