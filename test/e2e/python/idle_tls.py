"""Calls a server over TLS twice, and lets the server end the idle connection in between."""

import socket
import ssl
import sys
import time
import xmlrpc.client

port, ca = sys.argv[1:]
transport = xmlrpc.client.SafeTransport(context=ssl.create_default_context(cafile=ca))
proxy = xmlrpc.client.ServerProxy(f"https://localhost:{port}", transport=transport)
proxy.ping()

# Waits for the server's FIN, below TLS and without consuming anything.
TCP_ESTABLISHED = 1
connection = transport._connection[1].sock
while connection.getsockopt(socket.IPPROTO_TCP, socket.TCP_INFO, 1)[0] == TCP_ESTABLISHED:
    time.sleep(0.01)
print(proxy.ping())
