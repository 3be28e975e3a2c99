"""Each package, installed into an empty place, brings a message through a queue there."""

import json
import os
import pathlib
import platform
import re
import shutil
import subprocess
import sys

import pytest
from registry import Registry

ROOT = pathlib.Path(__file__).resolve().parents[2]
SEND = ["with", "--", "zonemq", "bench", "send", "--clients", "1", "--duration", "200ms"]


def run(*words, **how):
    """A command that must end well, and what it prints."""
    done = subprocess.run(words, check=False, capture_output=True, text=True, **how)
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout


@pytest.fixture(scope="session")
def folder(tmp_path_factory):
    """The folder with all packages. `ZONEMQ_PACKAGES` names one that need not be filled."""
    if "ZONEMQ_PACKAGES" in os.environ:
        return pathlib.Path(os.environ["ZONEMQ_PACKAGES"])
    folder = tmp_path_factory.mktemp("packages")
    run(ROOT / "scripts" / "package", folder)
    return folder


@pytest.fixture
def package(folder):
    """Finds a package of the server or of the simulator by a pattern of its name."""

    def package(pattern, of_simulator=False):
        (found,) = (it for it in folder.glob(pattern) if (it.name[7:10] == "sim") == of_simulator)
        return found

    return package


def sends(folder, *chroot):
    """Whether the program in a folder brings messages through a queue."""
    path = f"{folder}:{pathlib.Path(sys.executable).parent}:/usr/local/bin:/usr/bin:/bin"
    told = run(*chroot, "zonemq", *SEND, env={**os.environ, "PATH": path})
    assert re.search(r"send\b", told), told


def simulates(folder, *chroot):
    """Whether the program in a folder finds the simulator, which loses a message."""
    command = [*chroot, "zonemq", "play", "power", "--without", "sync-before-answering"]
    path = {"PATH": f"{folder}:/usr/local/bin:/usr/bin:/bin"}
    played = subprocess.run(command, check=False, capture_output=True, text=True, env=path)
    assert played.returncode == 1 and "no loss: “lamp”" in played.stdout, played


def test_the_tarballs_contain_working_programs_and_their_licenses(package, tmp_path):
    run("tar", "-x", "-C", tmp_path, "-f", package("*x86_64.tar.gz"))
    (folder,) = tmp_path.iterdir()
    sends(folder)
    names = {path.name for path in folder.rglob("*")}
    assert names >= {"zonemq.service", "zonemq.1", "zonemq-up.1", "zonemq.bash", "operate.md"}
    assert (folder / "CHANGELOG.md").is_file()
    notices = (folder / "THIRD-PARTY.txt").read_text()
    assert "tokio 1." in notices and "openraft 0." in notices
    assert "turmoil" not in notices
    run("tar", "-x", "-C", tmp_path, "-f", package("*x86_64.tar.gz", of_simulator=True))
    simulates(folder)
    assert "turmoil 0." in (folder / "THIRD-PARTY-SIM.txt").read_text()


def test_the_wheels_install_a_working_server_and_simulator(package, tmp_path):
    run(sys.executable, "-m", "venv", tmp_path)
    wheels = [package("*manylinux*.whl", of_simulator) for of_simulator in (False, True)]
    run(tmp_path / "bin" / "pip", "install", "--no-index", *wheels)
    sends(tmp_path / "bin")
    simulates(tmp_path / "bin")


def test_npm_installs_the_simulator_where_npx_finds_it(folder, tmp_path):
    packages = [it for it in folder.glob("*.tgz") if "-musl" not in it.name]
    run("npm", "install", "--offline", "--no-audit", "--no-fund", "--prefix", tmp_path, *packages)
    node = pathlib.Path(shutil.which("node")).parent
    simulates(f"{tmp_path}/node_modules/.bin:{node}")


