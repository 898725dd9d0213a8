#!/usr/bin/env python3
"""test.py PLAN: builds Stellar and runs tests. The plans are:

  quick         lint, unit tests, short simulations and the main end-to-end tests, on the debug build (`make test`)
  full          every test, on the release build (`make test FULL=1`)
  only REGEX    the tests whose names, TARGET.SUITE/FUNCTION, match. It builds only their targets. Set FULL=1 to use
                the release build, and REPEAT=N to run each suite N times.
  soak [REGEX]  the soak jobs, or the matching ones, that have no result for this build yet (`make soak`)
  asan          the unit and integration tests, built with AddressSanitizer (`make test-asan`)

A suite's tags decide which plans run it (Tools/StellarTestKit/Tiers.swift).

With `only`, a test is skipped if it needs root or a program that is missing. With the other plans it fails.

`quick` and `full` run a failed suite once more, alone. If it then passes, it is listed as FLAKY. More than two flaky
suites fail the run, and so does a crash or a failed check of data. The output of failed suites and their daemons' logs
are saved in .build/test-logs.

`full` needs the newest Caddy, containerd and CNI plugins, and an S3 server. If those cannot be downloaded, it skips
their tests, or fails with STELLAR_REQUIRE_NEWEST=1.
"""

import fcntl
import functools
import hashlib
import itertools
import json
import os
import re
import subprocess
import sys
import tempfile
from pathlib import Path

from test_runner import EVENTS, Job, Runner

INTEGRATION = "IntegrationTests"
SIMULATIONS = "SimulationTests"
# The targets that plain `swift test` leaves out (TestDefaults.swift).
LONG_TARGETS = (INTEGRATION, SIMULATIONS, "GossipPeerTests")
# Starting the test binary takes longer than most unit suites, so several share a process.
BATCH_SIZE = 8
# The batch sizes of the targets with slower suites, in the order in which they start. Short suites fill the end of the run.
SLOW_TARGETS = {INTEGRATION: 1, SIMULATIONS: 1, "GossipPeerTests": 1, "StellarRuntimeTests": 4, "StellarNetTests": 4,
                "StellarHostTests": 4, "StellarVolumesTests": 4}
SLOW_TAGS = {"full", "soak", "soakInParts", "needsAxe", "needsWordPress"}
# Every test of these targets checks data or invariants, like those with the tag `checksData`.
DATA_TARGETS = (SIMULATIONS, "StellarBackupTests", "StellarStoreTests", "StellarVolumesTests")
# CI stops a run after 90 minutes, so end it in time to report.
FULL_MINUTES = 88
# The number of jobs for a test with the tag `soakInParts`.
SOAK_PARTS = 6
# The default and the maximum for each randomized test, which leaves half of its job's 20 minutes for the rest.
SOAK_MINUTES = 10
# The README recommends Debian 13 for servers. The soak journeys cover Debian 12.
DEBIAN_13 = "env SERVERS_SUITE=trixie"
SOAK_JOURNEYS = [
    *(f"scripts/test/test-servers.sh {journey}" for journey in ("installer", "lifecycle")),
    *(f"scripts/test/test-nat.sh {journey}" for journey in ("replace", "hidden", "relay", "sites")),
    *(f"scripts/test/test-growth.sh {journey}" for journey in ("cloud", "home")),
    "scripts/test/test-hosts-in-lab.sh",
    "scripts/test/test-maintenance.sh",
    "scripts/test/test-restore.sh",
    *(f"scripts/test/test-upgrade.sh bin {journey}" for journey in ("shop", "sites")),
    "env DEPLOYS=40 scripts/test/test-small-server.sh",
    "scripts/test/test-package.sh",
]


def script(command, *arguments, minutes=20):
    return Job(command, command.split() + list(arguments), minutes)


def lint():
    return [script(f"scripts/lint/{name}") for name in ("format.sh --lint", "tidy.sh", "check-shell.sh", "check-scripts.sh")]


