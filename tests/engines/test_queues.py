"""The figures of a queue agree with queueing theory, and both engines give the same answers."""

import json
import math
import os
import subprocess

import pytest

both_engines = pytest.mark.parametrize("engine", ["sim", "real"])


def zonemq(*words):
    done = subprocess.run(
        [os.environ["ZONEMQ_BIN"], *words], check=True, stdout=subprocess.PIPE, text=True
    )
    return done.stdout


def figures_of(folder, scenario, engine="sim"):
    (folder / "scenario.toml").write_text(scenario)
    result = json.loads(zonemq("run", folder / "scenario.toml", "--engine", engine, "--json"))
    print(engine, result["figures"])
    return result["figures"]


def bundled(name, line="", replacement=""):
    text = zonemq("run", name, "--print")
    assert line in text
    return text.replace(line, replacement)


def erlang_c_wait(workers, arrivals, work):
    """The mean wait in an M/M/c queue, in the unit of `work`."""
    offered = arrivals * work
    busy = offered**workers / math.factorial(workers) * workers / (workers - offered)
    free = sum(offered**count / math.factorial(count) for count in range(workers))
    return busy / (busy + free) * work / (workers - offered)


POISSON = """
arrivals = {{ per_second = {rate}, pattern = "poisson" }}
workers = {{ count = 4, work_millis = {work}, work = "exponential" }}
queue.visibility_seconds = 30
run = {{ seconds = {seconds}, surprises = false }}
"""


@pytest.mark.parametrize("load", [0.5, 0.8])
def test_the_mean_wait_is_that_of_erlangs_formula(load, tmp_path):
    work, jobs = 200, 15_000
    # Workers without work are busy only with their requests.
    flood = POISSON.format(rate=1_000, work=0, seconds=2)
    requests = 4_000 / figures_of(tmp_path, flood)["done_per_second"]
    rate = load * 4_000 / (work + requests)
    scenario = POISSON.format(rate=rate, work=work, seconds=round(jobs / rate))
    expected = erlang_c_wait(4, rate / 1_000, work + requests)
    assert figures_of(tmp_path, scenario)["wait_mean_millis"] == pytest.approx(expected, rel=0.15)


STOPPED = """
arrivals.per_second = 10
workers = { count = 8, work_millis = 400 }
run = { seconds = 42, surprises = false }
fault = [{ kind = "stop-workers", target = "all", at = 3, lasts = 15 }]
"""


@both_engines
def test_stopped_workers_leave_the_backlog_and_need_the_recovery_of_the_formula(engine, tmp_path):
    figures = figures_of(tmp_path, STOPPED, engine)
    # A receive and a delete are part of the work, and each takes about as long as a send.
    arrivals, capacity, outage = 10, 8_000 / (400 + 2 * figures["p50_millis"]), 15
    assert figures["backlog_peak"] == pytest.approx(arrivals * outage, rel=0.1)
    recovery = arrivals * outage / (capacity - arrivals)
    assert figures["recovery_millis"] == pytest.approx(1_000 * recovery, rel=0.1)


SLOW_ZONE = """
workload.senders = {senders}
arrivals.per_second = 60
run = {{ seconds = 13, surprises = false }}
fault = [{{ kind = "slow-node", target = "leader-zone", at = 2, lasts = 8, amount = {millis} }}]
"""


@pytest.mark.parametrize("millis", [200, 400])
def test_the_availability_of_a_slow_zone_does_not_depend_on_the_number_of_senders(millis, tmp_path):
    scenarios = (SLOW_ZONE.format(senders=count, millis=millis) for count in (30, 120))
    few, many = (figures_of(tmp_path, scenario) for scenario in scenarios)
    assert few["availability_percent"] == pytest.approx(many["availability_percent"], abs=5)


@both_engines
def test_a_retry_storm_outlasts_its_cause_and_needs_the_retries(engine, tmp_path):
    storm = figures_of(tmp_path, bundled("retry-storm"), engine)
    assert storm["recovery_millis"] is None
    assert storm["backlog_end"] > 200
    calm = figures_of(tmp_path, bundled("retry-storm", "attempts = 2", "attempts = 1"), engine)
    assert calm["recovery_millis"] < 10_000
    assert calm["backlog_end"] < 20


@both_engines
def test_work_is_repeated_only_if_it_outlasts_the_visibility_timeout(engine, tmp_path):
    assert figures_of(tmp_path, bundled("short-visibility"), engine)["repeated_percent"] > 30
    longer = bundled("short-visibility", "visibility_seconds = 2", "visibility_seconds = 5")
    assert figures_of(tmp_path, longer, engine)["repeated_percent"] == 0


@both_engines
def test_poison_blocks_its_group_until_it_becomes_a_dead_letter(engine, tmp_path):
    blocked = figures_of(tmp_path, bundled("poison-in-a-group"), engine)
    assert blocked["oldest_age_millis"] > 20_000
    assert blocked["backlog_end"] > 50
    mended = bundled("poison-in-a-group", "fifo = true", "fifo = true\nmax_receives = 3")
    mended = figures_of(tmp_path, mended, engine)
    assert mended["dead_letters"] == 1
    assert mended["oldest_age_millis"] < 8_000
    assert mended["backlog_end"] < 10


OUTLASTED = """
arrivals.per_second = 2
workers = { count = 30, work_millis = 2500 }
queue.visibility_seconds = 1
run = { seconds = 30, surprises = false }
fault = [{ kind = "stop-workers", target = "all", at = 8, lasts = 1 }]
"""


