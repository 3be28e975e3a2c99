"""Takes over types of resources in MiniStack's CloudFormation.

An exception of a handler fails the stack, and its text is the reason in the stack's events.
"""

import json
import re
import secrets
import string
from collections.abc import Awaitable, Callable
from typing import Any, Protocol

import views
from client import Json, Zonemq
from patches import Patches

# The physical id of a resource, which `Ref` returns, and its attributes for `Fn::GetAtt`.
Created = tuple[str, Json]
Step = Callable[[Json, Callable[[Json], Created]], Created]
PROVISIONERS = "services.cloudformation.provisioners"
STACKS = "services.cloudformation.stacks"
RANDOM_CHARACTERS = 12
OUTPUT = re.compile(rb"<OutputValue>[^<]*")
# MiniStack's ids have eight characters, and those of APIs that really are on AWS have ten.
API = re.compile(rb"https?://([0-9a-f]{8})\.execute-api\.(?:[\w-]+\.amazonaws\.com|localhost:\d+)")


class Handler(Protocol):
    """Manages one resource type. Methods can be repeated; a failed `create` leaves nothing."""

    def create(self, logical_id: str, properties: Json, stack: str, /) -> Created: ...
    def update(self, physical_id: str, old: Json, new: Json, stack: str, /) -> Created: ...
    def delete(self, physical_id: str, properties: Json, /) -> None: ...


class ResourceTypes:
    def __init__(self, patches: Patches) -> None:
        self._patches = patches
        self._replaced_types: set[str] = set()
        self._wrapped_types: set[str] = set()

        @patches.replace(STACKS, "_runs_on_worker_thread")
        def needs_thread(original: Callable[[str], bool], kind: str) -> bool:
            """Runs handlers that wait for zonemq in a thread, not in the event loop."""
            return kind in self._replaced_types or kind in self._wrapped_types or original(kind)

        @patches.replace(STACKS, "_sends_back_failed_update")
        def is_rolled_back(original: Callable[[str], bool], kind: str) -> bool:
            """Rolls a failed update back, since it takes several calls and can be half done."""
            return kind in self._replaced_types or original(kind)

    def replace(self, kind: str, handler: Handler, replaced_by: tuple[str, ...] = ()) -> None:
        """Takes over a type. A change of a property in `replaced_by` replaces the resource."""
        self._replaced_types.add(kind)

        @self._patches.after_import(PROVISIONERS)
        def register(provisioners: Any) -> None:
            names = {"create": "create", "update": "update", "delete": "delete", "import": "adopt"}
            provisioners._RESOURCE_HANDLERS[kind] = {
                key: getattr(handler, name) for key, name in names.items() if hasattr(handler, name)
            }
            provisioners._REPLACING_PROPERTIES[kind] = replaced_by

    def around(self, kind: str) -> Callable[[Step], Step]:
        """Wraps the creation and update of a type. The wrapper gets properties and `proceed`."""
        self._wrapped_types.add(kind)

        def add(step: Step) -> Step:
            @self._patches.after_import(PROVISIONERS)
            def wrap(provisioners: Any) -> None:
                handlers = provisioners._RESOURCE_HANDLERS[kind]
                create, update = handlers["create"], handlers["update"]
                handlers["create"] = lambda logical_id, properties, stack: step(
                    properties, lambda it: create(logical_id, it, stack)
                )
                handlers["update"] = lambda physical_id, old, new, *stack, **named: step(
                    new, lambda it: update(physical_id, old, it, *stack, **named)
                )

            return step

        return add


def as_text(value: Any) -> str:
    """A property as an attribute of SQS or SNS. Attributes are texts, even if they hold JSON."""
    return value if isinstance(value, str) else json.dumps(value, separators=(",", ":"))


def attributes_in(properties: Json, excluded: tuple[str, ...]) -> Json:
    return {name: as_text(it) for name, it in properties.items() if name not in excluded}


def is_true(value: Any) -> bool:
    return str(value).lower() == "true"


def generated_name(stack: str, logical_id: str, length: int, *, is_fifo: bool = False) -> str:
    """A random name, so that no stack takes over a resource that an earlier one has retained."""
    letters = string.ascii_uppercase + string.digits
    end = "-" + "".join(secrets.choice(letters) for _ in range(RANDOM_CHARACTERS))
    end += ".fifo" if is_fifo else ""
    return re.sub(r"[^A-Za-z0-9_-]", "-", f"{stack}-{logical_id}")[: length - len(end)] + end


def changes(old: Json, new: Json, defaults: Json) -> Json:
    """The attributes to set. One that the template has dropped gets its default, or is emptied."""
    dropped = {name: defaults.get(name, "") for name in old if name not in new}
    return dropped | {name: it for name, it in new.items() if old.get(name) != it}


def tags_in(properties: Json) -> dict[str, str]:
    """The tags of a resource, without the reserved `aws:` tags that MiniStack adds."""
    tags = {str(it["Key"]): as_text(it.get("Value", "")) for it in properties.get("Tags") or []}
    return {key: value for key, value in tags.items() if not key.startswith("aws:")}


def update_tags(zonemq: Zonemq, arn: str, old: Json, new: Json) -> None:
    if dropped := tags_in(old).keys() - tags_in(new):
        views.remove_tags(zonemq, arn, dropped)
    if tags := tags_in(new):
        views.set_tags(zonemq, arn, tags)


def with_callers_host(zonemq: Zonemq, handle: Callable[..., Awaitable[Any]]) -> Callable[..., Any]:
    """Rewrites the URLs of queues and APIs in responses to the address that was called."""

    async def rewritten(method: str, path: str, headers: Json, *request: Any) -> Any:
        status, response_headers, body = await handle(method, path, headers, *request)
        zonemq_urls = "|".join(re.escape(it) for it in [*zonemq.nodes, zonemq.regional] if it)
        host = re.fullmatch(r"[\w.:\[\]-]+", headers.get("host", ""), re.ASCII)
        if host and isinstance(body, bytes):
            base_url = f"http://{host[0]}".encode()
            body = re.sub(rf"(?:{zonemq_urls})(?=/\d{{12}}/)".encode(), base_url, body)
            body = OUTPUT.sub(lambda it: API.sub(base_url + rb"/_aws/execute-api/\1", it[0]), body)
        return status, response_headers, body

    return rewritten


def install(patches: Patches, zonemq: Zonemq) -> None:
    @patches.after_import("services.cloudformation")
    def rewrite_urls(cloudformation: Any) -> None:
        cloudformation.handle_request = with_callers_host(zonemq, cloudformation.handle_request)
