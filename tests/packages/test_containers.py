"""The files that build and start containers, as far as no Docker engine is needed to check them."""

import fnmatch
import pathlib
import re
import subprocess

import kubernetes_validate
import yaml

ROOT = pathlib.Path(__file__).resolve().parents[2]
DEBIAN = {"bullseye": 11, "bookworm": 12, "trixie": 13}


def test_the_program_is_built_on_the_debian_release_that_it_runs_on() -> None:
    build, run = re.findall(
        r"^FROM (\S+)", (ROOT / "packaging/Dockerfile").read_text(), re.MULTILINE
    )
    built_on = DEBIAN[build.rsplit("-", 1)[1]]
    assert f"-debian{built_on}:" in run


def test_ports_are_published_on_this_machine_only() -> None:
    compose = (ROOT / "packaging/compose.yaml").read_text()
    published = re.findall(r'ports: \["(.*?)"\]', compose)
    assert len(published) == 4
    assert all(port.startswith("127.0.0.1:") for port in published), published


def test_the_nodes_of_the_compose_file_say_that_clients_need_not_sign() -> None:
    services = yaml.safe_load((ROOT / "packaging/compose.yaml").read_text())["services"]
    for node in ("zonemq-1", "zonemq-2", "zonemq-3"):
        assert services[node]["environment"]["ZONEMQ_AUTH"] == "off"


def is_sent(path: str) -> bool:
    """Whether Docker sends a file to the builder: the last pattern decides that matches it."""
    is_sent = True
    for line in (ROOT / ".dockerignore").read_text().splitlines():
        pattern = line.removeprefix("!")
        if not pattern or pattern.startswith("#"):
            continue
        parts = path.split("/")
        if pattern.startswith("**/"):
            matches = any(fnmatch.fnmatch(part, pattern[3:]) for part in parts)
        else:
            matches = fnmatch.fnmatch(parts[0], pattern)
        if matches:
            is_sent = line.startswith("!")
    return is_sent


def test_the_builder_gets_the_sources_and_no_secrets() -> None:
    for private in [
        *("cluster.key", ".env", ".git/config", ".zonemq/n1/store/log/1.log"),
        *("crates/zonemq/.zonemq/cluster.key", "sim/new.key", "target/debug/zonemq"),
    ]:
        assert not is_sent(private), private
    sources = ["Cargo.toml", "Cargo.lock", "crates", "sim", "tests"]
    listed = subprocess.check_output(["git", "ls-files", *sources], cwd=ROOT, text=True)
    missing = [path for path in listed.splitlines() if not is_sent(path)]
    assert missing == []


def test_the_kubernetes_manifest_is_valid_and_its_nodes_find_each_other() -> None:
    parts = list(yaml.safe_load_all((ROOT / "packaging/kubernetes.yaml").read_text()))
    for part in parts:
        kubernetes_validate.validate(part, "1.31", strict=True)
    (nodes,) = (part for part in parts if part["kind"] == "StatefulSet")
    spec = nodes["spec"]
    (container,) = spec["template"]["spec"]["containers"]
    env = {setting["name"]: setting.get("value") for setting in container["env"]}
    first = spec["ordinals"]["start"]
    for id, member in enumerate(env["ZONEMQ_MEMBERS"].split(","), first):
        host = f"{nodes['metadata']['name']}-{id}.{spec['serviceName']}"
        assert re.fullmatch(rf"{id}=[a-c]@{host}:9324/{host}:9424", member)
    assert env["ZONEMQ_MEMBERS"].count(",") + 1 == spec["replicas"]
