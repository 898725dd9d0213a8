#!/usr/bin/env python3
"""public-api-digester.py ARGUMENT...: runs swift-api-digester for check-api.sh, but leaves out `package` symbols.

The digester treats them as public. It would report every internal change, and miss a symbol that is no longer public.
"""

import json
import os
import subprocess
import sys
import tempfile


def digester(arguments):
    status = subprocess.call(["swift-api-digester", *arguments])
    if status != 0:
        sys.exit(status)


def prune(node, hidden):
    for key in ["children", "accessors", "conformances"]:
        if key in node:
            kept = [prune(child, hidden) for child in node[key] if not child.get("isInternal")]
            # A type of another module is listed only for the members that this module adds.
            node[key] = [child for child in kept if child.get("children") or not child.get("isExternal")]
    if "conformances" in node:
        node["conformances"] = [protocol for protocol in node["conformances"] if protocol.get("usr") not in hidden]
    return node


def dump(arguments):
    digester(arguments)
    path = arguments[arguments.index("-o") + 1]
    with open(path) as file:
        document = json.load(file)
    root = document["ABIRoot"]
    prune(root, {node["usr"] for node in root.get("children", []) if node.get("isInternal")})
    with open(path, "w") as file:
        json.dump(document, file)


def take(arguments, option):
    """Removes an option and its value from the arguments, and returns both."""
    if option not in arguments:
        return []
    index = arguments.index(option)
    return [arguments.pop(index), arguments.pop(index)]


def compare(arguments):
    arguments.remove("-diagnose-sdk")
    baseline = take(arguments, "-baseline-path")[1]
    options = take(arguments, "-serialize-diagnostics-path") + take(arguments, "-breakage-allowlist-path")
    with tempfile.TemporaryDirectory() as directory:
        current = os.path.join(directory, "current.json")
        dump(["-dump-sdk", *arguments, "-o", current])
        digester(["-diagnose-sdk", "-input-paths", baseline, "-input-paths", current, *options])


if __name__ == "__main__":
    if "-dump-sdk" in sys.argv:
        dump(sys.argv[1:])
    elif "-diagnose-sdk" in sys.argv:
        compare(sys.argv[1:])
    else:
        print(__doc__)
