# Runs scripts/test/test-hosts.sh with Ubuntu as the server, and with macOS as the client. See Docs/Internals/Testing.md.
name: Hosts

on:
  schedule:
    - cron: "43 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

# Two runs must not share the server of the macOS job.
concurrency:
  group: hosts

jobs:
  # Like a release, this builds on Debian 12 and includes Caddy.
  build:
    runs-on: ubuntu-24.04
    container: swift:6.3-bookworm
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v4
      - run: |
          git config --global --add safe.directory "$GITHUB_WORKSPACE"
          apt-get update
          apt-get install -y --no-install-recommends busybox-static curl make
          make
          scripts/build/fetch-caddy.sh Packaging/caddy.pins amd64 .build/caddy
          cp .build/caddy/caddy bin/stellar-caddy
          cp /bin/busybox bin
      - uses: actions/upload-artifact@v4
        with:
          name: linux
          path: bin

  # The first node is the runner itself, with its own kernel, systemd and AppArmor. The other end of the tunnel is a virtual machine.
  ubuntu:
    needs: build
    strategy:
      fail-fast: false
      matrix:
        release: ["22.04", "24.04", "26.04"]
    runs-on: ubuntu-${{ matrix.release }}
    timeout-minutes: 45
    steps:
      - uses: actions/checkout@v4
      - uses: actions/download-artifact@v4
        with:
          name: linux
          path: linux
      - name: Allow SSH to the runner
        run: |
          chmod +x linux/*
          sudo apt-get update
          sudo apt-get install -y --no-install-recommends openssh-server
          sudo systemctl start ssh
          mkdir -p ~/.ssh
          ssh-keygen -q -t ed25519 -N '' -f ~/.ssh/id_ed25519
          sudo install -D -m 600 ~/.ssh/id_ed25519.pub /root/.ssh/authorized_keys
          install -m 600 <(echo 'StrictHostKeyChecking accept-new') ~/.ssh/config
      - name: Start a second machine
        env:
          RELEASE: ${{ matrix.release }}
        run: |
          source scripts/lib.sh
          sudo snap install lxd
          sudo lxd waitready
          sudo lxc network create lxdbr0 ipv4.address=10.78.0.1/24 ipv4.nat=true ipv6.address=none
          sudo lxc storage create default dir
          # Docker drops all other forwarded traffic.
          sudo iptables -I FORWARD -i lxdbr0 -j ACCEPT
          sudo iptables -I FORWARD -o lxdbr0 -j ACCEPT
          sudo lxc init "ubuntu:$RELEASE" second --vm --storage default --config limits.memory=2GiB
          sudo lxc config device add second eth0 nic network=lxdbr0 ipv4.address=10.78.0.2
          sudo lxc config set second cloud-init.user-data "$(printf '#cloud-config\nssh_authorized_keys: ["%s"]' "$(cat ~/.ssh/id_ed25519.pub)")"
          sudo lxc start second
          eventually ssh -n -o ConnectTimeout=5 ubuntu@10.78.0.2 test -e /var/lib/cloud/instance/boot-finished
      - run: scripts/test/test-hosts.sh linux/sctl linux root@10.78.0.1 ubuntu@10.78.0.2

  # A hosted Mac cannot run a Linux machine, so this job needs a server. Without one, GitHub shows the job as skipped.
  macos:
    if: vars.STELLAR_TEST_SERVER != ''
    needs: build
    runs-on: macos-26
    timeout-minutes: 90
    env:
      SERVER: ${{ vars.STELLAR_TEST_SERVER }}
    steps:
      - uses: actions/checkout@v4
      - uses: actions/download-artifact@v4
        with:
          name: linux
          path: linux
      - run: scripts/build/release-macos.sh
      - name: Allow SSH to the server
        env:
          KEY: ${{ secrets.STELLAR_TEST_SSH_KEY }}
          KNOWN_HOSTS: ${{ secrets.STELLAR_TEST_KNOWN_HOSTS }}
        run: |
          umask 077
          mkdir -p ~/.ssh
          echo "${KEY:?add the secret STELLAR_TEST_SSH_KEY}" > ~/.ssh/id_ed25519
          echo "${KNOWN_HOSTS:?add the secret STELLAR_TEST_KNOWN_HOSTS}" >> ~/.ssh/known_hosts
      - name: Test with Apple's rsync
        run: PATH=/usr/bin:/bin:$PATH WHOLE_LAYERS=1 scripts/test/test-hosts.sh bin/sctl linux "$SERVER"
      - run: brew install --quiet rsync
      - name: Test with Homebrew's rsync
        run: scripts/test/test-hosts.sh bin/sctl linux "$SERVER"
