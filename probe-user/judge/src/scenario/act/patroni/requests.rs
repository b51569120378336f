//! The requests to Patroni that a step can make, each through the REST API or `patronictl`.

use serde_json::{Map, Value, json};

use super::{
    super::{
        ClusterAction, StepContext,
        spec::{ActionSpec, NodeField},
    },
    fields::{RequestFields, StepRequest, arguments, candidate, first, member, wanted},
};
use netsplit_model::{
    agent::{Operation, PatroniChange, Via},
    document::{Reported, Table},
    policy::{Namer, Role},
    schema::{Key, flag, only_true},
};

/// The leader key moves (`POST /switchover`, `patronictl switchover`).
pub(in super::super) const SWITCHOVER: ActionSpec = ActionSpec {
    key: "switchover",
    example: "switchover = \"NODE\"",
    node: NodeField::Absent,
    timeout: "60s",
    read: read_switchover,
    keys: switchover_keys,
};

#[derive(Debug)]
struct Switchover {
    leader: Role,
    candidate: Option<Role>,
    fields: RequestFields,
}

fn read_switchover(table: &Table<'_>) -> Result<Box<dyn ClusterAction>, Reported> {
    let help = "name the node that is to lead, or write true to let Patroni choose";
    let leader = table.optional("leader").map(|value| Role::read(&value, Namer::Action)).transpose();
    let fields = RequestFields::read(table);
    let candidate = candidate(&table.required("switchover", help)?, help)?;
    Ok(Box::new(Switchover { leader: leader?.unwrap_or(Role::Leader), candidate, fields: fields? }))
}

fn switchover_keys() -> Vec<Key> {
    RequestFields::keys([
        member("switchover"),
        Key::optional(
            "leader",
            Role::schema(
                "The node that the request names as the current leader. The default is `@leader`.",
                Namer::Action,
            ),
        ),
    ])
}

impl ClusterAction for Switchover {
    fn in_words(&self, _: &str) -> String {
        let to = self.candidate.as_ref().map(|candidate| format!(" to {candidate}")).unwrap_or_default();
        format!("switchover from {}{to}{}", self.leader, self.fields)
    }

    fn operation(&self, context: &StepContext<'_>) -> Result<Operation, String> {
        let leader = context.name_of(&self.leader)?;
        let candidate = self.candidate.as_ref().map(|candidate| context.name_of(candidate)).transpose()?;
        let mut body = Map::from_iter([("leader".to_owned(), json!(leader))]);
        let mut rest = vec!["--force", "--leader", &leader];
        if let Some(candidate) = &candidate {
            body.insert("candidate".to_owned(), json!(candidate));
            rest.extend(["--candidate", candidate]);
        }
        Ok(self.fields.ask(StepRequest {
            method: "POST",
            path: "/switchover",
            body: Value::Object(body),
            members: first(Some(&leader), context),
            arguments: arguments("switchover", context, &rest),
            change: Some(PatroniChange::Succession { from: Some(leader.clone()), to: candidate.clone() }),
        }))
    }

    fn roles(&self) -> Vec<&Role> {
        [&self.leader].into_iter().chain(&self.candidate).collect()
    }
}

/// A member takes the leader key, even if another one holds it (`POST /failover`, `patronictl failover`).
pub(in super::super) const FAILOVER: ActionSpec = ActionSpec {
    key: "failover",
    example: "failover = \"NODE\"",
    node: NodeField::Absent,
    timeout: "60s",
    read: read_failover,
    keys: failover_keys,
};

#[derive(Debug)]
struct Failover {
    candidate: Option<Role>,
    fields: RequestFields,
}

fn read_failover(table: &Table<'_>) -> Result<Box<dyn ClusterAction>, Reported> {
    let help = "name the node that is to lead; Patroni 3 and 4 refuse a failover without one (true)";
    let fields = RequestFields::read(table);
    let candidate = candidate(&table.required("failover", help)?, help)?;
    Ok(Box::new(Failover { candidate, fields: fields? }))
}

fn failover_keys() -> Vec<Key> {
    RequestFields::keys(vec![member("failover")])
}

impl ClusterAction for Failover {
    fn in_words(&self, _: &str) -> String {
        let to = self.candidate.as_ref().map(|candidate| format!(" to {candidate}")).unwrap_or_default();
        format!("failover{to}{}", self.fields)
    }

    fn operation(&self, context: &StepContext<'_>) -> Result<Operation, String> {
        let candidate = self.candidate.as_ref().map(|candidate| context.name_of(candidate)).transpose()?;
        let mut rest = vec!["--force"];
        if let Some(candidate) = &candidate {
            rest.extend(["--candidate", candidate]);
        }
        Ok(self.fields.ask(StepRequest {
            method: "POST",
            path: "/failover",
            // Patroni does not answer at all if the body is an empty object.
            body: json!({"candidate": candidate}),
            members: first(context.roles.leader.as_deref(), context),
            arguments: arguments("failover", context, &rest),
            change: Some(PatroniChange::Succession {
                from: context.roles.leader.clone(),
                to: candidate.clone(),
            }),
        }))
    }

