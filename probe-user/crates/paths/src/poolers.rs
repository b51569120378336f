//! What the configuration of a pooler says, and what a login through it shows. The login decides.

use std::collections::BTreeSet;

use crate::{
    cluster::KnownCluster,
    finding::Finding,
    hops::{Hop, all_hops},
    need::{Carries, Need, Purpose},
    result::{Cause, PathState},
    settings::Settings,
    unchecked::{Unchecked, UncheckedKind},
    warning::{Warning, WarningKind},
};
use netsplit_protocol::paths::{Arrival, ClientLogin, Endpoint, Outcome, Pooler, PoolerTls, Tried};
use netsplit_spec::{clients::Does, document::in_a_row};

/// Finds what the configuration of a pooler is certain to do to a login, after its next reload at the latest.
pub(crate) fn mistake_in_file(
    cluster: &KnownCluster,
    settings: &Settings,
    need: &Need,
    hop: &Hop,
) -> Option<Finding> {
    let pooler = cluster.pooler_at(&need.to, need.port)?;
    let Some(database) = pooler.database_for(&hop.login) else {
        // The line that netsplit cannot read has an unknown path of its own.
        return pooler.unread.is_empty().then(|| Finding::NotInPooler(hop.login.database.clone()));
    };
    let real_name = |pooler: &Pooler| {
        Some(pooler.database_for(&hop.login)?.database.as_ref().unwrap_or(&hop.login.database).clone())
    };
    let of_primary = settings.primary.as_ref().and_then(|primary| cluster.pooler_at(primary, need.port));
    if let (Some(own), Some(usual)) = (real_name(pooler), of_primary.and_then(real_name))
        && own != usual
    {
        return Some(Finding::PoolerHasOtherDatabase(own));
    }
    let mut nodes = BTreeSet::new();
    for host in &database.hosts {
        let to = cluster.name_of(host, &need.to);
        if cluster.is_postgres(&to, host.port) && settings.nodes.contains(&to) {
            nodes.insert(to);
        }
    }
    (hop.does == Does::Write && nodes.len() > 1).then(|| Finding::PoolerTakesTurns(database.name.clone()))
}

/// A whole login that has reached PostgreSQL.
pub(crate) struct WorkingLogin<'c> {
    cluster: &'c KnownCluster,
    need: Need,
    login: ClientLogin,
    arrival: Arrival,
}

pub(crate) fn working_logins<'c>(
    cluster: &'c KnownCluster,
    needs: &[Need],
    outcomes: &dyn Fn(&Need) -> Vec<Tried>,
) -> Vec<WorkingLogin<'c>> {
    let mut all = Vec::new();
    for need in needs {
        if let Some(login) = need.client_login()
            && let Some(Tried { outcome: Outcome::Arrived(arrival), .. }) = outcomes(need).pop()
        {
            all.push(WorkingLogin { cluster, need: need.clone(), login: login.clone(), arrival });
        }
    }
    all
}

