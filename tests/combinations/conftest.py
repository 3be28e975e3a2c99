"""Each test has a cluster of its own, in a folder that is removed afterwards."""

import concurrent.futures
import contextlib
import os
import pathlib
import shutil
import tempfile

import pytest

from nodes import Cluster


@pytest.fixture
def machines():
    """Prepares a cluster of up to six nodes. Other arguments are options of `zonemq node`."""
    with contextlib.ExitStack() as stack:

        def prepare(size, program=None, groups=None, **options):
            folder = pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory()))
            program = pathlib.Path(program or os.environ["ZONEMQ_BIN"]).absolute()
            options = {name.replace("_", "-"): value for name, value in options.items()}
            cluster = Cluster(folder, size, program, options, groups)
            stack.callback(cluster.close)
            return cluster

        yield prepare


@pytest.fixture
def start(machines):
    """Creates and starts such a cluster."""

    def start_cluster(*arguments, **options):
        cluster = machines(*arguments, **options)
        cluster.begin()
        return cluster

    return start_cluster


@pytest.fixture
def beside(machines):
    """Prepares other machines with the name, the options and the keys of a cluster."""

    def prepare(original, size):
        copy = machines(size, groups=original.groups, **original.options)
        copy.access_key = original.access_key
        for file in {original.key, original.ca} & set(original.folder.iterdir()):
            shutil.copy(file, copy.folder)
        return copy

    return prepare


@pytest.fixture
def threads():
    """Threads for clients. A request that hangs ends with its cluster."""
    pool = concurrent.futures.ThreadPoolExecutor(8)
    yield pool
    pool.shutdown(wait=False, cancel_futures=True)
