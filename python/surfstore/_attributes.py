"""The entries in which ``sync`` keeps the permissions and times of the files in a folder."""

from __future__ import annotations

import re

ENTRY = ".surfattributes"
#: Sync neither reads nor writes a larger entry.
ENTRY_BYTES_MAX = 32 * 1024 * 1024

#: The mode, the time, the version to which that time belongs, and the name.
_LINE = re.compile(r"([0-7]{3}|-) (?:(\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{3}Z) (\d{1,15})|- -) ([^/]+/?)")
_NOT_SYNCED = re.compile(
    r"[\x00-\x1f\x7f-\x9f\\\ud800-\udfff]|^(?i:[a-z]):|(?:^|[/. ])(?:/|$)|^index\.txt$|^\.surfstore(?:/|$)"
    r"|(?:^|/)(?:(?i:con|prn|aux|nul|(?:com|lpt)[0-9¹²³]|conin\$|conout\$)(?:[./]|$)"
    r"|\.surfattributes$|\.surfstore-[^/]+-\d+[<>:\"|?*]*\.tmp$)"
)


def is_entry(name: str) -> bool:
    return name.rpartition("/")[2] == ENTRY


def entry_beside(name: str) -> str:
    return name[: name.rfind("/") + 1] + ENTRY


def is_synced(name: str) -> bool:
    """False for the names that sync skips, because they are its own or are invalid on some system."""
    return not _NOT_SYNCED.search(name) and all(len(part.encode()) <= 255 for part in name.split("/"))


def move_line(texts: dict[str, str], old: tuple[str, int], new: tuple[str, int]) -> dict[str, str]:
    """Moves a file's line, given its old and new name and version. Returns the entries that have changed."""
    (old_name, old_version), (new_name, new_version) = old, new
    old_entry, new_entry = entry_beside(old_name), entry_beside(new_name)
    folders = {entry: _lines_of(text) for entry, text in texts.items()}
    line = _LINE.fullmatch(folders[old_entry].pop((0, _base(old_name)), ""))
    if line is None:
        return {}
    time = f"{line[2]} {new_version}" if line[3] == str(old_version) else "- -"
    folders[new_entry].pop((0, _base(new_name)), None)
    if (line[1], time) != ("-", "- -"):
        folders[new_entry][0, _base(new_name)] = f"{line[1]} {time} {new_name.rpartition('/')[2]}"
    return {entry: "".join(f"{lines[key]}\n" for key in sorted(lines)) for entry, lines in folders.items()}


def _base(name: str) -> bytes:
    """Sync sorts the lines by the UTF-16 code units of their names."""
    return name.rpartition("/")[2].encode("utf-16-be", "surrogatepass")


def _lines_of(text: str) -> dict[tuple[int, bytes], str]:
    """The keys give the order. Lines that are not understood stay, after the others."""
    lines = {}
    for number, line in enumerate(filter(None, text.split("\n")), 1):
        found = _LINE.fullmatch(line)
        lines[(0, found[4].encode("utf-16-be")) if found else (number, b"")] = line
    return lines