impl WorkingLogin<'_> {
    fn node(&self) -> Option<&str> {
        self.cluster.node_started_at(&self.arrival.start_time)
    }

    /// Returns whether a finding rests on a file, and this login has shown the file to be wrong, or has answered what it left open.
    pub(crate) fn overrides(&self, need: &Need) -> bool {
        let Some(finding) = &need.finding else { return false };
        let has_same_server = need.to == self.need.to && need.port == self.need.port;
        let has_same_login = has_same_server && need.login == self.need.login;
        match finding {
            Finding::MethodNotTried(_) if has_same_server => has_same_login && need.from == self.need.from,
            Finding::NotInPooler(_) => has_same_login,
            Finding::PoolerHasOtherDatabase(database) => {
                has_same_login && self.arrival.login.database.as_ref() != Some(database)
            }
            Finding::PoolerLineUnread(_) => has_same_server,
            _ => self.has_passed(need) && !self.may_have_old_connection(need, finding),
        }
    }

    /// Returns whether a need is the connection that the file of this login's pooler gives it.
    fn has_passed(&self, need: &Need) -> bool {
        if need.purpose != Purpose::Pooler || need.from != self.need.to {
            return false;
        }
        let Carries::ClientsOfPooler { entry, database } = &need.carries else {
            return self.cluster.is_pooler(&self.need);
        };
        let Some(pooler) = self.cluster.pooler_at(&self.need.to, self.need.port) else { return false };
        let Some(own) = pooler.database_for(&self.login) else { return false };
        // One login says nothing about the other hosts of a list.
        let [host] = &own.hosts[..] else { return false };
        let login = pooler.login_for(&self.login, host).map(|login| login.in_hba());
        *entry == pooler.port && *database == own.name && (need.login.is_none() || need.login == login)
    }

    /// A pooler keeps its connections. So a firewall or `pg_hba.conf` still counts if it refuses the very connection that the pooler has.
    fn may_have_old_connection(&self, need: &Need, finding: &Finding) -> bool {
        let Some(attempt) = &need.attempt else { return false };
        if finding.cause() != Some(Cause::Network) && finding.state() != PathState::Denied {
            return false;
        }
        if !self.cluster.is_postgres(&need.to, need.port) {
            return true;
        }
        let has_same_tls = match need.client_login().map(ClientLogin::sslmode) {
            Some("disable") => self.arrival.has_tls != Some(true),
            Some("require") => self.arrival.has_tls != Some(false),
            _ => true,
        };
        self.node() == Some(&need.to)
            && self.arrival.is_at_socket == attempt.to.is_socket()
            && need.login.as_ref().is_none_or(|login| *login == self.arrival.login)
            && has_same_tls
    }
}

/// What is said of the poolers beside their paths.
pub(crate) struct Poolers<'p> {
    pub(crate) cluster: &'p KnownCluster,
    pub(crate) settings: &'p Settings,
    pub(crate) needs: &'p [Need],
    pub(crate) working: &'p [WorkingLogin<'p>],
}

/// The machines whose pooler leads to today's primary on another one.
#[derive(Default)]
struct LeadingToPrimary<'p> {
    /// The standbys on which netsplit knows of nothing that would change that.
    fixed: BTreeSet<&'p str>,
    /// A callback, a name or another program may tell these of the next primary.
    may_follow: BTreeSet<&'p str>,
}

impl<'p> Poolers<'p> {
    pub(crate) fn warnings(&self) -> Vec<Warning> {
        let mut all = Vec::new();
        let fixed = self.leading_to_primary().fixed;
        if let Some(primary) = self.settings.primary.as_ref().filter(|_| !fixed.is_empty()) {
            all.push(format!(
                "pgbouncer on {} leads to {primary}, and Patroni has no callback that would change that after a failover.",
                in_a_row(fixed, "and")
            ));
        }
        let keeping = self.keeping_old_role();
        if !keeping.is_empty() {
            all.push(format!(
                "After a failover, pgbouncer on {} reports the old role, so `target_session_attrs` finds no primary. Send it `RECONNECT` \
                 from Patroni's callback `on_role_change`.",
                in_a_row(keeping, "and")
            ));
        }
        all.into_iter().map(|text| Warning::new(WarningKind::Pooler, text)).collect()
    }

    pub(crate) fn not_checked(&self) -> Vec<Unchecked> {
        let mut all = Vec::new();
        let may_follow = self.leading_to_primary().may_follow;
        if let Some(primary) = self.settings.primary.as_ref().filter(|_| !may_follow.is_empty()) {
            let machines = in_a_row(may_follow, "and");
            let text =
                format!("whether the pooler on {machines} follows a failover; it leads to {primary} now");
            all.push(Unchecked::new(UncheckedKind::Following, text));
        }
        let mut modes = BTreeSet::new();
        for need in
            self.needs.iter().filter(|need| need.attempt.as_ref().is_some_and(|it| !it.to.is_socket()))
        {
            if let Carries::ClientsOfPooler { entry, .. } = need.carries
                && self.working.iter().all(|login| login.need.to != need.from || login.need.port != entry)
            {
                modes.extend(self.cluster.pooler_at(&need.from, entry).map(|pooler| pooler.tls));
            }
        }
        // `--login` tries these through the pooler. A login that does not work there is a path that is not open.
        let kind = UncheckedKind::Credentials;
        if modes.contains(&PoolerTls::Untried) {
            let text = "pgbouncer's own login, whose certificate or default for TLS netsplit lacks";
            all.push(Unchecked::new(kind, text));
        } else if modes.contains(&PoolerTls::Verified) {
            all.push(Unchecked::new(kind, "whether pgbouncer accepts PostgreSQL's certificate"));
        }
        all
    }

