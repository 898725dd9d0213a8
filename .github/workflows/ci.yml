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
      - name: make test-unit
        # As an ordinary user, so that the tests that need root are skipped.
        run: |
          useradd --create-home tester
          chown -R tester .
          runuser -u tester -- make test-unit

  # The test targets need Linux, so this runs the binary instead.
  macos:
    runs-on: macos-26
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v4
      - run: scripts/build/release-macos.sh
      - run: scripts/test/test-client.sh bin/sctl
