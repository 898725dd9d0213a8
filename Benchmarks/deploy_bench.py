"""deploy_bench.py PORT VERSION COMMAND...: times a deploy, for compare.sh and edit.sh.

Runs the command, and polls http://web.test on a local port until the page is VERSION. Prints the milliseconds until that
response, and until the command exits.
"""

import http.client
import os
import subprocess
import sys
import time
from concurrent.futures import ThreadPoolExecutor

if sys.argv[1:] == ["--help"]:
    print(__doc__)
    sys.exit()

DEADLINE_SECONDS = int(os.environ.get("DEADLINE_SECONDS", 60))

port, version, *command = sys.argv[1:]
has_failed = False


def page():
    connection = http.client.HTTPConnection("127.0.0.1", int(port), timeout=0.25)
    try:
        connection.request("GET", "/", headers={"Host": "web.test"})
        return connection.getresponse().read().decode().strip()
    except (OSError, http.client.HTTPException):
        return None
    finally:
        connection.close()


def wait_for_version():
    while not has_failed and page() != version:
        if time.monotonic() - start > DEADLINE_SECONDS:
            sys.exit(f"version {version} did not answer within {DEADLINE_SECONDS} seconds")
        time.sleep(0.01)
    return time.monotonic()


with ThreadPoolExecutor() as pool:
    start = time.monotonic()
    answered = pool.submit(wait_for_version)
    try:
        result = subprocess.run(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, timeout=DEADLINE_SECONDS)
    except subprocess.TimeoutExpired as error:
        sys.exit(f"{error}\n{(error.stdout or b'').decode()}")
    exited = time.monotonic()
    if result.returncode != 0:
        has_failed = True
        sys.exit(result.stdout)
    print(round((answered.result() - start) * 1000), round((exited - start) * 1000))