    fn lacks_callback(&self, machine: &str) -> bool {
        self.cluster.patroni(machine).is_some_and(|patroni| !patroni.has_callback)
    }

    fn leading_to_primary(&self) -> LeadingToPrimary<'p> {
        let mut all = LeadingToPrimary::default();
        let Some(primary) = self.settings.primary.as_deref() else { return all };
        let mut found = Vec::new();
        for need in self.needs.iter().filter(|need| need.purpose == Purpose::FollowedPrimary) {
            if let Carries::ClientsOfPooler { entry, database } = &need.carries
                && let Some(pooler) = self.cluster.pooler_at(&need.from, *entry)
                && !self.arrives_elsewhere(&need.from, pooler, database)
            {
                let entries = pooler.databases.iter().filter(|one| one.name == *database);
                let is_fixed =
                    entries.flat_map(|one| &one.hosts).all(|host| self.always_means(host, primary));
                found.push((need.from.as_str(), is_fixed));
            }
        }
        for WorkingLogin { need, .. } in self.working.iter().filter(|login| login.node() == Some(primary)) {
            let is_read = self.cluster.pooler_at(&need.to, need.port).is_some();
            // The file of a pooler can also name an `HAProxy`.
            let is_unexplained = !is_read || self.cluster.ends_on_its_node(&need.to, need.port);
            if need.carries == Carries::Login(Does::Write)
                && self.cluster.is_direct(&need.to, need.port)
                && is_unexplained
            {
                found.push((need.to.as_str(), is_read));
            }
        }
        for (machine, is_fixed) in found.into_iter().filter(|(machine, _)| *machine != primary) {
            if is_fixed && self.lacks_callback(machine) {
                all.fixed.insert(machine);
            } else {
                all.may_follow.insert(machine);
            }
        }
        all
    }

    /// Returns whether a login by this entry of a pooler has reached a standby.
    fn arrives_elsewhere(&self, machine: &str, pooler: &Pooler, entry: &str) -> bool {
        self.working.iter().any(|working| {
            (working.need.to.as_str(), working.need.port) == (machine, pooler.port)
                && pooler.database_for(&working.login).is_some_and(|own| own.name == entry)
                && working.node().is_some_and(|node| !self.settings.is_primary(node))
        })
    }

    /// Returns whether a host is the address of a node, or its own name. Another name can follow the primary.
    fn always_means(&self, host: &Endpoint, node: &str) -> bool {
        let Some(own) = self.cluster.inventory.node(node) else { return false };
        host.address().is_some_and(|address| own.addresses().any(|own| own == address))
            || host.host.split('.').next() == Some(node)
            || host.host == self.cluster.postgres_endpoint(own).host
    }

    /// pgbouncer gives each client the parameters of its first connection to PostgreSQL, and libpq takes the role from them.
    fn keeping_old_role(&self) -> BTreeSet<&'p str> {
        let mut all = BTreeSet::new();
        for hop in all_hops(self.cluster, self.needs) {
            let Need { to, port, .. } = &self.needs[hop.need];
            if hop.does == Does::Write
                && hop.login.looks_for_primary()
                && self.cluster.pooler_at(to, *port).is_some()
                && self.cluster.ends_on_its_node(to, *port)
                && self.cluster.postgres(to).is_some_and(|postgres| postgres.reports_role)
                && self.settings.can_lead(to)
                && self.lacks_callback(to)
            {
                all.insert(to.as_str());
            }
        }
        all
    }
}
