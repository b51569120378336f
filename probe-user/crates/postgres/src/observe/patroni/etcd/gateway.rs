//! Sends requests to etcd's v3 JSON gateway, with a login where etcd wants one.

use std::{
    error::Error,
    io,
    net::IpAddr,
    sync::{
        Arc, Mutex,
        atomic::{AtomicBool, Ordering::Relaxed},
    },
    time::Duration,
};

use base64::{Engine as _, engine::general_purpose::STANDARD};
use reqwest::{Method, Response, StatusCode, Url};
use serde::{Deserialize, de::DeserializeOwned};
use serde_json::{Value, json};

use super::answers::{EtcdMember, Frame, Frames, KeyValue, LeaseAnswer, MemberList, Range};
use crate::{
    access::{Access, ObserverHttp},
    observe::denial::Denial,
};
use netsplit_base::{errors::in_a_line, threads::lock};
use netsplit_node::observe::timeout;
use netsplit_protocol::events::StoreMember;
use netsplit_spec::cluster::{Inventory, Login, endpoint_address};

const ANSWER_TIMEOUT: Duration = Duration::from_secs(1);

/// etcd hashes the password for each login, which takes a busy machine longer than any other answer.
const LOGIN_TIMEOUT: Duration = Duration::from_secs(5);

/// One endpoint of etcd.
#[derive(Clone, Debug)]
pub(crate) struct Gateway {
    http: ObserverHttp,
    endpoint: String,
    /// Whether its paths begin with `/v3beta`, as in etcd 3.3, and not with `/v3`.
    is_beta: Arc<AtomicBool>,
    /// How long an answer may take.
    limit: Duration,
    /// Shared with the other endpoints. It expires after some minutes without a request.
    token: Arc<Mutex<Option<String>>>,
    /// Locked during a login at this endpoint, so that requests side by side wait for one token.
    logging_in: Arc<tokio::sync::Mutex<()>>,
}

/// Returns every endpoint that the inventory names.
pub(crate) fn gateways(inventory: &Inventory, access: &Access) -> Result<Vec<Gateway>, reqwest::Error> {
    let http = access.etcd_client()?;
    let gateway = |endpoint| Gateway { token: access.etcd_token.clone(), ..Gateway::new(&http, endpoint) };
    Ok(inventory.etcd_urls().iter().map(|endpoint| gateway(endpoint)).collect())
}

/// The reason why an endpoint gave no answer.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub(crate) struct Unanswered(pub(crate) String, pub(crate) Option<Denial>);

impl Gateway {
    /// Returns the value of one key as the quorum has it, or `None` if the key does not exist.
    pub(crate) async fn value(&self, key: &str) -> Result<Option<String>, Unanswered> {
        Ok(self.key(key).await?.map(|kv| kv.value))
    }

    /// Returns one key as the quorum has it, or `None` if it does not exist.
    pub(super) async fn key(&self, key: &str) -> Result<Option<KeyValue>, Unanswered> {
        let range = self.range(key, &format!("{key}\0")).await?;
        Ok(range.kvs.into_iter().next())
    }

    /// Returns the endpoint's address if its member leads etcd.
    pub(crate) async fn as_leader(&self) -> Option<IpAddr> {
        if self.leads().await { self.address() } else { None }
    }

    /// Returns whether its member says that it leads etcd.
    pub(super) async fn leads(&self) -> bool {
        if let Ok(status) = self.ask::<Value>("/maintenance/status", &json!({})).await {
            return status["leader"].is_string() && status["leader"] == status["header"]["member_id"];
        }
        // Some releases of 3.5 and 3.6 give the status only to the role `root`. The metrics need no login.
        self.state_in_metrics().await == Some(StoreMember::Leads)
    }

    /// Returns what its member says of itself, or `None` if it answers without saying that. Does not log in, because a login needs a quorum.
    pub(super) async fn state(&self) -> Option<StoreMember> {
        let request = json!({});
        let asking = async {
            let answer = self.post("/maintenance/status", &request, self.token()).await.ok()?;
            Some(answer.json::<Value>().await.unwrap_or_default())
        };
        let Ok(Some(status)) = self.in_time(asking).await else { return Some(StoreMember::Silent) };
        let Some(own_id) = status["header"]["member_id"].as_str() else {
            return self.state_in_metrics().await;
        };
        Some(match status["leader"].as_str() {
            None | Some("0") => StoreMember::WithoutLeader,
            Some(leader) if leader == own_id => StoreMember::Leads,
            Some(_) => StoreMember::Follows,
        })
    }

