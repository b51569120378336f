//! The kubelet as the service manager of a pod. netsplit cannot ask it for anything, but it starts a container again that has ended.

use std::process::Command;

use super::ServiceManager;
use crate::{PatroniProcess, Process, is_own};
use netsplit_base::errors::Failure;
use netsplit_spec::cluster::{Node, Server};

pub struct Kubelet;

impl ServiceManager for Kubelet {
    fn manages(&self, node: &Node) -> bool {
        is_own(&node.transport)
    }

    fn restarts(&self) -> bool {
        true
    }

    /// Leaves that to the container's own supervisor, or to the kubelet. The caller waits for the server.
    fn start(&self, _: Server, _: &Node) -> Result<(), Failure> {
        Ok(())
    }

    fn patronictl(&self, node: &Node, arguments: &[String]) -> Result<Command, Failure> {
        Ok(PatroniProcess::of(Process::of(Server::Patroni, node)?.pid())?.own_patronictl(arguments))
    }

    fn remedy(&self, _: Server, node: &Node) -> String {
        let pod = node.transport.pod();
        let namespace = pod.and_then(|pod| pod.namespace.as_ref()).map(|name| format!(" --namespace {name}"));
        format!(
            "kubectl delete pod {}{}",
            pod.map_or(&node.name, |pod| &pod.name),
            namespace.unwrap_or_default()
        )
    }
}
