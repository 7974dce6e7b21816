"""Runs a command under the Python client's lock. Usage: underLock.py CLUSTER NAME TTL COMMAND..."""

import os
import subprocess
import sys

import surfstore

cluster, name, ttl, *command = sys.argv[1:]
with surfstore.connect(cluster) as client, client.lock(name, ttl=int(ttl)) as lock:
    subprocess.run(command, env={**os.environ, "SURFSTORE_REVISION": str(lock.revision)}, check=False)
