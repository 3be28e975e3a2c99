"""`zonemq with --chaos` explains each faulty application, and passes the corrected one."""

import os
import pathlib
import re
import subprocess
import sys

import pytest

HERE = pathlib.Path(__file__).parent
SHOPS = {"python": [sys.executable, HERE / "shop.py"], "node": ["node", HERE / "shop.js"]}
EXPLANATIONS = {
    "server-error": ("MISTAKE", 'A SendMessageBatch to "orders" failed'),
    "duplicate": ("MISTAKE", "Number the entries instead"),
    "failed-entry": ("FAILED", "warning: 1 failed entry was not sent again"),
    "redelivery": ("FAILED", "assume that a deleted message never returns"),
    "reorder": ("FAILED", "assume that messages arrive in the order"),
    "failed-publish": ("FAILED", 'the first in a PublishBatch to "news"'),
    "duplicate-webhook": ("FAILED", "assume that an HTTP endpoint gets each message once"),
    "empty-poll": ("FAILED", "assume that an empty response means an empty queue"),
}


@pytest.fixture
def chaos(tmp_path):
    """Runs a command with an option. Returns the exit code, the verdicts and the output."""

    def run(option, *command):
        env = {name: value for name, value in os.environ.items() if name != "ZONEMQ_AUTH"}
        done = subprocess.run(
            [os.environ["ZONEMQ_BIN"], "with", option, "--", *command],
            check=False,
            cwd=tmp_path,
            env=env | {"TMPDIR": str(tmp_path)},
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
        )
        print(done.stdout)
        verdicts = re.findall(rf"^({'|'.join(EXPLANATIONS)}) +(\w+)", done.stdout, re.MULTILINE)
        return done.returncode, dict(verdicts), " ".join(done.stdout.split())

    return run


@pytest.mark.parametrize("language", SHOPS)
def test_a_correct_application_passes_each_behaviour(chaos, language, tmp_path):
    code, verdicts, _ = chaos("--chaos", *SHOPS[language])
    assert (code, verdicts) == (0, {it: "passed" for it in EXPLANATIONS if it != "empty-poll"})
    assert list(tmp_path.iterdir()) == []
    assert chaos("--chaos=empty-poll", *SHOPS[language])[:2] == (0, {"empty-poll": "untested"})


@pytest.mark.parametrize("behaviour", EXPLANATIONS)
@pytest.mark.parametrize("language", SHOPS)
def test_a_faulty_application_fails_and_is_explained(chaos, language, behaviour):
    verdict, explanation = EXPLANATIONS[behaviour]
    code, verdicts, text = chaos(f"--chaos={behaviour}", *SHOPS[language], behaviour)
    assert (code, verdicts) == (1, {behaviour: verdict})
    assert explanation in text


SEND_AND_END_AS_LISTED = """
call() { curl -s --retry 1 "$AWS_ENDPOINT_URL_SQS/$1" --data "Action=$2"; }
call "" "CreateQueue&QueueName=q"
call 000000000000/q "SendMessage&MessageBody=m"
echo run >>runs
exit "$(echo "$0" | cut -c "$(wc -l <runs)")"
"""
"""Only `server-error` has a chance here, so plain runs and runs with it alternate."""


@pytest.mark.parametrize(
    ("codes", "verdict"),
    [
        ("0101010", "FAILED"),
        ("0100", "UNSTABLE"),
        ("011", "UNSTABLE"),
        ("010100", "UNSTABLE"),
        ("0101011", "UNSTABLE"),
    ],
)
def test_chaos_is_blamed_only_after_three_failures_between_passes_without_it(
    chaos, tmp_path, codes, verdict
):
    code, verdicts, text = chaos("--chaos", "sh", "-c", SEND_AND_END_AS_LISTED, codes)
    assert (code, verdicts["server-error"], verdicts["reorder"]) == (1, verdict, "skipped")
    assert ("assume" in text) == (verdict == "FAILED")
    assert "Repeat: zonemq with --chaos=server-error -- sh -c ' call()" in text
    (outputs,) = tmp_path.glob("zonemq-chaos-*")
    assert len(list(outputs.iterdir())) == len(codes)


def test_a_command_that_fails_without_chaos_keeps_its_output_and_exit_code(chaos):
    code, verdicts, text = chaos("--chaos", "sh", "-c", "echo no luck; exit 7")
    assert (code, verdicts) == (7, {}) and "no luck" in text
