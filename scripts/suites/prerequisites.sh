# shellcheck shell=bash
# What each suite of scripts/test needs on the machine, and cannot install into .tools/ by itself. That script
# sets `is_strict`.
. scripts/internal/tools.sh

prerequisites_of() {
    echo rust cc
    case $1 in
    format) echo rustfmt ;;
    clippy) echo clippy ;;
    standalone) echo rustfmt clippy ;;
    linters) echo python node git shellcheck ;;
    dependencies | combinations | engines) echo python ;;
    regional) echo python node debian ;;
    network) echo python ip curl ;;
    instructions) echo python valgrind ;;
    boto3 | clients) echo python openssl ;;
    node) echo node ;;
    functions | templates) echo python node ;;
    console) echo node chromium ;;
    pages) echo node chromium openssl ;;
    sandbox) echo python node chromium firefox wasi-target ;;
    chaos) echo python node curl ;;
    manual | packages) echo python node curl git ip debian ;;
    seeds) echo git ;;
    fuzz) echo c++ ;;
    upgrade) echo history ;;
    workflows) echo micromamba ;;
    terraform | services) echo python micromamba ;;
    macos) echo python aarch64-apple-darwin x86_64-apple-darwin ;;
    arm) echo python aarch64-unknown-linux-gnu debian ;;
    alerts) echo debian ;;
    guest) echo python git debian x86 debootstrap-root ;;
    kubernetes) echo python micromamba openssl ;;
    esac
    # shellcheck disable=SC2154
    case $1 in network | manual | packages) ! $is_strict || echo root ;; esac
}

has_rust() {
    local oldest installed
    oldest="$(sed -n 's/^rust-version = "1\.\(.*\)"$/\1/p' Cargo.toml)"
    installed="$(cargo --version | cut -d . -f 2)"
    [ "$installed" -ge "$oldest" ]
}

# Prints what is missing, and how to get it.
describe_if_missing() {
    case $1 in
    rust) has_rust || echo "Rust $(sed -n 's/^rust-version = "\(.*\)"$/\1/p' Cargo.toml) or newer: see https://rustup.rs" ;;
    cc) ${CC:-cc} --version >&2 || echo "a C compiler: apt install build-essential" ;;
    c++) ${CXX:-c++} --version >&2 || echo "a C++ compiler: apt install build-essential" ;;
    rustfmt) cargo fmt --version >&2 || echo "rustfmt: rustup component add rustfmt" ;;
    clippy) cargo clippy --version >&2 || echo "clippy: rustup component add clippy" ;;
    python)
        python3 -c 'import ensurepip, sys, venv; assert sys.version_info >= (3, 11)' ||
            echo "Python 3.11 or newer with venv: apt install python3-venv"
        ;;
    node)
        node -e 'process.exit(parseInt(process.versions.node) < 26 ? 1 : 0)' && command -v npm >&2 ||
            echo "Node.js 26 or newer with npm: see https://nodejs.org"
        ;;
    chromium)
        # With apt, it is unpacked into .tools/.
        command -v chromium chromium-browser google-chrome apt-get >&2 || echo "Chromium or Google Chrome"
        ;;
    firefox) command -v firefox-esr firefox apt-get >&2 || echo "Firefox" ;;
    history)
        git cat-file -e 'bf29015^{commit}' || echo "the history of the repository: git fetch --unshallow"
        ;;
    shellcheck | valgrind) command -v "$1" apt-get >&2 || echo "$1" ;;
    ip) command -v ip >&2 || echo "ip: apt install iproute2" ;;
    root) [ "$(id -u)" = 0 ] || echo "root, or it skips tests: use sudo, or leave out --strict" ;;
    debootstrap-root) [ "$(id -u)" = 0 ] || echo "root, to build its Debian system: use sudo" ;;
    x86) [ "$(uname -m)" = x86_64 ] || echo "a machine with a 64-bit x86 processor" ;;
    debian) command -v apt-get >&2 || echo "Debian or Ubuntu" ;;
    micromamba) command -v micromamba >&2 || echo "micromamba: see \"Micromamba Installation\" in Mamba's manual" ;;
    wasi-target)
        has_wasi_target || command -v micromamba >&2 ||
            echo "micromamba, or Rust for WASI: rustup target add wasm32-wasip1 && rustup component add rust-src"
        ;;
    aarch64-* | x86_64-*) has_target "$1" || command -v micromamba >&2 || echo "micromamba, or: rustup target add $1" ;;
    *) command -v "$1" >&2 || echo "$1: apt install $1" ;;
    esac 2>/dev/null
}

# Names all that these suites lack, each with the first suite that needs it.
check_prerequisites() {
    local suite need missing checked=" " status=0
    for suite in "$@"; do
        for need in $(prerequisites_of "$suite"); do
            [[ $checked != *" $need "* ]] || continue
            checked+="$need "
            missing="$(describe_if_missing "$need")"
            [ -z "$missing" ] || { echo "scripts/test: the suite $suite needs $missing" >&2 && status=1; }
        done
    done
    return $status
}
