name: CI

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.ref }}
  cancel-in-progress: true

jobs:
  # Lint and unit tests. The full suite (.ci/run) needs root on a Debian 12 machine, not a container.
  unit:
    strategy:
      fail-fast: false
      matrix:
        runner: [ubuntu-24.04, ubuntu-24.04-arm]
    runs-on: ${{ matrix.runner }}
    container: swift:6.3-bookworm
    timeout-minutes: 45
    steps:
      - uses: actions/checkout@v4
      - name: Install packages
        run: |
          git config --global --add safe.directory "$GITHUB_WORKSPACE"
          apt-get update
          apt-get install -y --no-install-recommends make
          scripts/build/packages.sh build unit
      - run: make lint
      - id: swift
        run: echo "version=$(swift --version 2>&1 | sha256sum | cut -c1-12)" >> "$GITHUB_OUTPUT"
      # Each checkout has new modification times, so SwiftPM compiles Stellar again, and reuses the dependencies.
      - uses: actions/cache@v4
        with:
          path: .build
          key: build-${{ matrix.runner }}-${{ steps.swift.outputs.version }}-${{ hashFiles('Package.swift', 'Sources/C/**') }}
      - name: swift test, as root
        run: swift test
      - name: swift test, as an ordinary user
        run: |
          useradd --create-home tester
          chown -R tester .
          runuser -u tester -- swift test

  # Compares the libraries' public API with the previous release, which it builds from the history.
  api:
    runs-on: ubuntu-24.04
    container: swift:6.3-bookworm
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0
      - name: Install packages
        run: |
          git config --global --add safe.directory "$GITHUB_WORKSPACE"
          apt-get update
          apt-get install -y --no-install-recommends make python3
          scripts/build/packages.sh build
      - run: make check-api

  # The test targets need Linux, so this runs the binary instead.
  macos:
    runs-on: macos-26
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v4
      - run: scripts/build/release-macos.sh
      - run: scripts/test/test-client.sh bin/sctl
