# A tag like v0.5.0 makes a draft release with packages for each machine, if all tests pass and each package starts.
# Weekly runs and runs by hand do all but the last step, so that a broken workflow is noticed before a release.
name: release
on:
  push:
    tags: ["v*"]
  schedule:
    - cron: "23 4 * * 1"
  workflow_dispatch:
permissions:
  contents: read

jobs:
  version:
    runs-on: ubuntu-24.04
    steps:
      - uses: actions/checkout@v7
      - name: The tag names the version in Cargo.toml
        if: github.event_name == 'push'
        run: |
          version="$(sed -n 's/^version = "\(.*\)"$/\1/p' Cargo.toml | head -n 1)"
          if [ "$GITHUB_REF_NAME" != "v$version" ]; then
            echo "::error::The tag is $GITHUB_REF_NAME, but Cargo.toml has the version $version. Change one of them."
            exit 1
          fi

  # It has a weekly run of its own.
  full:
    needs: version
    if: github.event_name != 'schedule'
    uses: ./.github/workflows/full.yml

  packages:
    needs: version
    strategy:
      fail-fast: false
      matrix:
        include:
          - { runner: ubuntu-24.04, uploads_common_files: true }
          - { runner: ubuntu-24.04-arm }
          - { runner: macos-26 }
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 180
    steps:
      - uses: actions/checkout@v7
      - run: rustup toolchain install stable --profile minimal
      - if: runner.os == 'Linux'
        uses: mamba-org/setup-micromamba@v3
      - if: runner.os == 'Linux'
        run: scripts/package-pgo packages
      - if: runner.os == 'macOS'
        run: |
          cargo build --release --locked -p zonemq
          ZONEMQ_BIN=target/release/zonemq scripts/package packages
      - run: scripts/package-checks packages
      - name: Add the lecture, which is the same for all machines
        if: matrix.uploads_common_files
        run: target/x86_64-unknown-linux-gnu/release/zonemq learn --lecture packages/lecture.html
      - name: Remove the npm package that is the same for all machines
        if: ${{ !matrix.uploads_common_files }}
        run: rm packages/zonemq-[0-9]*.tgz
      - uses: actions/upload-artifact@v7
        with: { name: "${{ matrix.runner }}", path: packages, if-no-files-found: error }

  sandbox:
    needs: version
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v7
      - run: rustup toolchain install stable --profile minimal
      - uses: mamba-org/setup-micromamba@v3
      - run: scripts/sandbox-page packages/sandbox.html
      - uses: actions/upload-artifact@v7
        with: { name: sandbox, path: packages, if-no-files-found: error }

  release:
    needs: [full, packages, sandbox]
    if: >-
      !cancelled() && needs.packages.result == 'success' && needs.sandbox.result == 'success'
      && (needs.full.result == 'success' || github.event_name == 'schedule')
    runs-on: ubuntu-24.04
    permissions:
      contents: write
    steps:
      - uses: actions/checkout@v7
        with: { fetch-depth: 0 }
      - uses: actions/download-artifact@v8
        with: { path: packages }
      - name: No two files have the same name
        run: |
          twice="$(basename -a packages/*/* | sort | uniq -d)"
          if [ -n "$twice" ]; then
            echo "::error::Several machines have uploaded $twice"
            exit 1
          fi
      - name: List the changes since the last release
        run: |
          last="$(git describe --tags --match 'v*' --abbrev=0 HEAD^ 2>/dev/null || true)"
          # GitHub accepts notes of up to 125,000 characters.
          git log --no-merges --max-count=1000 --format='- %s' "${last:+$last..}HEAD" >notes.md
      - if: github.event_name == 'push'
        run: gh release create "$GITHUB_REF_NAME" --draft --verify-tag --notes-file notes.md packages/*/*
        env: { GH_TOKEN: "${{ github.token }}", GH_REPO: "${{ github.repository }}" }
