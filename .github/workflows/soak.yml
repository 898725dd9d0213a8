name: Soak

on:
  schedule:
    - cron: "17 1 * * *"
  workflow_dispatch:

permissions:
  contents: read

concurrency:
  group: soak

jobs:
  # The soak needs root on a Debian 12 machine with Swift and micromamba, which GitHub does not host.
  soak:
    runs-on: [self-hosted, debian-12]
    timeout-minutes: 720
    steps:
      - uses: actions/checkout@v4
        with:
          # Keep the build and its results, so that an interrupted soak resumes.
          clean: false
          # The upgrade test builds the previous release from the history.
          fetch-depth: 0
      - run: sudo env "PATH=$PATH" make soak
      - if: always()
        run: sudo chown -R "$USER" .
      - if: always()
        uses: actions/upload-artifact@v4
        with:
          name: soak-results
          include-hidden-files: true
          path: |
            .build/soak
            .build/test-logs
