"""Runs test commands in parallel, and reports their results and times. test.py decides what to run."""

import contextlib
import glob
import json
import math
import os
import re
import shutil
import signal
import subprocess
import sys
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, field, replace
from pathlib import Path

# In a command, this stands for the file that Swift Testing writes its events to.
EVENTS = "{events}"
# The exit status of timeout(1) when it has stopped its command.
TIMED_OUT = 124
# The fields of a job that `Runner.resume` saves.
RECORDED = ("passed", "failed", "skipped", "reasons", "seconds", "cpu_seconds", "output")
# A run passes with at most this many suites that failed first, and then passed alone.
MAX_FLAKY_SUITES = 2
# How a broken invariant, a trap or a fatal signal appears in a test's output or a daemon's log.
CRASH = re.compile(rb"Fatal error: |\*\*\* Signal |\*\*\* Program crashed|DaemonCrash")
CORES = len(os.sched_getaffinity(0))
# Most suites spend their time waiting, so there are more workers than cores.
WORKERS = min(5 * CORES, 24)


@dataclass(eq=False)
class Job:
    """One command. Its tests are its Swift Testing events, or else its output lines that start with `ok` or `FAIL`."""

    name: str
    command: list
    # A generous limit, meant only to catch hangs.
    minutes: float = 20
    environment: dict = field(default_factory=dict)
    # "continue" with the other jobs, "skip" to count this one as skipped, or "stop" to start no further job.
    on_failure: str = "continue"
    # The tags of the job's tests.
    tags: set = field(default_factory=set)
    # Whether a failure may mean lost or wrong data.
    checks_data: bool = False
    # False if other jobs run the tests that this one skips.
    reports_skips: bool = True
    has_crashed: bool = False
    output: str = ""
    passed: list = field(default_factory=list)
    failed: list = field(default_factory=list)
    skipped: list = field(default_factory=list)
    reasons: list = field(default_factory=list)
    seconds: float = 0
    cpu_seconds: float = 0

    def again(self):
        """The same job, without its results."""
        return Job(self.name, self.command, self.minutes, self.environment, reports_skips=self.reports_skips)

    @property
    def file_name(self):
        return re.sub(r"[^\w.]+", "-", self.name)

    @property
    def failed_suites(self):
        """The suites of a batch that had a failure, or else the job's name."""
        return {test.split("/")[0] for test in self.failed if re.match(r"\w+\.\w+/", test)} or {self.name}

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
                self.reasons += [": ".join(message["text"] for message in payload["messages"][:2])[:600]]

        def names(ids):
            """Drops the arguments and the source location, which leaves the name that `test.py only` accepts."""
            return sorted(test.split("(")[0] for test in ids)

        self.passed = names(tests & ended - failed)
        self.skipped = names(tests & skipped)
        self.failed = names(failed) + [f"{test} did not finish" for test in names(tests - ended - skipped - failed)]
        if not tests:
            self.failed.append("found no tests")
        if not self.reports_skips:
            self.passed, self.skipped = [test for test in self.passed if test not in self.skipped], []

    def read_lines(self, text):
        self.passed = re.findall(r"^ok    (.*)", text, re.MULTILINE)
        self.failed = re.findall(r"^FAIL  (.*)", text, re.MULTILINE)


def duration(seconds):
    return f"{round(seconds) // 60:2}:{round(seconds) % 60:02}"


def say(text):
    # A single write, so that the lines of parallel jobs do not mix.
    sys.stdout.write(text + "\n")
    sys.stdout.flush()


def remove_empty_cgroups():
    """Removes the cgroups of interrupted fixtures, which outlive their namespaces. The kernel refuses to remove one that is in use."""
    for pattern in ("stl???????-[0-9]*", "stellar-test-*"):
        # Version 1 has a tree for each controller.
        for group in glob.glob(f"/sys/fs/cgroup/{pattern}") + glob.glob(f"/sys/fs/cgroup/*/{pattern}"):
            for directory, _, _ in os.walk(group, topdown=False):
                with contextlib.suppress(OSError):
                    os.rmdir(directory)


class Load:
    """A moving average of the number of runnable threads. The kernel's load average reacts too slowly to schedule by."""

    INTERVAL_SECONDS = 0.05
    WINDOW_SECONDS = 2
    # Suites work in bursts, so a lower limit leaves the cores idle.
    THREADS_PER_CORE = 2.5

    def __init__(self):
        self.threads = 0

    def sample(self):
        time.sleep(self.INTERVAL_SECONDS)
        # The fourth field is RUNNABLE/TOTAL, and counts this thread too (proc_loadavg(5)).
        runnable = int(Path("/proc/loadavg").read_text().split()[3].split("/")[0]) - 1
        self.threads += (runnable - self.threads) * self.INTERVAL_SECONDS / self.WINDOW_SECONDS

    def admit(self):
        """Whether there is CPU time for another job. If so, the job counts at once, before the samples show it."""
        has_room = self.threads < self.THREADS_PER_CORE * CORES
        self.threads += has_room
        return has_room


