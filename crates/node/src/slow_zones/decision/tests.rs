use super::*;

const GROUP: u32 = 4;
const N1: Leader = Leader { id: 1, term: 7, shortest_round_trip: None, log_bytes_per_second: LOAD_BYTES_PER_SECOND };

fn range(best: u64, worst: u64) -> TimeRange {
    TimeRange { best: Duration::from_millis(best), worst: Duration::from_millis(worst), is_complete: true }
}

struct Cluster {
    members: GroupMembers,
    times: BTreeMap<u64, NodeTimes>,
}

impl Cluster {
    /// All links have this round trip, and each sync takes 1 ms.
    fn new(voters: u64, round_trip: TimeRange) -> Cluster {
        let node = |id| NodeTimes {
            round_trips: (1..=voters).filter(|it| *it != id).map(|it| (it, round_trip)).collect(),
            sync: Some(range(1, 1)),
            scheduling_delay: Some(range(0, 0)),
            can_lead: [GROUP].into(),
            ..NodeTimes::default()
        };
        Cluster {
            members: GroupMembers::of_voters((1..=voters).collect()),
            times: (1..=voters).map(|id| (id, node(id))).collect(),
        }
    }

    /// Three voters that are 20 ms apart, except for n1.
    fn with_n1_at(round_trip: TimeRange) -> Cluster {
        let mut cluster = Cluster::new(3, range(20, 20));
        cluster.link(1, 2, round_trip);
        cluster.link(1, 3, round_trip);
        cluster
    }

    fn node(&mut self, id: u64) -> &mut NodeTimes {
        self.times.get_mut(&id).unwrap()
    }

    fn link(&mut self, one: u64, other: u64, round_trip: TimeRange) {
        self.node(one).round_trips.insert(other, round_trip);
        self.node(other).round_trips.insert(one, round_trip);
    }

    fn voters(&self) -> Voters<'_> {
        Voters { group: GROUP, members: &self.members, times: &self.times }
    }

    fn successor_of(&self, leader: Leader) -> Option<u64> {
        Some(self.voters().successor(leader, |_| true)?.id)
    }
}

#[test]
fn leader_hands_over_if_another_voter_commits_in_less_than_half_the_time() {
    let expected = Successor { id: 2, before: Duration::from_millis(47), after: Duration::from_millis(21) };
    let cluster = Cluster::with_n1_at(range(46, 300));
    assert_eq!(cluster.voters().successor(N1, |_| true), Some(expected));
    assert_eq!(Cluster::with_n1_at(range(45, 300)).successor_of(N1), None);
}

#[test]
fn leader_stays_if_all_links_are_alike_however_they_vary() {
    for (best, worst) in [(0, 0), (20, 20), (20, 900), (400, 400)] {
        assert_eq!(Cluster::new(5, range(best, worst)).successor_of(N1), None);
    }
}

#[test]
fn leader_stays_if_it_has_a_near_majority() {
    let mut cluster = Cluster::new(3, range(2, 2));
    cluster.link(1, 3, range(300, 300));
    cluster.node(1).sync = Some(range(200, 200));
    // The leader's own disk and the far follower are its alternatives.
    assert_eq!(cluster.successor_of(N1), Some(2));
    cluster.link(1, 3, range(2, 2));
    assert_eq!(cluster.successor_of(N1), None);
    cluster.node(1).sync = Some(range(1, 1));
    cluster.node(3).round_trips.clear();
    cluster.node(1).round_trips.remove(&3);
    assert_eq!(cluster.successor_of(N1), None);
}

#[test]
fn leader_stays_if_its_round_trips_may_be_due_to_its_own_load() {
    let mut cluster = Cluster::with_n1_at(range(120, 120));
    cluster.node(1).scheduling_delay = Some(range(40, 90));
    assert_eq!(cluster.successor_of(N1), None);
}

#[test]
fn successor_needs_fast_links_and_disks_in_every_period() {
    let interrupted = TimeRange { is_complete: false, ..range(20, 20) };
    for round_trip in [range(20, 100), interrupted] {
        let mut cluster = Cluster::with_n1_at(range(120, 120));
        cluster.link(2, 3, round_trip);
        assert_eq!(cluster.successor_of(N1), None);
    }
    let mut cluster = Cluster::with_n1_at(range(120, 120));
    cluster.node(3).sync = Some(range(1, 200));
    assert_eq!(cluster.successor_of(N1), None);
    cluster.times.remove(&3);
    assert_eq!(cluster.successor_of(N1), None);
}

#[test]
fn successor_is_a_voter_that_can_lead_keeps_up_and_leads_the_fewest_groups() {
    let mut cluster = Cluster::with_n1_at(range(120, 120));
    let keeping_up = |id| cluster.voters().successor(N1, |it| it == id).map(|it| it.id);
    assert_eq!([keeping_up(3), keeping_up(1)], [Some(3), None]);
    cluster.node(2).leads = 1;
    assert_eq!(cluster.successor_of(N1), Some(3));
    cluster.node(3).can_lead.clear();
    assert_eq!(cluster.successor_of(N1), Some(2));
    cluster.members = GroupMembers::of_voters([1, 3].into());
    assert_eq!(cluster.successor_of(N1), None);
}

#[test]
fn slowness_that_has_followed_the_leadership_moves_it_no_further() {
    let mut cluster = Cluster::with_n1_at(range(120, 120));
    cluster.node(2).hand_overs.push(HandOver {
        group: GROUP,
        from: 2,
        to: 1,
        term: N1.term,
        commit_millis: 121,
        expected_millis: 21,
        seconds_ago: 15,
    });
    let once_at = |millis| Leader { shortest_round_trip: Some(Duration::from_millis(millis)), ..N1 };
    assert_eq!(cluster.successor_of(once_at(100)), None);
    assert_eq!(cluster.successor_of(once_at(20)), Some(2));
    let idle = Leader { log_bytes_per_second: LOAD_BYTES_PER_SECOND - 1, ..once_at(100) };
    assert_eq!(cluster.successor_of(idle), Some(2));
    cluster.node(2).hand_overs[0].seconds_ago = FUTILE_PAUSE_SECONDS;
    assert_eq!(cluster.successor_of(once_at(100)), Some(2));
}

#[test]
fn wanted_leader_gets_its_group_back_only_well_below_the_time_at_which_it_leaves() {
    let outcomes = [20, 33, 34, 45, 46].map(|millis| {
        let cluster = Cluster::with_n1_at(range(millis, millis));
        let returns = cluster.voters().is_fast_enough(1, 2);
        (returns, cluster.successor_of(N1).is_some())
    });
    let returns = (true, false);
    let rests = (false, false);
    let leaves = (false, true);
    assert_eq!(outcomes, [returns, returns, rests, rests, leaves]);
    assert!(!Cluster::with_n1_at(range(20, 120)).voters().is_fast_enough(1, 2));
}

#[test]
fn bad_moment_of_the_leader_or_of_the_wanted_one_does_not_send_a_group_back() {
    let mut cluster = Cluster::with_n1_at(range(120, 120));
    cluster.link(2, 3, range(20, 300));
    cluster.node(1).scheduling_delay = Some(range(0, 150));
    assert!(!cluster.voters().is_fast_enough(1, 2));
}

#[test]
fn voter_with_a_slow_disk_is_no_successor_although_a_majority_can_do_without_that() {
    let mut cluster = Cluster::new(5, range(2, 2));
    for other in 2..=5 {
        cluster.link(1, other, range(120, 120));
    }
    cluster.node(2).sync = Some(range(400, 400));
    assert_eq!(cluster.successor_of(N1), Some(3));
}
