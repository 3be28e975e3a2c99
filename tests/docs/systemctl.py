#!/usr/bin/env python3
"""`systemctl start`, `stop`, `restart`, and `enable` or `disable --now`, without systemd.

It reads the unit file and does what systemd would do with it: user, data folder, environment,
credentials, and when a service that has ended is started again.
"""

import fcntl
import os
import pathlib
import shlex
import shutil
import signal
import subprocess
import sys
import time

UNITS = pathlib.Path("/usr/lib/systemd/system")
DROP_INS = pathlib.Path("/etc/systemd/system")
STATE = pathlib.Path("/var/lib")
RUNTIME = pathlib.Path("/run")
DYNAMIC_ID = 61_234
"""systemd takes one from a range that no package uses."""


class Unit:
    """A unit file with its drop-ins: the values of each setting, in order."""

    def __init__(self, name: str) -> None:
        self.name = name
        self.settings: dict[str, list[str]] = {}
        drop_ins = sorted((DROP_INS / f"{name}.service.d").glob("*.conf"))
        for file in [UNITS / f"{name}.service", *drop_ins]:
            for line in file.read_text().splitlines():
                if "=" in line and not line.startswith(("#", ";")):
                    key, value = line.split("=", 1)
                    self.settings.setdefault(key.strip(), []).append(value.strip())

    def last(self, key: str, otherwise: str = "") -> str:
        """The value that counts where there can be only one."""
        return self.settings.get(key, [otherwise])[-1]

    @property
    def is_dynamic(self) -> bool:
        """Whether it has a user of its own while it runs."""
        return self.last("DynamicUser") == "yes"

    def user(self) -> int:
        """The numeric id of its user, and of its group."""
        return DYNAMIC_ID if self.is_dynamic else 0

    def lock(self) -> pathlib.Path:
        """Held while the service is active."""
        return RUNTIME / f"{self.name}.lock"

    def environment(self) -> dict[str, str]:
        """The variables of its process."""
        lines = [
            word for value in self.settings.get("Environment", []) for word in shlex.split(value)
        ]
        for file in self.settings.get("EnvironmentFile", []):
            lines += pathlib.Path(file).read_text().splitlines()
        pairs = [line.split("=", 1) for line in lines if "=" in line and not line.startswith("#")]
        return {"PATH": "/usr/bin", **{key: value.strip("\"'") for key, value in pairs}}


def prepare_data_folder(unit: Unit) -> pathlib.Path:
    """Creates the folder of `StateDirectory=` where systemd has it, and gives it to the user."""
    public = STATE / unit.last("StateDirectory")
    private = STATE / "private" / public.name
    if unit.is_dynamic:
        private.parent.mkdir(mode=0o700, exist_ok=True)
        if public.is_dir() and not public.is_symlink() and not private.exists():
            public.rename(private)
        private.mkdir(exist_ok=True)
        if not public.is_symlink():
            public.symlink_to(f"private/{public.name}")
    folder = private if unit.is_dynamic else public
    folder.mkdir(exist_ok=True)
    folder.chmod(int(unit.last("StateDirectoryMode", "0755"), 8))
    # Files below a folder that has the right owner already stay as they are.
    if folder.stat().st_uid != unit.user():
        for path in [folder, *folder.rglob("*")]:
            os.chown(path, unit.user(), unit.user(), follow_symlinks=False)
    return folder


def load_credentials(unit: Unit) -> None:
    """Copies the files of `LoadCredential=` to where only the user reads them."""
    folder = RUNTIME / "credentials" / f"{unit.name}.service"
    shutil.rmtree(folder, ignore_errors=True)
    folder.mkdir(parents=True)
    for value in unit.settings.get("LoadCredential", []):
        name, source = value.split(":", 1)
        shutil.copyfile(source, folder / name)
        (folder / name).chmod(0o400)
        os.chown(folder / name, unit.user(), unit.user())


# Other folders below /var/lib/private stay out of reach, and all else is read-only.
SANDBOX = """
mkdir -p /run/data && mount --bind "$1" /run/data
if [ "$(dirname "$1")" = /var/lib/private ]; then
    mount -t tmpfs -o mode=0755 tmpfs /var/lib/private && mkdir "$1"
fi
mount --bind /run/data "$1" && mount -o remount,bind,ro /
shift && exec "$@"
"""


def start_process(unit: Unit) -> subprocess.Popen[bytes]:
    """The process of the service, which its user runs."""
    folder = prepare_data_folder(unit)
    load_credentials(unit)
    user = str(unit.user())
    with pathlib.Path(f"/var/log/{unit.name}.log").open("ab") as log:
        return subprocess.Popen(
            [
                *("unshare", "--mount", "sh", "-ec", SANDBOX, "sh", str(folder)),
                *("setpriv", "--reuid", user, "--regid", user, "--clear-groups", "--no-new-privs"),
                *shlex.split(unit.last("ExecStart")),
            ],
            env=unit.environment(),
            stdin=subprocess.DEVNULL,
            stdout=log,
            stderr=log,
        )


def is_started_again(unit: Unit, code: int, starts: list[float]) -> bool:
    """Whether the service is started once more after its process has ended with this exit code."""
    final = {0, *map(int, unit.last("RestartPreventExitStatus").split())}
    if unit.last("Restart") != "on-failure" or code in final:
        return False
    within = float(unit.last("StartLimitIntervalSec", "10"))
    latest = [start for start in starts if start > time.monotonic() - within]
    return within == 0 or len(latest) < int(unit.last("StartLimitBurst", "5"))


def supervise(unit: Unit, lock: int) -> None:
    """Runs the service until it is stopped, or ends for good."""
    is_stopped = False
    process: subprocess.Popen[bytes] | None = None
    starts: list[float] = []

    def stop(*_: object) -> None:
        nonlocal is_stopped
        is_stopped = True
        if process:
            process.terminate()

    signal.signal(signal.SIGTERM, stop)
    os.pwrite(lock, str(os.getpid()).encode(), 0)
    while not is_stopped:
        starts.append(time.monotonic())
        process = start_process(unit)
        if is_stopped:
            process.terminate()
        code = process.wait()
        if is_stopped or not is_started_again(unit, code, starts):
            return
        time.sleep(float(unit.last("RestartSec", "0.1")))


def start(unit: Unit) -> None:
    """Starts the service behind this process."""
    lock = os.open(unit.lock(), os.O_CREAT | os.O_RDWR)
    try:
        fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
    except BlockingIOError:
        return
    os.ftruncate(lock, 0)
    if os.fork() == 0:
        os.setsid()
        nothing = os.open(os.devnull, os.O_RDWR)
        for stream in range(3):
            os.dup2(nothing, stream)
        supervise(unit, lock)
        os._exit(0)


def is_active(unit: Unit) -> bool:
    """Whether it runs, or will be started again."""
    with unit.lock().open("a") as lock:
        try:
            fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            return True
        return False


def stop(unit: Unit) -> None:
    """Stops the service, and waits for its end."""
    while is_active(unit):
        if pid := unit.lock().read_text():
            os.kill(int(pid), signal.SIGTERM)
            with unit.lock().open("a") as lock:
                fcntl.flock(lock, fcntl.LOCK_EX)


def main() -> None:
    """Does what the command line says."""
    command, *words = [word for word in sys.argv[1:] if word != "--now"]
    if command == "daemon-reload":
        return
    unit = Unit(words[0])
    if command in ("stop", "restart", "disable"):
        stop(unit)
    if command in ("start", "restart", "enable"):
        start(unit)


if __name__ == "__main__":
    main()
