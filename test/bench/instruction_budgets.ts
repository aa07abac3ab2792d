/** Budgets for the counts of `npm run bench -- instructions`. Lower a budget when a change lowers its count. */

/** Instructions per operation of the leader and of a follower, as counted. */
export const COUNTS: Record<string, [leader: number, follower: number]> = {
  SET: [36_599, 16_682],
  GET: [18_967, 479],
  'SET at a follower': [35_296, 28_415],
  'SET, 16 shards': [54_488, 33_222],
  'SET pipelined': [28_386, 15_968],
  'SET pipelined, new keys': [30_477, 18_181],
  'SET pipelined, beside a large list': [30_117, 17_602],
  'GET pipelined': [14_494, 596],
  'half SET, half GET': [31_708, 9627],
  HSET: [43_816, 30_846],
  'HSET, new hashes': [42_939, 29_878],
  'HSET, cold hashes': [50_691, 37_594],
  LPUSH: [39_753, 26_766],
  RPOP: [39_125, 27_256],
  SADD: [43_397, 30_531],
  ZADD: [71_816, 58_613],
  XADD: [51_092, 36_484],
  'LRANGE of 100': [87_211, 1820],
  MULTI: [99_600, 49_473],
  "a rate limiter's script": [205_993, 43_993],
  'a BullMQ job': [2_148_012, 623_735],
  'a BullMQ job at a follower': [2_205_910, 732_157],
};
