"""Bodies are encrypted from the first request on that a restarted node takes."""

import contextlib
import threading

import botocore.exceptions
import pytest

from nodes import eventually
from queues import Queue, answer

MARKER = "only-for-receivers"


@pytest.mark.parametrize("size", [1, 3])
def test_sends_that_arrive_while_the_log_is_replayed_are_encrypted(start, threads, size):
    cluster = start(size, groups=0)
    queue, is_over, results = Queue(cluster, "orders"), threading.Event(), []
    for _ in range(150):
        queue.send_batch([("to be replayed", None)] * 10)

    def send(queue):
        while not is_over.is_set():
            with contextlib.suppress(botocore.exceptions.BotoCoreError):
                results.append(answer(queue.send, MARKER))

    nodes = [1 + it % size for it in range(6)]
    senders = [threads.submit(send, queue.through(node=it, retries=False)) for it in nodes]
    try:
        for _ in range(4):
            cluster.kill(cluster.nodes)
            results.clear()
            cluster.start(cluster.nodes)
            eventually(lambda: results.count("200") > 30)
    finally:
        is_over.set()
    for it in senders:
        it.result()
    cluster.stop(cluster.nodes)
    assert cluster.files_with(MARKER) == []
