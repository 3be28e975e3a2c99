"""Each test has a cluster of its own, in a folder that is removed afterwards."""

import concurrent.futures
import contextlib
import os
import pathlib
import tempfile

import pytest

from nodes import Cluster


@pytest.fixture
def start():
    """Starts a cluster of three or six nodes. Other arguments are options of `zonemq node`."""
    with contextlib.ExitStack() as stack:

        def start_cluster(size, program=None, **options):
            folder = pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory()))
            program = pathlib.Path(program or os.environ["ZONEMQ_BIN"]).absolute()
            options = {name.replace("_", "-"): value for name, value in options.items()}
            cluster = Cluster(folder, size, program, options)
            stack.callback(cluster.close)
            cluster.begin()
            return cluster

        yield start_cluster


@pytest.fixture
def threads():
    """Threads for clients. A request that hangs ends with its cluster."""
    pool = concurrent.futures.ThreadPoolExecutor(8)
    yield pool
    pool.shutdown(wait=False, cancel_futures=True)
