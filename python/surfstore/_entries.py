"""What reads return, and how values are converted from and to the JSON of the servers."""

from __future__ import annotations

import base64
import json
import re
from dataclasses import dataclass, field, fields
from datetime import datetime
from decimal import Decimal
from typing import Any, Generic, Literal, TypeVar, Union

from ._errors import RefusedError

Json = dict[str, Any]
#: A revision, or a time. A ``datetime`` without a zone is local; text needs ISO 8601 with a zone.
Moment = Union[int, datetime, str]
E = TypeVar("E")

_SURROGATE = re.compile("[\ud800-\udfff]")
_TOMBSTONES = (["0"], [0], "0", 0)


@dataclass(frozen=True)
class KeyEntry:
    """A key with its value."""

    name: str
    #: The revision of the last write.
    revision: int
    #: The value as text. Reading it raises RefusedError if the value is not UTF-8.
    text: str = field(compare=False)
    #: The exact value.
    bytes: bytes = field(repr=False)
    #: The time to live that the key was written with, in seconds.
    ttl: float | None = None
    #: The id of the key's lease.
    lease: str | None = None

    def json(self) -> Any:
        """Parses the text."""
        return json.loads(self.text.removeprefix("\ufeff"))


class _BinaryEntry(KeyEntry):
    """A value that is not UTF-8 has no text. A program can still list, compare and log its entry."""

    #: ``asdict`` and ``replace`` read every field. The linter wants ``ClassVar``, but dataclasses
    #: declares this attribute itself, and nothing changes it.
    __dataclass_fields__ = {each.name: each for each in fields(KeyEntry) if each.name != "text"}  # noqa: RUF012

    def __init__(self, **members: Any) -> None:
        super().__init__(text="", **members)

    @property
    def text(self) -> str:
        raise RefusedError(
            f"the value of the key {self.name!r} is not UTF-8 text; "
            "read it with get_bytes(), or with bytes of its entry"
        )

    @text.setter
    def text(self, _: str) -> None:
        """For the constructor."""

    def __repr__(self) -> str:
        return f"KeyEntry(name={self.name!r}, revision={self.revision}, ttl={self.ttl}, lease={self.lease!r})"


@dataclass(frozen=True)
class FileEntry:
    """A file without its content."""

    name: str
    revision: int
    version: int
    hashlist: Any = field(repr=False)


@dataclass(frozen=True)
class Author:
    """The credential with which a change was made."""

    kind: str
    name: str


@dataclass(frozen=True)
class Change(Generic[E]):
    """A write, a deletion, or the mark that the changes so far equal the store at ``revision``."""

    type: Literal["set", "delete", "progress"]
    name: str
    revision: int
    #: The new entry; None unless the type is ``set``. Type checkers cannot see that rule, so None is ``Any``.
    entry: E | Any = None
    author: Author | None = None
    note: str | None = None
    #: Only in ``versions``, and only from about a second after the write.
    time: datetime | None = None


class _Float(float):
    """Keeps the server's spelling of a number, which differs from Python's, as in ``1e-7``."""

    def __init__(self, text: str) -> None:
        self.text = text


_decode_json = json.JSONDecoder(parse_float=_Float).decode


def parse_json(body: bytes) -> Json:
    try:
        members = _decode_json(body.decode("utf-8", "surrogatepass"))
    except ValueError:
        members = None
    if not isinstance(members, dict):
        raise RefusedError("the answer is not that of a SurfStore server; check the address")
    return members


def _json_text(value: Any) -> str:
    if isinstance(value, list):
        return f"[{','.join(map(_json_text, value))}]"
    if isinstance(value, dict):
        return "{" + ",".join(f"{_json_text(name)}:{_json_text(each)}" for name, each in value.items()) + "}"
    if isinstance(value, _Float):
        return value.text
    return json.dumps(value, ensure_ascii=False).encode("utf-8", "backslashreplace").decode()


def key_entry(record: Json) -> KeyEntry:
    """A value that was written as JSON, and is not a string, reads as its JSON text."""
    name, revision, value, lease = record["name"], record["revision"], record["value"], record.get("lease")
    ttl = record["ttl_ms"] / 1000 if "ttl_ms" in record else None
    # Only bytes that are not UTF-8 have an encoding.
    if "encoding" in record:
        return _BinaryEntry(name=name, revision=revision, bytes=base64.b64decode(value), ttl=ttl, lease=lease)
    text = value if isinstance(value, str) else _json_text(value)
    data = (text if text.isascii() else _SURROGATE.sub("\ufffd", text)).encode()
    return KeyEntry(name, revision, text, data, ttl, lease)


def items_of(hashlist: Any) -> list[Any]:
    """Other clients may have stored a single item instead of a list."""
    return hashlist if isinstance(hashlist, list) else [hashlist]


def is_live(record: Json) -> bool:
    """False for a missing name, and for the tombstone of a file."""
    return "removed" not in record and record.get("hashlist") not in _TOMBSTONES


def require_name(name: object) -> str:
    if not isinstance(name, str):
        raise TypeError(f"a name must be str, not {type(name).__name__}")
    return name


def bytes_of_name(name: str) -> bytes:
    try:
        return name.encode("utf-8", "surrogateescape")
    except UnicodeError:
        return name.encode("utf-8", "surrogatepass")


def encode_moment(at: Moment | None) -> int | str | None:
    return at.astimezone().isoformat() if isinstance(at, datetime) else at


def encode_step(step: Json) -> Json:
    """Lets a step have bytes as its value, a Lease as its lease, and a binary name as its key."""
    if not isinstance(step, dict):
        raise TypeError(f"a step must be a dict such as {{'key': 'a', 'value': '1'}}, not {step!r}")
    step = dict(step)
    if isinstance(step.get("value"), (bytes, bytearray, memoryview)):
        step.update(value=base64.b64encode(step["value"]).decode(), encoding="base64")
    for member in ("value", "hashlist"):
        if not isinstance(step.get(member, ""), str):
            json.loads(
                json.dumps(step[member]), parse_int=_require_exact, object_pairs_hook=_require_distinct
            )
    if "lease" in step:
        step["lease"] = getattr(step["lease"], "id", step["lease"])
    if isinstance(step.get("key"), str) and _SURROGATE.search(step["key"]):
        step["binary_name"] = True
    return step


def _require_exact(digits: str) -> None:
    """The servers keep a double. They print its shortest digits, and from 1e21 on as a float."""
    double = float(digits)
    if Decimal(digits) != Decimal(repr(double)) or (abs(double) >= 1e21 and int(digits) != double):
        raise ValueError(
            f"the integer {digits} would be rounded; store the value as JSON text, with json.dumps()"
        )


def _require_distinct(members: list[tuple[str, Any]]) -> None:
    if len(dict(members)) < len(members):
        raise ValueError("two keys of a dict, such as 1 and '1', are the same in JSON; rename one of them")


def ttl_ms(seconds: float) -> int:
    if not isinstance(seconds, (int, float)) or not 1 <= seconds <= 86_400:
        raise ValueError(f"ttl must be from 1 to 86400 seconds, not {seconds!r}")
    return round(seconds * 1000)
