"""The quick start of the README, with a program for ARM under qemu: see `scripts/suites/arm`.

The faults of the quick start are left out. `zonemq fault` gives nodes half a second to respond, and
emulated nodes often need longer.
"""

import pathlib
import re

from test_docs import README, Reader, blocks


def test_three_nodes_start_pass_messages_and_stop(tmp_path: pathlib.Path) -> None:
    start, _, exports, *_ = blocks(README, "sh")
    up, _ = start.splitlines()
    (snippet,) = blocks(README, "python")
    (tmp_path / "snippet.py").write_text(snippet)
    reader = Reader(tmp_path)
    try:
        told = reader.types(re.sub(r"\bup\b", "up --detach --port 0", up, count=1))
        (port,) = re.findall(r"AWS_ENDPOINT_URL_SQS=http://127.0.0.1:(\d+)", told)
        exports = exports.replace("9879", port)
        said = reader.types(f"{exports}python snippet.py")
        assert "one pair of shoes" in said, said
    finally:
        reader.types("zonemq down")
