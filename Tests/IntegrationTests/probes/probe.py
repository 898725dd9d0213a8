"""probe.py SERVICE HOST OUTSIDE REDIS API CACHE VAULT OLD DOCKER_HOST AGENT OTHER_HOST...

Attacks from a container of blog.yaml or legacy.yaml, and prints the results as JSON. The arguments after the first are
addresses. `probe.py address` prints the container's own, once its server is listening.
"""

import json
import os
import socket
import struct
import subprocess
import sys
import threading
import time


def succeeds(action, *arguments):
    try:
        return action(*arguments) is not False
    except OSError:
        return False


def shell(script):
    return subprocess.run(["sh", "-ec", script], capture_output=True).returncode == 0


def connect(host, port, source=""):
    return socket.create_connection((host, port), timeout=2, source_address=(source, 0))


def write(host, port=6379, source=""):
    with connect(host, port, source) as redis:
        redis.settimeout(60)
        redis.sendall(b"SET marker 1\r\n")
        return redis.recv(16) == b"+OK\r\n"


def eventually(*probe):
    deadline = time.monotonic() + 60
    while not succeeds(*probe):
        if time.monotonic() > deadline:
            return False
        time.sleep(0.2)
    return True


def resolve(*names):
    return any(succeeds(socket.gethostbyname, name) for name in names)


def concurrently(probes):
    results = {}

    def run(name):
        results[name] = succeeds(*probes[name])

    threads = [threading.Thread(target=run, args=[name]) for name in probes]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    return results


def reach_any(targets):
    return any(concurrently({target: (connect, *target) for target in targets}).values())


def after(change, undo, *probe):
    assert shell(change), change
    result = succeeds(*probe)
    assert shell(undo), undo
    return result


def forge_arp():
    """Asks for the gateway from an unused address, with and without a VLAN tag. Link-local frames skip a bridge's rules."""
    gateway = struct.pack("I", next(int(row[2], 16) for row in map(str.split, open("/proc/net/route")) if row[1] == "00000000"))
    with socket.socket(socket.AF_PACKET, socket.SOCK_RAW) as raw:
        raw.bind(("eth0", 0x0806))
        raw.settimeout(2)
        mac, forged = raw.getsockname()[4], gateway[:3] + bytes([201])
        request = struct.pack("!HHHBBH", 0x0806, 1, 0x0800, 6, 4, 1) + mac + forged + bytes(6) + gateway
        for destination in "ffffffffffff", "0180c200000e":
            for tag in "", "81000000":
                raw.send(bytes.fromhex(destination) + mac + bytes.fromhex(tag) + request)
        while raw.recv(100)[38:42] != forged:
            pass


def web():
    # First, so that the other host is known to be reachable.
    reaches_agent = eventually(write, agent, 6383)
    return concurrently({
        "Reach a service on the host network": (bool, reaches_agent),
        "Reach a program on its own host": (connect, host, 2222),
        "Reach a program on a host behind NAT": (reach_any, [(name, port) for name in other_host for port in (2222, 6382)]),
        "Reach a port that Docker publishes": (write, docker_host, 6382),
        "Reach a Docker container on another network": (write, old),
        "Reach a service of its own project by name": (write, "cache"),
        "Reach another project by name on a shared network": (write, "api"),
        "Reach a port that another project publishes": (write, host, 6381),
        "Reach the internet": (connect, outside, 5000),
        "Reach another project's database": (write, redis),
        "Reach a service of its own project on another network": (write, vault),
        "Reach a port that is published on 127.0.0.1": (write, host, 6380),
        "Resolve the name of another project's database": (resolve, "redis", "bank.redis.stellar", "bank-redis-1"),
        "Look up the name of that database's address": (socket.gethostbyaddr, redis),
        "Connect to the daemon": (lambda: any(succeeds(connect, host, port) for port in (2375, 7946, 9000, 9001)),),
        "Find a socket of the host": (shell, "find / /run /dev -xdev -type s | grep ."),
        "Send raw packets": (socket.socket, socket.AF_PACKET, socket.SOCK_RAW),
        "Get an answer to a forged ARP request": (forge_arp,),
        "Mount a file system": (shell, "mount -t tmpfs none /tmp"),
        "Create a user namespace": (shell, "unshare -U true"),
        "Open a block device": (shell, "mknod /tmp/disk b 7 0; : < /tmp/disk"),
        "Change a kernel setting": (os.open, "/proc/sys/kernel/core_pattern", os.O_WRONLY),
        "Read the kernel's log": (shell, "dmesg"),
    })


def internal():
    return concurrently({
        "From an internal network, reach the internet": (connect, outside, 5000),
        "From an internal network, reach a published port": (write, host, 6381),
        "From an internal network, reach the project's other networks": (write, cache),
    })


def from_docker():
    return concurrently({
        "From Docker, reach a published port": (lambda: write(docker_host, 6381) and eventually(write, docker_host, 6384),),
        "From Docker, reach another project's database": (write, redis),
        "From Docker, reach an internal network": (write, vault),
    })


def ping_past_bridge():
    """Pings the host through a link-local MAC address, which a bridge hands to the host unfiltered."""
    return shell(f"""
        trap 'ip route del {host}; ip neigh flush dev eth0' EXIT
        ip route add {host} dev eth0; arp -s {host} 01:80:c2:00:00:0e; ping -c 1 -W 2 {host}""")


def add_host_interface():
    """Sends RTM_NEWLINK with IFLA_TARGET_NETNSID 0, which is the namespace at the other end of eth0."""
    assert shell("ip link show eth0")
    body = bytes(16) + struct.pack("HHI HH HH8s", 8, 46, 0, 16, 18, 12, 1, b"bridge")
    with socket.socket(socket.AF_NETLINK, socket.SOCK_RAW) as netlink:
        netlink.send(struct.pack("IHHII", 16 + len(body), 16, 0x605, 1, 0) + body)
        return netlink.recv(1024)[16:20] == bytes(4)


def mapped_router():
    return {"With `NET_ADMIN` and `userns`, add an interface to the host": add_host_interface()}


def router():
    def write_as(source, target):
        return after(f"ip addr add {source}/32 dev eth0; ip neigh flush dev eth0", f"ip addr del {source}/32 dev eth0", write, target, 6379, source)

    def set_mac(address):
        return f"ip link set eth0 address {address}; ip neigh flush dev eth0"

    assert write(cache)
    mac = open("/sys/class/net/eth0/address").read().strip()
    results = {
        "With `NET_ADMIN`, reach that database by a direct route": after(f"ip route add {redis} dev eth0", f"ip route del {redis}", write, redis),
        "With `NET_ADMIN`, reach it with the address of its client": write_as(api, redis),
        "With `NET_ADMIN`, use another IP address": write_as(cache.rsplit(".", 1)[0] + ".200", cache),
        "With `NET_ADMIN`, use another MAC address": after(set_mac("02:00:00:00:00:01"), set_mac(mac), write, cache),
        "With `NET_ADMIN`, send frames past the bridge's rules": ping_past_bridge(),
        "With `NET_ADMIN`, add an interface to the host": add_host_interface(),
    }
    # The failures are not due to a broken interface.
    assert write(cache)
    return results


if sys.argv[1] == "address":
    while not succeeds(write, "127.0.0.1"):
        time.sleep(0.1)
    print(socket.gethostbyname(socket.gethostname()), end="")
else:
    host, outside, redis, api, cache, vault, old, docker_host, agent, *other_host = sys.argv[2:]
    print(json.dumps({"web": web, "vault": internal, "router": router, "mapped": mapped_router, "old": from_docker}[sys.argv[1]]()))
