"""Reads the --help text of a binary and of its subcommands, for man-page.py and reference.py."""
import os
import re
import subprocess


def run(binary, *arguments):
    """Returns a command's output. The environment is fixed, so that the output does not depend on the terminal."""
    command = [binary, *arguments]
    environment = {"COLUMNS": "80", "LINES": "25", "LD_LIBRARY_PATH": os.environ.get("LD_LIBRARY_PATH", "")}
    return subprocess.run(command, env=environment, capture_output=True, encoding="utf-8", check=True).stdout


def pages(binary, path=()):
    """Yields the path and the help of each command, depth first."""
    is_sctl = os.path.basename(binary) == "sctl"
    text = run(binary, "help", "all", *path).rstrip() + "\n" if is_sctl else run(binary, *path, "--help")
    if is_sctl and not path:
        text += "".join(f"\n{run(binary, 'help', topic)}" for topic in ("risks", "exit-codes"))
    yield list(path), text
    for section in re.findall(r"^[A-Z ]*COMMANDS:\n((?:  .*\n)+)", text, re.MULTILINE):
        for name in re.findall(r"^  ([a-z][a-z-]*)", section, re.MULTILINE):
            yield from pages(binary, (*path, name))
