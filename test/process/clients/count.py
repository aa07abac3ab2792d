"""redis-py's RedisCluster with its defaults: counts the keys, publishes, and flushes all masters."""
import json
import sys

import redis

client = redis.RedisCluster.from_url(sys.argv[1])
counts = {
    "size": client.dbsize(target_nodes=client.PRIMARIES),
    "scanned": len(list(client.scan_iter())),
    "listed": len(client.keys(target_nodes=client.PRIMARIES)),
    "receivers": client.publish("news", "hello"),
}
assert client.pubsub_numsub("news", target_nodes=client.ALL_NODES) == [(b"news", counts["receivers"])]
assert client.flushall()
print(json.dumps(counts))
