"""A correct server on asyncio, with pre-votes and at most one entry in each message.

Servers know each other by address, not by number. A read is not logged: it waits until a majority
has answered a later heartbeat.
"""
import asyncio
import random
import re
import sys
import time
from xmlrpc.client import Fault, dumps, loads

HEARTBEAT_S = 0.15
ELECTION_S = 0.6


class Raft:
    def __init__(self, addresses, me):
        self.me = me
        self.peers = [address for address in addresses if address != me]
        self.majority = len(addresses) // 2 + 1
        self.term, self.vote, self.log = 0, None, [{"term": 0}]
        self.commit, self.files, self.accepted = 0, {}, {}
        self.leader, self.heard, self.crashed = None, 0, False
        self.reads, self.progress = 0, {}
        self.changed, self.tasks = asyncio.Event(), set()
        self.restart_timer()

    def restart_timer(self):
        self.deadline = time.monotonic() + random.uniform(ELECTION_S, 2 * ELECTION_S)

    def spawn(self, coroutine):
        task = asyncio.create_task(coroutine)
        self.tasks.add(task)
        task.add_done_callback(self.tasks.discard)
        return task

    def notify(self):
        self.changed.set()
        self.changed = asyncio.Event()

    async def until(self, condition):
        while not condition():
            await self.changed.wait()

    def leads(self, term):
        return self.leader == self.me and self.term == term

    def see_term(self, term):
        if term > self.term:
            if self.leader == self.me:
                self.restart_timer()
            self.term, self.vote, self.leader = term, None, None
            self.notify()

    def log_end(self):
        return [self.log[-1]["term"], len(self.log)]

    async def send(self, peer, method, **message):
        """Returns the answer, or None."""
        if self.crashed:
            return None
        try:
            call = dumps(({"sender": self.me, **message},), f"surfstore.{method}")
            answer = await asyncio.wait_for(post(peer, call), 2)
        except (OSError, EOFError, Fault, asyncio.TimeoutError):
            return None
        if self.crashed:
            return None
        self.see_term(answer["term"])
        return answer

    async def watch_timer(self):
        campaign = None
        while True:
            await asyncio.sleep(0.02)
            if not self.crashed and self.leader != self.me and time.monotonic() > self.deadline:
                self.leader = None
                self.restart_timer()
                if campaign:
                    campaign.cancel()
                campaign = self.spawn(self.campaign(self.term + 1, self.deadline))

    async def campaign(self, term, deadline):
        """Whatever restarts the timer, such as a heartbeat, also ends the campaign."""
        if not await self.poll(term, True) or (self.term, self.deadline) != (term - 1, deadline):
            return
        self.term, self.vote = term, self.me
        if not await self.poll(term, False) or (self.term, self.deadline) != (term, deadline):
            return
        print(f"leader of term {term}")
        self.leader = self.me
        self.progress = {peer: {"match": 0, "commit": 0, "reads": 0} for peer in self.peers}
        self.append({})
        for peer in self.peers:
            self.spawn(self.replicate(peer, term))

    async def poll(self, term, trial):
        voters = {self.me}
        ballot = {"term": term, "trial": trial, "logEnd": self.log_end()}
        calls = [self.spawn(self.send(peer, "requestVote", **ballot)) for peer in self.peers]
        for call in asyncio.as_completed(calls):
            answer = await call
            if answer and answer["ok"]:
                voters.add(answer["sender"])
            if len(voters) >= self.majority:
                break
        return len(voters) >= self.majority and not self.crashed

    def answer(self, ok, **more):
        return {"sender": self.me, "term": self.term, "ok": ok, **more}

    async def on_requestvote(self, ballot):
        is_complete = ballot["logEnd"] >= self.log_end()
        if ballot["trial"]:
            has_leader = self.leader == self.me or time.monotonic() < self.heard + ELECTION_S
            return self.answer(is_complete and ballot["term"] > self.term and not has_leader)
        self.see_term(ballot["term"])
        if ballot["term"] < self.term or not is_complete or self.vote not in (None, ballot["sender"]):
            return self.answer(False)
        self.vote = ballot["sender"]
        self.restart_timer()
        return self.answer(True)

    async def replicate(self, peer, term):
        previous = len(self.log) - 2
        while self.leads(term):
            entries, commit, reads = self.log[previous + 1 : previous + 2], self.commit, self.reads
            answer = await self.send(
                peer, "appendEntries", term=term, commit=commit, entries=entries,
                previous=previous, previousTerm=self.log[previous]["term"],
            )
            if not answer or not self.leads(term):
                await asyncio.sleep(HEARTBEAT_S)
                continue
            if not answer["ok"]:
                previous = answer["commit"]
                continue
            previous += len(entries)
            self.progress[answer["sender"]].update(match=previous, commit=answer["commit"], reads=reads)
            self.advance_commit()
            told = (previous + 1, commit, reads)
            news = self.until(lambda: (len(self.log), self.commit, self.reads) != told)
            try:
                await asyncio.wait_for(news, HEARTBEAT_S)
            except asyncio.TimeoutError:
                pass

    async def on_appendentries(self, message):
        self.see_term(message["term"])
        if message["term"] < self.term:
            return self.answer(False, commit=self.commit)
        self.leader, self.heard = message["sender"], time.monotonic()
        self.restart_timer()
        index = message["previous"]
        if index >= len(self.log) or self.log[index]["term"] != message["previousTerm"]:
            return self.answer(False, commit=self.commit)
        for entry in message["entries"]:
            index += 1
            if index >= len(self.log) or self.log[index]["term"] != entry["term"]:
                self.log[index:] = [entry]
        self.apply_up_to(min(index, message["commit"]))
        return self.answer(True, commit=self.commit)

    def append(self, entry):
        self.log.append({"term": self.term, **entry})
        self.advance_commit()

    def on_majority(self, field, own):
        values = [own, *(progress[field] for progress in self.progress.values())]
        return sorted(values, reverse=True)[self.majority - 1]

    def advance_commit(self):
        index = self.on_majority("match", len(self.log) - 1)
        if self.log[index]["term"] == self.term:
            self.apply_up_to(index)
        self.notify()

    def apply_up_to(self, index):
        while self.commit < index:
            self.commit += 1
            if "update" in self.log[self.commit]:
                name, version, hashes = self.log[self.commit]["update"]
                self.accepted[self.commit] = version == self.files.get(name, [0])[0] + 1
                if self.accepted[self.commit]:
                    self.files[name] = [version, hashes]

    async def while_leading(self, condition):
        term = self.term
        await self.until(lambda: not self.leads(term) or condition())
        if not self.leads(term):
            raise Fault(3, "steppedDown")

    async def on_updatefile(self, name, version, hashes):
        index = len(self.log)
        self.append({"update": [name, version, hashes]})
        await self.while_leading(lambda: self.on_majority("commit", self.commit) >= index)
        return self.accepted[index]

    async def on_getfileinfomap(self):
        read = self.reads = self.reads + 1
        self.notify()
        await self.while_leading(
            lambda: self.log[self.commit]["term"] == self.term
            and self.on_majority("reads", read) >= read
        )
        return self.files

    async def on_tester_getversion(self, name):
        return self.files.get(name, [0])[0]

    async def on_crash(self):
        self.crashed, self.leader = True, None
        self.notify()
        return True

    async def on_restore(self):
        if self.crashed:
            self.crashed = False
            self.restart_timer()
        return True

    async def on_isleader(self):
        return self.leader == self.me

    async def on_iscrashed(self):
        return self.crashed

    async def on_ping(self):
        return True

    async def dispatch(self, params, method):
        name = method.lower().split(".")[-1]
        is_from_client = name in ("updatefile", "getfileinfomap")
        if self.crashed and (is_from_client or name in ("appendentries", "requestvote")):
            raise Fault(1, "isCrashed")
        if is_from_client and self.leader != self.me:
            raise Fault(2, "notLeader")
        if not hasattr(self, f"on_{name}"):
            raise Fault(-32601, f"no method {method}")
        return await getattr(self, f"on_{name}")(*params)

    async def serve(self, reader, writer):
        try:
            while True:
                try:
                    answer = (await self.dispatch(*loads(await read_body(reader))),)
                except Fault as fault:
                    answer = fault
                write_message(writer, "HTTP/1.1 200 OK", dumps(answer, methodresponse=True))
        except (OSError, EOFError):
            pass
        finally:
            writer.close()


async def read_body(reader):
    head = await reader.readuntil(b"\r\n\r\n")
    length = re.search(rb"(?i)content-length: *(\d+)", head)
    return await reader.readexactly(int(length[1]))


def write_message(writer, start, xml):
    body = xml.encode()
    head = f"{start}\r\nContent-Type: text/xml\r\nContent-Length: {len(body)}\r\n\r\n"
    writer.write(head.encode() + body)


async def post(address, xml):
    reader, writer = await asyncio.open_connection(*address.rsplit(":", 1))
    try:
        write_message(writer, f"POST /RPC2 HTTP/1.1\r\nHost: {address}", xml)
        return loads(await read_body(reader))[0][0]
    finally:
        writer.close()


async def main():
    with open(sys.argv[1]) as config:
        addresses = [line.split()[1] for line in config if line.startswith("metadata")]
    raft = Raft(addresses, addresses[int(sys.argv[2])])
    async with await asyncio.start_server(raft.serve, "0.0.0.0", raft.me.rsplit(":", 1)[1]):
        await raft.watch_timer()


if __name__ == "__main__":
    asyncio.run(main())
