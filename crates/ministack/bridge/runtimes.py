"""Makes the processes in which MiniStack runs functions behave as Lambda's runtimes do."""

import contextlib
import functools
import pathlib
import re
import subprocess
import tempfile
from collections.abc import Callable
from typing import Any

from client import Json
from patches import Patches

# The text with which each runtime's script reports a handler's exception. `AS_SUCCESS` replaces its
# status: see `keep_warm_after_errors`.
FAILURES_OF_HANDLERS = {
    "_PYTHON_WORKER_SCRIPT": '"error", "error": str(e), "trace"',
    "_NODEJS_WORKER_SCRIPT": '"error", error: payload.errorMessage, payload',
}
AS_SUCCESS = '"ok", "has_failed": 1'
NODE_SDK = "@aws-sdk"
# With these variables, a function finds zonemq and its own packages, and never the user's keys.
INHERITED = {"AWS_CONFIG_FILE", "AWS_EC2_METADATA_DISABLED", "AWS_SHARED_CREDENTIALS_FILE"}
INHERITED |= {"AWS_ENDPOINT_URL", "HOME", "LD_LIBRARY_PATH", "PYTHONPATH", "PYTHONUSERBASE"}


def as_in_lambda(result: Json) -> Json:
    """Corrects the result of a call where MiniStack's would mislead."""
    return with_advice(without_mock(result))


def without_mock(result: Json) -> Json:
    """Fails a call whose code MiniStack cannot run. Its mock success would delete messages."""
    body = result.get("body")
    text = body.get("body") if isinstance(body, dict) else None
    if "log" in result or not (isinstance(text, str) and text.startswith("Mock response - ")):
        return result
    error = {"errorType": "Runtime.Unsupported", "errorMessage": text.partition(" - ")[2]}
    return {"error": True, "body": error}


def with_advice(result: Json) -> Json:
    """Advises npm for a missing SDK package. MiniStack advises Docker, which is not used."""
    error = result.get("body") if result.get("error") else None
    missing = rf"(?:no stub for|Cannot find (?:module|package)) '({NODE_SDK}/[\w-]+)'"
    if isinstance(error, dict) and (found := re.search(missing, str(error.get("errorMessage")))):
        error["errorType"] = "Runtime.ImportModuleError"
        error["errorMessage"] = f"{found[1]} is missing: run `npm install --global {found[1]}`"
    return result


def keep_warm_after_errors(runtime: Any) -> None:
    """As in Lambda, the process of a function outlasts an exception of its handler.

    MiniStack ends it after any status but "ok". During an outage, each call would be a cold start,
    and far fewer messages would use up their receives than on AWS.
    """
    for name, failure in FAILURES_OF_HANDLERS.items():
        script = getattr(runtime, name)
        assert script.count(failure) == 1, name
        setattr(runtime, name, script.replace(failure, failure.replace('"error"', AS_SUCCESS, 1)))
    invoke = runtime.Worker.invoke

    def invoke_and_restore_status(*call: Any, **named: Any) -> Json:
        result: Json = invoke(*call, **named)
        return result | {"status": "error"} if result.get("has_failed") else result

    runtime.Worker.invoke = invoke_and_restore_status


@functools.cache
def folders_of_packages() -> list[pathlib.Path]:
    """The `node_modules` folders above the working directory, and then the global one."""
    here = pathlib.Path.cwd()
    folders = [it / "node_modules" for it in (here, *here.parents)]
    with contextlib.suppress(OSError, subprocess.SubprocessError):
        command = ["npm", "root", "--global", "--no-update-notifier"]
        folders.append(
            pathlib.Path(subprocess.check_output(command, text=True, timeout=10).strip())
        )
    return folders


def provide_node_sdk(runtime: Any) -> None:
    """Links the AWS SDK above all functions. Bundlers leave it out, because Lambda has it."""
    spawn: Callable[[Any], None] = runtime.Worker._spawn
    temp_folder = pathlib.Path(tempfile.gettempdir())
    (linked := temp_folder / "node_modules" / NODE_SDK).mkdir(parents=True, exist_ok=True)
    # Without this file, a surrounding project of ES modules would make all scripts ES modules.
    (temp_folder / "package.json").write_text("{}")

    def link_and_spawn(worker: Any) -> None:
        if worker.config.get("Runtime", "").startswith("nodejs"):
            for package in (it for at in folders_of_packages() for it in at.glob(f"{NODE_SDK}/*")):
                with contextlib.suppress(FileExistsError):
                    (linked / package.name).symlink_to(package)
        spawn(worker)

    runtime.Worker._spawn = link_and_spawn


def pass_on_variables(runtime: Any) -> None:
    runtime._HOST_PROCESS_ENV += tuple(INHERITED)


def install(patches: Patches) -> None:
    for patch in (keep_warm_after_errors, provide_node_sdk, pass_on_variables):
        patches.after_import("core.lambda_runtime")(patch)
