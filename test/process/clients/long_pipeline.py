"""redis-py sends a whole pipeline before it reads. Prints how often its one write ran, and how many reads were right."""
import json
import sys

import redis

port, reads = int(sys.argv[1]), int(sys.argv[2])
client = redis.Redis(host="127.0.0.1", port=port, socket_timeout=30)
key, value = "k" * int(sys.argv[3]), b"v" * 1000
client.set(key, value)
client.delete("n")
pipeline = client.pipeline(transaction=False)
pipeline.incr("n")
for _ in range(reads):
    pipeline.get(key)
replies = pipeline.execute()
print(json.dumps({"writes": int(client.get("n")), "reads": replies.count(value)}))
