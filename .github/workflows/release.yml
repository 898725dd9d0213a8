name: Release

on:
  push:
    tags: ["v*"]

permissions:
  contents: read

jobs:
  linux:
    strategy:
      matrix:
        runner: [ubuntu-24.04, ubuntu-24.04-arm]
    runs-on: ${{ matrix.runner }}
    container: swift:6.3-bookworm
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v4
      - run: |
          git config --global --add safe.directory "$GITHUB_WORKSPACE"
          apt-get update
          apt-get install -y --no-install-recommends make
          make package
          test "v$(bin/stellar --version | cut -d' ' -f3)" = "$GITHUB_REF_NAME"
      - uses: actions/upload-artifact@v4
        with:
          name: ${{ matrix.runner }}
          path: dist/stellar*

  # Only sctl. It needs Homebrew's openssl@3, libnghttp2 and libyaml at run time, too.
  macos:
    runs-on: macos-26
    timeout-minutes: 60
    # This build has never been tested, so it does not hold up the Linux packages.
    continue-on-error: true
    steps:
      - uses: actions/checkout@v4
      - run: |
          brew install openssl@3 libnghttp2 libyaml pkgconf
          STELLAR_COMMIT=$(scripts/build/commit.sh) swift build -c release --product sctl
          mkdir dist
          cp LICENSE .build/release
          tar -czf "dist/sctl-${GITHUB_REF_NAME#v}-macos-arm64.tar.gz" -C .build/release sctl LICENSE
      - uses: actions/upload-artifact@v4
        with:
          name: macos
          path: dist/*

  publish:
    needs: [linux, macos]
    runs-on: ubuntu-24.04
    permissions:
      contents: write
    steps:
      - uses: actions/download-artifact@v4
        with:
          merge-multiple: true
      - env:
          GH_TOKEN: ${{ github.token }}
        run: |
          sha256sum -- * > SHA256SUMS
          gh release create "$GITHUB_REF_NAME" --repo "$GITHUB_REPOSITORY" --draft --generate-notes -- *
