"""An old client of SurfStore, kept for programs that have copied it. teams/python.md describes its successor."""
import http.client
import json
import os
import ssl
import time
import urllib.error
import urllib.request
import uuid


class Client:
    """Any server passes a call on to the leader. If one fails, or has no leader, the next is tried."""

    def __init__(self, servers, deadline=30):
        """servers: 'HOST:PORT' or URLs, separated by commas. Reads SURFSTORE_TOKEN and SURFSTORE_CA."""
        if ":" not in servers and (os.path.isfile(servers) or servers.endswith(".txt")):
            raise ValueError(f"{servers} names a file; give the addresses of the servers, such as 'localhost:9001'")
        token, ca = (os.environ.get(name, "").strip() for name in ("SURFSTORE_TOKEN", "SURFSTORE_CA"))
        scheme = "https" if ca or "https://" in servers.lower() else "http"
        hosts = [server.strip().split("://")[-1].split("/")[0] for server in servers.split(",")]
        self.urls = [f"{scheme}://{host}" for host in hosts]
        self.context = ssl.create_default_context(cafile=ca or None) if scheme == "https" else None
        self.headers = {"Content-Type": "application/json"}
        if token:
            self.headers["Authorization"] = f"Bearer {token}"
        self.deadline, self.current = deadline, 0

    def call(self, path, **body):
        """Calls a path such as records or transactions. After TimeoutError, a write may have been applied."""
        if path in ("transactions", "delete-prefix", "history/keep", "leases/grant", "leases/revoke"):
            body["request"] = str(uuid.uuid4())  # all attempts share it, so they take effect once
        data = json.dumps({**body, "timeout_ms": 2000}).encode()
        wait = body.get("wait_ms", 0) / 1000
        end = time.monotonic() + wait + self.deadline
        while True:
            at = self.current
            request = urllib.request.Request(f"{self.urls[at]}/{path}", data, self.headers)
            try:
                with urllib.request.urlopen(request, timeout=wait + 3, context=self.context) as response:
                    return json.load(response)
            except urllib.error.HTTPError as error:
                text = error.read().decode(errors="replace").strip()
                if not text.startswith("<"):  # a proxy's page says no more than its status
                    error.msg = text
                if error.code not in (502, 503, 504) or text.startswith("levelTooLow"):
                    raise
                failure = error
            except (OSError, http.client.HTTPException) as error:
                if isinstance(getattr(error, "reason", None), ssl.SSLCertVerificationError):
                    raise
                failure = error
            if time.monotonic() >= end:
                raise TimeoutError(f"no server has answered /{path}; {self.urls[at]}: {failure}")
            self.current = (at + 1) % len(self.urls)
            time.sleep(0.1)

    def transact(self, *steps):
        """Returns the revision of the transaction, or None if a condition has failed."""
        return self.call("transactions", steps=steps).get("revision")
