#!/usr/bin/env python3
"""hold-requests.py SOURCE SERVER HOST PROTOCOL COUNT: opens COUNT connections to a lab server, each with unfinished requests.

PROTOCOL is http/1.1 or h2. It stops after 30 seconds at the latest, and prints how many connections are still open.
The PROTOCOL office sends complete requests instead, prints "connected", and keeps its connections until standard input ends.
"""
import resource
import socket
import ssl
import struct
import sys
import time

if len(sys.argv) != 6:
    print(__doc__)
    sys.exit(0 if sys.argv[1:] in (["--help"], ["-h"]) else 2)
source, server, host, protocol, count = sys.argv[1:]


def frame(kind, flags, stream, payload):
    return struct.pack(">IBBI", len(payload), kind, flags, stream)[1:] + payload


def is_open(connection):
    return connection.getsockopt(socket.IPPROTO_TCP, socket.TCP_INFO, 1) == b"\1"


if protocol == "h2":
    # POST https://HOST/ with a Content-Length, from HPACK's static table (RFC 7541, appendix A).
    headers = b"\x83\x87\x84\x01" + bytes([len(host)]) + host.encode() + b"\x0f\x0d\x0599999"
    request = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n" + frame(4, 0, 0, b"")
    request += b"".join(frame(1, 4, stream, headers) for stream in range(1, 200, 2))
elif protocol == "office":
    request = f"GET /health HTTP/1.1\r\nHost: {host}\r\n\r\n".encode()
else:
    request = f"POST / HTTP/1.1\r\nHost: {host}\r\nContent-Length: 99999\r\nX: {'x' * 30000}\r\n\r\n{'x' * 99000}".encode()

resource.setrlimit(resource.RLIMIT_NOFILE, (int(count) + 100,) * 2)
context = ssl._create_unverified_context()
context.set_alpn_protocols(["h2" if protocol == "h2" else "http/1.1"])
connections = []
end = time.monotonic() + 30
for _ in range(int(count)):
    if protocol != "office" and time.monotonic() > end:
        break
    try:
        connections.append(context.wrap_socket(socket.create_connection((server, 443), 5, (source, 0)), server_hostname=host))
        connections[-1].sendall(request)
        if protocol == "office":
            connections[-1].recv(4096)
    except OSError:
        pass
    time.sleep(0.02 if protocol == "h2" else 0.001)
if protocol == "office":
    print("connected", flush=True)
    sys.stdin.read()
time.sleep(3)
print(sum(map(is_open, connections)))
