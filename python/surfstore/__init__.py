"""The client of SurfStore: keys, files, transactions, watches, leases and locks.

with surfstore.connect("localhost:9001") as client:
    client.keys.set("color", "red")
"""

from ._client import Client, connect
from ._entries import Author, Change, FileEntry, KeyEntry
from ._errors import (
    ClosedError,
    CompactedError,
    ConfigError,
    ConflictError,
    DeadlineError,
    DeniedError,
    Error,
    LockLostError,
    NotFoundError,
    RefusedError,
)
from ._files import Files
from ._keys import Keys
from ._lease import Lease
from ._lock import Lock
from ._watch import Watch

__version__ = "1.1.0"

__all__ = [
    "Author",
    "Change",
    "Client",
    "ClosedError",
    "CompactedError",
    "ConfigError",
    "ConflictError",
    "DeadlineError",
    "DeniedError",
    "Error",
    "FileEntry",
    "Files",
    "KeyEntry",
    "Keys",
    "Lease",
    "Lock",
    "LockLostError",
    "NotFoundError",
    "RefusedError",
    "Watch",
    "connect",
]
