"""The service of the Debian package under systemd."""

import re

import pytest
from guest import ROOT
from sqs_client import Queue, wait_until_healthy

PORT = 9324
SETTINGS = "/etc/zonemq/node.env"


@pytest.fixture
def installed(guest):
    """The guest, whose service is afterwards as the package has installed it."""
    yield guest
    guest("journalctl --unit zonemq --lines 30; systemctl disable --now zonemq")
    guest(f"systemctl revert zonemq; cp /opt/packaging/node.env {SETTINGS}")
    guest("rm -rf /var/lib/zonemq /var/lib/private/zonemq /etc/zonemq/cluster.key")


def state(guest, name):
    return guest(f"systemctl show zonemq --value --property {name}")


def test_messages_outlast_a_restart_a_crash_a_reboot_and_a_reset(installed):
    guest = installed
    assert state(guest, "ActiveState") == "inactive"
    guest("systemctl enable --now zonemq")
    queue = Queue(guest, PORT)
    assert guest(f"stat --format %u /proc/{state(guest, 'MainPID')}") != "0"
    assert guest("readlink --canonicalize /var/lib/zonemq") == "/var/lib/private/zonemq"
    for interrupt in (
        lambda: guest("systemctl restart zonemq"),
        lambda: guest("systemctl kill --signal KILL zonemq"),
        guest.reboot,
        lambda: guest.reboot(is_orderly=False),
    ):
        queue.send(PORT, 2)
        interrupt()
        wait_until_healthy(guest, PORT)
        queue.assert_has_all_messages(PORT)
    guest("systemctl stop zonemq")
    assert (state(guest, "Result"), state(guest, "ExecMainStatus")) == ("success", "0")


def test_the_service_stays_stopped_if_its_settings_are_wrong(installed):
    guest = installed
    guest(f"echo ZONEMQ_ID=7 >>{SETTINGS}; systemctl start zonemq")
    guest.until("systemctl is-failed zonemq")
    assert (state(guest, "ExecMainStatus"), state(guest, "NRestarts")) == ("2", "0")


def test_the_service_gets_the_cluster_key_as_the_manual_says(installed):
    guest = installed
    manual = (ROOT / "docs/systemd.md").read_text()
    (lines,) = re.findall(r"```ini\n(\[Service\]\nLoadCredential.*?)```", manual, re.DOTALL)
    guest("zonemq cluster-key >/etc/zonemq/cluster.key")
    folder = "/etc/systemd/system/zonemq.service.d"
    guest(f"mkdir {folder}; echo '{lines}' >{folder}/override.conf")
    guest("systemctl daemon-reload; systemctl start zonemq")
    wait_until_healthy(guest, PORT)
    # The node accepts this only if it has the same key.
    guest(
        f"zonemq keys list --endpoint http://127.0.0.1:{PORT} --cluster-key /etc/zonemq/cluster.key"
    )
