# Development tasks. `make help` lists them.

N ?= 3

.DEFAULT_GOAL := release
.PHONY: help build release clean-release docker-build package dist test-vm demo demo-clean lab lab-clean test test-asan fuzz soak format lint check-api docs reference bench bench-quick generate sim sim-report

help:
	@echo 'make             builds release binaries in bin/ (also: make release)'
	@echo 'make docker-build  does the same in a container; DOCKER=podman or DOCKER=buildah selects another builder'
	@echo 'make package     builds a .deb and tarballs in dist/'
	@echo 'make dist        builds a signed release from scratch, in dist/release; needs STELLAR_RELEASE_URL and STELLAR_SIGNING_KEY'
	@echo 'make build       builds debug binaries in .build/debug'
	@echo 'make demo        sets up one node on this machine and deploys an example app (root)'
	@echo 'make demo-clean  removes the demo'
	@echo 'make lab         starts a cluster of N=3 nodes on this machine, for manual testing (root)'
	@echo 'make lab SERVERS=2  starts bare servers with systemd and sshd instead, and a laptop with sctl (root)'
	@echo 'make lab-clean   removes the lab'
	@echo 'make test        runs lint, unit tests, short simulations and the main end-to-end tests, on the debug build (root)'
	@echo 'make test FULL=1 runs every test, including the fault tests, on the release build (root)'
	@echo 'swift test       runs only the unit tests'
	@echo 'make test-asan   runs the unit and integration tests with AddressSanitizer (root)'
	@echo 'make fuzz        runs every fuzz target, or TARGETS="dns yaml", for FUZZ=30 seconds each'
	@echo 'make test-vm     tests AppArmor, WireGuard, reboots and power cuts on two virtual machines (root)'
	@echo 'make soak        runs or resumes the long fault and upgrade tests; JOBS=REGEX selects some (root)'
	@echo 'make bench       runs the benchmarks (root)'
	@echo 'make bench-quick compares the main ratios with the recorded ones, in ten minutes (root)'
	@echo 'make sim         runs simulations with new seeds, or SEEDS=1-1000; NODES=100 sets the gossip and store cluster size'
	@echo 'make sim-report  regenerates the plots in Docs/Internals'
	@echo 'make format      formats the Swift sources'
	@echo 'make lint        checks formatting, project rules, and the shell, Python and JavaScript files'
	@echo 'make check-api   checks that the libraries are compatible with the previous release'
	@echo 'make docs        builds the library documentation in .build/docs'
	@echo 'make reference   regenerates Docs/Reference and the JSON Schemas from the code'
	@echo 'make generate    generates Swift code from the .proto files'
	@echo 'Each script in scripts/ and Benchmarks/ prints its usage with --help.'

build:
	@scripts/build/packages.sh build
	@scripts/build/debug.sh

release:
	@scripts/build/release.sh

docker-build:
	$(or $(DOCKER),docker) build --build-arg STELLAR_COMMIT=$$(scripts/build/commit.sh) --output type=local,dest=bin .

package: release
	@scripts/build/package.sh

# A release that may be published reuses nothing from an earlier build.
clean-release:
	@rm -rf .build-release .build-release-static
	@scripts/build/release.sh

# PLATFORMS lists directories with the binaries for other platforms.
dist: clean-release
	@rm -rf dist/release
	@scripts/build/dist.sh dist/release bin $(PLATFORMS)

demo:
	@scripts/demo/demo.sh

demo-clean:
	@scripts/demo/demo-clean.sh

lab:
	@scripts/lab/lab.sh $(if $(SERVERS),servers $(SERVERS),up $(N))

lab-clean:
	@scripts/lab/lab.sh clean

# The test runner needs Python, and installs the other packages itself.
test:
	@scripts/build/packages.sh build unit
	@scripts/test/test.py $(if $(filter 1,$(FULL)),full,quick)

test-asan:
	@scripts/build/packages.sh build unit
	@scripts/test/test.py asan

fuzz:
	@Fuzz/run.sh $(or $(FUZZ),30) $(TARGETS)

test-vm:
	@scripts/build/release.sh stellar sctl
	@scripts/test/test-vm.sh

soak:
	@scripts/build/packages.sh build unit
	@scripts/test/test.py soak "$$JOBS"

bench:
	@Benchmarks/run.sh

bench-quick:
	@Benchmarks/quick.sh

sim:
	@STELLAR_CHECK_INVARIANTS=1 scripts/test/gossip-sim.sh run $(if $(SEEDS),--seeds $(SEEDS)) $(if $(NODES),--nodes $(NODES))
	@scripts/test/daemon-sim.sh $(SEEDS)
	@scripts/test/daemon-sim.sh "$(SEEDS)" --volumes
	@scripts/test/daemon-sim.sh "$(SEEDS)" --backups
	@scripts/test/daemon-sim.sh "$(SEEDS)" --growth
	@scripts/test/daemon-sim.sh "$(SEEDS)" --sites

sim-report:
	@scripts/test/gossip-sim.sh report Docs/Internals

format:
	@scripts/lint/format.sh

lint:
	@scripts/lint/format.sh --lint
	@scripts/lint/tidy.sh
	@scripts/lint/check-shell.sh
	@scripts/lint/check-scripts.sh

check-api:
	@scripts/lint/check-api.sh

docs: build
	@scripts/generate/docs.sh

reference: build
	@scripts/generate/schema.sh
	@scripts/generate/reference.py

generate:
	@scripts/generate/protos.sh
