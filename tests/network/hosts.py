"""Hosts on one machine, each in a network namespace of its own, and the network between them.

The network is this process: each host has a TUN device, whose packets are read here and handed on,
later or not at all. So it needs no kernel module for delays, and no firewall. The process itself is
one of the hosts. It must be alone in a network namespace: `unshare --net` starts it there.
"""

import collections
import contextlib
import fcntl
import os
import pathlib
import select
import signal
import struct
import subprocess
import threading
import time

from harness import DIES_WITH_PARENT

TUNSETIFF = 0x400454CA
TUN_WITHOUT_HEADER = 0x0001 | 0x1000
PACKET_BYTES = 65_536
TCP = 6
RST, ACK = 0x04, 0x10

ME = 100
"""The number of the host that this process is."""


def name(host):
    """What a host is called by the others, wherever it is."""
    return f"host{host}.test"


class Packet:
    """What of an IP packet decides its fate."""

    def __init__(self, data):
        self.data = data
        self.length = len(data)
        self.source, self.target = data[15], data[19]
        header = (data[0] & 15) * 4
        ports = struct.unpack_from("!HH", data, header) if data[9] == TCP else (0, 0)
        self.target_port = ports[1]
        self.connection = frozenset([(self.source, ports[0]), (self.target, ports[1])])

    def reset(self):
        """The TCP reset with which a firewall rejects this packet (RFC 9293, section 3.10.7.1)."""
        header = (self.data[0] & 15) * 4
        source_port, _, sequence, acknowledged, _, flags = struct.unpack_from(
            "!HHIIBB", self.data, header
        )
        numbers = (acknowledged, 0) if flags & ACK else (0, (sequence + 1) % 2**32)
        flags = RST if flags & ACK else RST | ACK
        addresses = self.data[16:20] + self.data[12:16]
        tcp = struct.pack("!HHIIBBH", self.target_port, source_port, *numbers, 5 << 4, flags, 0)
        tcp += checksum(addresses + struct.pack("!HH", TCP, 20) + tcp) + bytes(2)
        ip = struct.pack("!BxH4xBB", 0x45, 40, 64, TCP)
        return Packet(ip + checksum(ip + addresses) + addresses + tcp)


def checksum(data):
    """The Internet checksum (RFC 1071): the complement of the sum of all 16-bit words."""
    return struct.pack("!H", -int.from_bytes(data) % 0xFFFF)


class Network:
    """Hosts by number, which is the end of their address too, and what befalls their packets.

    `names_file` tells the hosts where the others are, as their `/etc/hosts`.
    """

    def __init__(self, hosts, names_file):
        run("ip", "link", "set", "lo", "up")
        self.delay_seconds = 0.0
        """The way from a host to another takes so long."""
        self.drops = lambda packet: False
        """Whether a packet is lost."""
        self.rejects = lambda packet: False
        """Whether a TCP packet is answered with a reset, instead of being delivered."""
        self.connections = set()
        """All that there ever were."""
        self._devices = {}
        """By the end of an address."""
        self._holders = {}
        self._ends = {host: host for host in hosts}
        self._names_file = names_file
        self._write_names()
        self._on_their_way = collections.deque()
        self._closing, self._closed = os.pipe()
        try:
            self._add(ME, None)
            for host in hosts:
                holder = subprocess.Popen(
                    [*DIES_WITH_PARENT, "unshare", "--net", "--mount", "sleep", "infinity"]
                )
                self._holders[host] = holder
                self._add(host, holder.pid)
        except BaseException:
            self.close()
            raise
        self._thread = threading.Thread(target=self._carry)
        self._thread.start()

    def _add(self, host, pid):
        name = f"host{host}"
        device = os.open("/dev/net/tun", os.O_RDWR | os.O_NONBLOCK)
        self._devices[host] = device
        fcntl.ioctl(device, TUNSETIFF, struct.pack("16sH22x", name.encode(), TUN_WITHOUT_HEADER))
        inside = []
        if pid is not None:
            inside = entering(pid)
            until_apart(pid)
            # `unshare` does the same, but maybe not yet.
            run(*inside, "mount", "--make-rprivate", "/")
            run(*inside, "mount", "--bind", self._names_file, "/etc/hosts")
            run("ip", "link", "set", name, "netns", str(pid))
            run(*inside, "ip", "link", "set", "lo", "up")
        run(*inside, "ip", "address", "add", f"10.0.0.{host}/24", "dev", name)
        run(*inside, "ip", "link", "set", name, "up")

    def _carry(self):
        hosts = {device: host for host, device in self._devices.items()}
        while True:
            wait = None
            if self._on_their_way:
                wait = max(0.0, self._on_their_way[0][0] - time.monotonic())
            ready, _, _ = select.select([*hosts, self._closing], [], [], wait)
            if self._closing in ready:
                return
            for device in ready:
                packet = self._read(device)
                if packet is not None:
                    self._on_their_way.append((time.monotonic() + self.delay_seconds, packet))
            while self._on_their_way and self._on_their_way[0][0] <= time.monotonic():
                self._deliver(self._on_their_way.popleft()[1])

    def _read(self, device):
        data = os.read(device, PACKET_BYTES)
        if data[0] >> 4 != 4 or data[19] not in self._devices:
            return None
        packet = Packet(data)
        self.connections.add(packet.connection)
        if self.rejects(packet):
            return packet.reset()
        return None if self.drops(packet) else packet

    def _deliver(self, packet):
        # Where its queue is full, a packet is lost.
        with contextlib.suppress(BlockingIOError):
            os.write(self._devices[packet.target], packet.data)

    def start(self, host, *command, **options):
        """Starts a program on a host."""
        pid = self._holders[host].pid
        return subprocess.Popen([*DIES_WITH_PARENT, *entering(pid), *command], **options)

    def address(self, host):
        """Where a host is now."""
        return f"10.0.0.{self._ends[host]}"

    def move(self, host, end):
        """Gives a host another address. Its name leads there from now on."""
        inside, device = entering(self._holders[host].pid), f"host{host}"
        run(*inside, "ip", "address", "flush", "dev", device)
        run(*inside, "ip", "address", "add", f"10.0.0.{end}/24", "dev", device)
        self._devices[end] = self._devices[host]
        self._ends[host] = end
        self._write_names()

    def _write_names(self):
        # In place: the hosts see this very file.
        lines = [f"{self.address(host)} {name(host)}\n" for host in self._ends]
        self._names_file.write_text("127.0.0.1 localhost\n" + "".join(lines))

    def close(self):
        """Ends the network, and the hosts with it."""
        os.write(self._closed, b"x")
        if hasattr(self, "_thread"):
            self._thread.join()
        for holder in self._holders.values():
            holder.send_signal(signal.SIGKILL)
            holder.wait()
        for descriptor in {*self._devices.values(), self._closing, self._closed}:
            os.close(descriptor)


def entering(pid):
    """Begins a command that runs on the host that a process holds."""
    return ["nsenter", "--target", str(pid), "--net", "--mount"]


def run(*command):
    """Runs a command that must succeed."""
    subprocess.run(command, check=True)


def until_apart(pid):
    """Waits until a process that was just started has left this network namespace."""
    mine = pathlib.Path("/proc/self/ns/net").readlink()
    while pathlib.Path(f"/proc/{pid}/ns/net").readlink() == mine:
        time.sleep(0.001)
