//! Tests how a cluster gets queue groups: their placement, and the directory with its pinned names.

use zonemq_queue::channels::GroupCommand;
use zonemq_queue::cluster::members::{MemberCommand, MemberError, NodeAddresses, NodeRole, Placement};
use zonemq_queue::cluster::rules::RulesVersion;
use zonemq_queue::command::{Command, CommandError, Reply};
use zonemq_queue::ids::GroupId;
use zonemq_queue::testing::{self, LoggedState, queue_key};

use crate::groups::create_topic;

/// The cluster's own group, with three members.
struct Cluster(LoggedState);

impl Cluster {
    fn new() -> Cluster {
        let addresses = NodeAddresses { zone: "a".to_owned(), api: "a:1".to_owned(), peer: "a:2".to_owned() };
        let nodes = (1..=3).map(|id| (id, addresses.clone())).collect();
        let mut cluster = Cluster(LoggedState::new(RulesVersion::NEWEST));
        cluster.member(MemberCommand::Bootstrap { nodes }).unwrap();
        cluster
    }

    fn execute(&mut self, command: Command) -> Reply {
        let reply = self.0.execute(command);
        self.0.restore_from_snapshot();
        reply
    }

    fn member(&mut self, command: MemberCommand) -> Reply {
        self.execute(Command::Member(Box::new(command)))
    }

    fn place(&mut self, placement: Placement) -> Reply {
        let revision = self.0.state.members().revision();
        self.member(MemberCommand::Place { revision, placement })
    }

    fn begin_directory(&mut self) {
        let command = Command::Group(Box::new(GroupCommand::BeginDirectory));
        self.execute(command).unwrap();
    }

    fn create(&mut self, name: &str) -> Reply {
        self.execute(testing::create_queue(queue_key(name)))
    }
}

#[test]
fn enabling_queue_groups_keeps_existing_names_in_group_0_and_rejects_new_ones_there() {
    let mut cluster = Cluster::new();
    for name in ["orders", "deleted"] {
        cluster.create(name).unwrap();
    }
    cluster.execute(Command::DeleteQueue { queue: queue_key("deleted") }).unwrap();
    cluster.place(vec![vec![1, 2, 3]; 2]).unwrap();
    cluster.execute(create_topic("news")).unwrap();
    cluster.begin_directory();

    let directory = cluster.0.state.directory().clone();
    assert!(directory.groups().eq([0, 1, 2].map(GroupId)));
    for name in ["orders", "orders-dlq", "deleted"] {
        cluster.create(name).unwrap();
    }
    cluster.execute(create_topic("news")).unwrap();
    let refused = Err(CommandError::NeedsDirectory);
    assert_eq!(cluster.create("invoices"), refused);
    assert_eq!(cluster.execute(create_topic("sports")), refused);
    assert_eq!(cluster.execute(Command::GetQueueUrl { queue: queue_key("invoices") }), refused);

    cluster.begin_directory();
    assert_eq!(*cluster.0.state.directory(), directory);
}

#[test]
fn new_cluster_with_queue_groups_stores_no_queues_in_group_0() {
    let mut cluster = Cluster::new();
    cluster.begin_directory();
    assert!(cluster.0.state.is_new(), "there is no placement");
    cluster.place(vec![vec![1]; 2]).unwrap();
    cluster.begin_directory();
    assert!(cluster.0.state.directory().groups().eq([1, 2].map(GroupId)));
    assert!(!cluster.0.state.is_new());
}

#[test]
fn voters_are_fixed_during_bootstrap_and_the_number_of_groups_never_changes() {
    let mut cluster = Cluster::new();
    let invalid = Err(MemberError::InvalidPlacement.into());
    for placement in [vec![], vec![vec![1]; 65], vec![vec![]], vec![vec![4]]] {
        assert_eq!(cluster.place(placement), invalid);
    }
    cluster.place(vec![vec![1, 2, 3]; 2]).unwrap();
    let bootstrapping = Err(MemberError::Bootstrapping.into());
    assert_eq!(cluster.place(vec![vec![2, 3, 1]; 2]), bootstrapping);
    let revision = cluster.0.state.members().revision();
    let wanted = vec![(1, Some(NodeRole::Drained))];
    assert_eq!(cluster.member(MemberCommand::Change { revision, wanted }), bootstrapping);

    cluster.begin_directory();
    assert_eq!(cluster.place(vec![vec![1, 2, 3]; 3]), invalid);
    cluster.place(vec![vec![2, 3, 1]; 2]).unwrap();
    assert!(!cluster.0.state.members().is_bootstrapping());
}
