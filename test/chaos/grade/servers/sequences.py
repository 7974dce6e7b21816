"""Shows, without the grader, that a fixed sequence of calls exposes each mistake, and never accuses its correct design.

    python3 sequences.py [DESIGN/MISTAKE...]

The servers are A, B and C, or A to E if the sequence names E. A leads at first. The steps are separated by semicolons:

    crash A B, restore A B
    put f g        writes version 1 of these files at the leader; with & at the end, the calls are left waiting
    elect          waits for a leader; `elect B C` also swaps the names of these servers so that B is the leader
    favour C       restarts the timers of the other servers until C leads, for at most five seconds
    read           reads the map at the leader
    look           asks every server for the version of every file
    wait           leaves time for a few heartbeats

At the end one more file is written, and the map must agree with all that the servers have answered.
"""

import socket
import subprocess
import sys
import tempfile
import threading
import time
from pathlib import Path
from xmlrpc.client import Fault, ServerProxy

from mistakes import MISTAKES


class Exposed(Exception):
    pass


class Sequence:
    def __init__(self, ports):
        self.ports = dict(zip("ABCDE", ports))
        self.crashed, self.shown, self.answers, self.leader = set(), set(), {}, None

    def server(self, name):
        return ServerProxy(f"http://localhost:{self.ports[name]}/RPC2").surfstore

    def play(self, text):
        self.elect(*self.ports)
        self.wait()
        for verb, *words in (step.split() for step in text.split(";")):
            getattr(self, verb)(*words)
        self.put("last")
        files = self.read("is gone")
        for file in self.shown - set(files):
            raise Exposed(f"{file} was shown, and is gone")
        for file in (file for file in files if self.answers.get(file) is False):
            raise Exposed(f"{file} returned False, and is stored")

    def crash(self, *names):
        self.crashed.update(names)
        for name in names:
            self.server(name).crash()

    def restore(self, *names):
        self.crashed.difference_update(names)
        for name in names:
            self.server(name).restore()

    def put(self, *files):
        if files[-1] != "&":
            for file in files:
                self.answers[file] = self.server(self.leader).updatefile(file, 1, ["h"])
            return
        for file in files[:-1]:
            threading.Thread(target=self.put_waiting, args=(self.leader, file), daemon=True).start()
        self.wait()

    def put_waiting(self, name, file):
        self.answers[file] = None
        try:
            self.answers[file] = self.server(name).updatefile(file, 1, ["h"])
        except (Fault, OSError):
            pass

    def leads(self, name):
        try:
            return self.server(name).isLeader()
        except OSError:
            return False

    def elect(self, *names):
        end = time.monotonic() + 15
        while not (leaders := [name for name in self.ports if self.leads(name)]):
            if time.monotonic() > end:
                raise TimeoutError("no leader")
            time.sleep(0.05)
        self.leader = names[0] if names else leaders[0]
        self.ports[self.leader], self.ports[leaders[0]] = self.ports[leaders[0]], self.ports[self.leader]

    def favour(self, name):
        others = set(self.ports) - self.crashed - {name}
        end = time.monotonic() + 5
        while not self.leads(name) and time.monotonic() < end:
            self.crash(*others)
            self.restore(*others)
            time.sleep(0.2)
        self.leader = name if self.leads(name) else None
        if self.leader is None:
            self.elect()

    def acknowledged(self):
        return [file for file, answer in self.answers.items() if answer]

    def read(self, fate="is missing from a read"):
        acknowledged = self.acknowledged()
        files = self.server(self.leader).getfileinfomap()
        for file in (file for file in acknowledged if file not in files):
            raise Exposed(f"{file} returned True, and {fate}")
        return files

    def look(self):
        acknowledged = self.acknowledged()
        for name in self.ports:
            files = [file for file in reversed(self.answers) if self.server(name).tester_getversion(file)]
            self.shown.update(files)
            if acknowledged and acknowledged[-1] in files:
                for file in (file for file in acknowledged if file not in files):
                    raise Exposed(f"{name} has applied {acknowledged[-1]}, but not {file}")

    def wait(self):
        time.sleep(0.6)


def outcome(script, name, sequence):
    listeners = [socket.create_server(("localhost", 0)) for _ in range(5 if "E" in sequence else 3)]
    ports = [listener.getsockname()[1] for listener in listeners]
    with tempfile.NamedTemporaryFile("w") as config:
        config.write(f"M: {len(ports)}\n" + "".join(f"metadata{n}: localhost:{port}\n" for n, port in enumerate(ports)))
        config.flush()
        for listener in listeners:
            listener.close()
        command = [sys.executable, Path(__file__).with_name(script), name, config.name]
        servers = [subprocess.Popen([*command, str(n)]) for n in range(len(ports))]
        try:
            Sequence(ports).play(sequence)
            return None
        except Exposed as exposed:
            return str(exposed)
        finally:
            for server in servers:
                server.kill()
                server.wait()


def main(names):
    socket.setdefaulttimeout(20)
    failures, cleared = 0, set()
    for name in names:
        design, sequence = name.split("/")[0], MISTAKES[name][1]
        try:
            seen = outcome("mistakes.py", name, sequence)
            accusation = None if (design, sequence) in cleared else outcome("designs.py", design, sequence)
            is_ok, text = seen and not accusation, f"the correct server: {accusation}" if accusation else seen
        except (Fault, OSError) as error:
            is_ok, text = False, repr(error)
        if is_ok:
            cleared.add((design, sequence))
        failures += not is_ok
        print("ok " if is_ok else "NOT", f"{name}: {text or 'nothing was seen'}", flush=True)
    return min(failures, 1)


sys.exit(main(sys.argv[1:] or MISTAKES))
