//! The action that deletes a pod.

use std::time::{Duration, Instant};

use super::Kubectl;
use netsplit_base::clock::wait_for;
use netsplit_protocol::agent::{Ability, CheckResult, RefusalReason, Refused, StopCheck};
use netsplit_spec::cluster::Pod;

/// How often a wait asks the API server.
const GLANCE: Duration = Duration::from_millis(300);

/// Deletes a pod, and waits until the API server no longer has it. Returns what happened, in words.
pub(super) fn delete(
    pod: &Pod,
    grace: Option<Duration>,
    timeout: Duration,
    stop: &StopCheck<'_>,
) -> Result<String, Refused> {
    let kubectl = Kubectl::of(pod);
    let uid = || Ok::<_, Refused>(kubectl.pod(&pod.name)?.map(|object| object.metadata.uid));
    let old = uid()?.ok_or_else(|| Refused::of(RefusalReason::Request, format!("there is no pod {pod}")))?;
    let (options, how) = options(grace);
    let began = Instant::now();
    let arguments =
        ["delete", "pod", &pod.name, "--wait=false"].into_iter().chain(options.iter().map(String::as_str));
    kubectl.run(&arguments.collect::<Vec<_>>(), "")?;
    let gone = wait_for(timeout.saturating_sub(began.elapsed()), GLANCE, || match uid() {
        Ok(now) if now.as_ref() == Some(&old) => {
            stop().then(|| Err(Refused::of(RefusalReason::Interrupted, "interrupted".to_owned())))
        }
        other => Some(other),
    });
    gone.ok_or_else(|| {
        let said = format!(
            "the pod {pod} is still terminating after {} s: write a shorter `grace`, or a longer `timeout`",
            timeout.as_secs()
        );
        Refused::of(RefusalReason::Host, said)
    })??;
    Ok(format!("the pod {pod} is deleted{how}"))
}

/// Returns the options of `kubectl delete`, and the same in words. Kubernetes counts in whole seconds.
fn options(grace: Option<Duration>) -> (Vec<String>, String) {
    match grace.map(|grace| grace.as_millis().div_ceil(1000)) {
        None => (Vec::new(), String::new()),
        Some(0) => (vec!["--grace-period=0".to_owned(), "--force".to_owned()], " by force".to_owned()),
        Some(seconds) => {
            (vec![format!("--grace-period={seconds}")], format!(", with a grace of {seconds} s"))
        }
    }
}

/// Asks the API server whether the user may delete the pod. Changes nothing.
pub(super) fn rehearse(pod: &Pod) -> Result<String, Refused> {
    Kubectl::of(pod).run(&["delete", "pod", &pod.name, "--dry-run=server"], "")
}

/// Does the same, for `doctor`.
pub(super) fn check(pod: &Pod) -> CheckResult {
    match rehearse(pod) {
        Ok(_) => CheckResult::works(CheckResult::DELETE_POD, "the API server would delete it".to_owned()),
        Err(refused) => {
            let fix = "only the step `delete_pod` needs that";
            CheckResult::fails(CheckResult::DELETE_POD, Ability::Lacking, refused.said, fix)
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_grace_of_zero_deletes_by_force() {
        for (millis, expected) in
            [(None, ""), (Some(0), "--grace-period=0 --force"), (Some(200), "--grace-period=1")]
        {
            assert_eq!(options(millis.map(Duration::from_millis)).0.join(" "), expected);
        }
    }
}