    fn roles(&self) -> Vec<&Role> {
        self.candidate.iter().collect()
    }
}

/// Patroni restarts a node's PostgreSQL (`POST /restart`, `patronictl restart`).
pub(in super::super) const RESTART: ActionSpec = ActionSpec {
    key: "restart",
    example: "restart = true",
    node: NodeField::Required,
    timeout: "60s",
    read: read_restart,
    keys: restart_keys,
};

#[derive(Debug)]
struct Restart(RequestFields);

fn read_restart(table: &Table<'_>) -> Result<Box<dyn ClusterAction>, Reported> {
    let fields = RequestFields::read(table);
    wanted(table, "restart")?;
    Ok(Box::new(Restart(fields?)))
}

fn restart_keys() -> Vec<Key> {
    RequestFields::keys([Key::required("restart", only_true("Patroni restarts the node's PostgreSQL."))])
}

impl ClusterAction for Restart {
    fn in_words(&self, place: &str) -> String {
        format!("restart PostgreSQL{place}{}", self.0)
    }

    fn operation(&self, context: &StepContext<'_>) -> Result<Operation, String> {
        let node = context.node.ok_or("the step names no node")?;
        Ok(self.0.ask(StepRequest {
            method: "POST",
            path: "/restart",
            body: json!({}),
            members: vec![node.to_owned()],
            arguments: arguments("restart", context, &[node, "--force"]),
            change: None,
        }))
    }
}

/// Patroni rebuilds a replica (`POST /reinitialize`, `patronictl reinit`). The answer only says that this has begun; the
/// cluster's state shows the end.
pub(in super::super) const REINITIALISE: ActionSpec = ActionSpec {
    key: "reinitialise",
    example: "reinitialise = true",
    node: NodeField::Required,
    timeout: "60s",
    read: read_reinitialise,
    keys: reinitialise_keys,
};

#[derive(Debug)]
struct Reinitialise {
    /// Whether Patroni cancels its current task on the node.
    force: bool,
    fields: RequestFields,
}

fn read_reinitialise(table: &Table<'_>) -> Result<Box<dyn ClusterAction>, Reported> {
    let fields = RequestFields::read(table);
    let field = table.optional("force");
    let force = field.map(|value| value.boolean()).transpose();
    wanted(table, "reinitialise")?;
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
    Ok(Box::new(Reinitialise { force: force.unwrap_or(fields.via == Via::Patronictl), fields }))
}

fn reinitialise_keys() -> Vec<Key> {
    RequestFields::keys([
        Key::required("reinitialise", only_true("Patroni rebuilds the replica.")),
        Key::optional("force", flag("Whether Patroni cancels its current task on the node.")),
    ])
}

impl ClusterAction for Reinitialise {
    fn in_words(&self, place: &str) -> String {
        let force = if self.force { ", forced" } else { "" };
        format!("reinitialise PostgreSQL{place}{force}{}", self.fields)
    }

    fn operation(&self, context: &StepContext<'_>) -> Result<Operation, String> {
        let node = context.node.ok_or("the step names no node")?;
        Ok(self.fields.ask(StepRequest {
            method: "POST",
            path: "/reinitialize",
            body: json!({"force": self.force}),
            members: vec![node.to_owned()],
            arguments: arguments("reinit", context, &[node, "--force"]),
            change: None,
        }))
    }
}

/// Patroni stops or resumes managing PostgreSQL (`PATCH /config`, `patronictl pause` and `resume`). If a scenario switched
/// maintenance mode on, the agent switches it off at the end of the run.
pub(in super::super) const MAINTENANCE: ActionSpec = ActionSpec {
    key: "maintenance",
    example: "maintenance = true",
    node: NodeField::Absent,
    timeout: "60s",
    read: read_maintenance,
    keys: maintenance_keys,
};

#[derive(Debug)]
struct Maintenance {
    on: bool,
    fields: RequestFields,
}

fn read_maintenance(table: &Table<'_>) -> Result<Box<dyn ClusterAction>, Reported> {
    let fields = RequestFields::read(table);
    let on =
        table.required("maintenance", "write true to switch it on, false to switch it off")?.boolean()?;
    Ok(Box::new(Maintenance { on, fields: fields? }))
}

fn word(on: bool) -> &'static str {
    if on { "on" } else { "off" }
}

fn maintenance_keys() -> Vec<Key> {
    RequestFields::keys([Key::required(
        "maintenance",
        flag("`true` switches Patroni's maintenance mode on, `false` switches it off."),
    )])
}

impl ClusterAction for Maintenance {
    fn in_words(&self, _: &str) -> String {
        format!("maintenance mode {}{}", word(self.on), self.fields)
    }

    fn operation(&self, context: &StepContext<'_>) -> Result<Operation, String> {
        Ok(self.fields.ask(StepRequest {
            method: "PATCH",
            path: "/config",
            body: json!({"pause": self.on.then_some(true)}),
            members: first(context.roles.leader.as_deref(), context),
            arguments: arguments(if self.on { "pause" } else { "resume" }, context, &["--wait"]),
            change: Some(PatroniChange::Maintenance(self.on)),
        }))
    }
}
