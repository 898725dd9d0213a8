#!/usr/bin/env python3
"""man-page.py BINARY: prints a man page with the --help text of a program and of all its subcommands."""
import os
import sys

from help_pages import pages


def escape(text):
    return "\n".join("\\&" + line for line in text.replace("\\", "\\e").replace("-", "\\-").splitlines())


if len(sys.argv) != 2 or sys.argv[1] in ("-h", "--help"):
    print(__doc__)
    sys.exit(0 if len(sys.argv) == 2 else 1)
name = os.path.basename(sys.argv[1])
print(f'.TH {name.upper()} 1 "" Stellar')
for path, text in pages(sys.argv[1]):
    if not path:
        summary = " ".join(text.removeprefix("OVERVIEW: ").split("\n\n")[0].split())
        print(f".SH NAME\n{name} \\- {summary}")
    print(f'.SH "{" ".join([name] + path).upper() if path else "DESCRIPTION"}"\n.nf\n{escape(text)}\n.fi')
