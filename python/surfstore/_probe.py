"""Tells a frozen server from a slow cluster or network, for a call that has little time."""

from __future__ import annotations

import functools
import time

from ._addresses import Address
from ._driver import driver
from ._errors import Error
from ._exchange import Limits
from ._runtime import ignoring
from ._transport import Transport

_GRACE_SECONDS = 0.1


class Probe:
    """Dividing the time among the servers instead would fail a call that needs most of it on any server."""

    def __init__(self, transport: Transport, server: Address, servers: list[Address]) -> None:
        self._transport, self._server, self._servers = transport, server, servers
        self._began: float | None = None
        self._answered_after: dict[Address, float] = {}

    def is_frozen(self) -> bool:
        """The first call asks all servers for their status. True if only others answer promptly."""
        if self._began is None:
            self._began = time.monotonic()
            for server in self._servers:
                ask = functools.partial(self._ask, server, self._began)
                driver.get().start("probe", ask, is_optional=True)
        answers = self._answered_after.copy()
        if not answers or self._server in answers:
            return False
        return time.monotonic() - self._began > 2 * min(answers.values()) + _GRACE_SECONDS

    async def _ask(self, server: Address, began: float) -> None:
        with ignoring(OSError, Error):
            if (await self._transport.send(server, "GET /admin/status", b"", "", Limits(2))).status < 500:
                self._answered_after[server] = time.monotonic() - began
