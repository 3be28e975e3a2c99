# shellcheck shell=bash
# Functions that install tools and clients into .tools/, for the scripts that source this file in the repository's root.
# A tool is kept until its pinned version changes.

python_packages() { # a folder under .tools/, and the file that pins them
    local venv=.tools/$1 pinned=$2
    if ! cmp -s "$pinned" "$venv/requirements.txt"; then
        rm -rf "$venv"
        python3 -m venv "$venv" || {
            echo "$0: python3 cannot make virtual environments; on Debian: apt install python3-venv" >&2
            exit 1
        }
        "$venv/bin/pip" install --quiet --disable-pip-version-check --no-compile --only-binary :all: -r "$pinned"
        cp "$pinned" "$venv/requirements.txt"
    fi
}

node_modules() { # a folder under .tools/, and where its package.json is
    local modules=.tools/$1 package=$2
    command -v npm >/dev/null || {
        echo "$0: Node.js 26 or newer with npm is missing: see https://nodejs.org" >&2
        exit 1
    }
    if ! cmp -s "$package/package-lock.json" "$modules/installed.json"; then
        rm -rf "$modules"
        mkdir -p "$modules"
        cp "$package/package.json" "$package/package-lock.json" "$modules"
        npm ci --prefix "$modules" --ignore-scripts --no-audit --no-fund --loglevel error
        cp "$package/package-lock.json" "$modules/installed.json"
    fi
}

debian_packages() { # a folder, and what is unpacked there
    local folder=$1 unpacked=$1/packages
    shift
    if [ "$(cat "$unpacked" 2>/dev/null)" != "$*" ] && command -v apt-get >/dev/null; then
        tests/debian-packages.sh "$folder" "$@"
        echo "$*" >"$unpacked"
    fi
}

conda_packages() { # a folder under .tools/, and packages of conda-forge with their versions
    local folder=$PWD/.tools/$1
    shift
    [ "$(cat "$folder/packages" 2>/dev/null)" != "$*" ] || return 0
    command -v micromamba >/dev/null || {
        echo "$0: micromamba is missing; install it as described under \"Micromamba Installation\" in Mamba's manual" >&2
        exit 1
    }
    rm -rf "$folder"
    micromamba create --yes --quiet --root-prefix "$folder.downloads" --prefix "$folder" \
        --override-channels --channel conda-forge "$@"
    rm -rf "$folder.downloads"
    echo "$*" >"$folder/packages"
}

# Runs cargo for another system. All targets share .tools/cross, and so their build scripts and macros. Zig compiles the
# parts in C. The standard library is built from its source, so that no target has to be installed.
# The compiler is older than Cargo.toml requires: the flags of scripts/sandbox-page are unstable, and later versions of
# Rust unwind in another way on WASI. When you raise this version, run `scripts/test sandbox macos arm`.
zig_cargo() { # a command of cargo-zigbuild, and its arguments
    local version=1.95.0
    local rust=$PWD/.tools/rust-$version
    conda_packages "rust-$version" "rust=$version" "rust-src=$version"
    python_packages zigbuild scripts/internal/zigbuild.txt
    RUSTC_WORKSPACE_WRAPPER="$PWD/scripts/internal/cross-rustc" PATH="$rust/bin:$PWD/.tools/zigbuild/bin:$PATH" \
        CARGO="$rust/bin/cargo" CARGO_TARGET_DIR="$PWD/.tools/cross" CARGO_INCREMENTAL=0 \
        CARGO_ZIGBUILD_CACHE_DIR="$PWD/.tools/zig" ZIG_GLOBAL_CACHE_DIR="$PWD/.tools/zig" RUSTC_BOOTSTRAP=1 \
        cargo-zigbuild "$1" --ignore-rust-version "${@:2}"
}

# The same, as cheaply as possible.
cross_cargo() { # `check` or `zigbuild`, and its arguments
    CARGO_PROFILE_DEV_DEBUG=false CARGO_PROFILE_DEV_DEBUG_ASSERTIONS=false RUSTFLAGS=-Copt-level=0 CFLAGS=-O0 \
        zig_cargo "$@" -Z build-std --locked
}
