"""Reads the addresses of a cluster from text or from a cluster file."""

from __future__ import annotations

import contextlib
import os
import re
import shlex
import unicodedata
from collections.abc import Iterable
from typing import NamedTuple, Union

from ._errors import ConfigError
from ._runtime import raise_if_from_signal

Location = Union[str, "os.PathLike[str]", Iterable[str]]

_ADDRESS = re.compile(
    r"(?:(?P<scheme>https?)://)?(?:\[(?P<six>[0-9a-f:.]+(?:%\w+)?)\]|(?P<name>[\w.-]+))"
    r"(?::(?P<port>[0-9]{1,5}))?(?:/(?:RPC2/?|ui(?:/[^?#]*)?)?)?(?:[?#]\S*)?",
    re.IGNORECASE,
)
#: The host of a line in a cluster file whose number no server has.
_PLACEHOLDER = "unused.invalid"


class Address(NamedTuple):
    host: str
    port: int

    @property
    def is_loopback(self) -> bool:
        return re.fullmatch(r"localhost\.?|127(\.[0-9]{1,3}){3}|::1", self.host) is not None

    def __str__(self) -> str:
        return f"[{self.host}]:{self.port}" if ":" in self.host else f"{self.host}:{self.port}"


def parse_address(text: str) -> Address | None:
    """Parses ``HOST:PORT``, ``[::1]:9001`` or a URL."""
    found = _ADDRESS.fullmatch(text.strip())
    if found is None:
        return None
    port = int(found["port"] or {"http": 80, "https": 443}.get((found["scheme"] or "").lower(), 0))
    return Address((found["six"] or found["name"]).lower(), port) if 0 < port < 65_536 else None


def without_placeholders(addresses: Iterable[Address | None]) -> list[Address]:
    return [each for each in addresses if each is not None and each.host != _PLACEHOLDER]


def resolve(location: Location | None) -> tuple[list[Address], list[str]]:
    """Returns the addresses, and the scheme of each, which is empty unless a URL was given."""
    if location is None:
        location = os.environ.get("SURFSTORE_CLUSTER", "").strip()
    if isinstance(location, os.PathLike) or (isinstance(location, str) and os.path.exists(location)):
        servers = _read_cluster_file(os.fspath(location))
        return servers, [""] * len(servers)
    texts = (location if isinstance(location, str) else ",".join(location)).split(",")
    if texts == [""]:
        raise ConfigError("give connect() an address or a cluster file, or set SURFSTORE_CLUSTER")
    if any("@" in text for text in texts):
        raise ConfigError("remove the user and the password from the address, and pass token= instead")
    addresses = [parse_address(text) for text in texts]
    if None in addresses:
        wrong = texts[addresses.index(None)].split("?")[0]
        # Several words may be the content of a file, such as the tokens.
        given = "a text with spaces" if len(wrong.split()) > 1 else repr(wrong)
        raise ConfigError(f"{given} is neither a cluster file nor an address such as 'localhost:9001'")
    schemes = [text.strip().lower().split("://")[0] if "://" in text else "" for text in texts]
    return [each for each in addresses if each is not None], schemes


def read_text(path: str) -> str:
    """Zero bytes are refused, because ASCII in UTF-16 is also valid UTF-8."""
    try:
        with open(path, "rb") as file:
            data = file.read()
    except OSError as error:
        raise_if_from_signal(error)
        raise ConfigError(f"{path} cannot be read: {error.strerror}") from None
    with contextlib.suppress(UnicodeDecodeError):
        if b"\0" not in data:
            return data.decode("utf-8-sig")
    name = f"./{path}" if path.startswith("-") else path
    rest = f"-t UTF-8 {shlex.quote(name)} > {shlex.quote(name + '.utf8')}"
    if data[:2] in (b"\xff\xfe", b"\xfe\xff"):
        raise ConfigError(f"{path} is not UTF-8: it is UTF-16, so convert it with iconv -f UTF-16 {rest}")
    raise ConfigError(
        f"{path} is not UTF-8: if it is Windows-1252, convert it with iconv -f WINDOWS-1252 {rest}, "
        f"if it is UTF-16, with iconv -f UTF-16 {rest}, and otherwise name its encoding after -f"
    )


def _read_cluster_file(path: str) -> list[Address]:
    """As for the servers, only the first M lines of servers count, and other labels are skipped."""
    sizes, servers = [], []
    text = "".join(char for char in read_text(path) if unicodedata.category(char) != "Cf" and char != "\x1a")
    for number, line in enumerate(re.split(r"\r\n|[\r\n]", text), 1):
        label, colon, value = (part.strip() for part in line.split("#")[0].partition(":"))
        if bool(label) != bool(colon):
            raise ConfigError(f'{path}:{number}: expected "M: N" or "metadataI: host:port"')
        if label.lower() == "m":
            sizes.append(value)
        elif re.fullmatch(r"metadata\s*\d*", label, re.IGNORECASE):
            servers.append((number, re.sub(r"\s*:\s*(?=\d+$)", ":", value)))
    if len(sizes) != 1 or not re.fullmatch(r"[0-9]{1,9}", sizes[0]) or not 0 < int(sizes[0]) <= len(servers):
        raise ConfigError(f'{path} needs one line "M: N", and N lines "metadataI: host:port"')
    addresses = []
    for number, value in servers[: int(sizes[0])]:
        address = None if "/" in value else parse_address(value)
        if address is None:
            raise ConfigError(f"{path}:{number}: expected host:port, as in localhost:9001")
        addresses.append(address)
    return without_placeholders(addresses) or addresses
