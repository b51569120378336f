//! What each step and expectation needs of a cluster.

use std::collections::BTreeSet;

use crate::{
    Amount, Check, Condition, Expectation, ExpectedState, Expression, Impossible, NodeCondition,
    PreparedScenario, Step, StepKind, Stretch, StretchEnd, Timing, Window, mistakes::step_in_words,
};
use netsplit_spec::{
    cluster::{Inventory, Server, Target},
    document::list_of,
    policy::{Policy, Role},
    system::Word,
};

/// What a part of a scenario needs of a cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Needs {
    Nothing,
    /// netsplit must know which node leads.
    Roles,
    Postgres,
    Patroni,
    /// netsplit must be able to signal this server.
    Server(Server),
    /// netsplit must watch this server's process on the nodes.
    Process(Server),
    /// netsplit must be able to start PostgreSQL itself.
    OwnStart,
    /// The cluster must have a configuration store: that of Patroni, or the API server of Kubernetes.
    Store,
    /// The step's nodes must be pods.
    Pod,
}

const ELSEWHERE: &str = "leave it out, or use `run` or `that = \"command\"` with your system's own tools";

impl Needs {
    /// Returns what this cluster lacks, and the fix.
    fn lacking(self, cluster: &Inventory) -> Option<(String, String)> {
        let profile = cluster.profile();
        let has_patroni = profile.knows(Server::Patroni);
        let described = || cluster.nodes.iter().flat_map(|node| cluster.described_servers(node));
        let lacks = |what: &str, fix: &str| Some((what.to_owned(), fix.to_owned()));
        match self {
            Self::Roles => {
                let fix = "add [system] with `role` to the inventory, or name nodes instead of roles";
                lacks(&format!("needs to know which node leads, but {}", cluster.why_no_roles()?), fix)
            }
            Self::Store if cluster.api_server().is_some() => None,
            Self::Store => Self::Patroni.lacking(cluster),
            Self::Nothing | Self::Pod => None,
            Self::Patroni if has_patroni => None,
            Self::Patroni if cluster.is_pair() => lacks(
                "needs one cluster under Patroni, but the inventory has two",
                "leave it out, or use the inventory of one site, which `netsplit discover --patroni SCOPE` writes",
            ),
            Self::Patroni => lacks("needs Patroni, which this cluster does not have", ELSEWHERE),
            Self::Postgres if profile.knows(Server::Postgres) => None,
            Self::Postgres => {
                lacks("needs PostgreSQL, which netsplit does not watch in this cluster", ELSEWHERE)
            }
            Self::OwnStart if has_patroni || cluster.is_pair() => lacks(
                "cannot be done, because PostgreSQL is started by Patroni",
                "leave the step out, or write start = \"patroni\" if Patroni was stopped",
            ),
            Self::OwnStart => Self::Server(Server::Postgres).lacking(cluster),
            Self::Server(server) | Self::Process(server) if described().any(|it| it == server) => None,
            Self::Server(server) if has_patroni && profile.knows(server) => None,
            Self::Process(Server::Postgres | Server::Patroni) if has_patroni || cluster.is_pair() => None,
            Self::Server(Server::Haproxy) if profile.knows(Server::Haproxy) && cluster.haproxy.is_some() => {
                None
            }
            Self::Server(server) => {
                let cluster = cluster.with_lab_machines();
                let machines = cluster.machines().into_iter();
                let known: BTreeSet<_> =
                    machines.flat_map(|machine| cluster.all_servers_on(&machine.name)).collect();
                if known.contains(&server) {
                    return None;
                }
                let or = match (server, &cluster.lab) {
                    (Server::PGBOUNCER, Some(_)) if has_patroni => {
                        "; or make the lab with `--set cluster.pgbouncer=true`"
                    }
                    (Server::PGBOUNCER, None) if profile.knows(Server::Postgres) => {
                        "; or name its socket as `pgbouncer` in each [[node]]"
                    }
                    (Server::KEEPALIVED, Some(_)) if has_patroni => {
                        "; or make the lab with `--set cluster.layout=pooled`"
                    }
                    (Server::KEEPALIVED, None) => "; or name the `virtual_address` in the inventory",
                    _ => "",
                };
                let (what, fix) = unknown_server(server, &known);
                Some((what, fix + or))
            }
            Self::Process(server) => {
                let mut known: BTreeSet<_> = described().collect();
                if has_patroni {
                    known.extend([Server::Postgres, Server::Patroni]);
                }
                Some(unknown_server(server, &known))
            }
        }
    }
}

/// Says that a server is none of the known ones, and the fix.
fn unknown_server(server: Server, known: &BTreeSet<Server>) -> (String, String) {
    let fix = if known.is_empty() {
        format!("add [system.server.{}] to the inventory", server.word())
    } else {
        format!("write {}", list_of(known.iter().map(Server::word), "or"))
    };
    (format!("names the server `{}`, which the nodes do not have", server.word()), fix)
}

