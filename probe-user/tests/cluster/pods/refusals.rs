//! What Kubernetes or netsplit refuses. Each message names its fix, and the fix works.

use serde_json::json;

use crate::{
    harness::CommandOutput,
    kubernetes::{Namespace, Node},
};

pub(super) fn check(node: &Node) {
    let pods = node.namespace("refusals");
    pods.server("plain", &json!({}));
    pods.server("watched", &json!({}));
    pods.server("on-the-node", &json!({ "hostNetwork": true }));

    let rules = pods.admin("get role netsplit --output jsonpath={.rules[*].resources[0]}");
    let rule = rules.split(' ').position(|resource| resource == "pods/ephemeralcontainers").unwrap();
    pods.admin(&format!(
        r#"patch role netsplit --type json --patch [{{"op":"remove","path":"/rules/{rule}"}}]"#
    ));
    assert_refused(&pods, "plain", &["Role", "pods/ephemeralcontainers", "patch"]);
    pods.grant_role();

    let label = "label --overwrite namespace refusals pod-security.kubernetes.io/enforce";
    pods.admin(&format!("{label}=restricted"));
    let discover = || {
        pods.netsplit(&format!("discover {} --out -", pods.target("watched"))).complaint().replace(' ', "")
    };
    assert!(discover().contains("enforce=baseline"), "{}", discover());
    pods.admin(&format!("{label}=baseline"));
    assert!(discover().contains("neitherPatroninorPostgreSQL"), "{}", discover());
    assert_refused(&pods, "plain", &["pod-security.kubernetes.io/enforce=privileged"]);
    pods.admin(&format!("{label}=privileged"));
    apply(&pods, "plain", "").data();

    assert_refused(&pods, "on-the-node", &["hostNetwork", "--host-network"]);
    apply(&pods, "on-the-node", "--host-network").data();
}

/// Cuts a port that nothing uses, for a moment.
fn apply(pods: &Namespace<'_>, pod: &str, options: &str) -> CommandOutput {
    pods.netsplit(&format!("apply --ports 5433 --action drop --for 1s --on {} {options}", pods.target(pod)))
}

#[track_caller]
fn assert_refused(pods: &Namespace<'_>, pod: &str, fix: &[&str]) {
    let refused = apply(pods, pod, "");
    // A long line can be wrapped at a hyphen or a slash.
    let said = refused.complaint().replace(' ', "");
    assert!(matches!(refused.code, Some(2 | 3)) && fix.iter().all(|word| said.contains(word)), "{refused:?}");
    assert_eq!(pods.ephemeral_containers(pod), "", "the pod is unchanged");
}
