"""Runs the program in a folder of the test, and stops a cluster that it has left there."""

import json
import os
import pathlib
import re
import shutil
import subprocess
import sys

import pytest

ROOT = pathlib.Path(__file__).resolve().parents[2]
PROGRAM = os.environ["ZONEMQ_BIN"]


class Zonemq:
    def __init__(self, folder):
        self.folder = folder
        shutil.copytree(ROOT / "examples/payouts", folder / "payouts")
        shutil.copytree(ROOT / "tests/chaos/workers", folder / "workers")
        programs = [pathlib.Path(sys.executable).parent, pathlib.Path(PROGRAM).parent]
        self.variables = {name: it for name, it in os.environ.items() if name != "ZONEMQ_AUTH"}
        self.variables |= {
            "TMPDIR": str(folder),
            "PATH": os.pathsep.join([*map(str, programs), os.environ["PATH"]]),
            # Also under `up`, the processes take free ports.
            "PORT": "0",
        }

    def start(self, *words, **variables):
        return subprocess.Popen(
            [PROGRAM, *words],
            cwd=self.folder,
            env=self.variables | variables,
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
        )

    def run(self, line, *command, **variables):
        """The exit code and the output of `zonemq` with these words, and a command after them."""
        words = [*line.split(), *(["--", *command] if command else [])]
        with self.start(*words, **variables) as process:
            output, _ = process.communicate()
        print(f"$ zonemq {line}\n{output}")
        return process.returncode, output

    def ok(self, line, *command, **variables):
        code, output = self.run(line, *command, **variables)
        assert code == 0
        return output

    def up(self, options, **variables):
        return self.ok(f"up --detach --port 0 --regional-port 0 {options}", **variables)

    def copies(self):
        return {it["name"]: it for it in json.loads(self.ok("status --json"))["copies"]}

    def write(self, name, text):
        (self.folder / name).write_text(text)


def verdicts(output):
    """The verdict and its details for each behaviour."""
    rows = re.findall(
        r"^([a-z-]+) +(passed|skipped|untested|[A-Z]{6,}) +(.*)", output, re.MULTILINE
    )
    return {name: (verdict, details) for name, verdict, details in rows}


def blamed(output):
    return {name for name, (verdict, _) in verdicts(output).items() if verdict.isupper()}


@pytest.fixture
def zonemq(tmp_path):
    program = Zonemq(tmp_path)
    yield program
    if (tmp_path / ".zonemq").exists():
        program.ok("down")
