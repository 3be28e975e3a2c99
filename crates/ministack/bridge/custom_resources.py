"""Custom resources of CloudFormation, which Lambda functions implement."""

from collections.abc import Callable
from typing import Any

from client import Json
from patches import Patches, service
from stacks import Created

MODULE = "cloudformation.custom_resource"
# These types are skipped. The CDK's functions for them need the SDK for Node.js, and have no effect
# that matters here: `kept_data.py` empties such buckets, and a function gets its log group at its
# first call.
SKIPPED_TYPES = ("Custom::S3AutoDeleteObjects", "Custom::LogRetention")


def install(patches: Patches) -> None:
    @patches.replace(f"services.{MODULE}", "invoke_custom_resource")
    def invoke(original: Callable[..., Created], *request: Any, **named: Any) -> Created:
        _, logical_id, properties, _, _, kind = request
        if kind in SKIPPED_TYPES:
            return logical_id, {"LogGroupName": properties.get("LogGroupName")}
        return original(*request, **named)

    @patches.replace("services.lambda_svc", "_execute_function_with_config_scope")
    def fail_at_once(run: Callable[..., Json], function: Json, event: Any, *more: Any) -> Json:
        """Fails the resource at once if its function has failed without sending a response.

        Otherwise, the stack would wait an hour for that response.
        """
        result = run(function, event, *more)
        if result.get("error") and isinstance(event, dict) and "ResponseURL" in event:
            token, resources = str(event["ResponseURL"]).rpartition("/")[2], service(MODULE)
            if resources._pending.get(token, {}).get("result") is None:
                error = result.get("body")
                reason = error.get("errorMessage", error) if isinstance(error, dict) else error
                failure = {"Status": "FAILED", "Reason": f"Its function has failed: {reason}"}
                resources.deliver_response(token, failure)
        return result
