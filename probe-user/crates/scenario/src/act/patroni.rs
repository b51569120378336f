//! The requests to Patroni that a step can make, each through the REST API or `patronictl`, and the answers that it expects.

use std::{fmt, ops::RangeInclusive};

use serde_json::json;

use super::{
    ClusterAction, StepContext,
    spec::{ActionSpec, NodeField, wanted},
};
use crate::Needs;
use netsplit_protocol::agent::{Operation, PatroniChange, PatroniRequest, Via};
use netsplit_spec::{
    document::{Reported, Table},
    policy::{Namer, Role},
    schema::{Key, flag, integer, one_of, only_true, text},
};

const VIAS: [(&str, Via); 2] = [("rest", Via::Rest), ("patronictl", Via::Patronictl)];
const STATUS: RangeInclusive<i64> = 100..=599;
const EXIT: RangeInclusive<i64> = 0..=255;

#[derive(Debug)]
struct RequestStep {
    request: Request,
    fields: RequestFields,
}

#[derive(Debug)]
enum Request {
    /// The leader key moves. Without a candidate, Patroni chooses one.
    Switchover { leader: Role, candidate: Option<Role> },
    /// A member takes the leader key, even if another one holds it.
    Failover { candidate: Option<Role> },
    /// Patroni restarts a node's PostgreSQL.
    Restart,
    /// Patroni rebuilds a replica. The answer only says that this has begun; the cluster's state shows the end. With `force`,
    /// Patroni cancels its current task on the node.
    Reinitialise { force: bool },
    /// Patroni stops or resumes managing PostgreSQL. If a scenario switched maintenance mode on, the agent switches it off at the
    /// end of the run.
    Maintenance { on: bool },
}

pub(super) const SWITCHOVER: ActionSpec = ActionSpec {
    key: "switchover",
    example: "switchover = \"NODE\"",
    node: NodeField::Absent,
    timeout: "60s",
    read: |table| {
        let help = "name the node that is to lead, or write true to let Patroni choose";
        let leader = table.optional("leader").map_or(Ok(Role::Leader), |it| Role::read(&it, Namer::Action));
        let fields = RequestFields::read(table);
        let candidate = candidate(table, "switchover", help)?;
        Ok(fields?.of(Request::Switchover { leader: leader?, candidate }))
    },
    keys: || {
        let leader = "The node that the request names as the current leader. The default is `@leader`.";
        let leader = Key::optional("leader", Role::schema(leader, Namer::Action));
        keys([candidate_key("switchover"), leader])
    },
};

pub(super) const FAILOVER: ActionSpec = ActionSpec {
    key: "failover",
    example: "failover = \"NODE\"",
    node: NodeField::Absent,
    timeout: "60s",
    read: |table| {
        let help = "name the node that is to lead; Patroni 3 and 4 refuse a failover without one (true)";
        let fields = RequestFields::read(table);
        let candidate = candidate(table, "failover", help)?;
        Ok(fields?.of(Request::Failover { candidate }))
    },
    keys: || keys([candidate_key("failover")]),
};

pub(super) const RESTART: ActionSpec = ActionSpec {
    key: "restart",
    example: "restart = true",
    node: NodeField::Required,
    timeout: "60s",
    read: |table| {
        let fields = RequestFields::read(table);
        wanted(table, "restart")?;
        Ok(fields?.of(Request::Restart))
    },
    keys: || keys([Key::required("restart", only_true("Patroni restarts the node's PostgreSQL."))]),
};

pub(super) const REINITIALISE: ActionSpec = ActionSpec {
    key: "reinitialise",
    example: "reinitialise = true",
    node: NodeField::Required,
    timeout: "60s",
    read: |table| read_reinitialise(table, "reinitialise"),
    keys: || reinitialise_keys("reinitialise"),
};

/// The same action, as Patroni spells it.
pub(super) const REINITIALIZE: ActionSpec = ActionSpec {
    key: "reinitialize",
    example: "",
    read: |table| read_reinitialise(table, "reinitialize"),
    keys: || reinitialise_keys("reinitialize"),
    ..REINITIALISE
};

pub(super) const MAINTENANCE: ActionSpec = ActionSpec {
    key: "maintenance",
    example: "maintenance = true",
    node: NodeField::Absent,
    timeout: "60s",
    read: |table| {
        let help = "write true to switch it on, false to switch it off";
        let fields = RequestFields::read(table);
        let on = table.required("maintenance", help)?.boolean()?;
        Ok(fields?.of(Request::Maintenance { on }))
    },
    keys: || {
        let about = "`true` switches Patroni's maintenance mode on, `false` switches it off.";
        keys([Key::required("maintenance", flag(about))])
    },
};

