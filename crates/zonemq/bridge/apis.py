"""The APIs that SAM describes in OpenAPI, of which MiniStack reads only a part."""

from collections.abc import Callable
from typing import Any

from api_queues import check_subtype
from client import Json
from patches import Patches, service
from stacks import Created, ResourceTypes

INTEGRATION = "x-amazon-apigateway-integration"
ANY_METHOD = "x-amazon-apigateway-any-method"


def routes_in(body: Json) -> dict[str, Json]:
    """The integration of each route of an HTTP API."""
    routes: dict[str, Json] = {}
    shared: Any = (body.get("components") or {}).get(f"{INTEGRATION}s") or {}
    for path, operations in (body.get("paths") or {}).items():
        for method, operation in operations.items():
            if isinstance(operation, dict) and INTEGRATION in operation:
                verb = "ANY" if method == ANY_METHOD else method.upper()
                key = "$default" if path.lstrip("/") == "$default" else f"{verb} {path}"
                given = operation[INTEGRATION]
                routes[key] = shared.get(given.get("$ref", "").rpartition("/")[2], given)
    return routes


def install(patches: Patches, types: ResourceTypes) -> None:
    @patches.replace("app", "_parse_execute_api_url")
    def with_root(parse: Callable[[str, str], Any], host: str, path: str) -> Any:
        """Accepts the address of an API without a final slash, as a stack can print it."""
        is_root = path.rpartition("/")[0] == "/_aws/execute-api"
        return parse(host, f"{path}/" if is_root else path)

    @patches.replace("services.apigateway_v1", "_import_operation")
    def with_templates(original: Callable[..., None], *operation: Any, **named: Any) -> None:
        """Also imports an integration's templates and responses, which it needs to call SQS."""
        original(*operation, **named)
        *method, given = operation[:4]
        if integration := (given or {}).get(INTEGRATION):
            apis = service("apigateway_v1")
            names = integration.keys() & {"type", "passthroughBehavior"}
            texts = {it: integration[it].upper() for it in names}
            apis._put_integration(*method, integration | texts)
            for pattern, response in integration.get("responses", {}).items():
                selected = response | {"selectionPattern": "" if pattern == "default" else pattern}
                apis._put_method_response(*method, str(response["statusCode"]), {})
                apis._put_integration_response(*method, str(response["statusCode"]), selected)

    @types.around("AWS::ApiGatewayV2::Api")
    def with_routes(properties: Json, proceed: Callable[[Json], Created]) -> Created:
        routes = routes_in(body := properties.get("Body") or {})
        if isinstance(cors := body.get("x-amazon-apigateway-cors"), dict):
            properties = {"CorsConfiguration": cors} | properties
        for integration in routes.values():
            check_subtype(integration.get("integrationSubtype", ""))
        created = proceed(properties)
        apis, provisioners = service("apigateway"), service("cloudformation.provisioners")
        if routes:
            apis._routes[created[0]], apis._integrations[created[0]] = {}, {}
        for key, it in routes.items():
            integration = {
                "ApiId": created[0],
                "IntegrationType": it.get("type", "").upper(),
                "IntegrationSubtype": it.get("integrationSubtype", ""),
                "RequestParameters": it.get("requestParameters", {}),
                "IntegrationUri": it.get("uri", ""),
                "PayloadFormatVersion": str(it.get("payloadFormatVersion", "2.0")),
            }
            target, _ = provisioners._apigw_v2_integration_create(key, integration, "")
            route = {"ApiId": created[0], "RouteKey": key, "Target": f"integrations/{target}"}
            provisioners._apigw_v2_route_create(key, route, "")
        return created
