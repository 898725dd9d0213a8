# Needs the secret STELLAR_SIGNING_KEY in the environment "release". CONTRIBUTING.md describes a release.
# No job uses a cache, so that a release is built from scratch.
name: Release

on:
  push:
    tags: ["v*"]

permissions:
  contents: read

jobs:
  linux-arm64:
    runs-on: ubuntu-24.04-arm
    container: swift:6.3-bookworm
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v4
      - run: |
          git config --global --add safe.directory "$GITHUB_WORKSPACE"
          apt-get update
          apt-get install -y --no-install-recommends make openssh-client
          make
          scripts/test/test-client.sh bin/sctl
      - uses: actions/upload-artifact@v4
        with:
          name: platform-linux-arm64
          path: bin

  macos:
    strategy:
      matrix:
        runner: [macos-26, macos-26-intel]
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v4
      - run: scripts/build/release-macos.sh
      - run: scripts/test/test-client.sh bin/sctl
      - uses: actions/upload-artifact@v4
        with:
          name: platform-${{ matrix.runner }}
          path: bin

  oldest-macos:
    needs: macos
    runs-on: macos-15
    timeout-minutes: 10
    steps:
      - uses: actions/checkout@v4
      - uses: actions/download-artifact@v4
        with:
          name: platform-macos-26
          path: bin
      - run: chmod +x bin/sctl && scripts/test/test-client.sh bin/sctl

  dist:
    needs: [linux-arm64, oldest-macos]
    environment: release
    runs-on: ubuntu-24.04
    container: swift:6.3-bookworm
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v4
      - uses: actions/download-artifact@v4
        with:
          pattern: platform-*
          path: .build-platforms
      - name: Check that scripts/generate/caddy-notices.sh has run for the pinned Caddy
        run: test "$(sed '/^$/q' Packaging/caddy.notices)" = "$(grep -v '^#' Packaging/caddy.pins)"
      - name: Build for linux/amd64
        run: |
          git config --global --add safe.directory "$GITHUB_WORKSPACE"
          apt-get update
          apt-get install -y --no-install-recommends make
          make
          test "v$(bin/stellar --version | cut -d' ' -f3)" = "$GITHUB_REF_NAME"
      - name: Package and sign
        env:
          KEY: ${{ secrets.STELLAR_SIGNING_KEY }}
          STELLAR_RELEASE_URL: ${{ github.server_url }}/${{ github.repository }}/releases/download/${{ github.ref_name }}
          STELLAR_SIGNING_KEY: /dev/shm/signing-key
        # With `-o clean-release`, make does not run the build again while the key is present.
        run: |
          (umask 077 && printenv KEY > "$STELLAR_SIGNING_KEY")
          env -u KEY make -o clean-release dist PLATFORMS="$(echo .build-platforms/*)"
          rm "$STELLAR_SIGNING_KEY"
      - uses: actions/upload-artifact@v4
        with:
          name: release
          path: dist/release

  publish:
    needs: dist
    runs-on: ubuntu-24.04
    permissions:
      contents: write
    steps:
      - uses: actions/download-artifact@v4
        with:
          name: release
      - env:
          GH_TOKEN: ${{ github.token }}
        run: gh release create "$GITHUB_REF_NAME" --repo "$GITHUB_REPOSITORY" --generate-notes -- *
