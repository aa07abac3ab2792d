"""The first examples of redis-py and Redis OM. The arguments are an example's name and a node's port."""

import sys
import time

import redis
from redis.cache import CacheConfig


def json_values(port):
    client = redis.Redis(port=port)
    client.json().set("bike", "$", {"model": "Deimos", "price": 4972, "colors": ["black"]})
    client.json().arrappend("bike", "$.colors", "silver")
    assert client.json().numincrby("bike", "$.price", 28) == [5000]
    assert client.json().get("bike") == {"model": "Deimos", "price": 5000, "colors": ["black", "silver"]}
    assert client.json().get("bike", "$.colors[-1]") == ["silver"]


def cache(port):
    client = redis.Redis(port=port, protocol=3, cache_config=CacheConfig())
    writer = redis.Redis(port=port)
    writer.set("city", "Oslo")
    assert client.get("city") == b"Oslo"
    assert client.get_cache().size == 1
    writer.set("city", "Lima")
    deadline = time.monotonic() + 10
    while client.get("city") != b"Lima":
        assert time.monotonic() < deadline, "the cache is stale"
        time.sleep(0.01)


def object_mapper(port):
    from redis_om import HashModel, JsonModel, get_redis_connection

    connection = get_redis_connection(port=port)

    class Customer(HashModel, index=True):
        name: str
        code: str

        class Meta:
            database = connection

    class Order(JsonModel, index=True):
        items: list[str]

        class Meta:
            database = connection

    customer = Customer(name="Zoë", code="1234").save()
    assert Customer.get(customer.pk).name == "Zoë"
    customer.expire_field("code", 120)
    assert 0 < customer.field_ttl("code") <= 120
    order = Order(items=["tea"]).save()
    assert Order.get(order.pk).items == ["tea"]
    orders = [order] + [Order(items=[]).save() for _ in range(25)]
    assert sorted(Order.all_pks()) == sorted(one.pk for one in orders)


globals()[sys.argv[1]](int(sys.argv[2]))
