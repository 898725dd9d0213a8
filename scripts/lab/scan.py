#!/usr/bin/env python3
"""scan.py ADDRESS: prints every TCP port that accepts a connection at an IPv4 address, one per line."""

import selectors
import socket
import sys

# Fewer sockets than the usual limit of 1024 open files.
BATCH_SIZE = 900
# A port counts as filtered after this long. It allows for two lost packets.
TIMEOUT_SECONDS = 5


def open_ports(address, ports):
    with selectors.DefaultSelector() as selector:
        connections = [socket.socket() for _ in ports]
        for port, connection in zip(ports, connections):
            connection.setblocking(False)
            connection.connect_ex((address, port))
            selector.register(connection, selectors.EVENT_WRITE, port)
        while selector.get_map() and (events := selector.select(TIMEOUT_SECONDS)):
            for key, _ in events:
                selector.unregister(key.fileobj)
                if key.fileobj.getsockopt(socket.SOL_SOCKET, socket.SO_ERROR) == 0:
                    yield key.data
        for connection in connections:
            connection.close()


if len(sys.argv) != 2 or sys.argv[1].startswith("-"):
    print(__doc__)
    sys.exit(0 if sys.argv[1:] in (["-h"], ["--help"]) else 2)
for first in range(1, 65536, BATCH_SIZE):
    for found in sorted(open_ports(sys.argv[1], range(first, min(first + BATCH_SIZE, 65536)))):
        print(found)