fn of_roles<'r>(roles: impl IntoIterator<Item = &'r Role>) -> Needs {
    let need = |role: &Role| match role {
        Role::Local
        | Role::Any
        | Role::All
        | Role::Name(_)
        | Role::Several(_)
        | Role::Haproxy
        | Role::Dns
        | Role::Site(_) => None,
        Role::Sync | Role::Source => Some(Needs::Patroni),
        Role::Dcs => Some(Needs::Store),
        _ => Some(Needs::Roles),
    };
    roles.into_iter().flat_map(Role::entries).find_map(need).unwrap_or(Needs::Nothing)
}

impl Step {
    fn needs(&self) -> [Needs; 2] {
        let own = match &self.kind {
            StepKind::Act(act) => act.action.needs(),
            StepKind::Until(until) => match &until.condition {
                Condition::LeaderLost
                | Condition::NewLeader
                | Condition::HasLeader
                | Condition::MemberBack => Needs::Roles,
                Condition::Node(condition) => condition.needs(),
                Condition::Logged(_) | Condition::LeaderRenewed => Needs::Patroni,
                _ => Needs::Nothing,
            },
            _ => Needs::Nothing,
        };
        [own, of_roles(self.roles())]
    }

    fn spans(&self) -> impl Iterator<Item = &Expression> {
        let more = match &self.kind {
            StepKind::Apply(apply) => apply.lease.as_ref(),
            StepKind::Act(act) => act.action.span(),
            _ => None,
        };
        self.bound().into_iter().chain(more)
    }
}

impl Check {
    fn needs(&self) -> [Needs; 2] {
        let own = match self {
            Self::LeaderLost(_)
            | Self::NewLeader(_)
            | Self::LeaderUnchanged { .. }
            | Self::LeaderIs(_)
            | Self::MemberBack(_) => Needs::Roles,
            Self::Seen(condition, _) => condition.needs(),
            Self::Lag { .. } | Self::Timeline { .. } => Needs::Postgres,
            Self::LogContains(..) | Self::LogLacks(_) | Self::Tracebacks { .. } => Needs::Patroni,
            _ => Needs::Nothing,
        };
        [own, of_roles(self.node())]
    }

    fn spans(&self) -> Vec<&Expression> {
        fn of_window(window: &Window) -> Vec<&Expression> {
            [&window.within].into_iter().chain(&window.not_before).collect()
        }
        match self {
            Self::LeaderLost(window)
            | Self::NewLeader(window)
            | Self::Fenced(_, window)
            | Self::MemberBack(window)
            | Self::WritesBack(window)
            | Self::Seen(_, Timing::Within(window)) => of_window(window),
            Self::LogContains(_, window) | Self::Tracebacks { window, .. } => {
                window.iter().flat_map(of_window).collect()
            }
            Self::WritesStop { window, at_most } => {
                window.iter().flat_map(of_window).chain(at_most).collect()
            }
            Self::Seen(_, Timing::Throughout(Stretch { not_before, end, .. })) => {
                let length = if let Some(StretchEnd::For(span)) = end { Some(span) } else { None };
                not_before.iter().chain(length).collect()
            }
            Self::LeaderUnchanged { length, .. } => length.iter().collect(),
            Self::StaleReads { at_least, at_most } | Self::TwoWritablePrimaries { at_least, at_most } => {
                at_least.iter().chain(at_most).collect()
            }
            Self::Lag { at_least, at_most, .. } => at_least
                .iter()
                .chain(at_most)
                .filter_map(|it| if let Amount::Time(span) = it { Some(span) } else { None })
                .collect(),
            Self::LeaderIs(_)
            | Self::WritesContinue { .. }
            | Self::WritesLost { .. }
            | Self::Timeline { .. }
            | Self::LogLacks(_) => Vec::new(),
        }
    }
}

/// Returns the first of the needs that the cluster lacks, or else the first name in the time spans that has no value there. `part` is the
/// step or the expectation, in words.
fn first_lack(part: &str, needs: &[Needs], spans: &[&Expression], cluster: &Inventory) -> Option<Impossible> {
    if let Some((what, fix)) = needs.iter().find_map(|need| need.lacking(cluster)) {
        return Some(Impossible { why: format!("{part} {what}"), fix });
    }
    let known = cluster.profile().spans;
    let name = spans.iter().find_map(|span| span.unknown_among(known))?;
    let fix = match known {
        [] => "write a time span such as \"10s\"",
        _ => "write `failover`, or a time span such as \"10s\"",
    };
    let why = format!("{part} uses `{name}`, which has no value on this cluster");
    Some(Impossible { why, fix: fix.to_owned() })
}

