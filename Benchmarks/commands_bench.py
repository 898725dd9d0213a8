#!/usr/bin/env python3
"""The driver of commands.sh.

commands_bench.py time STATE PLACE PATTERN: runs the cases in commands.txt that match, and prints a line for each time.
commands_bench.py report ROUND_TRIP_MS: prints a table of the lines on stdin. It fails if a case has failed.
"""
import math
import os
import pathlib
import re
import shlex
import signal
import subprocess
import sys
import time
from collections.abc import Iterator

GATEWAY = "https://10.77.0.1:9001"
TIME_LIMIT_SECONDS = 180
# The noise of a slower command matters less, and repeating it would take too long.
REPEAT_BELOW_MS = 100
ROUNDS = 3
GROWING_INPUT = re.compile(r"wide|\$APPS|\$VOLUMES")


def cases() -> Iterator[tuple[str, str]]:
    """Yields the kind and the command of each case."""
    for line in pathlib.Path(__file__).with_name("commands.txt").read_text().splitlines():
        if line and not line.startswith("#"):
            kind, command = line.split(maxsplit=1)
            yield kind, command


def shell_line(command: str) -> str:
    """Turns a request of the HTTP API into a curl command, and returns any other command unchanged."""
    request = re.fullmatch(r"(GET|POST) (\S+) ?(.*)", command)
    if not request:
        return command
    method, path, body = request.groups()
    token = pathlib.Path("token").read_text().strip()
    words = ["curl", "-sSN", "--fail-with-body", "--cacert", "ca.pem", "-H", f"Authorization: Bearer {token}", GATEWAY + path]
    return shlex.join(words + (["--json", body or "{}"] if method == "POST" else []))


def run(command: str) -> tuple[float, bytes]:
    """Returns the milliseconds that a command took, or infinity if it failed, and its output."""
    line, _, awaited = command.partition(" => ")
    words = ["timeout", str(TIME_LIMIT_SECONDS), "sh", "-c", shell_line(line)]
    output = b""
    start = time.monotonic()
    with subprocess.Popen(words, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT) as process:
        assert process.stdout
        while chunk := os.read(process.stdout.fileno(), 1 << 20):
            output += chunk
            if awaited and awaited.encode() in output:
                process.send_signal(signal.SIGTERM)
                return (time.monotonic() - start) * 1000, output
    if process.returncode == 0 and not awaited:
        return (time.monotonic() - start) * 1000, output
    print(f"bench: failed with status {process.returncode}: {command}\n{output[-500:].decode(errors='replace')}", file=sys.stderr)
    return math.inf, output


def measure(kind: str, command: str) -> list[tuple[str, float]]:
    """Runs a case, and returns the name and the milliseconds of each of its rows."""
    elapsed, output = run(command)
    if kind == "read" and elapsed < REPEAT_BELOW_MS:
        elapsed = min(elapsed, *(run(command)[0] for _ in range(ROUNDS - 1)))
    if kind not in ("prepare", "library") or math.isinf(elapsed):
        return [(command.partition(" => ")[0], elapsed)]
    if kind == "prepare":
        return []
    rows = (line.split("\t") for line in output.decode().splitlines())
    return [(name, float(milliseconds)) for name, milliseconds in rows]


def runs_in(state: str, place: str, kind: str, command: str) -> bool:
    if state == "small":
        return True
    return kind != "small" and (place == "near" or kind == "library" or bool(GROWING_INPUT.search(command)))


def time_cases(state: str, place: str, pattern: str) -> None:
    for kind, command in cases():
        if kind == "prepare" or re.search(pattern, command) and runs_in(state, place, kind, command):
            for name, milliseconds in measure(kind, command):
                print(name, state, place, milliseconds, sep="\t", flush=True)


def report(round_trip_ms: float) -> bool:
    """Prints the table, and returns whether every case has succeeded."""
    times: dict[str, dict[tuple[str, str], float]] = {}
    for line in sys.stdin:
        name, state, place, milliseconds = line.split("\t")
        times.setdefault(name, {})[state, place] = float(milliseconds)
    print(f"{'':48}{'small':^24}{'large':^24}  large / small")
    print(f"{'':48}{' near ms  far ms   trips' * 2}  near")
    for name, row in sorted(times.items(), key=lambda item: -max(item[1].values())):
        if math.inf in row.values():
            print(f"{name:48}  failed")
            continue
        small, large = ([row.get((state, place), math.nan) for place in ("near", "far")] for state in ("small", "large"))
        cells = "".join(f"{near:8.0f}{far:8.0f}{(far - near) / round_trip_ms:8.1f}" for near, far in (small, large))
        print(f"{name:48}" + f"{cells}{large[0] / small[0]:6.1f}".replace("nan", "  -"))
    return not any(math.inf in row.values() for row in times.values())


if __name__ == "__main__":
    match sys.argv[1:]:
        case ["time", state, place, pattern]:
            time_cases(state, place, pattern)
        case ["report", round_trip_ms]:
            sys.exit(0 if report(float(round_trip_ms)) else 1)
        case arguments:
            print(__doc__, end="")
            sys.exit(0 if {"-h", "--help"} & set(arguments) else 2)
