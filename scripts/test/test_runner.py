"""Runs test commands in parallel, and reports their results and times. test.py decides what to run."""

import json
import os
import re
import signal
import subprocess
import sys
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, field
from pathlib import Path

# In a command, this stands for the file that Swift Testing writes its events to.
EVENTS = "{events}"
# The exit status of timeout(1) when it has stopped its command.
TIMED_OUT = 124


@dataclass
class Job:
    """One command. Its tests are its Swift Testing events, or else its output lines that start with `ok` or `FAIL`."""

    name: str
    command: list
    # A generous limit, meant only to catch hangs.
    minutes: float = 20
    passed: list = field(default_factory=list)
    failed: list = field(default_factory=list)
    skipped: list = field(default_factory=list)
    reasons: list = field(default_factory=list)
    seconds: float = 0
    cpu_seconds: float = 0

    def read_events(self, text):
        """Reads version 0 of the event stream (Documentation/ABI/JSON.md in swiftlang/swift-testing)."""
        tests, ended, skipped, failed = set(), set(), set(), set()
        # A crash can cut the last line short.
        for line in text.split("\n")[:-1]:
            payload = json.loads(line)["payload"]
            test = payload.get("testID", self.name)
            if payload["kind"] == "function":
                tests.add(payload["id"])
            elif payload["kind"] == "testEnded":
                ended.add(test)
            elif payload["kind"] == "testSkipped":
                skipped.add(test)
            elif payload["kind"] == "issueRecorded" and not payload["issue"]["isKnown"]:
                failed.add(test)
                self.reasons += [message["text"][:600] for message in payload["messages"][:1]]
        self.passed = sorted(tests & ended - failed)
        self.skipped = sorted(tests & skipped)
        self.failed = sorted(failed) + [f"{test} did not finish" for test in sorted(tests - ended - skipped - failed)]
        if not tests:
            self.failed.append("found no tests")

    def read_lines(self, text):
        self.passed = re.findall(r"^ok    (.*)", text, re.MULTILINE)
        self.failed = re.findall(r"^FAIL  (.*)", text, re.MULTILINE)


def duration(seconds):
    return f"{round(seconds) // 60:2}:{round(seconds) % 60:02}"


def say(text):
    # A single write, so that the lines of parallel jobs do not mix.
    sys.stdout.write(text + "\n")
    sys.stdout.flush()


class Runner:
    def __init__(self, minutes):
        """After `minutes`, the remaining jobs fail, so that a run that hangs still reports its results."""
        self.start = time.monotonic()
        self.deadline = self.start + minutes * 60
        self.jobs = []
        self.stages = []
        self.running = set()
        self.is_interrupted = False
        for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
            signal.signal(number, self.interrupt)

    def interrupt(self, *_):
        self.is_interrupted = True
        for pid in list(self.running):
            os.kill(pid, signal.SIGTERM)

    def stage(self, name, jobs, workers=1):
        """Runs the jobs in order, `workers` at a time. If one fails, the run ends after this stage."""
        say(f"\n== {name}")
        start = time.monotonic()
        with ThreadPoolExecutor(workers) as pool:
            list(pool.map(self.run, jobs))
        self.stages.append((name, time.monotonic() - start))
        if self.is_interrupted:
            sys.exit(130)
        if any(job.failed for job in self.jobs):
            self.finish()

    def run(self, job):
        if self.is_interrupted:
            return
        self.jobs.append(job)
        start = time.monotonic()
        limit = min(job.minutes * 60, self.deadline - start)
        if limit <= 0:
            job.failed.append("not started, because the run is out of time")
            return
        with tempfile.TemporaryDirectory() as directory:
            log, events = Path(directory, "log"), Path(directory, "events")
            # A shell makes its background commands ignore these signals, which some tests send.
            command = ["env", "--default-signal=INT,QUIT", "timeout", "--kill-after=30", str(limit)]
            command += [events if word == EVENTS else word for word in job.command]
            with log.open("wb") as file:
                process = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=file, stderr=file)
            self.running.add(process.pid)
            _, status, usage = os.wait4(process.pid, 0)
            self.running.discard(process.pid)
            process.returncode = os.waitstatus_to_exitcode(status)
            output = log.read_text("utf-8", "replace").replace("\0", "")
            if EVENTS in job.command:
                job.read_events(events.read_text("utf-8", "replace") if events.exists() else "")
            else:
                job.read_lines(output)
        job.seconds = time.monotonic() - start
        job.cpu_seconds = usage.ru_utime + usage.ru_stime
        if process.returncode == TIMED_OUT:
            job.failed.append(f"timed out after {limit:.0f} s")
        elif process.returncode != 0 and not job.failed:
            job.failed.append(f"exited with status {process.returncode}")
        times = f"{duration(job.seconds)}  {duration(job.cpu_seconds)} CPU"
        if job.failed:
            # Leave out passing tests and the build's progress.
            details = [line for line in output.splitlines() if not re.match(r"◇|✔|\[\d+/\d+\] ", line)]
            say("\n    ".join([f"FAIL  {times}  {job.name}", *details]))
        else:
            verdict = "skip" if job.skipped and not job.passed else "ok  "
            say(f"{verdict}  {times}  {job.name}" + (f" ({len(job.passed)})" if job.passed else ""))

    def finish(self):
        """Prints the summary, and exits with status 1 if anything failed."""
        say("\n== slowest suites (elapsed, CPU)")
        for job in sorted((job for job in self.jobs if job.passed), key=lambda job: -job.seconds)[:20]:
            say(f"{duration(job.seconds)}  {duration(job.cpu_seconds)}  {job.name}")
        say("\n== stages")
        for name, seconds in self.stages + [("total", time.monotonic() - self.start)]:
            say(f"{duration(seconds)}  {name}")
        passed = [test for job in self.jobs for test in job.passed]
        skipped = sorted({test for job in self.jobs for test in job.skipped} - set(passed))
        failed = [f"{job.name}: {test}" for job in self.jobs for test in job.failed]
        reasons = [f"{job.name}: {reason}" for job in self.jobs for reason in job.reasons[:2]]
        for title, lines in (("skipped", skipped), ("errors", reasons), ("failed", failed)):
            if lines:
                say("\n".join([f"\n== {title}", *lines]))
        say(f"\n{len(passed)} passed, {len(failed)} failed")
        sys.exit(1 if failed else 0)