fn reinitialise_keys(key: &'static str) -> Vec<Key> {
    keys([
        Key::required(key, only_true("Patroni rebuilds the replica.")),
        Key::optional("force", flag("Whether Patroni cancels its current task on the node.")),
    ])
}

fn read_reinitialise(table: &Table<'_>, key: &'static str) -> Result<Box<dyn ClusterAction>, Reported> {
    let fields = RequestFields::read(table);
    let field = table.optional("force");
    let force = field.map(|value| value.boolean()).transpose();
    wanted(table, key)?;
    let (fields, force) = (fields?, force?);
    if let Some(field) = field
        && force == Some(false)
        && fields.via == Via::Patronictl
    {
        return Err(field.refuse(
            "patronictl asks a person unless it is forced",
            "no server could answer it",
            "leave `force` out, or write via = \"rest\"",
        ));
    }
    let force = force.unwrap_or(fields.via == Via::Patronictl);
    Ok(fields.of(Request::Reinitialise { force }))
}

/// Reads the member that should become leader; `None` lets Patroni choose.
fn candidate(table: &Table<'_>, key: &'static str, help: &str) -> Result<Option<Role>, Reported> {
    let value = table.required(key, help)?;
    if value.as_text().is_some() {
        return Role::read(&value, Namer::Action).map(Some);
    }
    if value.boolean()? {
        return Ok(None);
    }
    Err(value.refuse(format!("`{key} = false` does nothing"), "false", help))
}

fn candidate_key(key: &'static str) -> Key {
    let anyone = json!({"const": true, "description": "Patroni chooses the new leader."});
    let about =
        "The new leader: a node's name, or a role such as `@any-replica`. With `true`, Patroni chooses it.";
    Key::required(key, json!({"anyOf": [Role::schema(about, Namer::Action), anyone], "description": about}))
}

impl ClusterAction for RequestStep {
    fn needs(&self) -> Needs {
        Needs::Patroni
    }

    fn in_words(&self, place: &str) -> String {
        let to = self.candidate().map_or_default(|candidate| format!(" to {candidate}"));
        let request = match &self.request {
            Request::Switchover { leader, .. } => format!("switchover from {leader}{to}"),
            Request::Failover { .. } => format!("failover{to}"),
            Request::Restart => format!("restart PostgreSQL{place}"),
            Request::Reinitialise { force: false } => format!("reinitialise PostgreSQL{place}"),
            Request::Reinitialise { force: true } => format!("reinitialise PostgreSQL{place}, forced"),
            Request::Maintenance { on } => format!("maintenance mode {}", if *on { "on" } else { "off" }),
        };
        format!("{request}{}", self.fields)
    }

    fn operation(&self, context: &StepContext<'_>) -> Result<Operation, String> {
        let leader = match &self.request {
            Request::Switchover { leader, .. } => Some(context.name_of(leader)?),
            _ => context.roles.leader.clone(),
        };
        let candidate = self.candidate().map(|candidate| context.name_of(candidate)).transpose()?;
        let node = context.node.ok_or("the step names no node");
        // The arguments make `patronictl` run without questions.
        let (method, path, mut body, command, mut arguments) = match self.request {
            Request::Switchover { .. } => {
                let arguments = vec!["--force", "--leader", leader.as_deref().unwrap_or_default()];
                ("POST", "/switchover", json!({"leader": leader}), "switchover", arguments)
            }
            // Patroni does not answer at all if the body is an empty object.
            Request::Failover { .. } => {
                ("POST", "/failover", json!({"candidate": null}), "failover", vec!["--force"])
            }
            Request::Restart => ("POST", "/restart", json!({}), "restart", vec![node?, "--force"]),
            Request::Reinitialise { force } => {
                ("POST", "/reinitialize", json!({"force": force}), "reinit", vec![node?, "--force"])
            }
            Request::Maintenance { on } => {
                let command = if on { "pause" } else { "resume" };
                ("PATCH", "/config", json!({"pause": on.then_some(true)}), command, vec!["--wait"])
            }
        };
        if let Some(candidate) = &candidate {
            body["candidate"] = json!(candidate);
            arguments.extend(["--candidate", candidate]);
        }
        let cluster = context.inventory.cluster_of(context.node.or(leader.as_deref()).unwrap_or_default());
        // In a Citus cluster, `patronictl` would ask for the group.
        let group = context.inventory.citus_group.map(|group| group.to_string());
        arguments.extend(group.iter().flat_map(|group| ["--group", group.as_str()]));
        let arguments = [command, &cluster.scope].into_iter().chain(arguments);
        let arguments = arguments.map(str::to_owned).collect();
        // A request without a node goes to the leader, or to another member if the leader does not answer, as with `patronictl`.
        let mut members = context.node.map_or_else(|| cluster.names(), |node| vec![node]);
        members.sort_by_key(|member| Some(*member) != leader.as_deref());
        let change = match self.request {
            Request::Switchover { .. } | Request::Failover { .. } => {
                Some(PatroniChange::Succession { from: leader, to: candidate })
            }
            Request::Maintenance { on } => Some(PatroniChange::Maintenance(on)),
            Request::Restart | Request::Reinitialise { .. } => None,
        };
        Ok(Operation::Patroni(Box::new(PatroniRequest {
            via: self.fields.via,
            method: method.to_owned(),
            path: path.to_owned(),
            body,
            members: members.into_iter().map(str::to_owned).collect(),
            arguments,
            change,
            status: self.fields.status,
            any: self.fields.any,
            answer: self.fields.body.clone(),
            exit: self.fields.exit,
        })))
    }

