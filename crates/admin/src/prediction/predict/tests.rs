//! Tests of the predicted impact of faults on leadership and on clients.

use zonemq_faults::{ClientRule, DiskRule, Effect, LinkRule, Passage};

use super::*;

/// Nodes 1, 2, ... in zones a, b, c, a, b.
fn cluster(count: usize, leader: Option<u64>) -> ClusterView {
    let zones = ["a", "b", "c"].into_iter().cycle();
    ClusterView::of_zones(zones.take(count), leader)
}

const TIMEOUT: Duration = Duration::from_secs(10);

fn cut(pairs: &[(u64, u64)]) -> Vec<Effect> {
    let rule = LinkRule::passing(Passage::Held);
    let effect = |(from, to): &(u64, u64)| Effect::Link { from: *from, to: *to, rule };
    pairs.iter().map(effect).collect()
}

fn both_ways(one: &[u64], other: &[u64]) -> Vec<Effect> {
    let there = one.iter().flat_map(|a| other.iter().map(|b| (*a, *b)));
    let pairs: Vec<_> = there.flat_map(|(a, b)| [(a, b), (b, a)]).collect();
    cut(&pairs)
}

fn predicted(after: &ClusterView) -> (Leadership, String) {
    let prediction = predict(after, &[], TIMEOUT, None);
    (prediction.leadership, prediction.says.join(" "))
}

fn changes(candidates: &[u64]) -> Leadership {
    Leadership::Changes { candidates: candidates.to_vec() }
}

#[test]
fn leader_in_a_minority_is_replaced_and_its_clients_use_other_zones() {
    let after = cluster(3, Some(1)).with_effects(&both_ways(&[1], &[2, 3]));
    let (leadership, says) = predicted(&after);
    assert_eq!(leadership, changes(&[2, 3]));
    assert_eq!(
        says,
        "2 of 3 voters (nodes whose votes count) stay connected: writes go on after an election, in \
         about half a second. n2 or n3 leads. One more failure would stop writes. \
         Clients of zones b, c are served through n2, n3. \
         Clients of zone a are not served there, because n1 cannot reach the leader; \
         n2 or n3 would serve them."
    );
}

#[test]
fn leader_behind_a_firewall_gives_way_only_if_another_node_can_take_over() {
    let firewall = [2, 3].map(|from| Effect::Link { from, to: 1, rule: LinkRule::passing(Passage::Refused) });
    let after = cluster(3, Some(1)).with_effects(&firewall);
    let (leadership, says) = predicted(&after);
    assert_eq!(leadership, changes(&[2, 3]));
    assert!(says.contains("has given way") && !says.contains("not served"), "{says}");
    assert_eq!(predicted(&after.with_state(&[3], ProcessState::Down)).0, Leadership::Stays { leader: 1 });
    assert_eq!(predicted(&cluster(3, Some(1)).with_effects(&firewall[..1])).0, Leadership::Stays { leader: 1 });
}

#[test]
fn hub_of_a_star_leads_only_if_it_has_all_committed_entries() {
    let mut before = cluster(5, Some(1)).with_effects(&both_ways(&[5], &[1]));
    let star = [both_ways(&[1, 2], &[2, 3, 4]), both_ways(&[3], &[4])].concat();
    assert_eq!(predicted(&before.with_effects(&star)).0, changes(&[5]));
    // n2 is behind as well, but only for a moment.
    before.note_logs(&[(1, 9, 9), (2, 8, 8), (5, 7, 7)]);
    let (leadership, says) = predicted(&before.with_effects(&star));
    assert_eq!(leadership, Leadership::Nobody);
    assert!(says.contains("only with n5, whose log lacks"), "{says}");
    let without_leader = before.with_state(&[1], ProcessState::Down);
    assert_eq!(predicted(&without_leader).0, changes(&[2, 3, 4]));
}

#[test]
fn loss_of_a_follower_only_reduces_fault_tolerance() {
    let after = cluster(3, Some(1)).with_state(&[2], ProcessState::Down);
    let (leadership, says) = predicted(&after);
    assert_eq!(leadership, Leadership::Stays { leader: 1 });
    assert!(says.starts_with("2 of 3 voters (nodes whose votes count) stay connected: n1 keeps leading"));
    assert!(says.contains("Clients of zone b are not served there, because n2 is down"));
    let after = cluster(5, Some(1)).with_state(&[2], ProcessState::Paused);
    let (_, says) = predicted(&after);
    assert!(!says.contains("spared"), "{says}");
    assert!(says.contains("served through n1, n4, n5, n3"), "{says}");
}

