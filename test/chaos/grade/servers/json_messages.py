"""A correct server whose messages are JSON text, in which a server's name is its port: {"sender": 9001, ...}.

    python3 json_messages.py CONFIG ID
"""

import json
import sys

from honest import Raft


class JsonMessages(Raft):
    """Accepts only requests and answers from the ports of its config file."""

    def __init__(self, config, own_id):
        super().__init__(config, own_id)
        self.ports = [port for _, port in self.addresses]

    def text_of(self, **fields):
        return json.dumps({"sender": self.ports[self.id], **fields})

    def call(self, peer, method, request):
        term, _, *rest = request
        text = super().call(peer, method, [self.text_of(term=term, rest=rest)])
        answer = text and json.loads(text)
        return answer["result"] if answer and answer["sender"] == self.ports[peer] else None

    def answer(self, handler, text):
        request = json.loads(text)
        if request["sender"] not in self.ports:
            return self.text_of(result=None)
        return self.text_of(result=handler(request["term"], self.ports.index(request["sender"]), *request["rest"]))

    def append_entries(self, text):
        return self.answer(super().append_entries, text)

    def request_vote(self, text):
        return self.answer(super().request_vote, text)


if __name__ == "__main__":
    JsonMessages(sys.argv[1], int(sys.argv[2])).run()
