"""With each real server, zonemq deletes what AWS would delete, and keeps what AWS would keep."""

import pytest

from conftest import TIMEOUT

SERVERS = ["serverless_offline", "emulator", "sam", "warm_sam"]


@pytest.mark.parametrize("server", SERVERS)
def test_only_a_success_deletes_its_message(machine, server):
    zonemq = machine.zonemq(getattr(machine, server)())
    for body, reason in [("raise", "no card"), ("exit", "exit"), ("slow", "time")]:
        assert zonemq.failure_of("succeed") is None
        assert reason in zonemq.failure_of(body).lower()
    assert zonemq.failure_of("succeed") is None
    assert not zonemq.line_with("warning")


@pytest.mark.parametrize("body", ["exit", "slow"])
def test_cargo_lambda_keeps_the_messages_of_failed_calls(machine, body):
    zonemq = machine.zonemq(machine.cargo_lambda(), timeout=2 * TIMEOUT)
    assert zonemq.failure_of("succeed") is None
    assert "no card" in zonemq.failure_of("raise")
    assert zonemq.failure_of("succeed") is None
    assert "timed out" in zonemq.failure_of(body)
    # The manual warns that this server does not restart a function that has exited.
    assert body != "exit" or "timed out" in zonemq.failure_of("succeed")


def test_serverless_offline_reports_a_thrown_string(machine):
    zonemq = machine.zonemq(machine.serverless_offline())
    assert "no card" in zonemq.failure_of("raise a string")


@pytest.mark.parametrize("server", ["sam", "warm_sam"])
def test_timeout_in_the_first_call_to_sam_is_a_failure(machine, server):
    zonemq = machine.zonemq(getattr(machine, server)())
    assert "timed out" in zonemq.failure_of("slow")


def test_emulator_handles_later_messages_after_a_call_that_zonemq_has_given_up(machine):
    zonemq = machine.zonemq(machine.emulator(timeout=None), timeout=TIMEOUT)
    assert "the call timed out" in zonemq.failure_of("slow")
    for _ in range(5):
        zonemq.send("succeed")
    assert "AWS_LAMBDA_FUNCTION_TIMEOUT" in zonemq.until(lambda: zonemq.line_with("paused"))
    (machine.folder / "released").touch()
    zonemq.until(lambda: zonemq.count() == 1)


def test_emulator_serves_one_function_behind_two_queues(machine):
    queues = ["orders", "refunds"]
    zonemq = machine.zonemq(machine.emulator(), queues)
    for queue in 5 * queues:
        zonemq.send("work", queue)
    zonemq.until(lambda: zonemq.line_with("failed") or not any(map(zonemq.count, queues)))
    assert not zonemq.line_with("failed")
