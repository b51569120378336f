//! A cut of several nodes comes into force on all of them in one step.

use std::time::Duration;

use netsplit_base::clock::BootInstant;
use netsplit_cut::backend::{BackendOptions, PreparedNode, Stamp, enforcer};
use netsplit_host::within;
use netsplit_protocol::cut::{BackendChoice, CutId, TcFlavour};
use netsplit_spec::policy::NodePlan;
use rustix::mount::{UnmountFlags, unmount};

use crate::{
    command::{revert, status_table},
    cut::{
        killed::with_own_bpffs,
        traffic::{Met, Server, new_connection},
    },
    harness::{Pair, at_once, rule, run},
};

/// Makes the steps of `apply`, and stops after this many commits, as a killed process does. Before that, `look` can check the
/// state.
fn apply_until(choice: BackendChoice, commits: usize, pairs: &[Pair], look: impl FnOnce(&CutId)) -> CutId {
    apply_joined(choice, Duration::ZERO, Duration::from_mins(5), pairs, |stamp, ready| {
        for node in ready.iter_mut().take(commits) {
            node.commit().unwrap();
        }
        look(&stamp.id);
    })
    .id
}

/// Makes the steps of `apply` until the nodes are joined. Then it calls `last`, and stops as a killed process does. The cut
/// starts `ahead` after its nodes are prepared, because the preparation may take long.
pub(crate) fn apply_joined(
    choice: BackendChoice,
    ahead: Duration,
    lease: Duration,
    pairs: &[Pair],
    last: impl FnOnce(&Stamp, &mut [Box<dyn PreparedNode + '_>]),
) -> Stamp {
    let targets: Vec<_> = pairs.iter().map(Pair::node_target).collect();
    let options = BackendOptions { choice, flavour: TcFlavour::Auto };
    let lock = enforcer(choice).lock(&targets.iter().collect::<Vec<_>>()).unwrap();
    let prepare = |pair: &Pair| {
        let target = pair.node_target();
        let node = NodePlan { node: pair.node.clone(), target: target.clone(), rules: vec![rule()] };
        within(&target, || lock.prepare(&node, options)).unwrap().unwrap()
    };
    let mut ready: Vec<_> = pairs.iter().map(prepare).collect();
    let since = BootInstant::now() + ahead;
    let stamp = Stamp {
        replaces: None,
        id: CutId::random(),
        description: String::new(),
        since,
        deadline: since + lease,
        edges: Vec::new(),
        nodes: targets.len(),
        last: targets.last().cloned(),
    };
    for node in &mut ready {
        node.stage(&stamp).unwrap();
    }
    lock.separate().unwrap();
    for node in &mut ready {
        node.join().unwrap();
    }
    last(&stamp, &mut ready);
    stamp
}

#[test]
fn a_cut_of_several_nodes_is_in_force_on_all_or_on_none_whenever_its_apply_is_killed() {
    at_once(&[0, 1, 2], |&commits| {
        let pairs = [Pair::new(), Pair::new(), Pair::new()];
        let _servers = pairs.each_ref().map(Pair::serve);
        let _others = pairs.each_ref().map(|pair| Server::start(&pair.node_target(), 8008));
        let met =
            |port| pairs.each_ref().map(|pair| new_connection(&pair.peer_target(), (Pair::V4, port).into()));
        // One of the nodes already has a datapath with a cut.
        let earlier = pairs[2].apply("--ports 8008 --action reset --for 5m").id();

        let half = apply_until(BackendChoice::Tc, commits, &pairs, |_| {});
        let expected = if commits == 0 { Met::Answer } else { Met::Silence };
        assert_eq!(met(5432), [expected; 3], "{commits}");
        assert_eq!(met(8008), [Met::Answer, Met::Answer, Met::Refused], "{commits}");
        let parts = || status_table().matches(&half.to_string()).count();
        assert_eq!(parts(), if commits == 0 { 0 } else { 3 }, "{commits}");

        // The next cut of several nodes does not change that state, and neither does its end.
        let again = apply_until(BackendChoice::Tc, 3, &pairs[1..], |_| {});
        assert_eq!(met(5432), [expected, Met::Silence, Met::Silence], "{commits}");
        revert(&again.to_string());
        assert_eq!(met(5432), [expected; 3], "{commits}");
        if commits > 0 {
            revert(&half.to_string());
        }
        assert_eq!(met(5432), [Met::Answer; 3], "{commits}");
        revert(&earlier);
        // The next cut on a node removes a cut that was prepared there and never started.
        for pair in &pairs {
            revert(&pair.apply("--ports 5432 --action drop").id());
            assert_eq!(pair.traces(), Vec::<String>::new(), "{commits}");
        }
    });
}

#[test]
fn a_controller_whose_bpffs_is_unmounted_leaves_the_datapaths_of_the_next_one_alone() {
    with_own_bpffs(|| {
        let pairs = [Pair::new(), Pair::new()];
        let _servers = pairs.each_ref().map(Pair::serve);
        apply_joined(BackendChoice::Tc, Duration::ZERO, Duration::from_mins(5), &pairs, |_, ready| {
            // The second bpffs hides the first one, until it is unmounted.
            with_own_bpffs(|| {
                let lock = enforcer(BackendChoice::Tc).lock(&[&pairs[0].node_target()]).unwrap();
                unmount("/sys/fs/bpf", UnmountFlags::DETACH).unwrap();
                assert!(lock.namespaces().unwrap().is_empty());
                lock.separate().unwrap();
            });
            // One commit puts the cut in force on both nodes, because they are still joined.
            ready[0].commit().unwrap();
        });
        let met = pairs.each_ref().map(Pair::connect);
        assert_eq!(met, [Met::Silence; 2]);
    });
}

#[test]
fn the_next_command_removes_what_a_killed_apply_left_of_an_nft_cut() {
    at_once(&["status", "apply"], |&next| {
        let pairs = [Pair::new(), Pair::new()];
        let _servers = pairs.each_ref().map(Pair::serve);
        let met = || pairs.each_ref().map(Pair::connect);
        let half = apply_until(BackendChoice::Nft, 1, &pairs, |half| {
            // `status` does not touch the cut of an apply that is still running.
            assert!(status_table().contains(&half.to_string()));
            assert_eq!(met(), [Met::Silence, Met::Answer]);
        });
        if next == "status" {
            assert!(!status_table().contains(&half.to_string()));
        } else {
            let id = pairs[0].apply("--ports 8008 --action drop --backend nft").id();
            assert_eq!(met(), [Met::Answer; 2]);
            revert(&id);
        }
        assert_eq!(met(), [Met::Answer; 2]);
        assert!(pairs.iter().all(|pair| pair.traces().is_empty()));

        // A complete cut is not removed, even if the node that got it last is gone.
        let whole = apply_until(BackendChoice::Nft, 2, &pairs, |_| {});
        let part = || status_table().matches(&whole.to_string()).count();
        assert_eq!(part(), 2);
        run("ip", &["netns", "del", &pairs[1].node]);
        assert_eq!(pairs[0].connect(), Met::Silence);
        assert!(part() > 0);
        revert(&whole.to_string());
    });
}
