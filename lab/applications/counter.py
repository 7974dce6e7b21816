"""Increments a counter over HTTP, and compares it with its own count. Usage: counter.py wrong|correct SECONDS"""
import http.client, json, os, random, sys, time, urllib.request, uuid

SERVERS = os.environ["SURFSTORE_CLUSTER"].split(",")


def post(path: str, body: dict) -> dict:
    while True:
        url = f"http://{random.choice(SERVERS)}/{path}"
        request = urllib.request.Request(url, json.dumps(body).encode(), {"Content-Type": "application/json"})
        try:
            return json.load(urllib.request.urlopen(request, timeout=2))
        except (OSError, http.client.HTTPException) as error:
            print(f"{path}: {error}")
            time.sleep(0.1)
            if path == "transactions" and sys.argv[1] == "wrong":
                return {"applied": False}


def read() -> dict:
    return {"value": 0, **post("records", {"keys": ["counter"]})["keys"][0]}


count, end = 0, time.monotonic() + int(sys.argv[2])
while time.monotonic() < end:
    record = read()
    step = {"key": "counter", "ifRevision": record["revision"], "value": record["value"] + 1}
    count += post("transactions", {"steps": [step], "request": str(uuid.uuid4())})["applied"]
    time.sleep(0.05)
stored = read()["value"]
print(f"counted {count}, stored {stored}")
sys.exit(stored != count)
