# Runs all checks and tests for each pull request and for each push to main.
name: test
on:
  pull_request:
  push:
    branches: [main]
permissions:
  contents: read
concurrency:
  # A new push to a pull request replaces the run before it. On main, every push is tested.
  group: test-${{ github.event.pull_request.number || github.sha }}
  cancel-in-progress: true
env:
  # Nothing is built twice here.
  CARGO_INCREMENTAL: 0
  # The oldest that is supported. A newer one may have new lints, which would fail unrelated changes.
  RUSTUP_TOOLCHAIN: "1.95"

jobs:
  test:
    name: ${{ matrix.name }}
    strategy:
      fail-fast: false
      matrix:
        # Together, these are the tier `full`. Suites that need the same build share a job.
        include:
          - { name: lint, suites: format clippy linters dependencies rustdoc standalone }
          - { name: unit, suites: unit }
          - { name: clusters, suites: end-to-end outages short-checks }
          - { name: simulator, suites: simulator instructions }
          - { name: clients, suites: boto3 node clients packages network }
          - { name: manual, suites: manual }
          - { name: browser, suites: browser }
          - { name: other systems, suites: workflows macos arm, needs_micromamba: true }
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v6
      - run: rustup toolchain install "$RUSTUP_TOOLCHAIN" --profile minimal --component clippy,rustfmt
      - uses: Swatinem/rust-cache@v2
        with: { key: "${{ matrix.name }}" }
      - uses: taiki-e/install-action@v2
        with: { tool: cargo-nextest }
      - uses: actions/setup-python@v6
        with: { python-version: "3.11" }
      - uses: actions/setup-node@v6
        with: { node-version: 20 }
      - if: matrix.needs_micromamba
        uses: mamba-org/setup-micromamba@v2
      - run: scripts/test ${{ matrix.suites }}

  # The tests that need no other tools, and the first minute with real processes.
  macos:
    runs-on: macos-26
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v6
      - run: rustup toolchain install "$RUSTUP_TOOLCHAIN" --profile minimal
      - run: cargo t --locked --no-fail-fast --lib --bins
      - run: cargo t --locked --test end_to_end first_minute