    async fn state_in_metrics(&self) -> Option<StoreMember> {
        let request = self.http.request(Method::GET, &format!("{}/metrics", self.endpoint));
        let metrics = async { self.http.send(request).await.ok()?.text().await.ok() };
        let Ok(Some(metrics)) = self.in_time(metrics).await else { return Some(StoreMember::Silent) };
        let signs = [
            ("etcd_server_is_leader 1", StoreMember::Leads),
            ("etcd_server_has_leader 1", StoreMember::Follows),
            ("etcd_server_has_leader 0", StoreMember::WithoutLeader),
        ];
        let (_, state) = signs.into_iter().find(|(sign, _)| metrics.lines().any(|line| line == *sign))?;
        Some(state)
    }

    /// Returns the term of Raft in which the quorum answers a read of this key.
    pub(super) async fn term(&self, key: &str) -> Result<u64, Unanswered> {
        let range = self.range(key, &format!("{key}\0")).await?;
        Ok(range.header.raft_term.unsigned_abs())
    }

    pub(super) fn address(&self) -> Option<IpAddr> {
        endpoint_address(&self.endpoint)
    }

    /// Returns the name or the address in its URL.
    pub(super) fn host(&self) -> Option<String> {
        Url::parse(&self.endpoint).ok()?.host_str().map(str::to_owned)
    }

    /// Returns all members.
    pub(crate) async fn members(&self) -> Result<Vec<EtcdMember>, Unanswered> {
        let MemberList { members } = self.ask("/cluster/member/list", &json!({})).await?;
        Ok(members)
    }

    /// Returns an endpoint for each member of which `known` has none. They have this endpoint's login.
    pub(super) async fn others(&self, known: &[Self]) -> Result<Vec<Self>, Unanswered> {
        let is_known = |url: &String| known.iter().any(|known| known.endpoint == url.trim_end_matches('/'));
        let members = self.members().await?;
        let unknown = members.iter().filter(|member| !member.urls.iter().any(is_known));
        let urls = unknown.filter_map(|member| member.urls.iter().find(|url| is_beside(&self.endpoint, url)));
        Ok(urls
            .map(|url| Self { token: self.token.clone(), limit: self.limit, ..Self::new(&self.http, url) })
            .collect())
    }

    /// Returns the remaining time of a lease. The request does not renew it.
    pub(super) async fn lease(&self, id: i64) -> Result<LeaseAnswer, Unanswered> {
        // All versions have this path. etcd 3.3 has no shorter one.
        self.ask("/kv/lease/timetolive", &json!({ "ID": id.to_string() })).await
    }

    pub(crate) fn new(http: &ObserverHttp, endpoint: &str) -> Self {
        Self {
            http: http.clone(),
            endpoint: endpoint.trim_end_matches('/').to_owned(),
            is_beta: Arc::default(),
            limit: ANSWER_TIMEOUT,
            token: Arc::default(),
            logging_in: Arc::default(),
        }
    }

    /// Doubles the time limit, because other tests use the processor at the same time.
    #[cfg(test)]
    pub(super) fn patient(self) -> Self {
        Self { limit: 2 * self.limit, ..self }
    }

    /// Returns the keys from `first` up to `end`, without `end`, as the quorum has them.
    pub(super) async fn range(&self, first: &str, end: &str) -> Result<Range, Unanswered> {
        let request = json!({ "key": STANDARD.encode(first), "range_end": STANDARD.encode(end) });
        self.ask("/kv/range", &request).await
    }

    /// Sends a request. If this etcd does not have the path, tries that of the other versions. If etcd refuses the request because of a
    /// missing or old token, logs in and sends it again.
    async fn ask<T: DeserializeOwned>(&self, path: &str, request: &Value) -> Result<T, Unanswered> {
        let send = |token| self.in_time(self.post(path, request, token));
        let (token, is_beta) = (self.token(), self.is_beta.load(Relaxed));
        let mut answer = send(token.clone()).await?;
        if answer.as_ref().is_ok_and(|answer| answer.status() == StatusCode::NOT_FOUND) {
            self.is_beta.store(!is_beta, Relaxed);
            answer = send(token.clone()).await?;
        }
        if let (Some(login), Ok(refusal)) = (self.http.login(), &answer)
            && is_about_login(refusal.status())
        {
            let login = timeout(LOGIN_TIMEOUT, self.log_in(login, token));
            login.await.map_err(|_| self.unanswered("no answer to the login in time"))??;
            answer = send(self.token()).await?;
        }
        self.in_time(self.read(answer)).await?
    }

