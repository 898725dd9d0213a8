#!/usr/bin/env python3
"""test.py PLAN: builds Stellar and runs tests. The plans are:

  unit         the quick unit tests (`make test-unit`)
  check        also lint, short simulations and a few end-to-end tests, on debug binaries (`make check`)
  all          everything but the longest suites, with the integration tests on release binaries (`make test`)
  long         the suites that `all` leaves out (part of `make soak`)
  soak [REGEX] the long forms of the fault tests, or of the matching tests, one suite at a time (part of `make soak`)
  asan         the unit and integration tests, built with AddressSanitizer (`make test-asan`)
  only REGEX   the tests whose names match; set STELLAR_PROGRAMS=$PWD/bin to run them on release binaries

With `unit` and `only`, a test is skipped if it needs root or a program that is missing. With the other plans it fails.

`all` repeats the compatibility tests with the newest Caddy, containerd and CNI plugins. If those cannot be
downloaded, it skips that part, or fails with STELLAR_REQUIRE_NEWEST=1. The same goes for the S3 server.
"""

import os
import re
import subprocess
import sys
import tempfile
from pathlib import Path

from test_runner import EVENTS, Job, Runner, say

INTEGRATION = r"^IntegrationTests\."
SIMULATIONS = r"^SimulationTests\."
# These start other programs, flood sockets or wait for real timeouts.
SLOW_UNIT = r"^GossipPeerTests\.|^Stellar\w+\.(Interop\w*|Hostile\w*|LogFile|StoppedProcess|StoreExchangeDriver|SubnetClaimsProperty)Tests/|\.CompletionTests/"
SHORT_SIMULATIONS = SIMULATIONS + r"(Membership|Partition|DeployOrder|ScheduledJob|Traffic|Moving|VolumeSafety)Tests/"
# The end-to-end tests of `make check`: a short suite for each main feature.
SMOKE = INTEGRATION + (
    r"(Compatibility|ComposeExtension|ContainerOptions|ContainerSecurity|DeployOutcome|DeployRole|ExampleApp|ImageBuild"
    r"|JobCommand|Rollout|Secrets|Shutdown|Store)Tests/"
)
# The suites outside IntegrationTests that run a shipped binary.
BINARIES = r"^SctlTests\.(Process|Context)Tests/|\.(IPAMPluginTLS|ContainerNetwork|Script|DaemonSeed)Tests/"
# These run the programs that scripts/build/examples.sh builds.
EXAMPLES = r"ExampleProgramTests/"
NEWEST = INTEGRATION + r"(NewestPrograms|Compatibility|Docker\w+)Tests/|\.(ProxyConfiguration|ComposeOracle)Tests/"
# The suites of the plan `long`. With them, `make test` would take over 90 minutes on two slow cores.
LONG_SUITES = (
    INTEGRATION + r"(\w*Fault|HealingOnNodes|Recipe|Shop|Tutorial|ProxyProtocol|ManyCommands|Outage|Crash|StreamInterruption|WordPress"
    r"|CertificateOrder|Database|Lab|Monitoring|RoundTrip)Tests/|"
    + SIMULATIONS + r"(DaemonSeed|DeployRule|\w*Scenario)Tests/"
)
# Only `long` repeats these with the newest programs.
LONG_SUITES_NEWEST = INTEGRATION + r"(Proxy\w*|CertificateOrder|BuiltCode)Tests/"
# The tests of the plan `soak`. STELLAR_SOAK gives the minutes for each randomized test (Soak.swift).
SOAK_TESTS = (
    INTEGRATION + r"((Store|Stranger|Join|Overlay|DatabaseMove|App\w*)Fault|StreamInterruption|Rollout|DeployOutcome|DeployedFiles"
    r"|Shop|WordPress|Health|HealingOnNodes|ProxyProtocol|Outage|ManyCommands|Crash|HostileRequest|RawClient)Tests/|"
    + INTEGRATION + r"ClusterTests/partitionHeals|"
    + SIMULATIONS + r"((Lease|Rollout|Healing)Fault|DeployRule)Tests/|^StellarSystemTests\.LogFileTests/"
)
# These suites start first, so that all workers finish at about the same time.
START_FIRST = r"Fault|Proxy|Database|Shop|Tutorial|Guide|Port|Ending|Certificate|Attack|Healing|Dashboard|Monitoring|GossipPeer|Interop|Pull|Seed|Secured|Volume|Isolation|Deploy"