#[test]
fn without_a_majority_there_is_no_leader_and_nothing_is_lost() {
    let apart = both_ways(&[1], &[2, 3]).into_iter().chain(both_ways(&[2], &[3]));
    let after = cluster(3, Some(1)).with_effects(&apart.collect::<Vec<_>>());
    let prediction = predict(&after, &[], TIMEOUT, None);
    assert_eq!(prediction.leadership, Leadership::Nobody);
    assert_eq!(prediction.connected, 1);
    assert_eq!(prediction.says.len(), 1);
    assert!(prediction.says[0].contains("fail after 10 s; nothing that was acknowledged is lost"));
    let soon = predict(&after, &[], TIMEOUT, Some(Duration::from_secs(3)));
    assert!(soon.says[0].contains("Writes wait until that ends, in 3 s;"));
    let two_dead = cluster(3, Some(1)).with_state(&[1, 3], ProcessState::Down);
    assert_eq!(predicted(&two_dead).0, Leadership::Nobody);
}

#[test]
fn cut_link_between_leader_and_follower_is_bypassed_through_a_third_node() {
    let after = cluster(3, Some(1)).with_effects(&cut(&[(1, 3)]));
    let (leadership, says) = predicted(&after);
    assert_eq!(leadership, Leadership::Stays { leader: 1 });
    assert!(says.contains("2 of 3 voters (nodes whose votes count) stay connected"), "{says}");
    assert!(says.contains("Clients of all zones are served"), "{says}");
    let bridge = cluster(3, None).with_effects(&both_ways(&[1], &[3]));
    let prediction = predict(&bridge, &[], TIMEOUT, None);
    assert_eq!(prediction.leadership, changes(&[1, 2, 3]));
    assert_eq!(prediction.zones[0].served_by, [1]);
    assert_eq!(prediction.zones[1].served_by, [2]);
}

#[test]
fn leader_with_cut_inbound_links_is_replaced_after_a_delay() {
    let after = cluster(3, Some(1)).with_effects(&cut(&[(2, 1), (3, 1)]));
    let (leadership, says) = predicted(&after);
    assert_eq!(leadership, changes(&[2, 3]));
    assert!(says.contains("may take 4 s"), "{says}");
}

#[test]
fn an_election_takes_longer_if_votes_are_slow() {
    let disk =
        |node| Effect::Disk { node, rule: DiskRule { fsync_millis: 300, is_full: false, ..DiskRule::default() } };
    let slow = cluster(3, Some(1)).with_effects(&[disk(1), disk(2), disk(3)]);
    let says = predicted(&slow.with_state(&[1], ProcessState::Down)).1;
    assert!(says.contains("in some seconds"), "{says}");
}

#[test]
fn slow_leader_is_expected_to_hand_over_only_if_another_voter_is_faster() {
    let slow = |(from, to)| Effect::Link { from, to, rule: LinkRule { latency_millis: 60, ..LinkRule::default() } };
    let far = cluster(3, Some(1)).with_effects(&[(1, 2), (1, 3)].map(slow));
    assert!(predicted(&far).1.contains("n1 hands over"));
    for alike in [far.with_effects(&[slow((2, 3))]), far.with_state(&[3], ProcessState::Down)] {
        assert!(!predicted(&alike).1.contains("hands over"));
    }
}

