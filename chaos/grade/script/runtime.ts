/** The Python code below the steps of every script. It needs `START`, `SERVERS` and `steps`, and the standard library. */
export const RUNTIME = String.raw`
# The rest of this file is the same in every script.

import os, re, shlex, shutil, signal, socket, subprocess, sys, threading
from pathlib import Path
from time import monotonic, sleep
from xmlrpc.client import Fault, ServerProxy

ATTEMPTS = 5  # Elections are random, so one attempt may miss the failure.
FOLDER = Path(__file__).resolve().with_suffix(".logs")
FAULT, NO_ANSWER, MALFORMED_MAP = "a fault", "no answer", "a malformed map"


class Differs(Exception):
    """The servers have not behaved as in the grader's run."""


class Call:
    def __init__(self, server, method, *params, quiet=False):
        self.text = f"server {ids[server]}: {method}({', '.join(map(repr, params))})"
        self.answer, self.done = NO_ANSWER, threading.Event()
        proxy = ServerProxy(f"http://127.0.0.1:{ports[ids[server]]}/RPC2")
        threading.Thread(target=self.run, args=(getattr(proxy.surfstore, method), params, quiet), daemon=True).start()

    def run(self, method, params, quiet):
        try:
            self.answer = method(*params)
            shown = repr(self.answer)
        except Fault as fault:
            self.answer, shown = FAULT, f"a fault: {fault.faultString!r}"
        except Exception:
            quiet = True
        if not quiet:
            say(f"{self.text} -> {shown[:200]}")
        self.done.set()

    def wait(self, seconds):
        self.done.wait(seconds)
        return self


def say(text):
    sys.stdout.write(f"{monotonic() - began:7.3f} s  {text}\n")


def send(server, method, *params):
    """Sends a call, and does not wait for its answer."""
    return Call(server, method, *params)


def call(server, method, *params, within=3):
    return send(server, method, *params).wait(within)


def poll(server, method, *params, until):
    """Repeats a call for up to 5 s, until it has this answer."""
    end = monotonic() + 5
    while Call(server, method, *params, quiet=True).wait(1).answer != until and monotonic() < end:
        sleep(0.05)
    return call(server, method, *params)


def expect(sent, wanted):
    """Of a map, only the files in wanted are compared; None stands for a missing file."""
    answer = sent.answer
    if wanted is MALFORMED_MAP and answer not in (FAULT, NO_ANSWER):
        is_entry = lambda entry: isinstance(entry, list) and list(map(type, entry)) == [int, list]
        if not isinstance(answer, dict) or not all(map(is_entry, answer.values())):
            return
    if isinstance(wanted, dict) and isinstance(answer, dict):
        answer = {name: answer.get(name) for name in wanted}
    if answer != wanted:
        raise Differs(f"{sent.text} gave {answer!r:.200}, and in the grader's run {wanted!r}")


def hook(method, servers, quiet):
    for sent in [Call(server, method, quiet=quiet) for server in servers]:
        sent.wait(3)


def crash(*servers, quiet=False):
    hook("crash", servers, quiet)
    up.difference_update(servers)


def restore(*servers, quiet=False):
    hook("restore", servers, quiet)
    up.update(servers)


def leaders():
    asked = {server: Call(server, "isLeader", quiet=True) for server in up}
    return [server for server, sent in asked.items() if sent.wait(1).answer == True]


def expect_no_leader():
    for server in leaders():
        raise Differs(f"server {ids[server]} leads, and in the grader's run none did")
    say("no server leads")


def favour(candidate, voters, up_for):
    """Keeps restarting the election timers of the voters, so that the candidate times out first."""
    say(f"crash and restore servers {[ids[voter] for voter in voters]} until server {ids[candidate]} leads")
    end = monotonic() + 5
    while monotonic() < end and Call(candidate, "isLeader", quiet=True).wait(1).answer != True:
        crash(*voters, quiet=True)
        sleep(0.3 - up_for if up_for < 0.125 else 0)
        restore(*voters, quiet=True)
        sleep(up_for)


def elect(server):
    """Waits for a leader. If that is another server, the two swap their parts in the remaining steps."""
    end = monotonic() + 10
    while True:
        found = leaders()
        if server in found or len(found) == 1:
            break
        if monotonic() > end:
            raise Differs("no leader was elected within 10 s")
        sleep(0.05)
    other = server if server in found else found[0]
    ids[server], ids[other] = ids[other], ids[server]
    say(f"server {ids[server]} leads" + ("" if ids[server] == server else f", in the part of server {server}"))


def start(*servers):
    for server in servers:
        own = ids[server]
        home = FOLDER / f"server{own}"
        home.mkdir(exist_ok=True)
        addresses = [f"localhost:{port}" for port in ports]
        words = {"config": shlex.quote(str(FOLDER / "config.txt")), "id": own, "dir": shlex.quote(str(home))}
        words.update(port=ports[own], ports=",".join(map(str, ports)), peer=addresses.pop(own), peers=" ".join(addresses))
        line = re.sub(r"\{(\w+)\}", lambda found: str(words.get(found[1], found[0])), START)
        with open(f"{home}.log", "a") as log:
            if log.tell() > 0:
                print("\n[a new process begins here]", file=log, flush=True)
            processes[own] = subprocess.Popen(line, shell=True, stdin=subprocess.DEVNULL, stdout=log, stderr=log, start_new_session=True)
        end = monotonic() + 15
        while not listens(ports[own]):
            if processes[own].poll() is not None or monotonic() > end:
                print(f"Server {own} did not start: see {home}.log, and run this script in the server's folder.")
                sys.exit(2)
            sleep(0.02)
        up.add(server)
        say(f"start server {own}")


def listens(port):
    with socket.socket() as probe:
        return probe.connect_ex(("127.0.0.1", port)) == 0


def send_signal(process, number):
    try:
        os.killpg(process.pid, number)
    except (ProcessLookupError, PermissionError):
        pass


def signaller(name, number, change):
    def signal_all(*servers):
        for server in servers:
            send_signal(processes[ids[server]], number)
            if number == signal.SIGKILL:
                processes.pop(ids[server]).wait()
            change(server)
            say(f"{name} server {ids[server]}")

    return signal_all


up, processes = set(), {}
kill = signaller("kill", signal.SIGKILL, up.discard)
pause = signaller("pause", signal.SIGSTOP, up.discard)
resume = signaller("resume", signal.SIGCONT, up.add)


def free_ports():
    sockets = [socket.create_server(("127.0.0.1", 0)) for _ in range(SERVERS)]
    found = [each.getsockname()[1] for each in sockets]
    for each in sockets:
        each.close()
    return found


START = sys.argv[1] if len(sys.argv) > 1 else START
os.environ["PYTHONUNBUFFERED"] = "1"
for number in (signal.SIGTERM, signal.SIGHUP):
    signal.signal(number, lambda *_: sys.exit(2))
for attempt in range(1, ATTEMPTS + 1):
    print(f"Attempt {attempt} of at most {ATTEMPTS}")
    began, ids, ports = monotonic(), list(range(SERVERS)), free_ports()
    shutil.rmtree(FOLDER, ignore_errors=True)
    FOLDER.mkdir()
    lines = [f"metadata{own}: localhost:{port}\n" for own, port in enumerate(ports)]
    (FOLDER / "config.txt").write_text(f"M: {SERVERS}\n" + "".join(lines))
    try:
        steps()
        print(f"REPRODUCED: the servers answered as in the grader's run. Their output is in {FOLDER}.")
        sys.exit(1)
    except Differs as difference:
        print(f"Not reproduced: {difference}.\n")
    finally:
        up.clear()
        while processes:
            _, process = processes.popitem()
            send_signal(process, signal.SIGKILL)
            process.wait()
print(f"NOT REPRODUCED in {ATTEMPTS} attempts. Run the grader to be sure that the failure is gone.")
`;
