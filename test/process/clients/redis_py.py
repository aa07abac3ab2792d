"""redis-py with its defaults: does its job for each line of input, and prints its count."""
import os
import struct
import sys
from urllib.parse import urlsplit

import redis

kind, url = sys.argv[1:]
if kind == "sentinel":
    nodes = [urlsplit(one) for one in [url, *os.environ["FOLLOWERS"].split()]]
    access = {"username": nodes[0].username, "password": nodes[0].password, "ssl": nodes[0].scheme == "rediss"}
    sentinels = redis.Sentinel([(node.hostname, node.port) for node in nodes], sentinel_kwargs=access, **access)
    client = sentinels.master_for("mymaster")
else:
    client = (redis.RedisCluster if kind == "cluster" else redis.Redis).from_url(url)
key = f"python:{os.getpid()}"


def use_vectors(name):
    client.delete(name)
    sets = client.vset()
    assert sets.vadd(name, [1, 0], "a", attributes={"n": 1})
    assert sets.vadd(name, struct.pack("<2f", 0, 2), "b")
    assert list(sets.vsim(name, "a", with_scores=True, with_attribs=True).values()) == [
        {"score": 1, "attributes": {"n": 1}},
        {"score": 0.5, "attributes": None},
    ]
    assert sets.vsetattr(name, "b", {"n": 2}) and sets.vgetattr(name, "b") == {"n": 2}
    assert sets.vsim(name, [1, 0], filter=".n > 1") == [b"b"]
    assert sets.vemb(name, "b") == [0, 2]
    assert sets.vemb(name, "b", raw=True)["raw"] == bytes([0, 127])
    assert sets.vlinks(name, "a", with_scores=True)[-1] == {b"b": 0.5}
    assert sets.vinfo(name)[b"size"] == sets.vcard(name) == sets.vdim(name) == 2
    assert sets.vrem(name, "a") and sets.vrange(name, "-", "+") == [sets.vrandmember(name)]


def trim_stream(name):
    client.xadd(name, {"f": "v"})
    assert client.xtrim(name, maxlen=0) >= 1 and client.xlen(name) == 0


for _ in sys.stdin:
    try:
        with client.lock(key + ":lock", timeout=5) as lock:
            assert not client.lock(key + ":lock").acquire(blocking=False)
            assert lock.extend(5)
        assert client.get(key + ":lock") is None
        assert client.client_info() and client.info() and client.config_get("max*")
        assert client.publish(key, "hello") == 0
        trim_stream(key + ":stream")
        if redis.VERSION[0] >= 6:
            use_vectors(key + ":vectors")
        count, _ = client.pipeline().incr(key).expire(key, 3600).execute()
        assert list(client.scan_iter(f"pyth?n:{os.getpid()}")) == [key.encode()]
        print(count, flush=True)
    except Exception as error:
        print(repr(error), flush=True)
