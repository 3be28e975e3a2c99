# Runs `scripts/test full` in parallel jobs: each week, and before a release. A test that is skipped is a failure.
name: full
on:
  schedule:
    - cron: "23 2 * * 1"
  workflow_call:
  workflow_dispatch:
permissions:
  contents: read
env:
  # Nothing is built twice here.
  CARGO_INCREMENTAL: 0
  # The oldest that is supported. A newer one may have new lints, which would fail unrelated changes.
  RUSTUP_TOOLCHAIN: "1.100"

jobs:
  suites:
    name: ${{ matrix.name }}
    strategy:
      fail-fast: false
      matrix:
        # Suites that need the same build share a job. tests/conventions checks that none is missing.
        include:
          - { name: lint, suites: format clippy linters dependencies rustdoc standalone }
          - { name: clusters, suites: unit end-to-end outages }
          - { name: simulator, suites: simulator instructions long-runs seeds }
          - { name: bugs, suites: bugs }
          - { name: fuzz, suites: fuzz }
          - { name: clients, suites: boto3 node clients chaos combinations regional }
          - { name: functions, suites: functions }
          - { name: hosts, suites: short-checks network packages manual, needs_root: true }
          - { name: guest, suites: guest, needs_root: true }
          - { name: browser, suites: browser engines }
          - { name: sandbox, suites: sandbox, targets: wasm32-wasip1 }
          - { name: upgrades, suites: upgrade }
          - { name: terraform, suites: terraform services templates, needs_micromamba: true }
          - { name: deployment, suites: alerts kubernetes workflows, needs_micromamba: true }
          - { name: macos, suites: macos, targets: aarch64-apple-darwin x86_64-apple-darwin }
          - { name: arm, suites: arm, targets: aarch64-unknown-linux-gnu }
    runs-on: ubuntu-24.04
    timeout-minutes: 180
    env:
      # Contributors have the latest version, so the weekly run tests with it.
      RUSTUP_TOOLCHAIN: ${{ github.event_name == 'schedule' && matrix.name != 'lint' && 'stable' || '1.100' }}
    steps:
      # Earlier releases are built from the history.
      - uses: actions/checkout@v7
        with: { fetch-depth: 0 }
      - uses: ./.github/actions/tools
      - if: matrix.targets
        run: rustup target add ${{ matrix.targets }} && rustup component add rust-src
      - if: matrix.needs_micromamba
        uses: mamba-org/setup-micromamba@v3
      - if: ${{ !matrix.needs_root }}
        uses: Swatinem/rust-cache@v2
        with: { key: "${{ matrix.name }}" }
      - if: ${{ !matrix.needs_root }}
        run: scripts/test --strict ${{ matrix.suites }}
      # For mounts, network namespaces, chroot and debootstrap.
      - if: matrix.needs_root
        run: sudo --preserve-env env "PATH=$PATH" "HOME=$HOME" scripts/test --strict ${{ matrix.suites }}

  # Advisories appear regardless of our changes, so the gate leaves them out. .deny.toml lists those that do not apply.
  advisories:
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    steps:
      - uses: actions/checkout@v7
      - uses: ./.github/actions/tools
      - run: scripts/setup cargo-deny
      - run: .tools/cargo-deny/bin/cargo-deny check advisories

  # A benchmark. Shared machines are too noisy for it to stop a release.
  limits:
    if: github.event_name == 'schedule'
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v7
      - uses: ./.github/actions/tools
      - run: sudo --preserve-env env "PATH=$PATH" "HOME=$HOME" scripts/checks limits
