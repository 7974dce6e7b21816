"""A starter for the assignment "Fault-tolerant SurfStore metadata". It needs only Python's standard library.

    python3 server.py CONFIG ID

It reads the cluster file, serves each call in its own thread, and has the tester's hooks. Raft is left to you: see
figure 2 of the paper (https://raft.github.io/raft.pdf), and the places marked TODO. Begin with leader election:

    ~/surfstore-kit/run-tester.sh --start 'python3 server.py {config} {id}' --part election --out report
"""

import sys
import threading
from http.client import HTTPConnection, HTTPException
from socketserver import ThreadingMixIn
from xml.parsers.expat import ExpatError
from xmlrpc.client import Error, Fault, ServerProxy, Transport
from xmlrpc.server import SimpleXMLRPCServer

PEER_TIMEOUT_S = 0.5


def read_config(path):
    """Returns the (host, port) of each server, by its number, from lines such as `metadata0: localhost:9001`."""
    with open(path, encoding="utf-8") as lines:
        rows = [line.split(":") for line in lines if line.startswith("metadata")]
    return [(host.strip(), int(port)) for _name, host, port in rows]


class ThreadedServer(ThreadingMixIn, SimpleXMLRPCServer):
    """Serves each call in its own thread, so a call that waits does not block the others."""

    daemon_threads = True
    request_queue_size = 128


class TimeoutTransport(Transport):
    def make_connection(self, host):
        return HTTPConnection(host, timeout=PEER_TIMEOUT_S)


class Server:
    def __init__(self, addresses, own_id):
        self.addresses = addresses
        self.id = own_id
        self.peers = [peer for peer in range(len(addresses)) if peer != own_id]
        # Hold this lock whenever you read or change the state below. `self.lock.wait()` releases it while it waits.
        self.lock = threading.Condition()
        self.crashed = False
        self.role = "follower"
        self.files = {}  # name: [version, hash list]
        # TODO: the state of figure 2.

    # Calls from other servers. You choose their arguments and answers; the tester never makes these calls.

    def requestVote(self, *arguments):
        with self.lock:
            self.refuse_if_crashed()
            raise NotImplementedError("requestVote")  # TODO: election

    def appendEntries(self, *arguments):
        with self.lock:
            self.refuse_if_crashed()
            raise NotImplementedError("appendEntries")  # TODO: election (heartbeats), then replication

    # Calls from clients. Only the leader answers them, and it waits for a majority first, however long that takes.

    def updatefile(self, name, version, hashes):
        """Stores the file and returns True if `version` is one above its current version; otherwise returns False."""
        with self.lock:
            self.refuse_unless_leader()
            raise NotImplementedError("updatefile")  # TODO: replication

    def getfileinfomap(self):
        """Returns {name: [version, hash list]}."""
        with self.lock:
            self.refuse_unless_leader()
            raise NotImplementedError("getfileinfomap")  # TODO: replication

    # The tester's hooks. They answer at once, also on a crashed server.

    def isLeader(self):
        with self.lock:
            return self.role == "leader"

    def isCrashed(self):
        with self.lock:
            return self.crashed

    def crash(self):
        """Until `restore`, the server must send nothing and change nothing, but it keeps its state."""
        with self.lock:
            self.crashed = True
            self.role = "follower"
            self.lock.notify_all()
            return True

    def restore(self):
        with self.lock:
            self.crashed = False  # TODO: think about your timers.
            return True

    def tester_getversion(self, name):
        """Returns the version of the file on this server, without asking any other."""
        with self.lock:
            return self.files.get(name, [0, []])[0]

    # Helpers

    def refuse_if_crashed(self):
        if self.crashed:
            raise Fault(1, "this server is crashed")

    def refuse_unless_leader(self):
        self.refuse_if_crashed()
        if self.role != "leader":
            raise Fault(2, "this server is not the leader")

    def call(self, peer, method, *arguments):
        """Calls another server, as in `self.call(2, "requestVote", ...)`, and returns its answer.

        Returns None if that server is down, slow or crashed, or if its method raised an exception. The call blocks, so
        make it in a thread of its own, and without holding the lock.
        """
        host, port = self.addresses[peer]
        try:
            with ServerProxy(f"http://{host}:{port}/RPC2", TimeoutTransport(), allow_none=True) as proxy:
                return getattr(proxy.surfstore, method)(*arguments)
        except (OSError, HTTPException, ExpatError, Error):
            return None

    def run(self):
        listener = ThreadedServer(self.addresses[self.id], logRequests=False, allow_none=True)
        hooks = (self.isLeader, self.isCrashed, self.crash, self.restore, self.tester_getversion)
        for method in (self.requestVote, self.appendEntries, self.updatefile, self.getfileinfomap, *hooks):
            listener.register_function(method, f"surfstore.{method.__name__}")
        # TODO: start your own threads here, as in threading.Thread(target=..., daemon=True).start()
        listener.serve_forever()


if __name__ == "__main__":
    Server(read_config(sys.argv[1]), int(sys.argv[2])).run()