    async fn in_time<T>(&self, work: impl Future<Output = T>) -> Result<T, Unanswered> {
        timeout(self.limit, work).await.map_err(|_| self.unanswered("no answer in time"))
    }

    /// Watches the keys from `first` up to `end` for every change since `revision`, including that one. Does not log in, so
    /// read the range first: that renews an old token, and finds the paths of this etcd.
    pub(super) async fn watch(&self, first: &str, end: &str, revision: i64) -> Result<Changes, Unanswered> {
        let request = json!({ "create_request": {
            "key": STANDARD.encode(first),
            "range_end": STANDARD.encode(end),
            "start_revision": revision.to_string(),
        } });
        let answer = self.post("/watch", &request, self.token());
        let response = timeout(self.limit, async { self.accepted(answer.await).await })
            .await
            .map_err(|_| self.unanswered("no watch in time"))??;
        Ok(Changes { gateway: self.clone(), response, frames: Frames::default() })
    }

    async fn post(&self, path: &str, body: &Value, token: Option<String>) -> io::Result<Response> {
        let version = if self.is_beta.load(Relaxed) { "v3beta" } else { "v3" };
        let mut request = self.http.request(Method::POST, &format!("{}/{version}{path}", self.endpoint));
        if let Some(token) = token {
            request = request.header("authorization", token);
        }
        self.http.send(request.json(body)).await
    }

    /// Returns an answer, or etcd's own error message if it refuses the request.
    async fn accepted(&self, answer: io::Result<Response>) -> Result<Response, Unanswered> {
        let answer = answer.map_err(|error| self.failed(&error))?;
        let status = answer.status();
        if status.is_success() {
            return Ok(answer);
        }
        let body: Value = answer.json().await.unwrap_or_default();
        // Since version 3.6, etcd has only `message`.
        let why = body["error"].as_str().or(body["message"].as_str());
        let denial = match status {
            StatusCode::FORBIDDEN if body.is_object() => Some(Denial::NoPermission),
            // etcd gives this the code of every invalid argument.
            _ => why.is_some_and(|why| why.ends_with("user name is empty")).then_some(Denial::NoLogin),
        };
        Err(Unanswered(self.unanswered(why.unwrap_or(&status.to_string())).0, denial))
    }

    async fn read<T: DeserializeOwned>(&self, answer: io::Result<Response>) -> Result<T, Unanswered> {
        self.accepted(answer).await?.json().await.map_err(|error| self.failed(&error))
    }

    fn token(&self) -> Option<String> {
        lock(&self.token).clone()
    }

    /// Replaces the token that etcd refused, unless another request has already done so.
    async fn log_in(
        &self,
        Login { user, password }: &Login,
        refused: Option<String>,
    ) -> Result<(), Unanswered> {
        #[derive(Deserialize)]
        struct Authenticated {
            token: String,
        }
        let _one_at_a_time = self.logging_in.lock().await;
        if self.token() == refused {
            let request = json!({ "name": user, "password": password });
            let answer = self.post("/auth/authenticate", &request, None).await;
            let Authenticated { token } = self.read(answer).await?;
            *lock(&self.token) = Some(token);
        }
        Ok(())
    }

