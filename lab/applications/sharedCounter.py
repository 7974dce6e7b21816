"""Increments the key counter for a number of seconds, and prints how often. sharedCounter.ts starts it."""

import os
import sys
import time

import surfstore

count, end = 0, time.monotonic() + int(sys.argv[1])
with surfstore.connect(os.environ["SURFSTORE_CLUSTER"].split(",")[-1], timeout=60) as client:
    while time.monotonic() < end:
        client.keys.update("counter", lambda text: str(int(text or 0) + 1))
        count += 1
        time.sleep(0.05)
print(count)
