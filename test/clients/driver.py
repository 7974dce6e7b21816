"""Makes the calls of the shared scenarios with the Python client: one JSON line in, one JSON line out."""

import asyncio
import inspect
import json
import logging
import re
import sys
import threading
from datetime import datetime

import surfstore
import surfstore.aio

package = sys.modules[sys.argv[1]]
loop = asyncio.new_event_loop()
threading.Thread(target=loop.run_forever, daemon=True).start()
handles = []
logging.disable()
printing = threading.Lock()
KINDS = {
    surfstore.ConflictError: "conflict",
    surfstore.NotFoundError: "notFound",
    surfstore.CompactedError: "compacted",
    surfstore.DeniedError: "denied",
    surfstore.ClosedError: "aborted",
    surfstore.Error: "refused",
    (TypeError, ValueError): "usage",
}


def snake(name):
    return re.sub("[A-Z]", lambda found: f"_{found[0].lower()}", name)


def decoded(members):
    if "$bytes" in members:
        return bytes.fromhex(members["$bytes"])
    return handles[members["$handle"]] if "$handle" in members else members


def keywords(options):
    """The scenarios have the names and milliseconds of TypeScript."""
    renamed = {"ttlMs": "ttl", "deadlineMs": "timeout"}
    return {renamed.get(name, snake(name)): v / 1000 if name in renamed else v for name, v in options.items()}


def encoded(value):
    if isinstance(value, bytes):
        return {"$bytes": value.hex()}
    if isinstance(value, surfstore.KeyEntry):
        ttl = value.ttl and value.ttl * 1000
        return {
            "name": value.name,
            "revision": value.revision,
            "text": value.text,
            "ttlMs": ttl,
            "lease": value.lease,
        }
    if isinstance(value, surfstore.Change):
        entry = (
            {"name": value.name or None, "revision": value.revision}
            if value.entry is None
            else encoded(value.entry)
        )
        return {"type": value.type, **entry, "author": value.author, "note": value.note, "time": value.time}
    if isinstance(value, (surfstore.FileEntry, surfstore.Author)):
        return vars(value)
    if isinstance(value, datetime):
        return value.isoformat()
    handles.append(value)
    return {"$handle": len(handles) - 1}


def generate(parts):
    for part in parts:
        if part is None:
            raise OSError("broken")
        yield part


def wait(result):
    return asyncio.run_coroutine_threadsafe(result, loop).result() if inspect.isawaitable(result) else result


def take(items):
    """The next item of either kind of iterator, or None."""

    async def first():
        async for item in items:
            return item
        return None

    return next(items, None) if package is surfstore else wait(first())


def run(target, path, args, options):
    if path == "connect":
        return package.connect(*args, **keywords(options))
    if path == "next":
        return take(target)
    if path == "generator":
        return generate(args)
    if path == "lease":
        args = [args[0] / 1000]
    if path == "keys.update":
        suffix = args[1]
        args = [args[0], lambda text: (text or "") + suffix]
    for name in path.split("."):
        target = getattr(target, snake(name))
    result = target(*args, **keywords(options)) if callable(target) else target
    return list(iter(lambda: take(result), None)) if path.endswith((".list", ".versions")) else wait(result)


def respond(number, call):
    try:
        answer = {"value": run(*call)}
    except Exception as error:
        kinds = [kind for classes, kind in KINDS.items() if isinstance(error, classes)]
        answer = {"error": f"{(kinds or ['crash'])[0]}: {error!r}"}
    with printing:
        print(json.dumps({"number": number, **answer}, default=encoded), flush=True)


for number, line in enumerate(sys.stdin):
    threading.Thread(
        target=respond, args=(number, json.loads(line, object_hook=decoded)), daemon=True
    ).start()
