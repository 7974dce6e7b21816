"""A slow line to a port on loopback: slowLine.py PORT BYTES_PER_SECOND SILENT_AFTER_BYTES

Prints its own port, and then a line for each connection that is in progress. SIGUSR1 lifts the limit on the rate.

Linux sizes the buffers of a connection by its segments, which have 64 KiB on loopback. A server can then write megabytes
that nobody reads. The segments of Ethernet and small buffers prevent that, and Node.js can set neither.
"""

import contextlib
import signal
import socket
import sys
import threading

SEGMENT_BYTES = 1400
BUFFER_BYTES = 32 * 1024
STEP_BYTES = 8 * 1024
FAST_STEP_BYTES = 256 * 1024
# More than a server takes of a body before it asks for memory.
IN_PROGRESS_BYTES = 80 * 1024

port = int(sys.argv[1])
bytes_per_second = float(sys.argv[2])
silent_after_bytes = float(sys.argv[3])
hurried = threading.Event()


def open_socket() -> socket.socket:
    opened = socket.socket()
    opened.setsockopt(socket.IPPROTO_TCP, socket.TCP_MAXSEG, SEGMENT_BYTES)
    opened.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    for option in (socket.SO_RCVBUF, socket.SO_SNDBUF):
        opened.setsockopt(socket.SOL_SOCKET, option, BUFFER_BYTES)
    return opened


def forward(source: socket.socket, target: socket.socket, silent: threading.Event) -> None:
    moved = 0
    with contextlib.suppress(OSError):
        while True:
            is_fast = hurried.is_set() or bytes_per_second == float("inf")
            chunk = source.recv(int(min(FAST_STEP_BYTES if is_fast else STEP_BYTES, silent_after_bytes - moved)))
            if not chunk or silent.is_set():
                break
            target.sendall(chunk)
            if moved < IN_PROGRESS_BYTES <= moved + len(chunk):
                sys.stdout.write("in progress\n")
            moved += len(chunk)
            if moved >= silent_after_bytes:
                silent.set()
                break
            hurried.wait(len(chunk) / bytes_per_second)
    if not silent.is_set():
        with contextlib.suppress(OSError):
            target.shutdown(socket.SHUT_WR)


def serve(client: socket.socket) -> None:
    silent = threading.Event()
    with client, open_socket() as server:
        server.connect(("127.0.0.1", port))
        threading.Thread(target=forward, args=(client, server, silent), daemon=True).start()
        forward(server, client, silent)
        if silent.is_set():
            # Neither end may learn that the other has gone.
            threading.Event().wait()


signal.signal(signal.SIGUSR1, lambda *_: hurried.set())
listener = open_socket()
listener.bind(("127.0.0.1", 0))
listener.listen(4096)
sys.stdout.write(f"{listener.getsockname()[1]}\n")
while True:
    threading.Thread(target=serve, args=(listener.accept()[0],), daemon=True).start()
