/**
 * The version of Redis whose commands clients may expect. Libraries and tools switch features on by it. With 8.8 they would offer
 * arrays, which a node lacks. RDB files and payloads have versions of their own.
 */
export const REDIS_VERSION = '8.6.2';
/** The default answer of HELLO for `server`. */
export const SERVER_NAME = 'redis';
/** Libraries look for these before they use their commands. The first two versions came with Redis 7.4, the others with Redis 8.8. */
export const MODULES = [
  { name: 'search', ver: 21_005, path: '', args: [] },
  { name: 'ReJSON', ver: 20_803, path: '', args: [] },
  { name: 'bf', ver: 80_803, path: '', args: [] },
  { name: 'timeseries', ver: 80_807, path: '', args: [] },
];
/** The settings of these modules in Redis 8, with their defaults. Here they are fixed, since all replicas must have the same. */
export const MODULE_SETTINGS = {
  'bf-error-rate': '0.01',
  'bf-initial-size': '100',
  'bf-expansion-factor': '2',
  'cf-initial-size': '1024',
  'cf-bucket-size': '2',
  'cf-max-iterations': '20',
  'cf-expansion-factor': '1',
  'cf-max-expansions': '32',
  'ts-retention-policy': '0',
  'ts-duplicate-policy': 'block',
  'ts-compaction-policy': '',
  'ts-encoding': 'compressed',
  'ts-chunk-size-bytes': '4096',
  'ts-ignore-max-time-diff': '0',
  'ts-ignore-max-val-diff': '0.000000',
} as const;