#[test]
fn write_latency_is_that_of_the_fastest_majority() {
    let slow = |from, to| Effect::Link { from, to, rule: LinkRule { latency_millis: 350, ..LinkRule::default() } };
    let one = cluster(3, Some(1)).with_effects(&[slow(1, 2), slow(2, 1)]);
    assert!(predicted(&one).1.contains("as fast as before"));
    let both = one.with_effects(&[slow(1, 3), slow(3, 1)]);
    let says = predicted(&both).1;
    assert!(says.contains("about 700 ms longer, and a read about 700 ms."), "{says}");
    assert!(says.contains("takes no writes until its links are faster"), "{says}");
    assert!(says.contains("no requests are served") && !says.contains("Clients of"), "{says}");
    let disk =
        |node| Effect::Disk { node, rule: DiskRule { fsync_millis: 500, is_full: false, ..DiskRule::default() } };
    let one = cluster(3, Some(1)).with_effects(&[disk(2)]);
    assert!(predicted(&one).1.contains("as fast as before"));
    let two = one.with_effects(&[disk(3)]);
    let says = predicted(&two).1;
    assert!(says.contains("about 500 ms longer."), "{says}");
    assert!(!says.contains("heartbeats"), "{says}");
}

#[test]
fn killed_leader_is_replaced_sooner_than_a_paused_one() {
    for (state, when) in
        [(ProcessState::Down, "within a tenth of a second"), (ProcessState::Paused, "in about half a second")]
    {
        let says = predicted(&cluster(3, Some(1)).with_state(&[1], state)).1;
        assert!(says.contains(when), "{says}");
    }
}

#[test]
fn an_election_is_possible_if_too_few_voters_hear_the_leader_in_time() {
    let slow = |from, to, latency_millis, loss| Effect::Link {
        from,
        to,
        rule: LinkRule { latency_millis, loss, ..LinkRule::default() },
    };
    let three = cluster(3, Some(1));
    // n3 still gets heartbeats, and votes for no other node.
    let one = three.with_effects(&[slow(1, 2, 400, 0.0)]);
    assert_eq!(predicted(&one).0, Leadership::Stays { leader: 1 });
    let may_change = Leadership::MayChange { candidates: vec![1, 2, 3] };
    for (latency, loss) in [(400, 0.0), (0, 0.3)] {
        let both = three.with_effects(&[slow(1, 2, latency, loss), slow(1, 3, latency, loss)]);
        assert_eq!(predicted(&both).0, may_change);
    }
    let hardly = three.with_effects(&[slow(1, 2, 100, 0.05), slow(1, 3, 100, 0.05)]);
    assert_eq!(predicted(&hardly).0, Leadership::Stays { leader: 1 });
}

#[test]
fn node_cut_off_from_clients_still_votes_and_its_clients_use_other_nodes() {
    let held = ClientRule { requests: Passage::Held, answers: Passage::Held };
    let after = cluster(3, Some(1)).with_effects(&[Effect::Clients { node: 1, rule: held }]);
    let (leadership, says) = predicted(&after);
    assert_eq!(leadership, Leadership::Stays { leader: 1 });
    assert!(
        says.contains(
            "zone a are not served there, because n1 and its clients do not hear each other; n2 or n3 would serve them"
        ),
        "{says}"
    );
}

#[test]
fn restart_transfers_leadership_from_a_leader_and_is_harmless_on_a_follower() {
    let three = cluster(3, Some(1));
    let prediction = predict(&three, &[1], TIMEOUT, None);
    assert_eq!(prediction.leadership, changes(&[2, 3]));
    assert!(prediction.says[0].contains("when the leader has handed over"));
    let prediction = predict(&three, &[2], TIMEOUT, None);
    assert_eq!(prediction.leadership, Leadership::Stays { leader: 1 });
}

#[test]
fn full_disk_on_the_leader_moves_leadership_unless_too_few_voters_have_space() {
    let full = |node| Effect::Disk { node, rule: DiskRule { fsync_millis: 0, is_full: true, ..DiskRule::default() } };
    let three = cluster(3, Some(1));
    let (leadership, says) = predicted(&three.with_effects(&[full(1)]));
    assert_eq!(leadership, changes(&[2, 3]));
    assert!(says.contains("when the leader has handed over"), "{says}");
    assert!(says.contains("sends are accepted"), "{says}");
    let (leadership, says) = predicted(&three.with_effects(&[full(2)]));
    assert_eq!(leadership, Leadership::Stays { leader: 1 });
    assert!(says.contains("sends are accepted"), "{says}");
    for both in [[1, 2], [2, 3]] {
        let (leadership, says) = predicted(&three.with_effects(&both.map(full)));
        assert_eq!(leadership, Leadership::Stays { leader: 1 });
        assert!(says.contains("sends are refused within two seconds"), "{says}");
    }
}
