"""The simulator and real processes give the same answers to the same scenario."""

import itertools
import json
import os
import subprocess

import pytest

LOAD = """
[cluster]
zones = {zones}
queue_groups = {groups}

[network]
latency_millis = 2
cut = "{cut}"

[workload]
senders = {senders}
receivers = 1
{pace}

[run]
seconds = {seconds}
surprises = false

[[fault]]
kind = "{kind}"
target = "{target}"
at = {at}
lasts = 4
amount = {amount}
"""
USUAL = {"zones": 3, "groups": 0, "cut": "hold", "kind": "isolate", "target": "zone:a", "at": 2}
USUAL |= {"amount": 0, "pace": "sends_per_second = 30"}
STALL_MILLIS = 2_500
"""Longer than an election on a busy machine, and shorter than the fault."""

# For each scenario: its differences from the usual settings, the zones that stall, and whether the
# leader changes. The first leader is in zone a.
SCENARIOS = {
    "the-zone-of-the-leader": ({}, "a", True),
    "the-zone-of-a-follower": ({"target": "zone:b"}, "b", False),
    "from-second-zero": ({"target": "leader-zone", "at": 0}, "a", True),
    "two-zones": ({"zones": 2}, "ab", False),
    "five-zones": ({"zones": 5}, "a", True),
    "queue-groups": ({"groups": 3}, "a", True),
    "a-cut-that-drops-packets": ({"kind": "cut-clients", "cut": "drop"}, "a", False),
    "a-killed-leader": ({"kind": "kill", "target": "leader"}, "", True),
    "a-killed-follower": ({"kind": "kill", "target": "n2", "pace": ""}, "", False),
    "a-paused-leader": ({"kind": "pause", "target": "leader"}, "a", True),
    "the-regional-address": ({"pace": USUAL["pace"] + '\naddress = "regional"'}, "", True),
    "a-slow-disk": ({"kind": "slow-disk", "target": "n2", "amount": 500}, "", False),
}


def run(folder, scenario, engine, *options):
    (folder / "scenario.toml").write_text(scenario)
    words = ["run", folder / "scenario.toml", "--engine", engine, *options]
    return subprocess.run(
        [os.environ["ZONEMQ_BIN"], *words], check=False, stdout=subprocess.PIPE, text=True
    )


@pytest.mark.parametrize("name", SCENARIOS)
def test_both_engines_agree_on_stalled_zones_and_on_availability_within_five_points(name, tmp_path):
    settings, stalled, changes_leader = SCENARIOS[name]
    settings = USUAL | settings
    # The run ends with the fault, or the figures would show how fast this machine catches up.
    scenario = LOAD.format(senders=2 * settings["zones"], seconds=settings["at"] + 4, **settings)
    availabilities = []
    for engine in ["sim", "real"]:
        result = json.loads(run(tmp_path, scenario, engine, "--json").stdout)
        figures = result["figures"]
        print(name, engine, figures["availability_percent"], figures["elections"], figures["zones"])
        assert result["verdict"] == "pass", result
        zones = [it["zone"] for it in figures["zones"] if it["longest_gap_millis"] > STALL_MILLIS]
        assert "".join(zones) == stalled, engine
        assert (figures["elections"] > 0) == changes_leader, engine
        availabilities.append(figures["availability_percent"])
    assert availabilities[0] == pytest.approx(availabilities[1], abs=5)


MISSES = """
cluster.zones = 1
run = { seconds = 3, surprises = false }

[[fault]]
kind = "isolate"
target = "n1"
at = 1
lasts = 1
"""
HITS = """
[[fault]]
kind = "slow-disk"
target = "leader"
at = 0
lasts = 1
amount = 5
"""


@pytest.mark.parametrize("engine", ["sim", "real"])
def test_a_missed_fault_is_a_warning_and_the_verdict_is_unknown_if_all_miss(engine, tmp_path):
    alone = run(tmp_path, MISSES, engine)
    assert alone.returncode == 2, alone.stdout
    assert "no fault happened" in alone.stdout
    beside = run(tmp_path, MISSES + HITS, engine)
    assert beside.returncode == 0, beside.stdout
    assert "warning: [1] isolate hit nothing" in beside.stdout
    for part in ["[0] slow-disk", " sends/s, p50 ", "\nzone availability, %", "\nall "]:
        assert part in beside.stdout


PLACES = {"a": 0, "b": 4, "c": 50, "d": 12, "e": 27}
"""Zones on a line, in milliseconds from the first."""
FAR_APART = """
cluster.zones = 5
network.latency_millis = {{ {distances} }}
workload = {{ senders = 10, receivers = 1, sends_per_second = 20, address = "{address}" }}
run = {{ seconds = 7, surprises = false }}
fault = [{{ kind = "kill", target = "zone:{lost}", at = 0, lasts = 7 }}]
"""


def round_trip(one, other):
    return 2 * abs(PLACES[one] - PLACES[other])


def sums_of_round_trips(lost, leader, address):
    """Each zone's latency: the round trips to its clients' node, the leader and a majority."""
    commit = sorted(round_trip(leader, it) for it in PLACES if it != lost)[2]
    called = dict(zip(PLACES, PLACES, strict=True)) | {lost: "bcdea"["abcde".index(lost)]}
    if address == "regional":
        called = dict.fromkeys(PLACES, leader)
    return {it: round_trip(it, at) + round_trip(at, leader) + commit for it, at in called.items()}


def latencies(folder, engine, lost, address):
    pairs = itertools.combinations(PLACES, 2)
    distances = ", ".join(f"{one}-{other} = {round_trip(one, other) // 2}" for one, other in pairs)
    scenario = FAR_APART.format(distances=distances, address=address, lost=lost)
    zones = json.loads(run(folder, scenario, engine, "--json").stdout)["figures"]["zones"]
    return {it["zone"]: it["due_p50_millis"] for it in zones}


@pytest.mark.parametrize(("lost", "address"), [*((it, "zone") for it in PLACES), ("c", "regional")])
def test_the_simulated_latency_of_each_zone_is_the_sum_of_its_round_trips(lost, address, tmp_path):
    measured = latencies(tmp_path, "sim", lost, address)
    # The first leader is in zone a, and any other can succeed it.
    sums = [sums_of_round_trips(lost, it, address) for it in ("bcde" if lost == "a" else "a")]
    assert any(all(abs(measured[it] - one[it]) <= one[it] / 10 + 4 for it in one) for one in sums)


@pytest.mark.parametrize("address", ["zone", "regional"])
def test_no_real_client_is_faster_than_its_round_trips(address, tmp_path):
    """How much slower a client is depends on the build and the machine."""
    measured = latencies(tmp_path, "real", "c", address)
    for zone, least in sums_of_round_trips("c", "a", address).items():
        assert measured[zone] >= least, measured
