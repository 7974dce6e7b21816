# python3 client.py HOST:PORT NAME, with SURFSTORE_TOKEN and SURFSTORE_CA set. Needs only the standard library.
import os
import ssl
import sys
from urllib.parse import quote
from xmlrpc.client import ServerProxy

address, name = sys.argv[1:]
token = quote(os.environ['SURFSTORE_TOKEN'], safe='')
context = ssl.create_default_context(cafile=os.environ['SURFSTORE_CA'])
context.verify_flags |= ssl.VERIFY_X509_STRICT  # The default since Python 3.13.
store = ServerProxy(f'https://python:{token}@{address}/RPC2', context=context).surfstore

store.updatefile(name, 1, ['h'])
print(store.getfileinfomap()[name][0])