    fn roles(&self) -> Vec<&Role> {
        let leader = if let Request::Switchover { leader, .. } = &self.request { Some(leader) } else { None };
        leader.into_iter().chain(self.candidate()).collect()
    }

    fn asks_for(&self) -> Option<&'static str> {
        match self.request {
            Request::Switchover { .. } => Some("a switchover"),
            Request::Failover { .. } => Some("a failover"),
            _ => None,
        }
    }

    fn maintenance(&self) -> Option<bool> {
        if let Request::Maintenance { on } = self.request { Some(on) } else { None }
    }

    fn expects_an_answer(&self) -> bool {
        let RequestFields { status, any, body, exit, via: _ } = &self.fields;
        *any || status.is_some() || body.is_some() || exit.is_some()
    }
}

impl RequestStep {
    fn candidate(&self) -> Option<&Role> {
        match &self.request {
            Request::Switchover { candidate, .. } | Request::Failover { candidate } => candidate.as_ref(),
            _ => None,
        }
    }
}

/// The fields that every request has.
#[derive(Debug)]
struct RequestFields {
    via: Via,
    status: Option<u16>,
    /// `status = "any"`: every answer is accepted, and a missing answer, too.
    any: bool,
    body: Option<String>,
    exit: Option<i32>,
}

/// Returns the step's own keys, and those of [`RequestFields`].
fn keys(own: impl IntoIterator<Item = Key>) -> Vec<Key> {
    let via = "How netsplit sends the request: `rest` (the REST API, the default) or `patronictl`.";
    let status = json!({
        "anyOf": [
            integer("Patroni must answer with this HTTP status.", &STATUS),
            {"const": "any", "description": "Every answer is accepted, and also no answer."},
        ],
        "description": "The HTTP status that Patroni must return. The default is 200 or 202.",
    });
    let common = [
        Key::optional("via", one_of(via, &VIAS)),
        Key::optional("status", status),
        Key::optional("body", text("A text that the body of Patroni's answer must contain.")),
        Key::optional("exit", integer("The exit code that `patronictl` must return.", &EXIT)),
    ];
    own.into_iter().chain(common).collect()
}

impl RequestFields {
    fn read(table: &Table<'_>) -> Result<Self, Reported> {
        let via = table.optional("via").map_or(Ok(Via::Rest), |value| value.keyword(&VIAS));
        let status = table.optional("status");
        let any = status.is_some_and(|value| value.says("any"));
        let status = status.filter(|_| !any).map(|value| value.integer(STATUS)).transpose();
        let body = table.optional("body").map(|value| value.text().map(str::to_owned)).transpose();
        let exit = table.optional("exit");
        let fields = Self {
            via: via?,
            status: status?,
            any,
            body: body?,
            exit: exit.map(|value| value.integer(EXIT)).transpose()?,
        };
        match exit {
            Some(value) if fields.via == Via::Rest => Err(value.refuse(
                "a request to the REST API has no exit code",
                "only programs have one",
                "write via = \"patronictl\", too, or expect a `status`",
            )),
            _ => Ok(fields),
        }
    }

    fn of(self, request: Request) -> Box<dyn ClusterAction> {
        Box::new(RequestStep { request, fields: self })
    }
}

/// Prints the text that follows a request's description.
impl fmt::Display for RequestFields {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.via == Via::Patronictl {
            f.write_str(", by patronictl")?;
        }
        let expected = [
            self.status.map(|status| status.to_string()),
            self.any.then(|| "any answer".to_owned()),
            self.exit.map(|exit| format!("exit code {exit}")),
            self.body.as_ref().map(|body| format!("`{body}`")),
        ];
        let expected: Vec<_> = expected.into_iter().flatten().collect();
        if expected.is_empty() { Ok(()) } else { write!(f, ", expecting {}", expected.join(" and ")) }
    }
}
