# The tasks of this project. `make help` lists them.

N ?= 3

# The commit that --version reports (Package.swift).
ifndef STELLAR_COMMIT
STELLAR_COMMIT := $(shell scripts/commit.sh)
endif
export STELLAR_COMMIT

.DEFAULT_GOAL := release
.PHONY: help build release docker-build package test-vm demo demo-clean lab lab-clean test-unit test soak format lint docs bench generate sim sim-report

help:
	@echo 'make             builds release binaries in bin/ (also: make release)'
	@echo 'make docker-build  does the same in a container; DOCKER=podman or DOCKER=buildah chooses another builder'
	@echo 'make package     builds a .deb and a tarball in dist/'
	@echo 'make build       builds debug binaries in .build/debug'
	@echo 'make demo        runs an app on this machine, from nothing (root)'
	@echo 'make demo-clean  removes everything that make demo made'
	@echo 'make lab         starts a cluster of N=3 hosts on this machine, for hands-on use (root)'
	@echo 'make lab-clean   removes it'
	@echo 'make test-unit   runs the unit tests, in about two minutes once built'
	@echo 'make test        runs every test, on real containerd, CNI and registry (root)'
	@echo 'make test-vm     tests installs, upgrades and reboots on two virtual machines (root)'
	@echo 'make soak        runs the fault tests in their long form: SOAK=10 (minutes for each random one; root)'
	@echo 'make bench       measures speed and size, as ratios against peers in the same run (root)'
	@echo 'make sim         simulates clusters: SEEDS=1-1000 (without: new seeds), NODES=100 (of gossip and stores)'
	@echo 'make sim-report  draws Docs/Gossip/*.svg'
	@echo 'make format      formats the Swift sources'
	@echo 'make lint        checks format and house rules, changes nothing'
	@echo 'make docs        builds the documentation for other programs (StellarCore, StellarAPI) in .build/docs'
	@echo 'make generate    generates the Swift code of the .proto files'
	@echo 'Each script of scripts/ and Benchmarks/ prints its usage with --help.'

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
	@scripts/gossip-sim.sh report Docs/Gossip

format:
	@scripts/format.sh

lint:
	@scripts/format.sh --lint
	@scripts/tidy.sh

docs:
	@scripts/docs.sh

generate:
	@scripts/generate-protos.sh