# Most tests spend their time waiting, so there are more workers than cores.
UNIT_WORKERS = 4
INTEGRATION_WORKERS = 7
# The long forms take hours, and have their own time limits.
SOAK_TIMEOUT_MINUTES = 48 * 60
# `nice` would have no effect, because Dispatch resets the priority of its threads.
LOW_PRIORITY = ["chrt", "--idle", "0"]


def script(command, *arguments, minutes=20):
    return Job(command, command.split() + list(arguments), minutes)


RELEASE = script("scripts/build/release.sh", "stellar", "sctl", "stellar-simulator", minutes=45)


def low_priority(jobs):
    return [Job(job.name, LOW_PRIORITY + job.command, minutes=45) for job in jobs]


class Build:
    """Builds the tests, and makes a job for each of their suites."""

    def __init__(self, runner, directory=".build", flags=(), downloads=()):
        build = script("scripts/build/debug.sh", "--build-tests", "--scratch-path", directory, *flags, minutes=45)
        runner.stage("build", [build, *downloads], workers=2)
        # Run the test binary directly, because concurrent `swift test` commands overwrite each other's build description.
        self.command = [f"{directory}/debug/stellarPackageTests.xctest", "--testing-library", "swift-testing", "--no-parallel"]
        self.tests = subprocess.check_output(self.command + ["--list-tests"], text=True).splitlines()

    def suites(self, pattern="", skip=(), label="", **environment):
        names = {
            test.split("/")[0]
            for test in self.tests
            if re.search(pattern, test) and not any(re.search(other, test) for other in skip)
        }
        if not names:
            sys.exit(f"test: no test matches {pattern}")
        jobs = []
        for name in sorted(names, key=lambda name: (not re.search(START_FIRST, name), name)):
            command = ["env", "NO_COLOR=1"] + [f"{key}={value}" for key, value in environment.items()]
            if re.search(SIMULATIONS, name):
                # This fixes the iteration order of sets, so that a seed reproduces a run.
                command += ["SWIFT_DETERMINISTIC_HASHING=1"]
            if re.search(INTEGRATION, name) and os.getuid() == 0:
                # The leak checks cover the whole network namespace.
                command += ["unshare", "--net", "sh", "-c", 'ip link set lo up && exec "$@"', "-"]
            command += self.command + ["--event-stream-version", "0", "--event-stream-output-path", EVENTS]
            jobs.append(Job(name + label, command + ["--filter", f"^(?={re.escape(name)}/).*(?:{pattern})"]))
        return jobs

    def quick_unit_tests(self):
        return self.suites(skip=[INTEGRATION, SIMULATIONS, SLOW_UNIT, EXAMPLES])


def require_everything():
    if os.getuid() != 0:
        sys.exit('test: needs root for network namespaces and containers; run make with: sudo env "PATH=$PATH" make')
    os.environ.setdefault("STELLAR_REQUIRE", "all")


def lint(runner):
    runner.stage("lint", [script("scripts/lint/format.sh --lint"), script("scripts/lint/tidy.sh")], workers=2)


def build_checks():
    binaries = [f".build/debug/{name}" for name in ("stellar", "sctl", "stellar-log")]
    return [script("scripts/lint/check-foundation.sh", *binaries), script("scripts/generate/reference.py --check"), script("Fuzz/typecheck.sh")]


def unit(runner):
    runner.stage("unit tests", Build(runner).quick_unit_tests(), UNIT_WORKERS)


def only(runner, pattern):
    jobs = Build(runner).suites(pattern)
    if os.getuid() == 0 and any(re.search(EXAMPLES, job.name + "/") for job in jobs):
        runner.stage("examples", [script("scripts/build/examples.sh")])
    runner.stage("tests", jobs, UNIT_WORKERS)


def check(runner):
    require_everything()
    lint(runner)
    build = Build(runner)
    runner.stage("unit tests", build_checks() + build.quick_unit_tests(), UNIT_WORKERS)
    runner.stage("end-to-end tests and short simulations", build.suites(f"{SMOKE}|{SHORT_SIMULATIONS}"), UNIT_WORKERS)


