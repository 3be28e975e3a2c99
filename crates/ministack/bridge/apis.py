"""The APIs that SAM describes in OpenAPI, of which MiniStack reads only a part."""

from collections.abc import Callable, Iterator
from typing import Any

from client import Json
from known_properties import EXTENSION
from patches import Patches, imported_service, service
from refusals import unless_stored
from stacks import Created, ResourceTypes, is_true

API = "AWS::ApiGatewayV2::Api"
INTEGRATION, ANY_METHOD = f"{EXTENSION}integration", f"{EXTENSION}any-method"


def routes_in(body: Json) -> Iterator[tuple[str, Json, Json]]:
    """The key of each route of an HTTP API, its integration, and the scopes of its authorizer."""
    shared: Any = (body.get("components") or {}).get(f"{INTEGRATION}s") or {}
    for path, operations in (body.get("paths") or {}).items():
        for method, operation in operations.items():
            if isinstance(operation, dict) and (given := operation.get(INTEGRATION)):
                verb = "ANY" if method == ANY_METHOD else method.upper()
                key = "$default" if path.lstrip("/") == "$default" else f"{verb} {path}"
                security = operation.get("security", body.get("security")) or []
                # SAM opens a route with the scheme NONE.
                guards = {name: it[name] for it in security for name in it if name != "NONE"}
                yield key, shared.get(given.get("$ref", "").rpartition("/")[2], given), guards


def schemes_in(body: Json) -> Json:
    """The security schemes that API Gateway enforces, each with its authorizer. IAM has none."""
    schemes = ((body.get("components") or {}).get("securitySchemes") or {}).items()
    iam: Json = {name: {} for name, it in schemes if it.get(f"{EXTENSION}authtype") == "awsSigv4"}
    return iam | {
        name: found for name, it in schemes if (found := it.get(f"{EXTENSION}authorizer"))
    }


def check_security(properties: Json) -> None:
    for key, _, guards in routes_in(body := properties.get("Body") or {}):
        if len(guards) > 1 or guards.keys() - schemes_in(body):
            raise ValueError(f"The security of {key} must be one authorizer, not {list(guards)}")


def capitalized(fields: Json) -> Json:
    return {key[0].upper() + key[1:]: it for key, it in fields.items()}


def create_authorizer(api: str, name: str, given: Json) -> Json:
    """Returns the properties of the routes that the authorizer guards."""
    if not (it := capitalized(given)):
        return {"AuthorizationType": "AWS_IAM"}
    if isinstance(it.get("IdentitySource"), str):
        it["IdentitySource"] = it["IdentitySource"].replace(" ", "").split(",")
    it |= {"ApiId": api, "AuthorizerType": (kind := it["Type"].upper())}
    it["JwtConfiguration"] = capitalized(it.get("JwtConfiguration") or {})
    it["EnableSimpleResponses"] = is_true(it.get("EnableSimpleResponses"))
    create = service("cloudformation.provisioners")._apigw_v2_authorizer_create
    created, _ = create(name, {"IdentitySource": []} | it, "")
    return {"AuthorizationType": "JWT" if kind == "JWT" else "CUSTOM", "AuthorizerId": created}


def close_unguarded_routes() -> None:
    """Closes the saved routes whose authorizer an earlier release has ignored."""
    stacks = found._stacks.all_items() if (found := imported_service("cloudformation")) else []
    for (account, region, _), stack in stacks:
        for name, it in stack.get("_resources", {}).items():
            if it.get("ResourceType") != API:
                continue
            body, key = it.get("Properties", {}).get("Body") or {}, it["PhysicalResourceId"]
            guarded = [route for route, _, guards in routes_in(body) if guards]
            for route in (
                service("apigateway")._routes.get_scoped(account, region, key, {}).values()
            ):
                if route["routeKey"] in guarded and route["authorizationType"] == "NONE":
                    route["authorizationType"] = "CUSTOM"
                    # The mark makes the same template a change, which imports the API again.
                    for saved in (it, stack["_template"].get("Resources", {}).get(name, {})):
                        saved.get("Properties", {})["Description"] = "Its authorizer was ignored"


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

    @patches.replace("services.apigateway", "_authorize_request_v2")
    async def refuse_if_closed(authorize: Callable[..., Any], *request: Any) -> Any:
        if request[2].get("authorizerId"):
            return await authorize(*request)
        return service("apigateway")._jwt_forbidden("No authorizer: deploy this API again"), None

    @types.around(API)
    def with_routes(properties: Json, proceed: Callable[[Json], Created]) -> Created:
        unless_stored(check_security, properties)
        routes = list(routes_in(body := properties.get("Body") or {}))
        if isinstance(cors := body.get(f"{EXTENSION}cors"), dict):
            properties = {"CorsConfiguration": cors} | properties
        api, _ = created = proceed(properties)
        apis, provisioners = service("apigateway"), service("cloudformation.provisioners")
        if routes:
            apis._routes[api], apis._integrations[api], apis._authorizers[api] = {}, {}, {}
        access = {name: create_authorizer(api, name, it) for name, it in schemes_in(body).items()}
        for key, it, guards in routes:
            integration = capitalized(it) | {
                "ApiId": api,
                "IntegrationType": it.get("type", "").upper(),
                "IntegrationUri": it.get("uri", ""),
                "PayloadFormatVersion": str(it.get("payloadFormatVersion", "2.0")),
            }
            target, _ = provisioners._apigw_v2_integration_create(key, integration, "")
            route = {"ApiId": api, "RouteKey": key, "Target": f"integrations/{target}"}
            for name, scopes in guards.items():
                route |= access.get(name, {"AuthorizationType": "CUSTOM"})
                route["AuthorizationScopes"] = scopes
            provisioners._apigw_v2_route_create(key, route, "")
        return created