def all_targets(without=()):
    return sorted(path.name for path in Path("Tests").glob("*Tests") if path.name not in without)


def declares(target, pattern):
    """Whether a target may have a test that matches. This reads its sources, because nothing is built yet."""
    for file in Path("Tests", target).rglob("*.swift"):
        text = file.read_text("utf-8")
        functions = re.findall(r"@Test\b.*?\bfunc (\w+)", text, re.DOTALL)
        suites = re.findall(r"\b(?:struct|class|enum|actor|extension) (\w+)", text)
        if any(re.search(pattern, f"{target}.{suite}/{function}") for suite in suites for function in functions):
            return True
    return False


def is_quick(name, tags):
    return not any(tag == "full" or tag.startswith("needs") for tag in tags)


class Build:
    """Builds test targets and the programs that they run, and makes jobs of their tests."""

    def __init__(self, runner, targets, is_release=False, directory=".build", flags=(), beside=()):
        if is_release:
            build = script("scripts/build/release.sh --build-tests", minutes=FULL_MINUTES)
            self.products = ".build-release/release"
            os.environ["STELLAR_PROGRAMS"] = str(Path("bin").resolve())
        else:
            build = script("scripts/build/debug.sh --build-tests", *flags, minutes=FULL_MINUTES)
            build.environment["BUILD_DIRECTORY"] = directory
            self.products = f"{directory}/debug"
        build.on_failure = "stop"
        build.environment["STELLAR_TARGETS"] = " ".join(targets)
        runner.stage("build", [build, *beside], workers=2)
        os.environ.update(STELLAR_BUILD=self.products, STELLAR_CHECK_INVARIANTS="1")
        # Run the test binary directly, because concurrent `swift test` commands overwrite each other's build description.
        self.command = [f"{self.products}/stellarPackageTests.xctest", "--testing-library", "swift-testing", "--no-parallel"]
        self.command += ["--event-stream-version", "0", "--event-stream-output-path"]
        self.tags = self.list_tests()
        if INTEGRATION in targets and not any(self.tags.values()):
            sys.exit("test: this version of Swift Testing does not list tags in `_tags`; update list_tests in test.py")

    def list_tests(self):
        """Maps the name of each test to its tags and those of its suites."""
        with tempfile.NamedTemporaryFile() as events:
            subprocess.check_output(self.command + [events.name, "--list-tests"])
            records = [json.loads(line)["payload"] for line in events]
        declared = {record["id"]: {tag.lstrip(".") for tag in record.get("_tags", [])} for record in records}
        tests = {}
        for parts in (record["id"].split("/") for record in records if record["kind"] == "function"):
            levels = [declared.get("/".join(parts[: depth + 1]), ()) for depth in range(len(parts))]
            tests["/".join(parts).split("(")[0]] = set().union(*levels)
        return dict(sorted(tests.items()))

    def job(self, name, tests, **environment):
        command = self.command + [EVENTS, "--filter", "^(?:" + "|".join(map(re.escape, tests)) + r")\("]
        if name.startswith(SIMULATIONS):
            # This fixes the iteration order of sets, so that a seed reproduces a run.
            environment["SWIFT_DETERMINISTIC_HASHING"] = "1"
        if can_isolate():
            command = ["scripts/test/isolate.sh"] + command
        tags = set().union(*(self.tags[test] for test in tests))
        return Job(name, command, environment={"NO_COLOR": "1", **environment}, tags=tags, checks_data=self.checks_data(tests))

    def checks_data(self, tests):
        return any(test.startswith(DATA_TARGETS) or "checksData" in self.tags.get(test, ()) for test in tests)

    def suites(self, is_wanted, label="", **environment):
        """One job for each suite or batch of suites, with those of its tests for which `is_wanted(name, tags)` is true."""
        suites = {}

        def order(name):
            return [not name.startswith(target) for target in SLOW_TARGETS], not self.tags[name] & SLOW_TAGS

        for name in sorted(self.tags, key=order):
            if is_wanted(name, self.tags[name]):
                suites.setdefault(name.split("/")[0], []).append(name)
        jobs = []
        for target, group in itertools.groupby(suites, key=lambda suite: suite.split(".")[0]):
            while batch := list(itertools.islice(group, SLOW_TARGETS.get(target, BATCH_SIZE))):
                name = batch[0] + (f" and {len(batch) - 1} more" if batch[1:] else "") + label
                jobs.append(self.job(name, [test for suite in batch for test in suites[suite]], **environment))
        return jobs

    def swift_test(self):
        """Plain `swift test` on the release build. It cannot tell that it is in the runner's namespaces."""
        command = ["scripts/test/isolate.sh", "env", "-u", "STELLAR_TEST_ISOLATED", "-u", "STELLAR_REQUIRE"]
        command += ["STELLAR_RELEASE=1", "swift", "test", "--skip-build", "-c", "release"]
        command += ["--scratch-path", ".build-release", "--event-stream-version", "0", "--event-stream-output-path", EVENTS]
        return Job("swift test", command, minutes=40, environment={"NO_COLOR": "1"}, reports_skips=False)

    def checks(self):
        binaries = [f"{self.products}/{name}" for name in ("stellar", "sctl")]
        return [
            script("Fuzz/typecheck.sh"),
            script("scripts/generate/reference.py --check"),
            script("scripts/lint/check-foundation.sh", *binaries),
        ]


