//! Requests to Patroni's REST API from the observer's network namespace.

use std::time::Duration;

use reqwest::{Error, Method};
use serde_json::Value;

use crate::{
    access::{Access, UNVERIFIED},
    observe::denial::Denial,
};
use netsplit_base::errors::in_a_line;
use netsplit_host::{ProgramError, block_on, observer, within};
use netsplit_node::act::{ActError, ActionContext};
use netsplit_protocol::events::Answered;
use netsplit_spec::cluster::{Node, Target};

/// How long a node may take to accept the connection before the next one is asked.
const CONNECT: Duration = Duration::from_secs(2);

/// Runs work until it is done or the run is interrupted.
pub(super) fn run_until_stopped<T: Send>(
    context: &ActionContext<'_>,
    work: impl Future<Output = T> + Send,
) -> Result<T, ActError> {
    let interruptible = async {
        tokio::select! {
            done = work => Ok(done),
            () = stopped(context.stop) => Err(ActError::Interrupted),
        }
    };
    run(observer(context.cluster), interruptible)?
}

/// Runs work in a network namespace.
pub(super) fn run<T: Send>(place: &Target, work: impl Future<Output = T> + Send) -> Result<T, ActError> {
    let unstarted = |source| ProgramError::Start { command: "an event loop".to_owned(), source };
    Ok(within(place, || block_on(work))?.map_err(unstarted)?)
}

/// Sends a request to the first node that can be reached. A request that was sent is never sent again.
pub(super) async fn ask_each(
    access: &Access,
    nodes: &[&Node],
    method: &Method,
    path: &str,
    body: &Value,
    timeout: Duration,
) -> Answered {
    let mut last = Answered { body: "no node".to_owned(), ..Answered::default() };
    for node in nodes {
        let url = access.rest(node).url(path);
        last.request = format!("{method} {url} {body}");
        match send(access, node, path, method, body, timeout).await {
            Ok((status, text)) => {
                last.status = Some(status);
                last.body = text;
                return last;
            }
            Err(error) => {
                last.body = in_a_line(&error);
                if !error.is_unsent() {
                    return last;
                }
            }
        }
    }
    last
}

/// Returns a node's answer, even if its status is an error.
pub(super) async fn get(access: &Access, node: &Node, path: &str, timeout: Duration) -> Result<Value, Error> {
    let client = access.rest_client().connect_timeout(CONNECT).build()?;
    client.get(access.rest(node).url(path)).timeout(timeout).send().await?.json().await
}

/// Why a request has no answer.
#[derive(Debug, thiserror::Error)]
pub(super) enum Unanswered {
    /// netsplit cannot verify the server.
    #[error("{0}")]
    Withheld(String),
    #[error(transparent)]
    Failed(Error),
}

impl Unanswered {
    fn is_unsent(&self) -> bool {
        match self {
            Self::Withheld(_) => true,
            Self::Failed(error) => error.is_connect(),
        }
    }
}

impl From<Error> for Unanswered {
    fn from(error: Error) -> Self {
        if Denial::of(&error) == Some(Denial::ServersCertificate) {
            return Self::Withheld(format!("{}; {UNVERIFIED}", in_a_line(&error)));
        }
        Self::Failed(error)
    }
}

/// Sends a request with Patroni's login.
pub(super) async fn send(
    access: &Access,
    node: &Node,
    path: &str,
    method: &Method,
    body: &Value,
    timeout: Duration,
) -> Result<(u16, String), Unanswered> {
    let request = access.rest_request(node, method.clone(), path, CONNECT).map_err(Unanswered::Withheld)?;
    let response = request.timeout(timeout).json(body).send().await?;
    Ok((response.status().as_u16(), response.text().await?.trim().to_owned()))
}

async fn stopped(stop: &(dyn Fn() -> bool + Sync)) {
    while !stop() {
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
}

#[cfg(test)]
mod tests {
    use std::{net::SocketAddr, sync::mpsc};

    use serde_json::json;

    use super::*;
    use crate::observe::fakes::patroni;

    fn node(name: &str, at: SocketAddr) -> Node {
        Node { rest_port: at.port(), ..Node::new(name, Target::Local, at.ip()) }
    }

    #[tokio::test]
    async fn the_first_patroni_that_can_be_reached_answers() {
        // No server listens on port 1.
        let nowhere = node("pg1", ([127, 0, 0, 1], 1).into());
        for (method, path, body, answer, status) in [
            (Method::POST, "/switchover", json!({"leader": "pg1"}), "412 Precondition Failed", 412),
            (Method::POST, "/restart", json!({}), "202 Accepted", 202),
            (Method::PATCH, "/config", json!({"pause": null}), "200 OK", 200),
        ] {
            let (asked, requests) = mpsc::channel();
            let at = patroni(move |request| {
                asked.send(request.to_owned()).expect("the test waits for it");
                (answer, "it says why\n".to_owned())
            });
            let there = node("pg2", at);
            let nodes = [&nowhere, &there];
            let answered =
                ask_each(&Access::default(), &nodes, &method, path, &body, Duration::from_secs(20)).await;
            assert_eq!((answered.status, answered.body.as_str()), (Some(status), "it says why"));
            assert_eq!(answered.request, format!("{method} http://{at}{path} {body}"));
            assert_eq!(requests.recv().expect("a request"), format!("{method} {path} {body}"));
        }
        let answered =
            ask_each(&Access::default(), &[&nowhere], &Method::POST, "/restart", &json!({}), CONNECT).await;
        assert_eq!((answered.status, answered.exit), (None, None));
        assert!(answered.body.contains("refused"), "{answered:?}");
    }
}
