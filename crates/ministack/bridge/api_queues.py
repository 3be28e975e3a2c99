"""The integration `SQS-SendMessage` of HTTP APIs. The caller gets the response of zonemq."""

import asyncio
import json
import time
import urllib.parse
import uuid
from collections.abc import Awaitable, Callable
from typing import Any

from ministack.core.responses import request_scope

from client import Json, Scope, Zonemq
from patches import Patches, service
from stacks import PROVISIONERS, as_text

SUBTYPE = "SQS-SendMessage"
BODY = "$request.body"
TEXTS = ("QueueUrl", "MessageBody", "DelaySeconds", "MessageGroupId", "MessageDeduplicationId")


def with_body(resolve: Callable[..., Any], expression: str, **request: Any) -> Any:
    """Resolves `$request.body` and paths into it, which MiniStack does not support."""
    if not expression.startswith(BODY) or BODY not in request["context_vars"]:
        return resolve(expression, **request)
    body, paths = request["context_vars"][BODY], service("eventbridge")
    if expression == BODY:
        return body.decode()
    found = paths.select_json_path(f"${expression.removeprefix(BODY)}", json.loads(body or "{}"))
    return None if found is paths.NO_MATCH or found is None else as_text(found)


def as_form(given: Json) -> bytes:
    """The request in the Query protocol, as API Gateway makes it."""
    form = {"Action": "SendMessage"} | {it: given[it] for it in TEXTS if given.get(it)}
    for kind in ("MessageAttribute", "MessageSystemAttribute"):
        for at, (name, value) in enumerate(json.loads(given.get(f"{kind}s") or "{}").items(), 1):
            form[f"{kind}.{at}.Name"] = name
            form |= {f"{kind}.{at}.Value.{key}": it for key, it in value.items()}
    return urllib.parse.urlencode(form).encode()


def parameters_of(integration: Json, request: tuple[Any, ...], authorizer: Json) -> Json:
    """The values of the parameter mappings. `known_properties.py` lists their variables."""
    api, stage, path, method, headers, body, query, route, path_parameters = request
    apis, now = service("apigateway"), time.time()
    of_function = authorizer.get("authorizer_lambda_context") or {}
    context = {f"authorizer.{name}": as_text(it) for name, it in of_function.items()} | {
        BODY: body,
        "request.path": path,
        "accountId": Scope.current().account,
        "apiId": api,
        "authorizer.jwt.claims": authorizer.get("authorizer_claims"),
        "authorizer.lambda": of_function,
        "domainName": headers.get("host"),
        "domainPrefix": api,
        "httpMethod": method,
        # zonemq appends its caller to this header.
        "identity.sourceIp": headers.get("x-forwarded-for", "").rpartition(" ")[2],
        "identity.userAgent": headers.get("user-agent"),
        "path": path if stage == "$default" else f"/{stage}{path}",
        "protocol": "HTTP/1.1",
        "requestId": str(uuid.uuid4()),
        "requestTime": time.strftime("%d/%b/%Y:%H:%M:%S +0000", time.gmtime(now)),
        "requestTimeEpoch": int(now * 1000),
        "routeKey": route,
        "stage": stage,
    }
    sources = {"request_headers": headers, "request_query": query or {}, "context_vars": context}
    sources |= {"path_params": path_parameters or {}}
    sources |= {"stage_vars": apis._get_stage_variables(api, stage)}
    given = integration.get("requestParameters") or {}
    return {key: apis._resolve_mapping_value(as_text(it), **sources) for key, it in given.items()}


def install(patches: Patches, zonemq: Zonemq) -> None:
    patches.replace("services.apigateway", "_resolve_mapping_atom")(with_body)

    @patches.replace(PROVISIONERS, "_apigw_v2_integration_props")
    def with_subtype(original: Callable[[Json], Json], properties: Json) -> Json:
        return original(properties) | {"integrationSubtype": properties.get("IntegrationSubtype")}

    @patches.replace("services.apigateway", "_invoke_lambda_proxy")
    async def send(
        call_function: Callable[..., Awaitable[Any]], integration: Json, *request: Any, **named: Any
    ) -> Any:
        if integration.get("integrationSubtype") != SUBTYPE:
            return await call_function(integration, *request, **named)
        try:
            form = as_form(given := parameters_of(integration, request, named))
        except (AttributeError, RecursionError, ValueError) as error:
            refusal = json.dumps({"message": f"Bad Request: {error}"}).encode()
            return 400, {"Content-Type": "application/json"}, refusal
        account, region = Scope.current()
        with request_scope(account, given.get("Region") or region):
            return await asyncio.to_thread(zonemq.post_form, "sqs", form)
