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

# Whether the machine's Rust has the standard library of a target, as after `rustup target add`.
has_target() { [ -d "$(rustc --print target-libdir --target "${1%%.*}")" ]; } # a target, perhaps with a version of glibc

# Whether the machine's Rust can build the sandbox, which needs its target and the source of the standard library.
has_wasi_target() { has_target wasm32-wasip1 && [ -d "$(rustc --print sysroot)/lib/rustlib/src" ]; }

# Runs cargo for another system. All targets share .tools/cross, and so their build scripts and macros. Zig compiles the
# parts in C.
zig_cargo() { # a command of cargo-zigbuild, and its arguments
    python_packages zigbuild scripts/internal/zigbuild.txt
    PATH="$PWD/.tools/zigbuild/bin:$PATH" CARGO_TARGET_DIR="$PWD/.tools/cross" CARGO_INCREMENTAL=0 \
        CARGO_ZIGBUILD_CACHE_DIR="$PWD/.tools/zig" ZIG_GLOBAL_CACHE_DIR="$PWD/.tools/zig" cargo-zigbuild "$@"
}

# The same for a machine that cannot install rustup's targets, so that it can run their tests too. The caller passes
# `-Z build-std`. The compiler is older than Cargo.toml requires: conda-forge has no source of the standard library 1.100.
# When you raise this version, run `scripts/test sandbox macos arm`.
older_zig_cargo() {
    local version=1.96.0
    local rust=$PWD/.tools/rust-$version
    conda_packages "rust-$version" "rust=$version" "rust-src=$version"
    RUSTC_WORKSPACE_WRAPPER="$PWD/scripts/internal/cross-rustc" PATH="$rust/bin:$PATH" CARGO="$rust/bin/cargo" \
        RUSTC_BOOTSTRAP=1 zig_cargo "$1" --ignore-rust-version "${@:2}"
}

# Runs cargo for a target: with the Rust of the machine if that has the target, and otherwise with the older one.
cross_cargo() { # `check` or `zigbuild`, a target, and more arguments
    local cargo=(zig_cargo "$1")
    has_target "$2" || cargo=(older_zig_cargo "$1" -Z 'build-std=std,panic_abort')
    "${cargo[@]}" --locked --target "${@:2}"
}