fn lack_of_fencing(part: &str, cluster: &Inventory) -> Option<Impossible> {
    let (what, fix) = if !cluster.is_fencing() {
        ("needs a cluster that fences its nodes", "write `fencing = true` in [system], or leave it out")
    } else if cluster.nodes.iter().any(|node| !matches!(node.transport, Target::Ssh(_))) {
        ("needs to see a host go down", "reach each node by `ssh:`, from a machine that is no node")
    } else {
        return None;
    };
    Some(Impossible { why: format!("{part} {what}"), fix: fix.to_owned() })
}

fn lack_of_a_pair(part: &str, cluster: &Inventory) -> Impossible {
    let fix = match cluster.lab {
        Some(_) => "make the lab with `--set cluster.standby_site=true`",
        None => "give `netsplit discover` a node of each cluster",
    };
    Impossible { why: format!("{part} needs a primary cluster and its standby cluster"), fix: fix.to_owned() }
}

impl PreparedScenario {
    /// Returns the steps and expectations that this kind of cluster does not have.
    pub(crate) fn foreign_parts(&self, cluster: &Inventory) -> Vec<Impossible> {
        let mut mistakes = Vec::new();
        for (number, step, policy) in self.steps_for(Some(cluster)) {
            let mut needs = step.needs().to_vec();
            if let StepKind::Act(act) = &step.kind {
                if act.action.changes_site().is_some() && !cluster.is_pair() {
                    mistakes.push(lack_of_a_pair(&step_in_words(number, step), cluster));
                    continue;
                }
                // A request goes to the Patroni of one site.
                if cluster.is_pair() && needs[0] == Needs::Patroni && act.action.maintenance().is_none() {
                    needs[0] = Needs::Nothing;
                }
            }
            // Under Patroni, a role without a node makes another kind of cluster necessary, and is no mistake.
            if let Some(policy) = policy
                && !cluster.profile().knows(Server::Patroni)
            {
                needs.push(of_roles(policy.roles()));
            }
            let spans: Vec<_> = step.spans().collect();
            mistakes.extend(first_lack(&step_in_words(number, step), &needs, &spans, cluster));
        }
        for expectation in self.expectations_for(cluster) {
            let Expectation { name, check, .. } = expectation;
            let part = format!("the expectation `{name}`");
            if matches!(check, Check::Fenced(..)) {
                mistakes.extend(lack_of_fencing(&part, cluster));
            }
            mistakes.extend(first_lack(&part, &check.needs(), &check.spans(), cluster));
        }
        mistakes.extend(self.unknown_groups(cluster));
        mistakes.extend(self.unknown_ports(cluster));
        mistakes
    }

    /// Returns a mistake for each cut that names a port that the cluster does not have.
    fn unknown_ports(&self, cluster: &Inventory) -> Vec<Impossible> {
        let mut mistakes = Vec::new();
        for (number, step, policy) in self.steps_for(Some(cluster)) {
            if let Some((why, fix)) = policy.and_then(|policy| policy.unknown_port(cluster)) {
                mistakes.push(Impossible { why: format!("{}: {why}", step_in_words(number, step)), fix });
            }
        }
        mistakes
    }

    fn unknown_groups(&self, cluster: &Inventory) -> Vec<Impossible> {
        let of_steps = self.steps_for(Some(cluster)).flat_map(|(_, step, policy)| {
            step.roles().into_iter().chain(policy.into_iter().flat_map(Policy::roles))
        });
        let roles = of_steps.chain(self.scenario().expectations.iter().filter_map(Expectation::node));
        let named = roles
            .flat_map(Role::entries)
            .filter_map(|role| if let Role::LeaderOf(group) = role { Some(group) } else { None });
        let unknown: BTreeSet<_> = named.filter(|group| !cluster.groups().contains(group)).collect();
        let fix = match cluster.groups() {
            [] => "write @leader, or add `groups` to [system]".to_owned(),
            groups => format!("write {}", list_of(groups.iter().map(Word::as_str), "or")),
        };
        let why =
            |group| format!("the scenario names @leader:{group}, but the system has no group `{group}`");
        unknown.into_iter().map(|group| Impossible { why: why(group), fix: fix.clone() }).collect()
    }

    /// Returns the conditions `command` of the steps and expectations for this cluster.
    pub fn commands(&self, cluster: &Inventory) -> Vec<&NodeCondition> {
        let of_steps = self.steps_for(Some(cluster)).filter_map(|(_, step, _)| match &step.kind {
            StepKind::Until(until) if let Condition::Node(condition) = &until.condition => Some(condition),
            _ => None,
        });
        let setup = cluster.setup();
        let meant = self.scenario().expectations.iter().filter(|one| one.when.holds(&setup));
        let of_expectations =
            meant.filter_map(
                |one| if let Check::Seen(condition, _) = &one.check { Some(condition) } else { None },
            );
        of_steps
            .chain(of_expectations)
            .filter(|condition| matches!(condition.state, ExpectedState::Command(_)))
            .collect()
    }
}
