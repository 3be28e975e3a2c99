"""Lets the release with rules version 12 write the data folders that test_upgrade.py opens.

    python tests/combinations/earlier_spread.py "$(scripts/earlier-release a93fb7d2)"

Each folder has a spread FIFO queue with one message group that is still at the queue's home, and 30
messages that wait in channels. The nodes' clock is a century ahead. The queue time never goes back,
so the messages do not expire. Needs boto3, and libfaketime on this system.
"""

import os
import pathlib
import subprocess
import sys
import tempfile

sys.path.append(str(pathlib.Path(__file__).parents[1] / "shared"))
from nodes import FAR, FIRST, JOINED, Cluster, eventually
from queues import Sources, fifo_queue, fifo_topic, owned_by

ARCHIVES = pathlib.Path(__file__).resolve().parents[1] / "earlier-data"
ENDINGS = ("stop", "kill")
"""The methods of `Cluster` that end the first three nodes. Each has an archive."""


def archive(ending):
    return ARCHIVES / f"spread-rules-12-{ending}.tar.gz"


def recorded_bodies(cluster):
    """The bodies of each message group, in the order in which they were sent."""
    bodies = {owned_by(cluster, FAR, "kept"): ["before"]}
    for way in ("published", "moved", "dead"):
        bodies[owned_by(cluster, FAR, way)] = [f"{way}{number}" for number in range(10)]
    return bodies


def fill(cluster):
    groups = recorded_bodies(cluster).items()
    (kept,), published, moved, dead = ([(it, group) for it in bodies] for group, bodies in groups)
    queue = fifo_queue(cluster, 1)
    queue.send(*kept)
    queue.spread()
    topic, sources = fifo_topic(cluster, 3, queue), Sources(queue, 3)
    cluster.kill(JOINED)
    for message in published:
        topic.send(*message)
    sources.move(moved)
    sources.dead_letter(dead)
    eventually(lambda: cluster.in_channels() >= 30)


def record(program, ending, folder):
    cluster = Cluster(folder, 6, program, {})
    try:
        cluster.begin()
        fill(cluster)
        getattr(cluster, ending)(FIRST)
    finally:
        cluster.close()
    anonymous = "--sort=name", "--owner=0", "--group=0", "--numeric-owner", "--mtime=@0"
    names = [cluster.key.name, *(cluster.data(node).name for node in cluster.nodes)]
    words = ["tar", "-czf", archive(ending), "--sparse", *anonymous, "--exclude=*.pid", *names]
    subprocess.run(words, check=True, cwd=folder)


if __name__ == "__main__":
    library = next(pathlib.Path("/usr/lib").glob("*/faketime/libfaketime.so.1"))
    os.environ.update(LD_PRELOAD=str(library), FAKETIME="+100y", DONT_FAKE_MONOTONIC="1")
    for ending in ENDINGS:
        with tempfile.TemporaryDirectory() as folder:
            record(pathlib.Path(sys.argv[1]).absolute(), ending, pathlib.Path(folder))