class Downloads:
    """The programs that some tests need, but that cannot be installed from Debian 12."""

    def __init__(self):
        # This directory is outside the checkout, which the proxy's unprivileged user may be unable to read.
        self.directory = tempfile.TemporaryDirectory()
        os.environ["STELLAR_WORDPRESS"] = f"{self.directory.name}/apps"
        self.by_tag = {
            "needsNewest": script("scripts/test/newest-programs.sh", self.directory.name),
            "needsS3": script("scripts/test/fetch-s3.sh"),
            "needsWordPress": script("scripts/test/app-packages.sh", os.environ["STELLAR_WORDPRESS"]),
            "needsAxe": script("scripts/test/fetch-axe.sh"),
        }

    def fetch(self, runner, jobs, more=()):
        """Downloads what the jobs need. A failure ends the run, so that it does not count as the result of those jobs."""
        needed = [download for tag, download in self.by_tag.items() if any(tag in job.tags for job in jobs)] + list(more)
        for download in needed:
            download.on_failure = "stop"
        if needed:
            runner.stage("downloads", needed, workers=2)

    def with_newest(self, build, is_wanted):
        """Like `Build.suites`, but the tests run with the newest programs."""
        directory = self.directory.name
        path = f"{directory}/usr/bin:{os.environ['PATH']}"
        jobs = build.suites(is_wanted, " with the newest programs", STELLAR_NEWEST=directory, PATH=path)
        for job in jobs:
            job.tags.add("needsNewest")
        return jobs


@functools.cache
def can_isolate():
    return subprocess.run(["scripts/test/isolate.sh", "true"], capture_output=True).returncode == 0


def install(*package_sets):
    """Installs Debian packages, after which a test fails if the machine lacks something that it needs."""
    if os.getuid() != 0:
        sys.exit('test: needs root for network namespaces and containers; run make with: sudo env "PATH=$PATH" make')
    if subprocess.call(["scripts/build/packages.sh", "build", *package_sets]) != 0:
        sys.exit(1)
    if not can_isolate():
        sys.exit("test: cannot create namespaces; use a machine or a privileged container. For the reason, run: scripts/test/isolate.sh true")
    os.environ.setdefault("STELLAR_REQUIRE", "all")


