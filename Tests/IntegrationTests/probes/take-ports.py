"""take-ports.py PORT: tries to bind the proxy's addresses, as a container on the host network can, and prints those that it got.

PORT is the port of the proxy's internal servers.
"""
import os
import socket
import sys

CADDY_USER = 65525
attempts = [("public", socket.SOCK_STREAM, 1, 80), ("public", socket.SOCK_STREAM, 1, 443), ("public", socket.SOCK_DGRAM, 1, 443)]
attempts += [("refusing" if host in (4, 8) else "internal", socket.SOCK_STREAM, host, int(sys.argv[1])) for host in (1, 2, 3, 4, 5, 7, 8)]
for user in 0, CADDY_USER:
    for purpose, kind, host, port in attempts:
        os.seteuid(user)
        with socket.socket(type=kind) as thief:
            os.seteuid(0)
            for option in socket.SO_REUSEADDR, socket.SO_REUSEPORT:
                thief.setsockopt(socket.SOL_SOCKET, option, 1)
            try:
                thief.bind((f"127.0.0.{host}", port))
                if kind == socket.SOCK_STREAM:
                    thief.listen()
                print(purpose, kind.name, host, port, user)
            except OSError:
                pass
