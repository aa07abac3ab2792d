"""redis-py with its defaults: does its job for each line of input, and prints its count."""
import os
import sys

import redis

kind, url = sys.argv[1:]
client = (redis.RedisCluster if kind == "cluster" else redis.Redis).from_url(url)
key = f"python:{os.getpid()}"
for _ in sys.stdin:
    try:
        with client.lock(key + ":lock", timeout=5) as lock:
            assert not client.lock(key + ":lock").acquire(blocking=False)
            assert lock.extend(5)
        assert client.get(key + ":lock") is None
        assert client.client_info() and client.info() and client.config_get("max*")
        count, _ = client.pipeline().incr(key).expire(key, 3600).execute()
        assert list(client.scan_iter(f"pyth?n:{os.getpid()}")) == [key.encode()]
        print(count, flush=True)
    except Exception as error:
        print(repr(error), flush=True)
