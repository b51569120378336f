//! Runs the console blocks of "Test a cluster in Kubernetes".

use std::fs;

use netsplit_check::verdict::RunResult;
use netsplit_protocol::events::{PodState, ServiceState};
use netsplit_run::recorder::{EVENTS_FILE, read_events};

use crate::{
    documentation::{block::Class, page, script::Script},
    fixture::result,
    kubernetes::{Namespace, Node, give_to_user},
};

/// Returns the cluster of the guide, in whose namespace the user now has the Role.
pub(super) fn check(node: &Node) -> Namespace<'_> {
    let shop = node.patroni("shop");
    // netsplit cannot work here until the guide's first block has run.
    shop.admin("label namespace shop pod-security.kubernetes.io/enforce=baseline");
    let leader = shop.admin("get pods --selector role=primary --output jsonpath={.items[*].metadata.name}");
    let pages: Vec<_> = page::all().into_iter().filter(|page| page.has(Class::Pods)).collect();
    Script::of(&pages, Class::PodsAdmin, "").run(node.command("admin").arg("bash"));

    let script = Script::of(&pages, Class::Pods, "");
    fs::remove_file(script.folder().join("policies")).unwrap();
    give_to_user(script.folder());
    script.run(node.command("dba").arg("bash"));

    // The record has what the page says of the report.
    let first = script.folder().join("first");
    let run: RunResult = result(&first);
    assert!(run.figures.each().iter().all(|figure| figure.value.is_some()), "{:#?}", run.figures);
    let events = read_events(&first.join(EVENTS_FILE)).unwrap();
    let mut labelled = events.iter().filter_map(|event| {
        event.after::<Option<PodState>>()?.as_ref()?.primary?.then_some(event.node.as_deref()?)
    });
    assert!(labelled.next() == Some(&leader) && labelled.any(|pod| pod != leader), "the label moves");
    let services = events.iter().filter_map(|event| event.after::<ServiceState>());
    // On a busy machine, a late readiness probe can empty the Service for a moment.
    let last = services.rev().find(|state| state.service == "pg" && !state.nodes.is_empty()).unwrap();
    assert!(last.nodes.len() == 1 && !last.nodes.contains(&leader), "{last:?} after {leader}");
    shop
}
