"""The modules that take the place of MiniStack's SQS and SNS.

They have only the names that MiniStack's other services use, and pass each use on to zonemq. So
MiniStack has no queue and no topic of its own.
"""

import asyncio
import base64
import functools
import importlib.machinery
import importlib.util
import json
import sys
import uuid
from types import ModuleType, SimpleNamespace
from typing import Any

import ministack.services

import views
from client import Json, RefusedError, Scope, Zonemq, name_in
from lines import Lines
from outbox import Outbox
from patches import Patches
from tasks import call_by_name

# Names that stay MiniStack's own: the parsers of SQS, and the text messages and mobile push of SNS.
KEPT = {
    "sqs": ("_normalise", "_to_xml", "_xml_err_resp", "_queue_ref_from_urlish"),
    "sns": ("_sms_messages", "SnsPublishError", "reset", "get_state", "load_persisted_state"),
}
# The parameters of SendMessage, and their names in MiniStack's record of a message.
PARAMETERS = {
    "MessageAttributes": "message_attributes",
    "MessageDeduplicationId": "dedup_id",
    "MessageGroupId": "group_id",
}
NUMERIC_PARAMETERS = ("DelaySeconds", "MaxNumberOfMessages", "VisibilityTimeout", "WaitTimeSeconds")


class StandIn(ModuleType):
    """A replacement module. It warns of a missing name, since MiniStack hides many exceptions."""

    def __init__(self, service: str, names: Json, lines: Lines) -> None:
        super().__init__(f"ministack.services.{service}")
        self.__dict__.update(names)
        self._kept, self._lines = KEPT[service], lines

    @functools.cached_property
    def _original(self) -> ModuleType:
        spec: Any = importlib.machinery.PathFinder.find_spec(
            self.__name__, ministack.services.__path__
        )
        module = importlib.util.module_from_spec(spec)
        spec.loader.exec_module(module)
        return module

    def __getattr__(self, name: str) -> Any:
        if name in self._kept:
            return getattr(self._original, name)
        if not name.startswith("__"):
            self._lines.warn(f"MiniStack has used {self.__name__}.{name}, which zonemq lacks")
        raise AttributeError(name)


class Messages(list[Json]):
    """Stands in for a queue's list of messages. Appending to it sends the message to zonemq."""

    def __init__(self, arn: str, outbox: Outbox) -> None:
        self._arn, self._outbox = arn, outbox

    def append(self, message: Json) -> None:
        super().append(message)
        given = {name: message[key] for name, key in PARAMETERS.items() if message.get(key)}
        self._outbox.send(self._arn, message["body"], **given)


def of_sqs(zonemq: Zonemq, outbox: Outbox) -> Json:
    async def dispatch(action: str, form: Json, _url: str) -> Json:
        """Serves an integration of API Gateway. Its parameters come from a form, as texts."""
        for fields in [form, *form.get("Entries", [])]:
            fields.update({it: int(fields[it]) for it in NUMERIC_PARAMETERS if fields.get(it)})
            for value in fields.get("MessageAttributes", {}).values():
                if "BinaryValue" in value:
                    value["BinaryValue"] = base64.b64decode(value["BinaryValue"])
        return await asyncio.to_thread(call_by_name, zonemq, "sqs", action, form)

    async def refuse(*_request: object) -> tuple[int, Json, bytes]:
        return 400, {}, json.dumps({"message": "Call SQS at the address of zonemq."}).encode()

    return {
        "_queue_by_arn": lambda arn: {
            "messages": Messages(arn, outbox),
            "is_fifo": name_in(arn).endswith(".fifo"),
        },
        "_dispatch": dispatch,
        "_act_send_message": lambda message, url: zonemq.call(
            "sqs", "send_message", QueueUrl=url, **message
        ),
        "_get_q": functools.partial(views.queue, zonemq),
        "_Err": RefusedError,
        "_queues": views.of_queues(zonemq),
        "_queue_url_for_account": lambda account, name: f"http://localhost/{account}/{name}",
        "_queue_url": lambda name: f"http://localhost/{Scope.current().account}/{name}",
        "_queue_name_to_url": SimpleNamespace(get_scoped=lambda *_: None),
        # zonemq delays messages, and checks policies.
        "queue_delay": lambda _: 0,
        "queue_policy_allows": lambda *_: True,
        "queue_policy_decision": lambda *_: "Allow",
        "_md5_msg_attrs": lambda _: "",
        "_ensure_msg_fields": lambda _: None,
        "handle_request": refuse,
        "reset": outbox.reset,
        "get_state": lambda: None,
    }


def of_sns(zonemq: Zonemq, outbox: Outbox) -> Json:
    def fan_out(
        arn: str, _id: str, message: str, subject: str, *_without_attributes: object
    ) -> None:
        outbox.publish(arn, message, subject)

    def publish(arn: str, message: str, subject: str = "") -> Json:
        outbox.publish(arn, message, subject)
        return {"message_id": str(uuid.uuid4())}

    async def handle_request(method: str, path: str, headers: Json, body: bytes, *more: Any) -> Any:
        """Sends a REST API's call, which has no host, to zonemq. MiniStack serves the others."""
        if "host" not in headers:
            return await asyncio.to_thread(zonemq.post_form, "sns", body)
        original = sys.modules["ministack.services.sns"]._original
        return await original.handle_request(method, path, headers, body, *more)

    return {
        "handle_request": handle_request,
        "_fanout": fan_out,
        "publish_internal": publish,
        "_topics": views.of_topics(zonemq),
        "_sub_arn_to_topic": views.of_subscriptions(zonemq),
        # The outbox reports a topic that is missing, or that denies the event.
        "_topic_by_arn_any_scope": lambda arn: {"arn": arn},
        "topic_policy_allows": lambda *_: True,
    }


def install(patches: Patches, zonemq: Zonemq, outbox: Outbox, lines: Lines) -> None:
    @patches.replace("app", "_handle_sqs_messages_request")
    async def without_listing(*_request: object) -> None:
        """Disables MiniStack's path for looking into queues, which zonemq serves itself."""

    for service, names in {"sqs": of_sqs(zonemq, outbox), "sns": of_sns(zonemq, outbox)}.items():
        module = StandIn(service, names, lines)
        sys.modules[module.__name__] = module
        setattr(ministack.services, service, module)
