# A tag like v0.9.0 makes a draft release with packages for each machine, if all tests pass and each package starts.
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
env:
  # A release is built with the version that the tests use. The weekly run shows whether the latest one works too.
  RUSTUP_TOOLCHAIN: ${{ github.event_name == 'schedule' && 'stable' || '1.100' }}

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

  # The workflow `full` has a weekly run of its own.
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
      - run: rustup toolchain install "$RUSTUP_TOOLCHAIN" --profile minimal --component llvm-tools
      - if: runner.os == 'Linux'
        run: scripts/package-pgo packages
      - if: runner.os == 'macOS'
        run: |
          cargo build --release --locked -p zonemq
          ZONEMQ_BIN=target/release/zonemq scripts/package packages
      - run: scripts/package-checks packages
      # The previous step has loaded the image `zonemq`, from which this step takes the program.
      - name: Build the image for LocalStack's compose files, and start it with a script
        if: runner.os == 'Linux'
        timeout-minutes: 20
        run: |
          version="$(docker run --rm --pull never zonemq --version | cut -d ' ' -f 2)"
          docker build --tag zonemq-localstack --tag "zonemq-localstack:$version" packaging/localstack
          echo 'awslocal sqs create-queue --queue-name orders' >"$RUNNER_TEMP/init.sh"
          docker run --detach --name localstack --network none \
            --volume "$RUNNER_TEMP/init.sh:/etc/localstack/init/ready.d/init.sh" zonemq-localstack
          trap 'docker logs localstack; docker rm --force localstack' EXIT
          while [ "$(docker inspect --format '{{.State.Health.Status}}' localstack)" = starting ]; do sleep 1; done
          docker exec localstack curl --silent --show-error --fail localhost:4566/_localstack/health
          docker exec localstack awslocal sqs get-queue-url --queue-name orders
          image="packages/zonemq-localstack-$version-linux-$(uname -m).image.tar"
          docker save --output "$image" zonemq-localstack:latest "zonemq-localstack:$version"
          gzip "$image"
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
      - run: rustup toolchain install "$RUSTUP_TOOLCHAIN" --profile minimal --target wasm32-wasip1 --component rust-src
      - uses: actions/setup-node@v7
        with: { node-version: 26 }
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
      - uses: actions/download-artifact@v8
        with: { path: packages }
      - name: No two files have the same name
        run: |
          twice="$(basename -a packages/*/* | sort | uniq -d)"
          if [ -n "$twice" ]; then
            echo "::error::Several machines have uploaded $twice"
            exit 1
          fi
      - name: Take the notes from the first section of the changelog
        run: awk '/^## / { sections++; next } sections == 1' CHANGELOG.md >notes.md
      - if: github.event_name == 'push'
        run: gh release create "$GITHUB_REF_NAME" --draft --verify-tag --notes-file notes.md packages/*/*
        env: { GH_TOKEN: "${{ github.token }}", GH_REPO: "${{ github.repository }}" }
