/** The names that Redis' access rules may use, so that rules can be copied from there. */

/** Categories of data types and modules that this server lacks are empty. */
export const CATEGORIES = words(`
  keyspace read write string admin fast slow dangerous connection transaction scripting vectorset search
  set sortedset list hash bitmap hyperloglog geo stream pubsub blocking array
  json timeseries bloom cuckoo cms topk tdigest`);

/** The commands of Redis 6 to 8.8 that have no row in the command table. */
export const OTHER_REDIS_COMMANDS = words(`
  acl|dryrun acl|help acl|load acl|save arcount ardel ardelrange arget argetrange argrep arinfo arinsert
  arlastitems arlen armget armset arnext arop arring arscan arseek arset bgrewriteaof bgsave bitcount
  bitfield bitfield_ro bitop bitpos blmove blmpop blpop brpop brpoplpush bzmpop bzpopmax bzpopmin
  client|caching client|getredir client|help client|no-touch client|pause client|reply client|tracking
  client|trackinginfo client|unblock client|unpause cluster|addslots cluster|addslotsrange
  cluster|bumpepoch cluster|count-failure-reports cluster|countkeysinslot cluster|delslots
  cluster|delslotsrange cluster|failover cluster|flushslots cluster|forget cluster|getkeysinslot
  cluster|help cluster|links cluster|meet cluster|migration cluster|myshardid cluster|replicas
  cluster|replicate cluster|reset cluster|saveconfig cluster|set-config-epoch cluster|setslot
  cluster|slaves cluster|slot-stats cluster|syncslots command|count command|docs command|getkeys
  command|getkeysandflags command|help command|info command|list config|help config|resetstat
  config|rewrite debug delex digest dump failover fcall fcall_ro function function|delete function|dump
  function|flush function|help function|kill function|list function|load function|restore function|stats
  geoadd geodist geohash geopos georadius georadius_ro georadiusbymember georadiusbymember_ro geosearch
  geosearchstore getbit hdel hexists hexpire hexpireat hexpiretime hget hgetall hgetdel hgetex hincrby
  hincrbyfloat hkeys hlen hmget hmset host: hotkeys hotkeys|get hotkeys|help hotkeys|reset hotkeys|start
  hotkeys|stop hpersist hpexpire hpexpireat hpexpiretime hpttl hrandfield hscan hset hsetex hsetnx hstrlen
  httl hvals increx lastsave latency latency|doctor latency|graph latency|help latency|histogram
  latency|history latency|latest latency|reset lcs lindex linsert llen lmove lmpop lolwut lpop lpos lpush
  lpushx lrange lrem lset ltrim memory|doctor memory|help memory|malloc-stats memory|purge memory|stats
  migrate module module|help module|list module|load module|loadex module|unload monitor move msetex
  object|freq object|help object|idletime object|refcount pfadd pfcount pfdebug pfmerge pfselftest post
  psubscribe psync publish pubsub pubsub|channels pubsub|help pubsub|numpat pubsub|numsub
  pubsub|shardchannels pubsub|shardnumsub punsubscribe replconf replicaof restore restore-asking rpop
  rpoplpush rpush rpushx sadd save scard script|debug script|help script|kill sdiff sdiffstore setbit
  shutdown sinter sintercard sinterstore sismember slaveof slowlog|help smembers smismember smove sort
  sort_ro spop spublish srandmember srem sscan ssubscribe stralgo subscribe substr sunion sunionstore
  sunsubscribe swapdb sync trimslots unsubscribe waitaof xack xackdel xadd xautoclaim xcfgset xclaim xdel
  xdelex xgroup xgroup|create xgroup|createconsumer xgroup|delconsumer xgroup|destroy xgroup|help
  xgroup|setid xidmprecord xinfo xinfo|consumers xinfo|groups xinfo|help xinfo|stream xlen xnack xpending
  xrange xread xreadgroup xrevrange xsetid xtrim zadd zcard zcount zdiff zdiffstore zincrby zinter
  zintercard zinterstore zlexcount zmpop zmscore zpopmax zpopmin zrandmember zrange zrangebylex
  zrangebyscore zrangestore zrank zrem zremrangebylex zremrangebyrank zremrangebyscore zrevrange
  zrevrangebylex zrevrangebyscore zrevrank zscan zscore zunion zunionstore`);

/** A command of one of the modules that come with Redis 8. */
export const MODULE_COMMAND = /^(_?ft|json|ts|bf|cf|cms|topk|tdigest)\.\w+$/;

function words(text: string): readonly string[] {
  return text.trim().split(/\s+/);
}
