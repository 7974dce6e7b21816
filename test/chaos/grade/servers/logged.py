"""Runs another server of this folder, which then logs each call that it receives, and each answer.

    python3 logged.py SCRIPT NAME CONFIG ID

A line is JSON. Its time is that of a clock which all processes share. A pause is logged when it has ended.
"""

import json
import os
import runpy
import signal
import sys
import time
from xmlrpc.server import SimpleXMLRPCDispatcher


def log(**event):
    os.write(1, (json.dumps({"at": time.monotonic(), "server": int(sys.argv[-1]), **event}) + "\n").encode())


def dispatch(self, method, params, original=SimpleXMLRPCDispatcher._dispatch):
    call = f"{method}({json.dumps(params)[1:-1]})"
    log(call=call)
    answer = "a fault"
    try:
        answer = original(self, method, params)
        return answer
    finally:
        log(call=call, answer=answer)


SimpleXMLRPCDispatcher._dispatch = dispatch
signal.signal(signal.SIGCONT, lambda *_: log(call="resume"))
sys.argv = sys.argv[1:]
runpy.run_path(sys.argv[0], run_name="__main__")
