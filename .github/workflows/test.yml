# Runs the gate for each pull request and for each push to main.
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
  RUSTUP_TOOLCHAIN: "1.100"

jobs:
  gate:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v7
      - uses: ./.github/actions/tools
      - uses: Swatinem/rust-cache@v2
      - run: .ci/run

  # The tests that need no other tools, and the first minute with real processes.
  macos:
    runs-on: macos-26
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v7
      - run: rustup toolchain install "$RUSTUP_TOOLCHAIN" --profile minimal
      - run: cargo t --locked --no-fail-fast --lib --bins
      - run: cargo t --locked --test end_to_end first_minute
