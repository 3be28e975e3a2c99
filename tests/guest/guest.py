"""A Debian system under qemu, with its own kernel, systemd and Docker, but no network device.

`scripts/suites/build-guest` makes its disk, which no run changes. Commands reach it through a
serial port.
"""

import contextlib
import json
import os
import pathlib
import re
import socket
import subprocess
import time
from collections.abc import Callable, Iterator

ROOT = pathlib.Path(__file__).resolve().parents[2]
SYSTEM = ROOT / ".tools" / "guest"
DEADLINE_SECONDS = 600
"""For each step. An emulated processor is slow."""


class Guest:
    """Runs shell scripts as root."""

    def __init__(self, port: socket.socket, console: pathlib.Path) -> None:
        port.settimeout(DEADLINE_SECONDS)
        self._port = port
        self._responses = port.makefile("r")
        self._console = console
        assert self._read() == "ready"

    def _read(self) -> object:
        line = ""
        with contextlib.suppress(TimeoutError):
            line = self._responses.readline()
        assert line, f"the guest does not respond:\n{self._console.read_text()[-4000:]}"
        return json.loads(line)

    def attempt(self, script: str) -> tuple[int, str]:
        """Runs a script that may fail, and returns its exit code and output."""
        start = time.monotonic()
        self._port.sendall(json.dumps(script).encode() + b"\n")
        response = self._read()
        assert isinstance(response, list), "the guest has restarted"
        code, output = response
        # pytest shows this if the test fails.
        print(f"$ {script}\n{output}[exit code {code}, {time.monotonic() - start:.1f} s]")
        return code, output

    def __call__(self, script: str) -> str:
        """Runs a script that must succeed, and returns its output."""
        code, output = self.attempt(script)
        assert code == 0, f"{script}\n{output}"
        return output.strip()

    def until(self, script: str, is_done: Callable[[str], bool] | None = None) -> str:
        """Repeats a script until it succeeds, or until `is_done` accepts it. Returns its output."""
        deadline = time.monotonic() + DEADLINE_SECONDS / 2
        while True:
            code, output = self.attempt(script)
            if is_done(output) if is_done else code == 0:
                return output.strip()
            assert time.monotonic() < deadline, f"{script}\n{output}"
            time.sleep(1)

    def reboot(self, is_orderly: bool = True) -> None:
        """Restarts the guest. If that is not orderly, whatever was not synced is lost."""
        command = "systemctl reboot" if is_orderly else "echo b >/proc/sysrq-trigger"
        self._port.sendall(json.dumps(command).encode() + b"\n")
        while self._read() != "ready":
            pass


def code_blocks(page: str, kind: str) -> list[str]:
    """The blocks of this kind in a page of the manual."""
    return re.findall(rf"(?ms)^```{kind}\n(.*?)^```", (ROOT / "docs" / page).read_text())


def accelerator() -> str:
    """KVM, or else emulation. Some virtual machines have /dev/kvm, but no processor for it."""
    flags = set(pathlib.Path("/proc/cpuinfo").read_text().split())
    return "kvm" if flags & {"vmx", "svm"} and os.access("/dev/kvm", os.R_OK | os.W_OK) else "tcg"


@contextlib.contextmanager
def boot(archives: list[pathlib.Path], folder: pathlib.Path) -> Iterator[Guest]:
    """Starts a guest that logs into the folder.

    It has the files of the first tar archive in /opt, and the second one as the disk /dev/vdc.
    """
    console = folder / "console.log"
    # Changes to the disk go to a temporary file, which qemu removes.
    disk = "if=virtio,format=raw,snapshot=on,file="
    ours, theirs = socket.socketpair()
    command = [
        *("setpriv", "--pdeathsig=KILL", "nice", "qemu-system-x86_64", "-accel", accelerator()),
        *("-nodefaults", "-no-user-config", "-nic", "none", "-display", "none"),
        *("-m", "4G", "-smp", "2", "-device", "virtio-rng-pci"),
        *("-kernel", f"{SYSTEM}/kernel", "-initrd", f"{SYSTEM}/initrd"),
        *("-append", "root=/dev/vda rw console=ttyS0", "-serial", f"file:{console}"),
        *(word for it in (SYSTEM / "disk", *archives) for word in ("-drive", f"{disk}{it}")),
        *("-chardev", f"socket,id=agent,fd={theirs.fileno()}", "-device", "virtio-serial-pci"),
        *("-device", "virtserialport,chardev=agent,name=agent"),
    ]
    console.touch()
    with ours, subprocess.Popen(command, pass_fds=[theirs.fileno()]) as qemu:
        theirs.close()
        try:
            guest = Guest(ours, console)
            guest("tar -xf /dev/vdb -C /opt")
            yield guest
        finally:
            qemu.kill()
