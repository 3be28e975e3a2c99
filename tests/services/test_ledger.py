"""No acknowledged publish or upload is lost on its way to a function, whatever ends meanwhile.

The functions write a ledger, a file outside of MiniStack. `pytest -s` shows the figures.
"""

import concurrent.futures
import contextlib
import functools
import itertools
import re
import threading
import time
import urllib.request

import boto3
from application import WITH_MINISTACK, eventually
from botocore.config import Config
from botocore.exceptions import BotoCoreError, ClientError

COUNT = 1000
FUNCTIONS = ("failing", "slow", "throttled")
NAME = re.compile(r"(?:publish|upload)-\d+")
CODE = f"""
import os, random, re, time
def handler(event, context):
    for name in re.findall({NAME.pattern!r}, str(event))[:1]:
        if context.function_name == "failing" and (name.endswith("0") or random.random() < 0.3):
            raise ValueError(name)
        if context.function_name == "slow":
            time.sleep(8 if name.endswith("00") else 0.2)
        with open(os.environ["LEDGER"], "a") as ledger:
            ledger.write(name + "\\n")
"""


@functools.cache
def without_retries(service, endpoint):
    once = Config(retries={"total_max_attempts": 1})
    session = boto3.Session("zonemq", "zonemq", region_name="us-east-1")
    return session.client(service, endpoint_url=endpoint, config=once)


class Shop:
    """Publishes and uploads without a pause, and keeps the names of those that are acknowledged."""

    def __init__(self, cluster, ledger):
        self.cluster, self.ledger, self.app = cluster, ledger, cluster.up(*WITH_MINISTACK)
        self.acknowledged, self.excused, self.done = [], set(), threading.Event()
        self.topics = {it: self._deploy(it) for it in FUNCTIONS}
        limit = {"FunctionName": "throttled", "ReservedConcurrentExecutions": 1}
        self.app.functions.put_function_concurrency(**limit)

    def _deploy(self, name):
        app, variables = self.app, {"Variables": {"LEDGER": str(self.ledger)}}
        letters = {"TargetArn": app.queue("failed")}
        function = app.function(name, CODE, Environment=variables, DeadLetterConfig=letters)
        app.bucket(name, function)
        topic = app.sns.create_topic(Name=name)["TopicArn"]
        app.sns.subscribe(TopicArn=topic, Protocol="lambda", Endpoint=function)
        return topic

    def work(self):
        for number in itertools.takewhile(lambda _: not self.done.is_set(), itertools.count()):
            target, at = FUNCTIONS[number % 3], self.app.endpoint
            name = f"{'upload' if number // 3 % 2 else 'publish'}-{number}"
            with contextlib.suppress(BotoCoreError, ClientError):
                if name.startswith("upload"):
                    without_retries("s3", at).put_object(Bucket=target, Key=name, Body=b"")
                else:
                    without_retries("sns", at).publish(TopicArn=self.topics[target], Message=name)
                self.acknowledged.append(name)
                # These calls compete for the only process of the function.
                without_retries("lambda", at).invoke(FunctionName="throttled")
            time.sleep(0.02)

    def go_on(self):
        enough = len(self.acknowledged) + COUNT // 10
        eventually(lambda: len(self.acknowledged) >= enough)

    def names_in(self, queue):
        if queue not in self.app.names():
            return set()
        path = f"/_aws/sqs/messages?ShowInvisible=true&QueueUrl={self.app.url(queue)}"
        with urllib.request.urlopen(self.app.endpoint + path) as response:
            return set(NAME.findall(response.read().decode()))

    def has_no_calls(self):
        return all(self.app.is_empty(f"lambda-async-{it}") for it in FUNCTIONS)

    def with_outcome(self):
        return self.names_in("failed") | set(self.ledger.read_text().split())

    @contextlib.contextmanager
    def crashing(self):
        """An upload may be lost only if it was not yet seen in zonemq before the crash."""
        uploads = {it for it in self.acknowledged if it.startswith("upload")} - self.excused
        queues = [f"lambda-async-{it}" for it in FUNCTIONS]
        eventually(lambda: uploads <= set().union(*map(self.names_in, queues), self.with_outcome()))
        yield
        self.excused |= {it for it in self.acknowledged if it.startswith("upload")} - uploads


def test_each_of_1000_publishes_and_uploads_is_handled_or_a_dead_letter(cluster, tmp_path):
    (ledger := tmp_path / "ledger").touch()
    shop = Shop(cluster, ledger)
    with concurrent.futures.ThreadPoolExecutor() as pool, contextlib.ExitStack() as stack:
        working = pool.submit(shop.work)
        stack.callback(shop.done.set)
        shop.go_on()
        shop.app = cluster.restart()
        shop.go_on()
        with shop.crashing():
            cluster.kill_ministack()
            shop.go_on()
        shop.app = cluster.restart()
        shop.go_on()
        with shop.crashing():
            cluster.crash()
        shop.app = cluster.up()
        for node in ("n1", "n2", "n3"):
            shop.go_on()
            assert cluster.run("fault", "kill", node)[0] == 0
            shop.go_on()
            assert cluster.run("fault", "heal")[0] == 0
    working.result()
    acknowledged = set(shop.acknowledged)
    assert len(acknowledged) >= COUNT
    eventually(lambda: shop.app.is_empty("lambda-async-slow"))
    # The retries wait for minutes.
    eventually(lambda: shop.app.advance_clock(20) or shop.has_no_calls(), pause=1)
    assert acknowledged - shop.excused <= shop.with_outcome()
    handled, dead = ledger.read_text().split(), shop.names_in("failed")
    assert {FUNCTIONS[int(it.split("-")[1]) % 3] for it in dead} == {"failing"}
    print(
        f"{len(acknowledged)} acknowledged, {len(set(handled))} handled "
        f"({len(handled) - len(set(handled))} again), {len(dead)} dead letters, "
        f"{len(acknowledged - shop.with_outcome())} lost of {len(shop.excused)} in doubt at a crash"
    )