def test_npm_installs_the_program_for_each_platform_of_a_team(folder, tmp_path):
    cpu = {"x86_64": "x64", "aarch64": "arm64"}[platform.machine()]
    here = tmp_path / "here"

    def npm(registry, command, *words):
        options = ["--no-audit", "--no-fund", f"--registry={registry.address}"]
        run("npm", command, *options, f"--cache={tmp_path / 'cache'}", "--prefix", here, *words)
        return [path.name for path in (here / "node_modules").glob("zonemq-*")]

    with Registry(folder) as registry:
        assert npm(registry, "install", "zonemq") == [f"zonemq-linux-{cpu}"]
        sends(here / "node_modules" / ".bin")
        # The same lock file serves all of them.
        for other, words in {
            "darwin-arm64": ["--os=darwin", "--cpu=arm64"],
            f"linux-{cpu}-musl": ["--libc=musl"],
        }.items():
            assert npm(registry, "ci", *words) == [f"zonemq-{other}"]
        assert npm(registry, "ci", "--os=win32") == []
    command = [here / "node_modules" / ".bin" / "zonemq", "--version"]
    refused = subprocess.run(command, check=False, capture_output=True, text=True)
    assert refused.returncode == 69
    assert refused.stderr.startswith("zonemq: there is no package for "), refused.stderr


needs_root = pytest.mark.skipif(os.geteuid() != 0, reason="only root may change the root")


@needs_root
def test_the_debian_package_runs_with_only_its_declared_dependencies(package, tmp_path):
    deb = package("*.deb")
    depends = run("dpkg-deb", "--field", deb, "Depends")
    names = [name.split()[0] for name in depends.split(",")]
    fetched = tmp_path / "fetched"
    fetched.mkdir()
    fetch = ["apt-get", "download", *names]
    if subprocess.run(fetch, cwd=fetched, check=False, capture_output=True).returncode != 0:
        # A new machine has no list of packages yet.
        run("apt-get", "update")
        run(*fetch, cwd=fetched)
    root = tmp_path / "root"
    # As Debian has it: what lies in /lib is found in /usr/lib.
    for name in ("bin", "lib", "lib64"):
        (root / "usr" / name).mkdir(parents=True)
        (root / name).symlink_to(f"usr/{name}")
    for name in ("tmp", "proc", "dev"):
        (root / name).mkdir()
    for file in [*fetched.iterdir(), deb, package("*.deb", of_simulator=True)]:
        unpacked = subprocess.Popen(["dpkg-deb", "--fsys-tarfile", file], stdout=subprocess.PIPE)
        run("tar", "-x", "--keep-directory-symlink", "-C", root, stdin=unpacked.stdout)
        assert unpacked.wait() == 0
    # In a mount namespace, with which the mounts go.
    mounts = 'mount --bind /proc "$0/proc" && mount --bind /dev "$0/dev"'
    inside = f'{mounts} && exec /usr/sbin/chroot "$0" "$@"'
    sends("/usr/bin", "/usr/bin/unshare", "--mount", "/bin/sh", "-c", inside, root)
    simulates("/usr/bin", "/usr/bin/unshare", "--mount", "/bin/sh", "-c", inside, root)


# The program of a container, in a network of its own with an address as Docker gives it.
CONTAINER = """
ip link set lo up
ip address add 172.17.0.2/16 dev lo
"$@" 2>&1 &
node=$!
trap 'kill $node 2>/dev/null && wait $node' EXIT
until "${@:1:4}" health; do kill -0 $node || { trap - EXIT; exit 0; }; done
ask() { curl -s -w ' status: %{http_code}\\n' "${@:2}" "http://172.17.0.2:9324$1"; }
"""
CREATE = "ask '/?Action=CreateQueue&QueueName=orders'\n"
SEND_ONE = "ask '/000000000000/orders?Action=SendMessage&MessageBody=shoes'\n"
RECEIVE = "ask '/000000000000/orders?Action=ReceiveMessage&VisibilityTimeout=0'\n"
RESET = "ask /admin/reset -X POST\n"


