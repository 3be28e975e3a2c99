"""The quick start of the README, with a program for ARM under qemu: see `scripts/arm-checks`.

Emulated nodes are so slow that they miss heartbeats, and elect a new leader now and then. A command
that finds no leader is therefore typed again. `tests/docs` runs the same commands without that.
"""

import pathlib
import re

from test_docs import README, Reader, blocks

AGAIN_WITHOUT_LEADER = """
again_without_leader() {
    for _ in $(seq 30); do
        if said=$("$@" 2>&1); then return; fi
        [[ $said == *"no node leads at the moment"* ]] || break
    done
    echo "$said"
    return 1
}
"""


def test_three_nodes_pass_messages_and_keep_one_through_faults(tmp_path: pathlib.Path) -> None:
    start, exports, cli, faults = blocks(README, "sh")
    _, up, down = start.splitlines()
    (snippet,) = blocks(README, "python")
    (tmp_path / "snippet.py").write_text(snippet)
    reader = Reader(tmp_path)
    try:
        told = reader.types(re.sub(r"\bup\b", "up --detach --port 0", up, count=1))
        (port,) = re.findall(r"AWS_ENDPOINT_URL_SQS=http://127.0.0.1:(\d+)", told)
        exports = exports.replace("9324", port)
        said = reader.types(f"{exports}python snippet.py\n{cli}")
        assert said.count("one pair of shoes") == 2, said

        for fault in faults.splitlines():
            reader.types(f"{AGAIN_WITHOUT_LEADER}again_without_leader {fault}")
        # The message was received but not deleted, so it returns after its visibility timeout.
        _, find, _, receive = cli.splitlines()
        assert "one pair of shoes" in reader.types("\n".join([exports, find, receive, receive]))
    finally:
        reader.types(down)