def quick(runner):
    install("test")
    build = Build(runner, all_targets(), beside=lint())
    runner.stage_with_reruns("tests", build.suites(is_quick) + build.checks())


def full(runner):
    runner.deadline = runner.start + FULL_MINUTES * 60
    install("full")
    downloads = Downloads()
    newest = downloads.by_tag["needsNewest"]
    if os.environ.get("STELLAR_REQUIRE_NEWEST") != "1":
        newest.on_failure = downloads.by_tag["needsS3"].on_failure = "skip"
    beside = [*lint(), *downloads.by_tag.values(), script(f"{DEBIAN_13} scripts/lab/servers.sh image"), script("scripts/test/test-embedding.sh")]
    beside += [script("scripts/test/fetch-darwin-headers.sh")]
    build = Build(runner, all_targets(), is_release=True, beside=beside)
    journey = script(f"{DEBIAN_13} scripts/test/test-servers.sh readme")
    journey.checks_data = True
    plain = build.swift_test()
    jobs = [journey, plain, script("scripts/test/test-demo.sh"), script("scripts/test/test-checks.sh")]
    jobs += [script("scripts/lint/check-tail-calls.sh", f"{build.products}/stellar", f"{build.products}/sctl")]
    jobs += [script("scripts/generate/docs.sh"), script("scripts/test/test-macos-types.sh")]
    if not newest.skipped and not newest.failed:
        jobs += downloads.with_newest(build, lambda name, tags: tags & {"needsNewest", "alsoNewest"})
    jobs += build.suites(lambda name, tags: name.startswith(LONG_TARGETS) and "needsNewest" not in tags)

    def remaining_unit_tests():
        """The runner gets here long after `swift test` has ended, so it need not repeat what has passed there."""
        passed = set(plain.passed)
        yield from build.suites(lambda name, tags: not name.startswith(LONG_TARGETS) and name not in passed and "needsNewest" not in tags)

    runner.stage_with_reruns("tests", itertools.chain(jobs, remaining_unit_tests(), build.checks()))
    plain.checks_data = build.checks_data(plain.failed)
    cited = set(re.findall(r"`(\w+Tests)\b", Path("Docs/Concepts/Guarantees.md").read_text("utf-8")))
    for job in runner.jobs:
        skipped = [test for test in job.skipped if test.split("/")[0].split(".")[-1] in cited]
        job.failed += [f"{test} was skipped, but Guarantees.md cites its suite" for test in skipped]


def only(runner, pattern):
    targets = [target for target in all_targets() if declares(target, pattern)]
    no_match = f"test: no test matches {pattern}; names have the form TARGET.SUITE/FUNCTION"
    if not targets:
        sys.exit(no_match)
    repeats = number("REPEAT", default=1, maximum=1000)
    build = Build(runner, targets, is_release=os.environ.get("FULL") == "1")
    names = {name for name in build.tags if re.search(pattern, name)}
    if not names:
        sys.exit(no_match)
    downloads = Downloads()
    jobs = build.suites(lambda name, tags: name in names and "needsNewest" not in tags)
    jobs += downloads.with_newest(build, lambda name, tags: name in names and "needsNewest" in tags)
    downloads.fetch(runner, jobs)
    runner.stage("tests", [job.again() for _ in range(repeats) for job in jobs])


def asan(runner):
    install("full")
    options = Path(".build-asan/options.o").resolve()
    options.parent.mkdir(exist_ok=True)
    subprocess.check_call(["clang", "-c", "-fPIC", "-o", options, "scripts/test/asan-options.c"])
    flags = ["--sanitize=address", "-Xlinker", options]
    build = Build(runner, all_targets(without=[SIMULATIONS]), directory=".build-asan", flags=flags)
    jobs = build.suites(lambda name, tags: not tags & {"needsNewest", "needsS3"})
    downloads = Downloads()
    downloads.fetch(runner, jobs)
    runner.stage("tests with AddressSanitizer", jobs)