@pytest.fixture
def container(package, tmp_path):
    """Starts the image, always with the same files, and returns what it and some requests print."""
    run("tar", "-x", "-C", tmp_path, "-f", package("*.image.tar.gz"))
    (image,) = json.loads((tmp_path / "manifest.json").read_text())
    assert image["RepoTags"][1] == "zonemq:latest"
    config = json.loads((tmp_path / image["Config"]).read_text())["config"]
    root = tmp_path / "root"
    root.mkdir()
    (layer,) = image["Layers"]
    run("tar", "-x", "--same-owner", "-C", root, "-f", tmp_path / layer)
    assert (root / "etc/ssl/certs/ca-certificates.crt").stat().st_size > 100_000
    env = dict(setting.split("=", 1) for setting in config["Env"])
    env["PATH"] = "/usr/sbin:/usr/bin:/sbin:/bin"
    as_in_it = ["/usr/sbin/chroot", f"--userspec={config['User']}", root, *config["Entrypoint"]]
    # An engine provides them.
    for name in ("proc", "dev"):
        (root / name).mkdir()
    mounts = f"mount -t proc proc '{root}/proc'\nmount --bind /dev '{root}/dev'\n"
    namespaces = ["--net", "--pid", "--fork", "--kill-child", "--mount"]

    def start(requests, command=config["Cmd"], files=None, **settings):
        for name, text in (files or {}).items():
            (root / name).parent.mkdir(parents=True, exist_ok=True)
            (root / name).write_text(text)
        shell = ["bash", "-ec", mounts + CONTAINER + requests, "bash"]
        return run("unshare", *namespaces, *shell, *as_in_it, *command, env=env | settings)

    return start


@pytest.mark.parametrize("name", ["zonemq", "zonemq-sim"])
def test_an_image_has_its_names_in_the_files_of_both_image_stores(folder, name):
    (file,) = folder.glob(f"{name}-[0-9]*.image.tar.gz")
    (classic,) = json.loads(run("tar", "-xOf", file, "manifest.json"))
    index = json.loads(run("tar", "-xOf", file, "index.json"))["manifests"]
    names = [it["annotations"]["io.containerd.image.name"] for it in index]
    assert names == [f"docker.io/library/{tag}" for tag in classic["RepoTags"]]
    assert f"{name}:latest" in classic["RepoTags"]


@needs_root
@pytest.mark.parametrize(
    ("command", "settings"),
    [
        (["container"], {"ZONEMQ_LISTEN": "0.0.0.0:4566"}),
        (["test", "--port", "4566"], {}),
        (["node"], {}),
    ],
)
def test_commands_in_the_image_ask_the_server_of_their_container(container, command, settings):
    inside = '"${@:1:4}"'
    lines = f"""until {inside} health; do sleep 0.1; done
        {inside} send orders shoes --create; {inside} peek orders; {inside} status
    """
    told = container(lines, command, **settings)
    assert "1 message of orders" in told and "Available." in told, told


@needs_root
def test_the_image_starts_with_a_few_lines_and_warns_of_settings_of_other_emulators(container):
    told = container(CREATE, GATEWAY_PORT="4566", files={"conf/goaws.yaml": ""})
    assert told.count("warning") == 2 and "WARN" not in told and "rules" not in told, told
    assert "GATEWAY_PORT" in told and "goaws.yaml" in told, told


@needs_root
def test_a_node_without_a_key_says_how_to_open_its_console(container):
    told = container("ask /console\n", ["node"])
    assert "ZONEMQ_ADMIN_FROM" in told and "`zonemq console`" not in told, told
    assert "status: 200" in container(
        "ask /console\n", ZONEMQ_ADMIN_FROM="10.0.0.0/8,172.16.0.0/12"
    )


@needs_root
@pytest.mark.parametrize("command", ["container", "test", "node"])
def test_the_image_serves_its_network_but_no_browser_under_a_foreign_name(container, command):
    foreign = "ask '/?Action=ListQueues' -H 'Host: site.example:9324'"
    told = container(f"{foreign}\n{foreign} -H 'Origin: http://site.example:9324'\n", [command])
    assert re.findall(r"status: (\d+)", told) == ["200", "403"] and "--host-name" in told, told


@needs_root
def test_the_image_names_its_user_if_the_data_folder_belongs_to_another(container, tmp_path):
    os.chown(tmp_path / "root/data", 0, 0)
    for command in ("container", "node"):
        told = container(CREATE, [command])
        assert "Permission denied" in told and "chown -R 65532" in told, told


