"""A long simulated run shows its progress on a terminal."""

import os
import pty
import re
import select
import signal
import subprocess

import pytest

TEN_HOURS = "arrivals.per_second = 1\nrun = { seconds = 36000, surprises = false }"
PROGRESS = rb"\rsimulated (\d+) of 36000 s, about \d+ s left"


@pytest.mark.parametrize("words", ["run", "run --json", "sweep"])
def test_a_long_simulated_run_shows_its_progress_on_a_terminal(words, tmp_path):
    (tmp_path / "long.toml").write_text(TEN_HOURS)
    screen, terminal = pty.openpty()
    command = [os.environ["ZONEMQ_BIN"], *words.split(), "long.toml", "--engine=sim"]
    with subprocess.Popen(
        command,
        cwd=tmp_path,
        env={**os.environ, "TMPDIR": str(tmp_path)},
        stdout=subprocess.DEVNULL,
        stderr=terminal,
        start_new_session=True,
    ) as process:
        os.close(terminal)
        shown = b""
        try:
            while len(set(re.findall(PROGRESS, shown))) < 2:
                assert select.select([screen], [], [], 120)[0], shown
                shown += os.read(screen, 4096)
        finally:
            os.killpg(process.pid, signal.SIGKILL)
            os.close(screen)
    assert b"\n" not in shown, "each update replaces the last one"