def soak(runner, pattern=""):
    minutes = str(number("SOAK", default=SOAK_MINUTES, maximum=SOAK_MINUTES))
    install("full")
    downloads = Downloads()
    build = Build(runner, all_targets(), is_release=True)
    apps = subprocess.check_output(["scripts/test/test-apps.sh", "--list"], text=True).split()
    jobs = [script(journey) for journey in SOAK_JOURNEYS + [f"scripts/test/test-apps.sh bin {app}" for app in apps]]
    jobs += downloads.with_newest(build, lambda name, tags: "soakNewest" in tags)
    for name, tags in build.tags.items():
        if "soakInParts" in tags:
            parts = [f"{part + 1}/{SOAK_PARTS}" for part in range(SOAK_PARTS)]
            jobs += [build.job(f"{name} {part}", [name], STELLAR_SOAK=minutes, STELLAR_SOAK_PART=part) for part in parts]
        elif "soak" in tags:
            jobs += [build.job(name, [name], STELLAR_SOAK=minutes)]
    selected = [job for job in jobs if re.search(pattern, job.name)]
    if not selected:
        sys.exit("\n  ".join([f"test: no soak job matches {pattern}; the jobs are:", *(job.name for job in jobs)]))
    # The journeys would build these themselves, but not within their time limit.
    builds = {"scripts/lab/servers.sh image": "scripts/test/", "scripts/test/previous-release.sh": "test-upgrade.sh"}
    needed = [command for command, user in builds.items() if any(user in job.name for job in selected)]
    downloads.fetch(runner, selected, more=[script(command, minutes=FULL_MINUTES) for command in needed])
    runner.resume("soak", selected, Path(".build/soak", f"{fingerprint(build)}-{minutes}min"))


def fingerprint(build):
    """Identifies a build by its binaries, and by the scripts and files that its tests use."""
    listing = ["git", "ls-files", "-z", "--cached", "--others", "--exclude-standard", "scripts", "Examples", "Packaging", "Tests"]
    files = ["bin/stellar", "bin/sctl", build.command[0], *subprocess.check_output(listing, text=True).split("\0")]
    digest = hashlib.sha256()
    for file in sorted(filter(os.path.isfile, files)):
        digest.update(Path(file).read_bytes())
    return digest.hexdigest()[:12]


def number(variable, default, maximum):
    text = os.environ.get(variable) or str(default)
    if not text.isdecimal() or not 1 <= int(text) <= maximum:
        sys.exit(f"test: {variable} must be a number from 1 to {maximum}, not '{text}'")
    return int(text)


def main(name="", *patterns):
    plan = {plan.__name__: plan for plan in (quick, full, only, soak, asan)}.get(name)
    if not plan or len(patterns) not in {only: [1], soak: [0, 1]}.get(plan, [0]) or {"-h", "--help"} & set(patterns):
        print(__doc__.strip())
        sys.exit(0 if {"-h", "--help"} & {name, *patterns} else 2)
    for pattern in patterns:
        try:
            re.compile(pattern)
        except re.error as error:
            sys.exit(f"test: {pattern} is not a valid regular expression: {error}")
    os.chdir(Path(__file__).resolve().parents[2])
    Path(".build").mkdir(exist_ok=True)
    try:
        # Two runs would replace each other's test binary and soak results.
        fcntl.flock(os.open(".build", os.O_RDONLY), fcntl.LOCK_EX | fcntl.LOCK_NB)
    except BlockingIOError:
        sys.exit("test: another test run is using this checkout; wait for it to finish")
    if os.environ.get("FULL", "") not in ("", "0", "1"):
        sys.exit(f"test: FULL must be 0 or 1, not '{os.environ['FULL']}'")
    runner = Runner(logs=Path(".build/test-logs"))
    plan(runner, *patterns)
    runner.finish()


if __name__ == "__main__":
    main(*sys.argv[1:])