    fn failed(&self, error: &(dyn Error + 'static)) -> Unanswered {
        Unanswered(self.unanswered(&in_a_line(error)).0, Denial::of(error))
    }

    fn unanswered(&self, why: &str) -> Unanswered {
        Unanswered(format!("{}: {why}", self.endpoint), None)
    }
}

/// Returns whether a URL that the member at `endpoint` names can be used in its place. The login must not leave TLS. A loopback address
/// in the answer of another host does not lead to that host.
fn is_beside(endpoint: &str, url: &str) -> bool {
    let (Ok(endpoint), Ok(url)) = (Url::parse(endpoint), Url::parse(url)) else { return false };
    let is_local = |url: &Url| {
        let host = url.host_str().unwrap_or_default().trim_matches(['[', ']']);
        host == "localhost" || host.parse::<IpAddr>().is_ok_and(|ip| ip.is_loopback() || ip.is_unspecified())
    };
    url.scheme() == endpoint.scheme() && (!is_local(&url) || is_local(&endpoint))
}

/// Returns whether etcd answers so if the token is missing, unknown, or older than the last change of a user. Some versions answer 500 to
/// an old token.
fn is_about_login(status: StatusCode) -> bool {
    matches!(status, StatusCode::BAD_REQUEST | StatusCode::UNAUTHORIZED | StatusCode::INTERNAL_SERVER_ERROR)
}

/// A running watch.
pub(super) struct Changes {
    gateway: Gateway,
    response: Response,
    frames: Frames,
}

impl Changes {
    /// Waits for the next frames, and returns at least one.
    pub(super) async fn next(&mut self) -> Result<Vec<Frame>, Unanswered> {
        loop {
            let chunk = self.response.chunk().await;
            let chunk = chunk
                .map_err(|error| self.gateway.failed(&error))?
                .ok_or_else(|| self.gateway.unanswered("the watch ended"))?;
            let frames =
                self.frames.split(&chunk).map_err(|error| self.gateway.unanswered(&error.to_string()))?;
            if !frames.is_empty() {
                return Ok(frames);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use std::{
        sync::atomic::{AtomicU64, Ordering::SeqCst},
        thread,
    };

    use tokio::time::sleep;

    use super::*;
    use crate::observe::{fakes, patroni::roles::Roster};
    use netsplit_spec::{
        cluster::{EtcdEndpoints, Timings},
        policy::Roles,
    };

    #[test]
    fn only_urls_that_lead_to_another_member_safely_are_used() {
        for (endpoint, url, is_used) in [
            ("https://db1:2379", "https://db2:2379", true),
            ("http://127.0.0.1:2379", "http://127.0.0.1:22379", true),
            ("https://db1:2379", "http://db2:2379", false),
            ("http://db1:2379", "http://localhost:2379", false),
            ("http://db1:2379", "http://[::1]:2379", false),
            ("http://db1:2379", "http://0.0.0.0:2379", false),
            ("http://db1:2379", "db2", false),
        ] {
            assert_eq!(is_beside(endpoint, url), is_used, "{endpoint} {url}");
        }
    }

    const NO_KEYS: &str = r#"{"header":{"revision":"4"}}"#;

    /// Starts an etcd that accepts only the token of its last login, and answers with the status `refusal` to all other requests.
    /// All its paths begin with `prefix`. Returns its endpoint.
    fn etcd_with_users(
        prefix: &'static str,
        logins: &Arc<AtomicU64>,
        login_takes: Duration,
        refusal: u16,
    ) -> String {
        let logins = logins.clone();
        fakes::gateway(move |path, token| {
            let Some(path) = path.strip_prefix(prefix) else {
                return (404, "404 page not found".to_owned());
            };
            if path == "auth/authenticate" {
                let login = logins.fetch_add(1, SeqCst) + 1;
                thread::sleep(login_takes);
                (200, format!(r#"{{"token":"token-{login}"}}"#))
            } else if token == format!("token-{}", logins.load(SeqCst)) {
                (200, NO_KEYS.to_owned())
            } else {
                (refusal, r#"{"error":"etcdserver: invalid auth token"}"#.to_owned())
            }
        })
    }

    fn with_login(endpoints: &[&str]) -> (Inventory, Access) {
        let login = Login { user: "root".to_owned(), password: "secret".to_owned() };
        let endpoints = endpoints.iter().map(|&endpoint| endpoint.to_owned()).collect();
        let inventory = Inventory {
            etcd: EtcdEndpoints { login: Some(login), ..EtcdEndpoints::at(endpoints) },
            ..Inventory::new("lab", Timings::DEFAULT, Vec::new())
        };
        let access = Access::of(&inventory);
        (inventory, access)
    }

    fn gateway_with_login(endpoint: &str) -> Gateway {
        let (inventory, access) = with_login(&[endpoint]);
        gateways(&inventory, &access).unwrap().remove(0).patient()
    }

    #[tokio::test]
    async fn the_metrics_say_who_leads_if_only_root_gets_the_status() {
        for leads in [false, true] {
            let endpoint = fakes::gateway(move |path, _| match path {
                "/metrics" => {
                    (200, format!("etcd_server_has_leader 1\netcd_server_is_leader {}\n", u8::from(leads)))
                }
                _ => (403, r#"{"message":"etcdserver: permission denied"}"#.to_owned()),
            });
            let http = Access::default().etcd_client().unwrap();
            assert_eq!(Gateway::new(&http, &endpoint).patient().as_leader().await.is_some(), leads);
        }
    }

    #[tokio::test]
    async fn one_slow_login_is_enough_for_all_requests() {
        let logins = Arc::default();
        let slow = 2 * ANSWER_TIMEOUT + Duration::from_millis(200);
        let (inventory, access) = with_login(&[&etcd_with_users("/v3/", &logins, slow, 400)]);
        let gateway = || gateways(&inventory, &access).unwrap().remove(0).patient();
        let (observer, client) = (gateway(), gateway());
        assert_eq!(tokio::join!(observer.value("a"), observer.value("b")), (Ok(None), Ok(None)));
        assert_eq!(client.value("c").await, Ok(None));
        assert_eq!(logins.load(SeqCst), 1);
    }

    #[tokio::test]
    async fn only_a_refusal_about_the_login_renews_the_token() {
        for (prefix, refusal, renews) in [
            ("/v3/", 400, true),
            ("/v3/", 401, true),
            ("/v3/", 500, true),
            ("/v3/", 408, false),
            ("/v3/", 503, false),
            // etcd 3.3.
            ("/v3beta/", 400, true),
        ] {
            let logins = Arc::default();
            let etcd = gateway_with_login(&etcd_with_users(prefix, &logins, Duration::ZERO, refusal));
            for _ in 0..2 {
                assert_eq!(etcd.value("a").await.is_ok(), renews, "{prefix} {refusal}");
                assert_eq!(etcd.watch("a", "b", 5).await.is_ok(), renews, "{prefix} {refusal}");
                // Another program logs in, so this etcd refuses the token from now on.
                logins.fetch_add(1, SeqCst);
            }
            assert_eq!(logins.load(SeqCst), if renews { 4 } else { 2 }, "{prefix} {refusal}");
        }
    }

    #[tokio::test]
    async fn a_login_that_hangs_does_not_delay_other_endpoints() {
        let hanging = Arc::default();
        let hangs = etcd_with_users("/v3/", &hanging, Duration::from_secs(20), 401);
        // It counts its logins from another number, so each endpoint refuses the tokens of the other.
        let healthy = etcd_with_users("/v3/", &Arc::new(AtomicU64::new(6)), Duration::ZERO, 401);
        let (inventory, access) = with_login(&[&hangs, &healthy]);
        let gateways: Vec<_> =
            gateways(&inventory, &access).unwrap().into_iter().map(Gateway::patient).collect();
        let roster = Roster::new(&inventory, &access).unwrap();
        let during_login = async {
            while hanging.load(SeqCst) == 0 {
                sleep(Duration::from_millis(5)).await;
            }
            (gateways[1].value("a").await, roster.roles().await)
        };
        tokio::select! {
            answer = gateways[0].value("a") => panic!("{answer:?}"),
            answers = during_login => assert_eq!(answers, (Ok(None), Ok(Roles::default()))),
        }
    }

    #[tokio::test]
    async fn etcd_without_authentication_is_read_without_a_token() {
        let etcd = fakes::gateway(|path, token| match (path, token) {
            ("/v3/kv/range", "") => (200, NO_KEYS.to_owned()),
            _ => (400, r#"{"error":"etcdserver: authentication is not enabled"}"#.to_owned()),
        });
        assert_eq!(gateway_with_login(&etcd).value("a").await, Ok(None));
    }

    #[tokio::test]
    async fn a_refused_login_is_explained_in_the_words_of_etcd() {
        for field in ["error", "message"] {
            let etcd = fakes::gateway(move |path, _| match path {
                "/v3/auth/authenticate" => (400, format!(r#"{{"{field}":"wrong password","code":3}}"#)),
                _ => (400, format!(r#"{{"{field}":"no user","code":3}}"#)),
            });
            let answer = gateway_with_login(&etcd).value("a").await;
            assert_eq!(answer, Err(Unanswered(format!("{etcd}: wrong password"), None)));
        }
    }
}
