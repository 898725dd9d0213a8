# Development tasks. `make help` lists them.

N ?= 3

# The commit that --version reports (Package.swift).
ifndef STELLAR_COMMIT
STELLAR_COMMIT := $(shell scripts/commit.sh)
endif
export STELLAR_COMMIT

.DEFAULT_GOAL := release
.PHONY: help build release docker-build package test-vm demo demo-clean lab lab-clean test-unit test soak format lint docs reference bench generate sim sim-report

help:
	@echo 'make             builds release binaries in bin/ (also: make release)'
	@echo 'make docker-build  does the same in a container; DOCKER=podman or DOCKER=buildah selects another builder'
	@echo 'make package     builds a .deb and a tarball in dist/'
	@echo 'make build       builds debug binaries in .build/debug'
	@echo 'make demo        sets up one node on this machine and deploys an example app (root)'
	@echo 'make demo-clean  removes the demo'
	@echo 'make lab         starts a cluster of N=3 nodes on this machine, for manual testing (root)'
	@echo 'make lab-clean   removes the lab'
	@echo 'make test-unit   runs the unit tests, in about two minutes once built'
	@echo 'make test        runs every test, in about 40 minutes (root)'
	@echo 'make test-vm     tests installs, upgrades and reboots on two virtual machines (root)'
	@echo 'make soak        runs the long fault tests; SOAK=10 sets the minutes per randomized test (root)'
	@echo 'make bench       runs the benchmarks (root)'
	@echo 'make sim         runs simulations with new seeds, or SEEDS=1-1000; NODES=100 sets the gossip and store cluster size'
	@echo 'make sim-report  regenerates the plots in Docs/Internals'
	@echo 'make format      formats the Swift sources'
	@echo 'make lint        checks formatting and project rules'
	@echo 'make docs        builds the library documentation (StellarCore, StellarAPI) in .build/docs'
	@echo 'make reference   regenerates Docs/Reference and Docs/app.schema.json from the code'
	@echo 'make generate    generates Swift code from the .proto files'
	@echo 'Each script in scripts/ and Benchmarks/ prints its usage with --help.'

build:
	@scripts/packages.sh build
	@scripts/swift-version.sh
	swift build

release:
	@scripts/release.sh

docker-build:
	$(or $(DOCKER),docker) build --build-arg STELLAR_COMMIT=$(STELLAR_COMMIT) --output type=local,dest=bin .

package: release
	@scripts/package.sh

demo:
	@scripts/demo.sh

demo-clean:
	@scripts/demo-clean.sh

lab:
	@scripts/lab.sh up $(N)

lab-clean:
	@scripts/lab.sh clean

test-unit:
	@scripts/test-unit.sh

test:
	@scripts/test.sh

test-vm:
	@scripts/release.sh stellar sctl
	@scripts/test-vm.sh

soak:
	@scripts/soak.sh $(or $(SOAK),10)

bench:
	@Benchmarks/run.sh

sim:
	@scripts/gossip-sim.sh run $(if $(SEEDS),--seeds $(SEEDS)) $(if $(NODES),--nodes $(NODES))
	@scripts/daemon-sim.sh $(SEEDS)
	@scripts/daemon-sim.sh "$(SEEDS)" --volumes

sim-report:
	@scripts/gossip-sim.sh report Docs/Internals

format:
	@scripts/format.sh

lint:
	@scripts/format.sh --lint
	@scripts/tidy.sh

docs:
	@scripts/docs.sh

reference: build
	@scripts/generate-schema.sh
	@scripts/generate-reference.py

generate:
	@scripts/generate-protos.sh
