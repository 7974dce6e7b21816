"""Locks and watches with python3-etcd3. The argument is the port of a server on this machine."""
import sys

import etcd3

client = etcd3.client("127.0.0.1", int(sys.argv[1]), timeout=30)

first, second = client.lock("python"), client.lock("python")
assert first.acquire() and first.is_acquired()
assert not second.acquire(timeout=0)
assert first.refresh()[0].TTL == first.ttl
assert first.release()
assert second.acquire() and not first.is_acquired()
assert second.release()

events, cancel = client.watch_prefix("python/")
client.put("python/a", b"\xff\x00")
client.delete("python/a")
put, delete = next(events), next(events)
assert isinstance(put, etcd3.events.PutEvent) and put.value == b"\xff\x00"
assert isinstance(delete, etcd3.events.DeleteEvent) and delete.key == b"python/a"
cancel()
print(f"python3-etcd3 {etcd3.__version__}: lock, watch")