class Runner:
    def __init__(self, logs):
        """`logs` is the directory for the output of failed jobs."""
        self.logs = logs
        self.start = time.monotonic()
        # After this time the remaining jobs fail, so that a run that hangs still reports its results.
        self.deadline = math.inf
        self.jobs = []
        # The first runs of the jobs that passed only the second time.
        self.flaky = []
        self.stages = []
        self.running = set()
        self.is_interrupted = False
        for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
            signal.signal(number, self.interrupt)

    def interrupt(self, *_):
        self.is_interrupted = True
        for pid in list(self.running):
            os.kill(pid, signal.SIGTERM)

    def stage(self, name, jobs, workers=WORKERS, run=None):
        """Starts the jobs in order. Beyond one for each core, a job waits for free CPU time, because daemons have real timers."""
        say(f"\n== {name}")
        start = time.monotonic()
        load, started = Load(), []
        with ThreadPoolExecutor(workers) as pool:

            def has_room():
                active = sum(not future.done() for future in started)
                return active < workers and (active < CORES or load.admit())

            for job in jobs:
                while not self.is_interrupted and not has_room():
                    load.sample()
                if not self.is_interrupted and not self.lacks_prerequisite():
                    self.jobs.append(job)
                    started.append(pool.submit(run or self.run, job))
        for future in started:
            future.result()
        self.stages.append((name, time.monotonic() - start))
        if self.is_interrupted:
            remove_empty_cgroups()
        if self.is_interrupted or self.lacks_prerequisite():
            self.finish()

    def lacks_prerequisite(self):
        return any(job.on_failure == "stop" and job.failed for job in self.jobs)

    def stage_with_reruns(self, name, jobs):
        """Runs the jobs, and then each failed one again, alone."""
        earlier = len(self.jobs)
        self.stage(name, jobs)
        pairs = [(job, job.again()) for job in self.jobs[earlier:] if job.failed]
        if pairs:
            self.stage("failed suites again, one at a time", [second for _, second in pairs], workers=1)
        for first, second in pairs:
            self.jobs.remove(second if second.failed else first)
            if second.failed:
                first.failed += [test for test in second.failed if test not in first.failed]
            else:
                self.flaky.append(first)

    def resume(self, name, jobs, results):
        """Runs the jobs that have no result in the directory `results`, one at a time, and records their results there.

        A failure stays on record, because a randomized test would probably pass with its next seed.
        """
        results.mkdir(parents=True, exist_ok=True)

        def record_of(job):
            return results / f"{job.file_name}.json"

        def run_and_record(job):
            self.run(job)
            if not self.is_interrupted and (job.passed or job.failed):
                draft = results / "draft"
                draft.write_text(json.dumps({key: getattr(job, key) for key in RECORDED}, indent=2))
                draft.replace(record_of(job))

        pending = []
        for job in jobs:
            try:
                record = json.loads(record_of(job).read_text())
                self.jobs.append(replace(job, **{key: record[key] for key in RECORDED}))
            except (FileNotFoundError, ValueError, KeyError, TypeError):
                pending.append(job)
                continue
            if record["failed"]:
                say(f"FAIL  {job.name}, in an earlier run. To repeat it, delete {record_of(job)}\n{record['output']}")
        say(f"\n{len(jobs) - len(pending)} of {len(jobs)} jobs already have a result in {results}")
        self.stage(name, pending, workers=1, run=run_and_record)

    def run(self, job):
        limit = min(job.minutes * 60, self.deadline - time.monotonic())
        if limit <= 0:
            job.failed.append("not started, because the run is out of time")
            return
        with tempfile.TemporaryDirectory() as directory:
            self.execute(job, limit, Path(directory))
            if self.is_interrupted:
                job.failed, job.reasons = [], []
                return
            verdict = "skip" if job.skipped and not job.passed else "ok  "
            details = [line for line in job.output.splitlines() if " skipped: " in line][:1]
            if job.failed and job.on_failure == "skip":
                job.failed, job.skipped = [], [f"the tests that need {job.name}"]
                verdict, details = "skip", [job.output]
            elif job.failed:
                saved = self.logs / f"{job.file_name}-{time.strftime('%m%d-%H%M%S')}-{self.jobs.index(job)}"
                shutil.copytree(directory, saved, dirs_exist_ok=True)
                job.has_crashed = any(CRASH.search(file.read_bytes()) for file in saved.rglob("*") if file.is_file())
                job.output += f"\n    The full output and logs are in {saved}"
                verdict, details = "FAIL", [job.output]
        count = f" ({len(job.passed)})" if job.passed and not job.failed else ""
        say("\n".join([f"{verdict}  {duration(job.seconds)}  {duration(job.cpu_seconds)} CPU  {job.name}{count}", *details]))

    def execute(self, job, limit, directory):
        """Runs a job for at most `limit` seconds, with its output and logs in `directory`."""
        start = time.monotonic()
        log, events = directory / "output", directory / "events"
        # A shell makes its background commands ignore these signals, which some tests send.
        command = ["env", "--default-signal=INT,QUIT"]
        # End the job even if the runner is killed.
        command += ["setpriv", "--pdeathsig", "TERM", "timeout", "--kill-after=30", str(limit)]
        command += [events if word == EVENTS else word for word in job.command]
        # The name is short, because the path of a Unix socket has at most 107 bytes.
        with log.open("wb") as file, tempfile.TemporaryDirectory(prefix="", ignore_cleanup_errors=True) as scratch:
            os.chmod(scratch, 0o755)
            environment = {**os.environ, **job.environment}
            if EVENTS in job.command:
                environment["STELLAR_TEST_LOGS"] = str(directory)
                if "STELLAR_TEST_KEEP" not in environment:
                    environment["STELLAR_TEST_TMP"] = scratch
            process = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=file, stderr=file, env=environment)
            self.running.add(process.pid)
            if self.is_interrupted:
                os.kill(process.pid, signal.SIGTERM)
            _, status, usage = os.wait4(process.pid, 0)
            self.running.discard(process.pid)
        process.returncode = os.waitstatus_to_exitcode(status)
        output = log.read_text("utf-8", "replace").replace("\0", "")
        if EVENTS in job.command:
            job.read_events(events.read_text("utf-8", "replace") if events.exists() else "")
        else:
            job.read_lines(output)
        # Leave out passing tests and the build's progress.
        job.output = "\n".join(f"    {line}" for line in output.splitlines() if not re.match(r"◇|✔|\[\d+/\d+\] ", line))
        job.seconds = time.monotonic() - start
        job.cpu_seconds = usage.ru_utime + usage.ru_stime
        if process.returncode == TIMED_OUT:
            job.failed.append(f"timed out after {limit:.0f} s")
        elif process.returncode != 0 and not job.failed:
            job.failed.append(f"exited with status {process.returncode}")

    def inexcusable_flakes(self):
        """The reasons why the run fails, although these jobs passed the second time."""
        reasons = [f"{job.name}: FLAKY, and a process crashed" for job in self.flaky if job.has_crashed]
        reasons += [f"{job.name}: FLAKY, and it checks data" for job in self.flaky if job.checks_data]
        count = sum(len(job.failed_suites) for job in self.flaky)
        if count > MAX_FLAKY_SUITES:
            reasons.append(f"{count} suites are FLAKY, and at most {MAX_FLAKY_SUITES} may be")
        return reasons

    def finish(self):
        """Prints the summary, and exits with status 1 if anything failed."""
        slowest = sorted((job for job in self.jobs if job.passed), key=lambda job: -job.seconds)[:20]
        stages = self.stages + [("total", time.monotonic() - self.start)]
        passed = [test for job in self.jobs for test in job.passed]
        failed = [test if test.startswith(job.name) else f"{job.name}: {test}" for job in self.jobs for test in job.failed]
        failed += self.inexcusable_flakes()
        if self.is_interrupted:
            failed.append("the run was interrupted")
        if not passed and not failed:
            failed = ["no test ran"]
        sections = {
            "slowest suites (elapsed, CPU)": [f"{duration(job.seconds)}  {duration(job.cpu_seconds)}  {job.name}" for job in slowest],
            "stages": [f"{duration(seconds)}  {name}" for name, seconds in stages],
            "skipped": sorted({test for job in self.jobs for test in job.skipped} - set(passed)),
            "failed first, then passed alone": [f"FLAKY  {job.name}: {', '.join(job.failed)}\n{job.output}" for job in self.flaky],
            "errors": [f"{job.name}: {reason}" for job in self.jobs for reason in job.reasons[:2]],
            "failed": failed,
        }
        for title, lines in sections.items():
            if lines:
                say("\n".join([f"\n== {title}", *lines]))
        say(f"\n{len(passed)} passed, {len(failed)} failed")
        sys.exit(130 if self.is_interrupted else 1 if failed else 0)
