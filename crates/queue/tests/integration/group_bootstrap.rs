//! How a cluster gets queue groups: the placement, and the directory with its residents.

use std::collections::BTreeMap;

use zonemq_queue::channels::GroupCommand;
use zonemq_queue::cluster::members::{
    MemberCommand, MemberError, NodeAddresses, NodeRole, Placement,
};
use zonemq_queue::cluster::rules::RulesVersion;
use zonemq_queue::command::{Batch, Command, CommandError, Cooldown, Reply, Request};
use zonemq_queue::ids::{GroupId, QueueKey, RequestId, SessionId, TopicKey};
use zonemq_queue::time::Millis;
use zonemq_queue::topics::command::TopicCommand;

use crate::log::Logged;

/// The cluster's own group, with three members.
struct Cluster(Logged, u64);

impl Cluster {
    fn new() -> Cluster {
        let place = NodeAddresses {
            zone: "a".to_owned(),
            api: "a:1".to_owned(),
            peer: "a:2".to_owned(),
        };
        let nodes = (1..=3).map(|id| (id, place.clone())).collect();
        let mut cluster = Cluster(Logged::by(RulesVersion::NEWEST), 0);
        cluster.member(MemberCommand::Bootstrap { nodes }).unwrap();
        cluster
    }

    fn execute(&mut self, command: Command) -> Reply {
        self.1 += 1;
        let (session, sequence) = (SessionId(1), self.1);
        let request = Request {
            id: RequestId { session, sequence },
            finished_below: sequence,
            requester: None,
            command,
        };
        let batch = Batch {
            stamp: Millis(0),
            nonce: sequence.into(),
            requests: vec![request],
        };
        let reply = self.0.apply(&batch).0.remove(0);
        self.0.restore_from_snapshot();
        reply
    }

    fn member(&mut self, command: MemberCommand) -> Reply {
        self.execute(Command::Member(Box::new(command)))
    }

    fn place(&mut self, placement: Placement) -> Reply {
        let revision = self.0.state.members().revision();
        self.member(MemberCommand::Place {
            revision,
            placement,
        })
    }

    fn begin_directory(&mut self) {
        let command = Command::Group(Box::new(GroupCommand::BeginDirectory));
        self.execute(command).unwrap();
    }

    fn create(&mut self, name: &str) -> Reply {
        self.execute(Command::CreateQueue {
            queue: queue(name),
            attributes: Box::default(),
            tags: BTreeMap::new(),
            cooldown: Cooldown::Off,
        })
    }

    fn create_topic(&mut self, name: &str) -> Reply {
        let QueueKey {
            account,
            region,
            name,
        } = queue(name);
        self.execute(Command::Topic(Box::new(TopicCommand::Create {
            topic: TopicKey {
                account,
                region,
                name,
            },
            attributes: BTreeMap::new(),
            tags: BTreeMap::new(),
        })))
    }
}

fn queue(name: &str) -> QueueKey {
    QueueKey {
        account: "000000000000".to_owned(),
        region: "us-east-1".to_owned(),
        name: name.to_owned(),
    }
}

#[test]
fn names_in_use_stay_in_the_clusters_own_group_and_it_refuses_all_others() {
    let mut cluster = Cluster::new();
    for name in ["orders", "deleted"] {
        cluster.create(name).unwrap();
    }
    cluster
        .execute(Command::DeleteQueue {
            queue: queue("deleted"),
        })
        .unwrap();
    cluster.place(vec![vec![1, 2, 3]; 2]).unwrap();
    cluster.create_topic("news").unwrap();
    cluster.begin_directory();

    let directory = cluster.0.state.directory().clone();
    assert!(directory.groups().eq([0, 1, 2].map(GroupId)));
    for name in ["orders", "orders-dlq", "deleted"] {
        cluster.create(name).unwrap();
    }
    cluster.create_topic("news").unwrap();
    let refused = Err(CommandError::NeedsDirectory);
    assert_eq!(cluster.create("invoices"), refused);
    assert_eq!(cluster.create_topic("sports"), refused);
    assert_eq!(
        cluster.execute(Command::GetQueueUrl {
            queue: queue("invoices")
        }),
        refused
    );

    cluster.begin_directory();
    assert_eq!(*cluster.0.state.directory(), directory);
}

#[test]
fn the_own_group_of_a_new_cluster_holds_no_queues_and_is_not_new_any_more() {
    let mut cluster = Cluster::new();
    cluster.begin_directory();
    assert!(cluster.0.state.is_new(), "there is no placement");
    cluster.place(vec![vec![1]; 2]).unwrap();
    cluster.begin_directory();
    assert!(cluster.0.state.directory().groups().eq([1, 2].map(GroupId)));
    assert!(!cluster.0.state.is_new());
}

#[test]
fn voters_stay_while_groups_are_founded_and_the_number_of_groups_for_ever() {
    let mut cluster = Cluster::new();
    let invalid = Err(MemberError::InvalidPlacement.into());
    for placement in [vec![], vec![vec![1]; 65], vec![vec![]], vec![vec![4]]] {
        assert_eq!(cluster.place(placement), invalid);
    }
    cluster.place(vec![vec![1, 2, 3]; 2]).unwrap();
    let bootstrapping = Err(MemberError::Bootstrapping.into());
    assert_eq!(cluster.place(vec![vec![2, 3, 1]; 2]), bootstrapping);
    let (revision, wanted) = (
        cluster.0.state.members().revision(),
        vec![(1, Some(NodeRole::Drained))],
    );
    assert_eq!(
        cluster.member(MemberCommand::Change { revision, wanted }),
        bootstrapping
    );

    cluster.begin_directory();
    assert_eq!(cluster.place(vec![vec![1, 2, 3]; 3]), invalid);
    cluster.place(vec![vec![2, 3, 1]; 2]).unwrap();
    assert!(!cluster.0.state.members().is_bootstrapping());
}