@both_engines
def test_a_queue_whose_work_outlasts_its_visibility_timeout_returns_to_normal(engine, tmp_path):
    figures = figures_of(tmp_path, OUTLASTED, engine)
    assert figures["recovered"] is True
    assert figures["oldest_age_millis"] < 7_000


FLAKY = """
arrivals.per_second = 40
workers = {{ count = 16, fail_percent = {percent} }}
queue = {{ visibility_seconds = 1, max_receives = {receives} }}
run = {{ seconds = {seconds}, surprises = false }}
"""


@pytest.mark.parametrize(("engine", "seconds"), [("sim", 250), ("real", 40)])
@pytest.mark.parametrize(("percent", "receives"), [(20, 1), (30, 3), (60, 2)])
def test_the_share_of_dead_letters_is_the_chance_to_fail_at_each_receive(
    engine, seconds, percent, receives, tmp_path
):
    scenario = FLAKY.format(percent=percent, receives=receives, seconds=seconds)
    share = figures_of(tmp_path, scenario, engine)["dead_letters_percent"] / 100
    expected = (percent / 100) ** receives
    deviation = math.sqrt(expected * (1 - expected) / (40 * seconds))
    # Real runs differ from each other, so three deviations would fail one in a few hundred.
    assert share == pytest.approx(expected, abs=4 * deviation)


OUTAGE = """
arrivals.per_second = {rate}
workers = {{ count = 12, work_millis = 100 }}
queue = {{ visibility_seconds = {visibility}, max_receives = {receives} }}
run = {{ seconds = {seconds}, surprises = false }}
fault = [{{ kind = "fail-workers", at = 2, lasts = {lasts}, {hits} }}]
"""


def dead_letters_of_outage(folder, engine, setting, hits='target = "all"'):
    rate, lasts, receives, visibility = setting
    scenario = OUTAGE.format(
        rate=rate,
        lasts=lasts,
        receives=receives,
        visibility=visibility,
        seconds=2 + lasts + 2 * visibility,
        hits=hits,
    )
    return figures_of(folder, scenario, engine)["dead_letters"]


@both_engines
@pytest.mark.parametrize("setting", [(5, 12, 3, 3), (20, 10, 2, 2), (10, 6, 5, 2)], ids=str)
def test_an_outage_kills_the_jobs_whose_receives_all_fall_into_it(engine, setting, tmp_path):
    rate, lasts, receives, visibility = setting
    expected = max(0, rate * (lasts - (receives - 1) * visibility))
    dead = dead_letters_of_outage(tmp_path, engine, setting)
    assert dead == pytest.approx(expected, rel=0.15, abs=3)


@both_engines
@pytest.mark.parametrize(
    ("hits", "share"), [('target = "all", amount = 0.6', 0.6), ('target = "zone:a"', 1 / 3)]
)
def test_a_partial_outage_fails_its_share_of_the_work(engine, hits, share, tmp_path):
    rate, lasts = 40, 10
    dead = dead_letters_of_outage(tmp_path, engine, (rate, lasts, 1, 1), hits)
    deviation = math.sqrt(rate * lasts * share * (1 - share))
    assert dead == pytest.approx(rate * lasts * share, abs=4 * deviation)


SLOW_SUBSCRIBER = "[subscribers.reports]\nwork_millis = 400\n"


def by_name(figures, kind):
    return {it[kind]: it for it in figures[f"{kind}s"]}


@both_engines
def test_a_slow_subscriber_falls_behind_by_its_lack_of_capacity_and_alone(engine, tmp_path):
    figures = figures_of(tmp_path, bundled("slow-subscriber"), engine)
    queues = by_name(figures, "queue")
    arrivals, capacity = 20, 4_000 / (400 + 2 * figures["p50_millis"])
    assert queues["reports"]["backlog_end"] / 20 == pytest.approx(arrivals - capacity, rel=0.1)
    without = figures_of(tmp_path, bundled("slow-subscriber", SLOW_SUBSCRIBER, ""), engine)
    for name, alone in by_name(without, "queue").items():
        assert queues[name]["wait_mean_millis"] == pytest.approx(alone["wait_mean_millis"], abs=20)


@both_engines
def test_a_fair_queue_protects_a_quiet_tenant_only_with_enough_workers(engine, tmp_path):
    def wait(settings):
        figures = figures_of(
            tmp_path, bundled("noisy-tenant", "[workers]\ncount = 8", settings), engine
        )
        return by_name(figures, "tenant")["quiet"]["wait_mean_millis"]

    assert wait("[workers]\ncount = 8") > 5_000
    fair, unfair = (
        wait(f"[queue]\nfair = {it}\n[workers]\ncount = 40") for it in ("true", "false")
    )
    assert fair < 300
    assert unfair > 1_000


SHORT_JOBS = """
arrivals.per_second = {rate}
workers = {{ count = 30, work_millis = 200 }}
disk.sync_millis = {sync}
run = {{ seconds = 20, surprises = false }}
"""


def test_a_run_warns_if_requests_take_much_of_the_time_of_busy_workers(tmp_path):
    def warnings(rate, sync):
        (tmp_path / "s.toml").write_text(SHORT_JOBS.format(rate=rate, sync=sync))
        return json.loads(zonemq("run", tmp_path / "s.toml", "--engine", "sim", "--json"))[
            "warnings"
        ]

    assert warnings(rate=100, sync=1) == []
    assert warnings(rate=2, sync=50) == []
    (warning,) = warnings(rate=100, sync=50)
    assert warning.startswith("the workers of the queue jobs were busy for ")
    assert "jobs a second instead of 150," in warning
