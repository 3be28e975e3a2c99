"""What README and docs tell people to type, as it is printed there.

Blocks marked `sh` run, one after the other, in a folder with the examples and the files that the
page names. A comment `# exit code N` says how a command must fail. Ports are free ones instead of
9879 and 3002, and what `cargo` would build is there already. What needs several machines is typed
in `tests/network`.
"""

import os
import pathlib
import pty
import re
import shutil
import socket
import subprocess
import sys

import pytest

ROOT = pathlib.Path(__file__).resolve().parents[2]
PROGRAM = pathlib.Path(os.environ["ZONEMQ_BIN"]).resolve()
SIMULATOR = pathlib.Path(os.environ["ZONEMQ_SIM_BIN"]).resolve()

CARGO = """#!/bin/sh
case $1 in
run) while [ "$1" != -- ]; do shift; done && shift && exec zonemq "$@" ;;
sim) shift && exec zonemq-sim "$@" ;;
esac
exit 1
"""

README = (ROOT / "README.md").read_text()
PAGES = {page.name: page.read_text() for page in ROOT.glob("docs/*.md")}
TYPED = [name for name, text in PAGES.items() if "```sh" in text and name != "operate.md"]


def blocks(text, language):
    """The fenced blocks of a page that are in this language."""
    return re.findall(rf"^```{language}\n(.*?)^```$", text, re.DOTALL | re.MULTILINE)


class Reader:
    """Somebody who types what a page says, in a folder of his own."""

    def __init__(self, folder):
        self.folder = folder
        shutil.copytree(ROOT / "examples", folder / "examples")
        queues = folder / "examples/function/queues.toml"
        with socket.create_server(("127.0.0.1", 0)) as free:
            queues.write_text(queues.read_text().replace("3002", str(free.getsockname()[1])))
        installed = folder / "bin"
        installed.mkdir()
        (installed / "zonemq").symlink_to(PROGRAM)
        (installed / "zonemq-sim").symlink_to(SIMULATOR)
        (installed / "cargo").write_text(CARGO)
        (installed / "cargo").chmod(0o755)
        kept = {name: value for name, value in os.environ.items() if "ZONEMQ" not in name}
        path = [str(installed), str(pathlib.Path(sys.executable).parent), os.environ["PATH"]]
        self.variables = {
            **kept,
            "PATH": os.pathsep.join(path),
            "PYTEST_ADDOPTS": "-p no:cacheprovider",
        }

    def saves_files_of(self, page):
        """Saves the files that a page names."""
        named = r"In `([\w./-]+)`:\n\n```\w+\n(.*?)^```$"
        for file, text in re.findall(named, page, re.DOTALL | re.MULTILINE):
            (self.folder / file).write_text(text)

    def types(self, script):
        """Runs lines of a shell. Where something waits for Enter, it is pressed."""
        script = re.sub(r" +# exit code ([1-9]).*", r" && exit 1 || test $? = \1", script)
        keyboard, terminal = pty.openpty()
        try:
            os.write(keyboard, b"\n" * 100)
            done = subprocess.run(
                ["bash", "-ec", script],
                check=False,
                cwd=self.folder,
                env=self.variables,
                stdin=terminal,
                stdout=subprocess.PIPE,
                stderr=subprocess.STDOUT,
                text=True,
            )
        finally:
            os.close(keyboard)
            os.close(terminal)
        assert done.returncode == 0, f"{script}\n{done.stdout}"
        return done.stdout


@pytest.fixture
def reader(tmp_path):
    """A new one, whose clusters are gone afterwards."""
    reader = Reader(tmp_path)
    yield reader
    for setup in tmp_path.glob("*/setup.json"):
        reader.types(f"zonemq down --data {setup.parent.name}")


def test_the_quick_start_of_the_readme_works_as_printed(reader):
    start, *commands = blocks(README, "sh")
    up, _ = start.splitlines()
    told = reader.types(re.sub(r"\bup\b", "up --detach --port 0", up, count=1))
    port = re.search(r"AWS_ENDPOINT_URL_SQS=http://127.0.0.1:(\d+)", told)[1]
    (snippet,) = blocks(README, "python")
    (reader.folder / "snippet.py").write_text(snippet)
    first, exports, *rest = commands
    assert "my first message" in reader.types(first)
    said = reader.types("\n".join([exports, "python snippet.py", *rest]).replace("9879", port))
    assert "one pair of shoes" in said, said


@pytest.mark.parametrize("name", TYPED)
def test_commands_work_as_printed(reader, name):
    page = PAGES[name]
    reader.saves_files_of(page)
    commands = blocks(page, "sh")
    reader.types("zonemq up --detach --port 0")
    for command in commands:
        # A whole sweep takes minutes, and a quarter of an hour on real processes.
        engine = "" if "--engine" in command else " --engine sim"
        shorter, sweeps = re.subn(r"--repeat \d+", f"--repeat 1{engine}", command)
        # The seeds that break a guarantee may be among those that are left out.
        reader.types(shorter.replace("# exit code 1", "|| test $? = 1") if sweeps else shorter)


@pytest.mark.parametrize(("name", "block"), [("chaos.md", 0), ("functions.md", 1)])
def test_the_chaos_examples_print_the_output_that_the_manual_shows(reader, name, block):
    page = PAGES[name]
    printed = reader.types(blocks(page, "sh")[0]).replace("\r", "")
    # A function is reported as paused if the test is slow to start its server.
    stable = [
        re.sub(r"in \d+ s|message [0-9a-f]{8}|zonemq: function \w+: (paused|resumed).*\n", "", text)
        for text in (blocks(page, "text")[block], printed)
    ]
    assert stable[1].startswith(stable[0]), printed


@pytest.mark.parametrize("example", blocks(README, "console"), ids=lambda it: it.split()[2])
def test_the_examples_of_the_readme_print_its_lines(reader, example):
    command, *lines = example.splitlines()
    printed = reader.types(f"{command.removeprefix('$ ')} || test $? = 1")
    for line in lines:
        assert re.search(re.sub(r"\d+(\\\.\d+)?", "[0-9.]+", re.escape(line)), printed), printed