def asan(runner):
    require_everything()
    options = Path(".build-asan/options.o").resolve()
    options.parent.mkdir(exist_ok=True)
    subprocess.check_call(["clang", "-c", "-fPIC", "-o", options, "scripts/test/asan-options.c"])
    build = Build(runner, ".build-asan", ["--sanitize=address", "-Xlinker", options], downloads=[script("scripts/test/fetch-axe.sh")])
    runner.stage("tests with AddressSanitizer", build.suites(skip=[SIMULATIONS, EXAMPLES]), INTEGRATION_WORKERS)


def everything(runner):
    require_everything()
    lint(runner)
    # This directory is outside the checkout, which the proxy's unprivileged user may be unable to read.
    with tempfile.TemporaryDirectory() as newest:
        download = script("scripts/test/newest-programs.sh", newest)
        s3 = script("scripts/test/fetch-s3.sh")
        if os.environ.get("STELLAR_REQUIRE_NEWEST") != "1":
            s3.command = ["sh", "-c", '"$0" || rm -rf .build/s3'] + s3.command
            download.command = ["sh", "-c", '"$0" "$1" || rm -rf "$1/usr"'] + download.command
        build = Build(runner, downloads=[download, s3, script("scripts/test/fetch-axe.sh"), script("scripts/lab/servers.sh image")])
        if not Path(".build/s3").exists():
            say("skip  the tests with an S3 server, which is not available; scripts/test/fetch-s3.sh shows why")
        runner.stage("unit tests", build.suites(skip=[INTEGRATION, SIMULATIONS, EXAMPLES]) + build_checks(), UNIT_WORKERS)

        # The release build often uses only one core. Fill the other with checks that do not depend on timing.
        others = build.suites(SIMULATIONS, skip=[BINARIES, LONG_SUITES])
        others += [script("scripts/test/test-checks.sh"), script("scripts/test/test-embedding.sh"), script("scripts/generate/docs.sh")]
        runner.stage("release build and simulations", [RELEASE] + low_priority(others), workers=2)

        os.environ["STELLAR_PROGRAMS"] = str(Path("bin").resolve())
        jobs = [script("scripts/test/test-servers.sh readme")]
        if Path(newest, "usr").exists():
            path = f"{newest}/usr/bin:{os.environ['PATH']}"
            jobs += build.suites(NEWEST, label=" with the newest programs", STELLAR_NEWEST=newest, PATH=path)
        else:
            say("skip  the tests with the newest programs, which are not available; scripts/test/newest-programs.sh shows why")
        jobs += [script("scripts/test/test-demo.sh")]
        jobs += build.suites(f"{INTEGRATION}|{BINARIES}|{EXAMPLES}", skip=[LONG_SUITES])
        jobs += [script("scripts/lint/check-tail-calls.sh", ".build-release/release/stellar", ".build-release/release/sctl")]
        runner.stage("integration tests on release binaries", jobs, INTEGRATION_WORKERS)


def long(runner):
    require_everything()
    runner.stage("release build", [RELEASE])
    with tempfile.TemporaryDirectory() as newest:
        build = Build(runner, downloads=[script("scripts/test/newest-programs.sh", newest), script("scripts/test/fetch-s3.sh")])
        os.environ["STELLAR_PROGRAMS"] = str(Path("bin").resolve())
        path = f"{newest}/usr/bin:{os.environ['PATH']}"
        jobs = build.suites(LONG_SUITES_NEWEST, label=" with the newest programs", STELLAR_NEWEST=newest, PATH=path)
        jobs += [script("scripts/test/test-package.sh")]
        runner.stage("long tests on release binaries", jobs + build.suites(LONG_SUITES), INTEGRATION_WORKERS)


def soak(runner, pattern=SOAK_TESTS):
    require_everything()
    jobs = Build(runner).suites(pattern, STELLAR_SOAK=os.environ.get("STELLAR_SOAK", 10))
    for job in jobs:
        job.minutes = SOAK_TIMEOUT_MINUTES
    runner.stage("long forms", jobs)


def main(name="", *arguments):
    plan = {"unit": unit, "check": check, "all": everything, "long": long, "soak": soak, "asan": asan, "only": only}.get(name)
    if not plan or len(arguments) not in {only: [1], soak: [0, 1]}.get(plan, [0]):
        print(__doc__.strip())
        sys.exit(0 if name in ("-h", "--help") else 2)
    os.chdir(Path(__file__).resolve().parents[2])
    runner = Runner(minutes=SOAK_TIMEOUT_MINUTES if plan is soak else 88)
    plan(runner, *arguments)
    runner.finish()


if __name__ == "__main__":
    main(*sys.argv[1:])
