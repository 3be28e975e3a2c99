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
  # Nothing is built twice here, and nobody opens a debugger.
  CARGO_INCREMENTAL: 0
  CARGO_PROFILE_DEV_DEBUG: "false"
  # The oldest that is supported. A newer one may have new lints, which would fail unrelated changes.
  RUSTUP_TOOLCHAIN: "1.95"

jobs:
  test:
    runs-on: ubuntu-24.04
    timeout-minutes: 180
    steps:
      - uses: actions/checkout@v6
      - run: rustup toolchain install "$RUSTUP_TOOLCHAIN" --profile minimal --component clippy,rustfmt
      - uses: actions/setup-python@v6
        with: { python-version: "3.11" }
      - uses: actions/setup-node@v6
        with: { node-version: 20 }
      - run: scripts/test

  # The tests that need no other tools, and the first minute with real processes.
  macos:
    runs-on: macos-26
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v6
      - run: rustup toolchain install "$RUSTUP_TOOLCHAIN" --profile minimal
      - run: cargo test --workspace --exclude zonemq-sim --locked --no-fail-fast --lib --bins
      - run: cargo test --workspace --exclude zonemq-sim --locked --test end_to_end first_minute
