"""Fails a stack or a call that has a property which the bridge does not know, and names it.

An earlier release may have stored such a property. It fails no update while it stays as it is, and
nothing fails a rollback.
"""

import contextvars
import functools
import re
from collections.abc import Awaitable, Callable, Iterator
from typing import Any

from ministack.core.responses import error_response_json

from client import Json, RefusedError, UnavailableError
from known_properties import KNOWN
from patches import Patches, service
from stacks import PROVISIONERS, STACKS

IS_ROLLBACK = contextvars.ContextVar("a stack is rolled back", default=False)
# The earlier properties of the resource that a stack or a call is changing, if one is.
STORED: contextvars.ContextVar[Json | None] = contextvars.ContextVar("stored", default=None)
# MiniStack's handlers of calls. Each has its type of resource, and a function that finds the stored
# properties, given the service and the handler's arguments. The last argument is the request.
CALLS: dict[str, tuple[str, Callable[..., Any]]] = {
    "apigateway _create_integration _update_integration": (
        "AWS::ApiGatewayV2::Integration",
        lambda it, api, key, *rest: rest and it._integrations.get(api, {}).get(key),
    ),
    "apigateway_v1 _put_integration": ("AWS::ApiGateway::Method", lambda *_: None),
    "eventbridge _put_targets": (
        "AWS::Events::Rule",
        lambda it, by: {
            "Targets": it._targets.get(it._rule_key(by["Rule"], by.get("EventBusName", "default")))
        },
    ),
    "lambda_svc _create_esm _update_esm": (
        "AWS::Lambda::EventSourceMapping",
        lambda it, key, *rest: rest and it._esms.get(key),
    ),
    "lambda_svc _create_function _update_config": (
        "AWS::Lambda::Function",
        lambda it, name, *rest: rest and it._functions.get(name, {}).get("config"),
    ),
    "pipes _create_pipe _update_pipe": ("AWS::Pipes::Pipe", lambda it, key, _: it._pipes.get(key)),
    "scheduler _create_schedule _update_schedule": (
        "AWS::Scheduler::Schedule",
        lambda it, name, new: it._schedules.get(f"{new.get('GroupName', 'default')}/{name}"),
    ),
}
ERRORS = {"apigateway": "BadRequest", "lambda": "InvalidParameterValue"}


def settings_in(value: Any, path: str = "") -> Iterator[str]:
    """Each `PATH=VALUE`, except those that are empty or false, which tools send as defaults."""
    if isinstance(value, dict):
        for key, it in value.items():
            yield from settings_in(it, path + "." + re.sub(r"\.member\.\d+", "", str(key)))
    elif isinstance(value, list):
        yield from (setting for it in value for setting in settings_in(it, path))
    elif value is not None and str(value).lower() not in ("", "false"):
        yield f"{path[1:]}={value}"


def check(kind: str, properties: Json, stored: Json | None) -> None:
    if kind in KNOWN and not IS_ROLLBACK.get():
        known = re.compile(f"(?is)({'|'.join(KNOWN[kind].split())})([.=].*)?")
        new = set(settings_in(properties)).difference(settings_in(stored))
        if unknown := sorted(it[:300] for it in new if not known.fullmatch(it)):
            names = ", ".join(unknown[:5]).replace("BodyS3Location", "DefinitionUri/BodyS3Location")
            raise ValueError(f"zonemq does not support this in {kind}: {names}")


def unless_stored(rule: Callable[[Json], object], new: Json) -> None:
    """Applies a rule that raises an error, unless the stored properties have the same mistake."""

    def mistake_in(properties: Json) -> str | None:
        try:
            rule(properties)
        except (RefusedError, ValueError) as error:
            return str(error)
        return None

    stored, mistake = STORED.get(), not IS_ROLLBACK.get() and mistake_in(new)
    if mistake and not (stored and mistake == mistake_in(stored)):
        raise ValueError(mistake)


def put(kind: str, new: Json, stored: Json, proceed: Callable[[], Any]) -> Any:
    check(kind, new, stored)
    token = STORED.set(stored if kind in KNOWN else {})
    try:
        return proceed()
    finally:
        STORED.reset(token)


def call(name: str, kind: str, find: Callable[..., Any], handle: Any, *request: Any) -> Any:
    """Checks a call, and responds to the errors of other rules too. A stack has made its check."""
    proceed = functools.partial(handle, *request)
    try:
        if STORED.get() is not None:
            return proceed()
        return put(kind, request[-1], find(service(name), *request) or {}, proceed)
    except ValueError as error:
        code = ERRORS.get(name.partition("_")[0], "Validation")
        return error_response_json(f"{code}Exception", str(error))
    except UnavailableError as error:
        return error_response_json("ServiceException", str(error), 500)


def install(patches: Patches) -> None:
    """Must follow the other patches of `CALLS`, whose rules run inside these."""

    @patches.replace(PROVISIONERS, "_provision_resource")
    def create(original: Callable[..., Any], kind: str, name: str, new: Json, stack: str) -> Any:
        """Also runs within an update that replaces the resource."""
        return put(kind, new, STORED.get() or {}, lambda: original(kind, name, new, stack))

    @patches.replace(PROVISIONERS, "_update_resource")
    def update(original: Callable[..., Any], *change: Any) -> Any:
        kind, _, old, new, *_ = change
        return put(kind, new, old, lambda: original(*change))

    @patches.replace(STACKS, "_revert_update")
    async def roll_back(
        original: Callable[..., Awaitable[None]], *change: Any, **named: Any
    ) -> None:
        token = IS_ROLLBACK.set(True)
        try:
            await original(*change, **named)
        finally:
            IS_ROLLBACK.reset(token)

    @patches.replace("services.pipes", "check_filter_patterns")
    def check_filters(rule: Callable[[Json], None], given: Json) -> None:
        unless_stored(lambda it: rule(it.get("SourceParameters", {})), {"SourceParameters": given})

    for words, (kind, find) in CALLS.items():
        name, *handlers = words.split()
        for it in handlers:
            patches.replace(f"services.{name}", it)(functools.partial(call, name, kind, find))
