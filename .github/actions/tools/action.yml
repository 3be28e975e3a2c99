name: tools
description: Installs the prerequisites of scripts/test
runs:
  using: composite
  steps:
    - run: rustup toolchain install "$RUSTUP_TOOLCHAIN" --profile minimal --component clippy,rustfmt
      shell: bash
    - uses: taiki-e/install-action@v2
      with: { tool: cargo-nextest }
    - uses: actions/setup-python@v7
      with: { python-version: "3.11" }
    - uses: actions/setup-node@v7
      with: { node-version: 26 }
