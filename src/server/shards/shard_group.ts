export { groupOfShard, shardOfGroup } from '../../kv/shard/shard_group.ts';
