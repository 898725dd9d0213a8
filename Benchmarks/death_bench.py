"""Repeatedly kills victim.main.0, and measures how long DNS and the proxy still send clients to it. Used by changes.sh.

usage: death_bench.py DEATHS NAMESERVER NAMESPACE_OF_THE_REPLICA COMMAND_THAT_LISTS_TASKS...
"""
import os
import signal
import socket
import ssl
import statistics
import subprocess
import sys
import threading
import time

if "--help" in sys.argv:
    print(__doc__)
    sys.exit()

# Must be shorter than the replica's restart delay.
WATCHED_SECONDS = 1.1
QUERY = b"\0\1\1\0\0\1\0\0\0\0\0\0\5tasks\6victim\4main\7stellar\0\0\1\0\1"


def visit():
    context = ssl._create_unverified_context()
    connection = context.wrap_socket(socket.create_connection(("127.0.0.1", 443)), server_hostname="victim.test")
    while True:
        connection.sendall(b"HEAD / HTTP/1.1\r\nHost: victim.test\r\n\r\n")
        connection.recv(4096)
        time.sleep(0.02)


def is_named(nameserver):
    nameserver.send(QUERY)
    return nameserver.recv(512)[7] == 2


def refusals(witness):
    """Returns the number of TCP resets sent from the replica's network namespace, which outlives the replica's process."""
    with open(f"/proc/{witness.pid}/net/snmp") as counters:
        names, values = (line.split() for line in counters if line.startswith("Tcp:"))
    return values[names.index("OutRsts")]


def measure(nameserver, namespace, tasks):
    while not is_named(nameserver):
        time.sleep(0.02)
    with subprocess.Popen(["nsenter", f"--net={namespace}", "cat"], stdin=subprocess.PIPE) as witness:
        time.sleep(0.25)
        words = subprocess.check_output(tasks, text=True).split()
        count, named, routed = refusals(witness), 0, 0
        start = time.monotonic()
        os.kill(int(words[words.index("victim.main.0") + 1]), signal.SIGKILL)
        while (now := time.monotonic() - start) < WATCHED_SECONDS:
            if is_named(nameserver):
                named = now
            if (new := refusals(witness)) != count:
                count, routed = new, now
            time.sleep(0.002)
    return named * 1000, routed * 1000


def main(deaths, address, namespace, *tasks):
    nameserver = socket.socket(type=socket.SOCK_DGRAM)
    nameserver.settimeout(5)
    nameserver.connect((address, 53))
    for _ in range(16):
        threading.Thread(target=visit, daemon=True).start()
    results = zip(("last answer", "last request"), zip(*(measure(nameserver, namespace, tasks) for _ in range(int(deaths)))))
    print("; ".join(f"{what} {statistics.median(times):.0f} ms, worst {max(times):.0f} ms" for what, times in results))


if len(sys.argv) < 5:
    print(__doc__)
else:
    main(*sys.argv[1:])
