"""The entry point of the package."""

from __future__ import annotations

import math
import numbers
import os
from collections.abc import Callable, Iterable

from ._addresses import Location, resolve
from ._connection import Connection
from ._driver import blocking, run
from ._entries import Json, encode_step
from ._files import Files
from ._keeper import Keepers
from ._keys import Keys
from ._lease import Lease
from ._lock import Lock, Wait
from ._operations import OPERATIONS
from ._records import Fenced, transact
from ._transport import Token, Transport


def connect(
    cluster: Location | None = None,
    *,
    token: Token | None = None,
    ca: str | os.PathLike[str] | None = None,
    note: str = "",
    timeout: float | None = None,
) -> Client:
    """Returns a client, which connects at its first call and may be shared by threads.

    :param cluster: a cluster file, or addresses such as ``"a:9001,b:9001"``; by default SURFSTORE_CLUSTER.
        One address is enough, because the client asks that server for the others.
    :param token: text, or a function that is called before each request; by default SURFSTORE_TOKEN.
        Without TLS, it is sent only to loopback, or to an ``http://`` URL and the servers that it names.
    :param ca: the cluster's ``ca.crt``, as a path or as PEM text; by default SURFSTORE_CA. It turns TLS on.
    :param note: a text that the history keeps with each change of this client.
    :param timeout: the seconds that a request may take, including its retries. The default is 30, and
        is extended while a transfer keeps moving.
    """
    if timeout is not None and not isinstance(timeout, numbers.Real):
        raise TypeError(f"timeout must be a number of seconds, not {type(timeout).__name__}")
    if timeout is not None and math.isnan(timeout):
        raise ValueError("timeout must be a number of seconds, or math.inf for no limit")
    servers, schemes = resolve(cluster)
    transport = Transport(token, ca, "https" in schemes, dict(zip(servers, schemes)))
    return Client(Connection(servers, transport, timeout, note or ""))


class Client:
    """The result of ``connect``. ``with`` closes it. A pickled client includes its token."""

    def __init__(self, connection: Connection) -> None:
        if not isinstance(connection, Connection):
            raise TypeError("call surfstore.connect() to get a client")
        self._connection, self._keepers = connection, Keepers(connection)
        self.keys = Keys(connection)
        self.files = Files(connection)

    @blocking
    async def transact(
        self,
        steps: Iterable[Json],
        *,
        lock: Fenced | None = None,
        note: str | None = None,
        timeout: float | None = None,
    ) -> int:
        """Applies up to 10,000 steps and returns their revision; or none, and raises ConflictError."""
        return await transact(self._connection, steps, lock, note, timeout)

    @blocking
    async def call(
        self, operation: str, argument: Json, *, note: str | None = None, timeout: float | None = None
    ) -> Json:
        """Makes any call of docs/reference/calls.md, and returns its result. A write takes effect once."""
        if operation not in OPERATIONS:
            raise ValueError(f"there is no call {operation!r}; the calls are {', '.join(OPERATIONS)}")
        if not isinstance(argument, dict):
            raise TypeError(f"the argument must be a dict, not {type(argument).__name__}")
        if "request" in argument or "timeout_ms" in argument:
            raise ValueError("the client sets request and timeout_ms itself; to limit a call, give timeout")
        path, is_write = OPERATIONS[operation]
        if not is_write:
            return await self._connection.call(path, argument, timeout)
        if isinstance(argument.get("steps"), list):
            argument = {**argument, "steps": [encode_step(step) for step in argument["steps"]]}
        return await self._connection.write(path, argument, timeout, note)

    def lease(
        self, ttl: float, *, on_lost: Callable[[], object] | None = None, timeout: float | None = None
    ) -> Lease:
        """Grants a lease of ``ttl`` seconds that renews itself. ``on_lost`` runs in a thread of its own."""
        return run(Lease(self._keepers.current(), ttl, on_lost)._grant(timeout))

    def lock(
        self,
        name: str,
        *,
        ttl: float = 10,
        value: str | None = None,
        on_lost: Callable[[], object] | None = None,
        timeout: float | None = None,
    ) -> Lock:
        """Acquires a fair lock, which renews itself. It is not re-entrant.

        Without ``timeout``, the call waits for other holders and through outages; with 0, it tries once.
        If the lock is still held at the end, ConflictError is raised.
        """
        return run(Wait(self._keepers.current(), name, ttl, value, timeout).acquire(on_lost))

    def close(self) -> None:
        """Ends all calls and watches, also in other threads. Locks and leases that are held then expire."""
        self._connection.notice_fork()
        self._keepers.current().close()
        self._connection.transport.close()

    def __enter__(self) -> Client:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()