@needs_root
def test_the_image_keeps_messages_and_is_a_test_server_until_a_node_has_used_its_volume(
    container,
):
    first = container(CREATE + SEND_ONE)
    assert "POST /admin/reset" in first and "the command `node`" in first, first
    assert '"is_allowed":false' in container("ask /admin/chaos\n")
    again = container(RECEIVE + RESET + CREATE + SEND_ONE)
    assert "<Body>shoes" in again and again.count("status: 200") == 4, again
    for command in (["node"], ["container"]):
        told = container(RECEIVE + RESET, command)
        assert "<Body>shoes" in told and "status: 403" in told, told


@needs_root
def test_the_image_reads_an_elasticmq_file_unless_it_is_configured_as_a_node(container):
    files = {"opt/elasticmq.conf": "queues { orders {} }"}
    harmless = {"ZONEMQ_REGION": "eu-west-1", "ZONEMQ_PORT": "tcp://10.0.0.1:9324"}
    told = container(SEND_ONE + RESET, files=files, **harmless)
    assert told.count("status: 200") == 2, told
    assert "status: 200" in container(SEND_ONE, ["test"])
    told = container(RESET, ZONEMQ_AUTH="off")
    assert "elasticmq.conf is not used" in told and "status: 403" in told, told


@needs_root
def test_the_image_reads_the_file_that_an_option_of_java_names_unless_it_is_a_node(container):
    files = {"opt/elasticmq.conf": "", "opt/config/elasticmq.conf": "queues { orders {} }"}
    command = ["-Dlogback.configurationFile=/log.xml", "-Dconfig.file=/opt/config/elasticmq.conf"]
    told = container(SEND_ONE, command, files)
    assert "status: 200" in told and "-Dlogback.configurationFile is ignored" in told, told
    told = container(SEND_ONE, ["-Dconfig.file=/missing.conf"])
    assert "/missing.conf cannot be read" in told and "status" not in told, told
    told = container(RESET, command, ZONEMQ_AUTH="off")
    assert "/opt/config/elasticmq.conf is not used" in told and "status: 403" in told, told


@needs_root
def test_the_image_with_faults_disabled_refuses_them_and_reads_its_queue_file(container):
    files = {"opt/elasticmq.conf": "queues { orders {} }"}
    from_here = "curl -s -w ' status: %{http_code}\\n' -X POST http://127.0.0.1:9324/admin/reset\n"
    closed = RESET + from_here + "ask /admin/faults -X POST\nask /admin/queues\n"
    told = container(SEND_ONE + closed + RECEIVE, files=files, ZONEMQ_ENABLE_FAULTS="false")
    assert told.count("status: 403") == 4 and "<Body>shoes" in told, told
    told = container(RESET, ZONEMQ_PUBLIC_URL="http://queues.example")
    assert "status: 200" in told, told


@needs_root
@pytest.mark.parametrize("command", ["container", "test"])
def test_the_image_keeps_messages_if_an_elasticmq_file_says_so(container, command):
    files = {"opt/elasticmq.conf": "messages-storage { enabled = true }, queues { orders {} }"}
    assert "warning: /opt/elasticmq.conf" not in container(SEND_ONE, [command], files)
    assert "<Body>shoes" in container(RECEIVE, [command])


@needs_root
def test_the_image_reports_stored_settings_that_were_removed_from_its_queue_file(container):
    container(SEND_ONE, files={"opt/elasticmq.conf": "queues { orders { delay = 10 seconds } }"})
    told = container(SEND_ONE, files={"opt/elasticmq.conf": "queues { orders {} }"})
    assert "queue orders: DelaySeconds" in told, told


@needs_root
@pytest.mark.parametrize("command", ["container", "test"])
def test_the_image_refuses_init_scripts_and_names_the_remedy(container, command):
    told = container(CREATE, [command], {"etc/localstack/init/ready.d/init.sh": "true"})
    assert "need a shell" in told and "--queues" in told and "status" not in told, told
    assert "the image zonemq-localstack" in told, told
