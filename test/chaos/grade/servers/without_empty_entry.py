"""A correct server whose leaders append no empty entry, so that figure 8 of the paper can arise.

    python3 without_empty_entry.py CONFIG ID
"""

import sys

from honest import Raft


class WithoutEmptyEntry(Raft):
    def on_lead(self):
        pass


WithoutEmptyEntry(sys.argv[1], int(sys.argv[2])).run()
