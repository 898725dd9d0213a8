#!/usr/bin/env python3
"""uplink.py DIRECTORY DEVICE DEVICE: joins two TUN devices with a slow, lossy link. It needs no netem in the kernel.

DIRECTORY/quality holds the round trip in milliseconds, and the percentage of packets lost in each direction. An optional
third number limits each direction to that many Mbit/s. While DIRECTORY/down exists, all packets are lost.
The process runs in the background until either device is deleted.
"""
import fcntl
import heapq
import math
import os
import pathlib
import random
import select
import struct
import sys
import time

# From linux/if_tun.h.
TUNSETIFF = 0x400454CA
IFF_TUN = 0x0001
IFF_NO_PI = 0x1000
# Reading the settings for every packet would limit the throughput.
RELOAD_SECONDS = 0.01
# A packet that would wait longer for its turn is dropped, as by a full buffer.
BUFFER_SECONDS = 0.25


def create(name):
    device = os.open("/dev/net/tun", os.O_RDWR)
    fcntl.ioctl(device, TUNSETIFF, struct.pack("16sH22x", name.encode(), IFF_TUN | IFF_NO_PI))
    return device


def settings(directory):
    """Returns the one-way delay in seconds, the probability of loss, and the bytes per second."""
    round_trip, percent, megabits, *_ = [*map(float, (directory / "quality").read_text().split()), math.inf]
    return round_trip / 2000, 1 if (directory / "down").exists() else percent / 100, megabits * 1e6 / 8


def forward(directory, first, second):
    queue = []
    count = 0
    busy_until = {first: 0, second: 0}
    reload_at = 0
    while True:
        timeout = max(0, queue[0][0] - time.monotonic()) if queue else None
        readable, _, _ = select.select([first, second], [], [], timeout)
        now = time.monotonic()
        if now >= reload_at:
            delay, loss, rate = settings(directory)
            reload_at = now + RELOAD_SECONDS
        for device in readable:
            try:
                packet = os.read(device, 65536)
            except OSError:  # The device was deleted.
                return
            if random.random() >= loss and busy_until[device] - now < BUFFER_SECONDS:
                busy_until[device] = max(busy_until[device], now) + len(packet) / rate
                count += 1
                heapq.heappush(queue, (busy_until[device] + delay, count, second if device == first else first, packet))
        while queue and queue[0][0] <= now:
            _, _, device, packet = heapq.heappop(queue)
            try:
                os.write(device, packet)
            except OSError:  # The device is down.
                pass


if __name__ == "__main__":
    if len(sys.argv) != 4:
        print(__doc__, end="")
        sys.exit(0 if {"-h", "--help"} & set(sys.argv) else 2)
    devices = [create(name) for name in sys.argv[2:]]
    if os.fork() == 0:
        os.setsid()
        forward(pathlib.Path(sys.argv[1]), *devices)
