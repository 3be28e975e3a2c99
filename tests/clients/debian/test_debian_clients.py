"""Clients of other languages, as Debian packages them: they speak the query protocol.

ZONEMQ_BIN names the program, DEBIAN_CLIENTS the folder into which tests/debian-packages.sh has
unpacked them.
"""

import os
import pathlib
import shutil
import subprocess

import pytest

HERE = pathlib.Path(__file__).resolve().parent
ROOT = pathlib.Path(os.environ["DEBIAN_CLIENTS"], "root").resolve()


def unpacked(pattern):
    """Folders below the unpacked root, the first first."""
    return sorted(ROOT.glob(pattern))


def interpreter(name):
    """The machine's, or else the one that was unpacked."""
    return shutil.which(name) or str(unpacked(f"usr/bin/{name}[0-9]*")[0])


def with_libraries(command):
    libraries = ":".join(str(folder) for folder in unpacked("usr/lib/*-linux-gnu*"))
    return ["env", f"LD_LIBRARY_PATH={libraries}", *command]


def perl():
    folders = [*unpacked("usr/share/perl5"), *unpacked("usr/lib/*/perl5/5.*")]
    return ["perl", *(f"-I{folder}" for folder in folders), str(HERE / "talk.pl")]


def ruby():
    libraries = [
        *unpacked("usr/share/rubygems-integration/all/gems/*/lib"),
        *unpacked("usr/lib/*/rubygems-integration/*/gems/*/lib"),
        *unpacked("usr/lib/*/rubygems-integration/*/extensions/*/*/*"),
        *unpacked("usr/lib/ruby/vendor_ruby"),
        *unpacked("usr/lib/ruby/[0-9]*"),
        *unpacked("usr/lib/*/ruby/[0-9]*"),
        *unpacked("usr/lib/*/ruby/vendor_ruby/[0-9]*"),
    ]
    return [interpreter("ruby"), *(f"-I{folder}" for folder in libraries), str(HERE / "talk.rb")]


def php():
    names = ["ctype", "tokenizer", "dom", "simplexml", "xml"]
    # Packages that the machine already has are not unpacked.
    settings = [interpreter("php"), "-n", "-r", "echo PHP_EXTENSION_DIR;"]
    installed = pathlib.Path(subprocess.check_output(with_libraries(settings), text=True))
    folders = [*unpacked(f"usr/lib/php/{installed.name}"), installed]
    found = (
        [it / f"{name}.so" for it in folders if (it / f"{name}.so").exists()] for name in names
    )
    loaded = [word for files in found if files for word in ("-d", f"extension={files[0]}")]
    path = ["-n", "-d", f"include_path={ROOT}/usr/share/php:/usr/share/php"]
    return [interpreter("php"), *path, *loaded, str(HERE / "talk.php")]


def go():
    home = unpacked("usr/lib/go-*")[-1]
    variables = {
        "GOROOT": home,
        "GOPATH": ROOT / "usr/share/gocode",
        "GOCACHE": ROOT.parent / "go-build",
        "GO111MODULE": "off",
        "CGO_ENABLED": "0",
    }
    settings = [f"{name}={value}" for name, value in variables.items()]
    return ["env", *settings, str(home / "bin/go"), "run", str(HERE / "talk.go")]


@pytest.mark.parametrize("client", [perl, ruby, php, go])
def test_sdks_of_other_languages_receive_the_message_that_they_sent(client):
    command = with_libraries(client())
    done = subprocess.run(
        [os.environ["ZONEMQ_BIN"], "with", "--", *command],
        stdin=subprocess.DEVNULL,
        capture_output=True,
        text=True,
        check=False,
    )
    assert done.returncode == 0, done.stdout + done.stderr
    assert done.stdout.strip() == "five|four|one & <two> + 3%|0|7"
