"""Lists where the bridge depends on MiniStack's internals. Run it with MiniStack's Python.

First come the uses of the modules `sqs` and `sns` in all of MiniStack's syntax trees. Each must be
a name of a stand-in, or be in a function that never runs. A use of a name that stays MiniStack's
own does not reach zonemq, so check that it needs no queue or topic. Then come the private names of
MiniStack that the bridge has, with their signatures.
"""

import ast
import pathlib
import re
import sys

import ministack

BRIDGE = pathlib.Path(__file__).resolve().parents[2] / "crates/ministack/bridge"
PACKAGE = pathlib.Path(ministack.__file__).parent
sys.dont_write_bytecode = True
sys.path.insert(0, str(BRIDGE))

import stand_ins  # noqa: E402
from client import Zonemq  # noqa: E402
from outbox import Outbox  # noqa: E402

# The functions of each file that the bridge replaces, with those that only they call.
NEVER_RUN = {
    "app.py": "_handle_sqs_messages_request",
    # These two functions use `sqs` or `sns` only if MiniStack checks permissions, which is off.
    "core/iam_actions.py": "request_field_context",
    "services/eventbridge.py": "_foreign_queue_allows_role",
    "services/cloudformation/provisioners.py": r"_sqs_\w+|_sns_\w+",
    "services/lambda_svc.py": "_poll_sqs|_run_sqs_batch|_route_async_failure",
    "services/sns.py": "_deliver_to_sqs",
    "services/stepfunctions.py": "_invoke_sqs_send_message|_invoke_sns_publish",
    "services/tagging.py": "_(write|remove)_(sqs|sns)",
}


def aliases_in(nodes):
    """The names that these nodes bind to one of the two modules, or to a name in it."""
    for node in nodes:
        if isinstance(node, ast.Import | ast.ImportFrom):
            package = f"{node.module}." if isinstance(node, ast.ImportFrom) else ""
            for it in node.names:
                path = package + it.name
                if found := re.fullmatch(r"(?:ministack\.services\.|None\.)(sqs|sns)(\..+)?", path):
                    yield it.asname or it.name, found[1] + (found[2] or "")
        elif isinstance(node, ast.Assign) and (
            found := re.fullmatch(r"_get_module\('(sqs|sns)'\)", ast.unparse(node.value))
        ):
            yield ast.unparse(node.targets[0]), found[1]


def uses_in(tree):
    """The uses of both modules, each with its top-level function. `*` is a whole module."""
    of_file = dict(aliases_in(tree.body))
    for top in tree.body:
        nodes = list(ast.walk(top))
        aliases = of_file | dict(aliases_in(nodes))
        names = {id(it.value): it.attr for it in nodes if isinstance(it, ast.Attribute)}
        checks = (
            it for it in nodes if isinstance(it, ast.Call) and ast.unparse(it.func) == "hasattr"
        )
        names |= {id(it.args[0]): ast.unparse(it.args[1]).strip("'") for it in checks}
        for it in nodes:
            if isinstance(it, ast.Name) and isinstance(it.ctx, ast.Load) and it.id in aliases:
                module, _, imported = aliases[it.id].partition(".")
                yield getattr(top, "name", "-"), module, imported or names.get(id(it), "*")


def main():
    zonemq = Zonemq({"regional": None, "nodes": []})
    outbox = Outbox(zonemq, None)
    offered = {"sqs": stand_ins.of_sqs(zonemq, outbox), "sns": stand_ins.of_sns(zonemq, outbox)}
    sources = "".join(it.read_text() for it in BRIDGE.glob("*.py"))
    private = set(re.findall(r'(?:(?<!self)\.|"|(?<!def) )(_[A-Za-z]\w+)', sources))
    uses, names = set(), []
    for path in sorted(PACKAGE.rglob("*.py")):
        file, tree = str(path.relative_to(PACKAGE)), ast.parse(path.read_text())
        for function, module, name in uses_in(tree):
            if re.fullmatch(NEVER_RUN.get(file, ""), function):
                verdict = "never runs"
            elif name in offered[module]:
                verdict = "served"
            elif name in stand_ins.KEPT[module]:
                verdict = "MiniStack's own"
            else:
                verdict = "MISSED"
            uses.add(f"{file} {function}: {module}.{name}, {verdict}")
        module = file.removesuffix(".py").replace("/", ".")
        if re.search(rf'[."]{re.escape(module.rpartition(".")[2])}"', sources):
            for it in tree.body:
                if getattr(it, "name", "") in private and not isinstance(it, ast.ClassDef):
                    names.append(f"{file}: {it.name}({ast.unparse(it.args)})")
    print(*sorted(uses), "", *names, sep="\n")


main()
