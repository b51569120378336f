//! What a finding says: what was seen, and the fix.

use std::net::IpAddr;

use super::Finding;
use netsplit_protocol::paths::PATIENCE;
use netsplit_spec::{cluster::ServerTrait, document::in_a_row};

impl Finding {
    #[expect(clippy::too_many_lines, reason = "one sentence for each finding")]
    pub(crate) fn seen(&self, from: &str, to: &str, port: u16) -> String {
        match self {
            Self::Dropped => "the packets are dropped".to_owned(),
            Self::Silent => format!("{to} does not answer: it is down, or the packets are dropped"),
            Self::Stalled => {
                format!("the connection opens, but a request gets no answer for {} s", PATIENCE.as_secs())
            }
            Self::Congested => {
                format!("no connection opens, and the server on {to} has not taken those that wait")
            }
            Self::Rejected => "an ICMP error refuses the connection".to_owned(),
            Self::ResetOnTheWay => {
                "a TCP reset refuses the connection, although the server listens".to_owned()
            }
            Self::Reset => {
                "a TCP reset refuses the connection: the server is down, or a firewall sends it".to_owned()
            }
            Self::Closed => "the connection opens, and is closed without an answer".to_owned(),
            Self::NotListening { stopped } if stopped.is_empty() => {
                format!("no server listens on port {port} of {to}")
            }
            Self::NotListening { stopped } => {
                format!("no server listens on port {port} of {to}, which does not run {}", listed(stopped))
            }
            Self::ListensElsewhere(addresses) => {
                format!("the server on {to} listens only on {}", listed(addresses))
            }
            Self::NoRoute => format!("there is no route to {to}"),
            Self::Unresolved(host) => format!("{from} cannot resolve the name {host}"),
            Self::OtherMachine { host, address, machine } if *host == address.to_string() => {
                format!("{from} looks for {to} at {address}, an address of {machine}")
            }
            Self::OtherMachine { host, address, machine } => {
                format!("{from} resolves the name {host} to {address}, an address of {machine}")
            }
            Self::NoServer { entry } => format!("port {entry} of HAProxy on {from} has no server for {to}"),
            Self::NotListed => format!("the connection string names only other nodes than {to}"),
            Self::DeniedAfterReload(login, source) => {
                format!(
                    "pg_hba.conf on {to} has changed, and refuses {login} {} after the next reload",
                    place(*source)
                )
            }
            Self::DeniedLocally(login, source) => {
                format!("pg_hba.conf on {to} does not admit {login} {}", place(*source))
            }
            Self::ReadOnlySession => "the session of a writer has `default_transaction_read_only`".to_owned(),
            Self::LoginFailed(words) | Self::NoSession(words) => format!("the login fails: {words}"),
            Self::NoSecondLogin(words) => {
                format!(
                    "the login fails, and netsplit does not try libpq's second one by another method: {words}"
                )
            }
            Self::NotRepeated { words, .. } => {
                format!("netsplit does not repeat the login, which has failed in an earlier call: {words}")
            }
            Self::MethodNotTried(method) => {
                format!(
                    "the port is open, but netsplit begins no login by `{method}`, which could count as failed"
                )
            }
            Self::OldRole(node) => {
                format!(
                    "the pooler reports an old role of {node} at the login, and `target_session_attrs` trusts it"
                )
            }
            Self::PoolerLineUnread(lines) => format!("netsplit cannot read {lines} of pgbouncer on {from}"),
            Self::LoginStalled => {
                format!(
                    "the connection opens, but the login and a query do not end within {} s",
                    PATIENCE.as_secs()
                )
            }
            Self::ArrivesAtStandby(standby) => {
                format!("the login of a writer arrives at the standby {standby}")
            }
            Self::ArrivesOutside => {
                "the login arrives at a PostgreSQL that is no node of the inventory".to_owned()
            }
            Self::ArrivalUnknown => {
                "the login works, but netsplit cannot tell which node has answered".to_owned()
            }
            Self::NoLogin(why) => format!("netsplit cannot try the login of the client: {why}"),
            Self::PasswordUnproven => {
                "netsplit has left this login out, because an earlier one did not work".to_owned()
            }
            Self::OwnLoginRefused(words) => format!("PostgreSQL refuses Patroni's own login: {words}"),
            Self::NoSocket(folder) => {
                format!("PostgreSQL has no socket in {folder}, where pgbouncer looks for it")
            }
            Self::NotInPooler(database) => {
                format!("the configuration of pgbouncer lacks the database `{database}`")
            }
            Self::PoolerTakesTurns(database) => {
                format!("pgbouncer takes the hosts of `{database}` in turn, and so sends writers to standbys")
            }
            Self::PoolerHasOtherDatabase(database) => {
                format!("pgbouncer leads the client to the database `{database}`, unlike on the primary")
            }
            Self::NoSessionAttributes => {
                "the client stays at the first host that answers, also at a standby".to_owned()
            }
            Self::ClosedByProxy => {
                format!("HAProxy on {to} takes the connection, and closes it without an answer")
            }
            Self::ProxyLeadsNowhere => {
                format!("no section of HAProxy on {to} leads from that port to this cluster by TCP")
            }
            Self::StandbyGetsWriters(backend) => {
                format!("a standby passes the health check of HAProxy's `{backend}`, and so gets writers")
            }
            Self::NotInAllowlist(source) if source.to_canonical() != *source => {
                format!(
                    "Patroni on {to} listens by IPv6, and so sees {source}, which `restapi.allowlist` lacks"
                )
            }
            Self::NotInAllowlist(source) => format!("`restapi.allowlist` of {to} lacks {source}"),
            Self::NoClientCertificate => {
                format!("Patroni asks for a client certificate, and {from} shows none")
            }
            Self::Server { backend, server_trait } => {
                format!("in HAProxy's `{backend}`, {to} {}", in_words(*server_trait))
            }
            Self::NoCheckPort { backend } => {
                format!("in HAProxy's `{backend}`, {to} has no `check port` for Patroni")
            }
            Self::BrokenCheck(status) => {
                format!("the port is open, but HAProxy's own check ends with {status}")
            }
            Self::LargePacketsLost => {
                format!("small packets pass between {from} and {to}, but large ones are lost")
            }
            Self::ListensElsewhereSoon(next) => {
                format!("after its next restart, PostgreSQL on {to} listens only on `{next}`")
            }
            Self::InvalidHba(mistake) => format!("pg_hba.conf on {to} is invalid in {mistake}"),
            Self::NoRight(login) => format!("PostgreSQL's roles do not admit {login}"),
            Self::WrongPassword(user) => format!("Patroni's password for `{user}` is not that of the role"),
            Self::PasswordNotReloaded(user) => {
                format!(
                    "Patroni still uses an old password for `{user}`, although its configuration has the new one"
                )
            }
            Self::PasswordMethodUnknown(user) => {
                format!(
                    "Patroni's password is not seen to fit the role `{user}`, and it is unknown whether the role or a service such as LDAP checks it"
                )
            }
            Self::PasswordExpired(user) => format!("the password of the role `{user}` has expired"),
            Self::PasswordElsewhere(user) => {
                format!("PostgreSQL asks for the password of `{user}`, which Patroni's configuration lacks")
            }
            Self::PasswordNotCompared(user) => {
                format!(
                    "netsplit cannot compare the password that Patroni on {from} has for `{user}` with the role's"
                )
            }
            Self::OtherRestLogin => {
                format!("{from} does not have the login of `restapi.authentication` on {to}")
            }
            Self::NoLineForClients(source) | Self::SourceUnknown(source) => {
                format!("pg_hba.conf admits no client from {source}")
            }
            Self::ClientDown(program) => format!("{program} does not run on {from}"),
            Self::NotAmongPeers => format!("the list of members on {from} lacks {to}"),
            Self::NoPassword { user, method } => {
                format!("the role `{user}` has no password that `{method}` can check")
            }
            Self::PoolerLeadsAway(other) => format!("pgbouncer on {from} leads to the standby {other}"),
            Self::PoolerUnread => {
                format!("netsplit finds no database of pgbouncer on {from} that leads to this cluster")
            }
            Self::ProxySilent => format!("HAProxy on {from} does not answer at its admin socket"),
            Self::NoOwnSession(why) => format!("netsplit cannot log in as Patroni does: {why}"),
            Self::NotEntered(why) => format!("netsplit cannot enter {from}: {why}"),
            Self::Denied(why)
            | Self::ForbiddenMethod(why)
            | Self::DeniedByTls(why)
            | Self::NotTried(why)
            | Self::PatroniUnread(why) => why.clone(),
            Self::NotInInventory => format!("Patroni lists the member {to}, which the inventory lacks"),
            Self::ProxyUnread => {
                format!("clients connect through {from}, where netsplit cannot read a proxy's configuration")
            }
            Self::HbaUnread => {
                format!("the port is open, but netsplit cannot read the roles and pg_hba.conf on {to}")
            }
            Self::StoreWithoutTransport => {
                "the inventory does not say how to enter these members of the DCS".to_owned()
            }
            Self::StoreUnnamed => {
                "netsplit finds no address of the DCS in Patroni's configuration".to_owned()
            }
            Self::MembersUnknown => "the members of the DCS are unknown".to_owned(),
            Self::ForeignAddress(host) => {
                format!("the way to {to} leads to {host}, which is no machine of the cluster")
            }
            Self::RoleUnknown => {
                format!("a TCP reset came, and it is unknown whether {to} listens on the port")
            }
            Self::OnlyUdp => format!("port {port} is one of UDP"),
            Self::LinkDown { labels, .. } if labels.is_empty() => format!("{from} reports the link as down"),
            Self::LinkDown { labels, .. } => format!("{from} reports {} as down", listed(labels)),
            Self::LinksFailed(why) => format!("`links` on {from} {why}"),
            Self::LinkUnreported => format!("`links` on {from} says nothing of {to} and port {port}"),
            Self::OnlyAtEntry => {
                "clients reach no machine at its own address, only at the one that follows a failover"
                    .to_owned()
            }
        }
    }

    #[expect(clippy::too_many_lines, reason = "one sentence for each finding")]
    pub(crate) fn fix(&self, from: &str, to: &str) -> String {
        let fix = match self {
            Self::NotListening { stopped } if !stopped.is_empty() => {
                return format!("start {} on {to}", listed(stopped));
            }
            Self::ClientDown(program) => return format!("start {program} on {from}"),
            Self::NotRepeated { file, .. } => {
                return format!(
                    "correct the login; if that changes no role or file of the servers, remove {file}"
                );
            }
            Self::NoSecondLogin(_) => "correct the login, or choose one line of pg_hba.conf by `sslmode`",
            Self::MethodNotTried(method) if method == "pam" => {
                "try a client's login with `--login`, and another one with psql"
            }
            Self::MethodNotTried(_) => "try it with psql",
            Self::ForbiddenMethod(_) => "change the method in pg_hba.conf, or `auth_type` of the pooler",
            Self::NoSession(_) => "correct the role, the database or the option that the message names",
            Self::OldRole(_) => {
                "send pgbouncer `RECONNECT`, now and from Patroni's callback `on_role_change`"
            }
            Self::PoolerLineUnread(_) => {
                "correct it if pgbouncer cannot read it either; otherwise `--login` asks the pooler"
            }
            Self::NoSessionAttributes => "add `target_session_attrs=read-write` to the connection string",
            Self::ClosedByProxy => "mend its path to the primary if that is closed; otherwise read its log",
            Self::ProxyLeadsNowhere => "correct `mode` and the servers in haproxy.cfg, and reload HAProxy",
            Self::NotInAllowlist(source) if source.to_canonical() != *source => {
                "write `0.0.0.0` in `restapi.listen`, or add the addresses in this form"
            }
            Self::LoginFailed(_) => {
                "compare the client's password with that of the role, and with a pooler's own list of users; their logs say more"
            }
            Self::LoginStalled => {
                "read the logs: a pooler may fail to log in, or have no free connection; `auth_delay` holds a refusal back"
            }
            Self::ArrivesAtStandby(_) | Self::ArrivesOutside => {
                "correct the servers of the pooler or the proxy"
            }
            Self::NoLogin(_) => "correct `connect`, or try the login with psql",
            Self::ReadOnlySession => {
                "switch it off for the server, the role and the database, and in the pooler"
            }
            Self::PasswordUnproven => "mend the login that has failed",
            Self::OwnLoginRefused(_) => {
                "correct the superuser's password in Patroni's configuration, or pg_hba.conf"
            }
            Self::NoSocket(_) => "correct `host` in pgbouncer's [databases], or `unix_socket_directories`",
            Self::NotInPooler(_) => "add it to [databases], and reload pgbouncer",
            Self::PoolerTakesTurns(_) => {
                "name only the node's own PostgreSQL, or a proxy that finds the primary"
            }
            Self::StandbyGetsWriters(_) => "let the check ask for `/primary`, and expect the status 200",
            Self::Dropped | Self::Rejected | Self::ResetOnTheWay => {
                "open the port in each firewall on the way"
            }
            Self::Silent | Self::Reset => "start the server if it is down; otherwise open the port",
            Self::Stalled => "look whether the server hangs, a firewall drops data, or the MTUs differ",
            Self::Congested => "look whether the server hangs, or is overloaded",
            Self::Closed => "read the server's log, and look for a firewall or a proxy on the way",
            Self::NotListening { .. } => "start the server, or correct the port",
            Self::ListensElsewhere(_) | Self::ListensElsewhereSoon(_) => {
                "let the server listen on the address that its clients use"
            }
            Self::NoRoute => "correct the routes, or start the machine",
            Self::Unresolved(_) | Self::OtherMachine { .. } => {
                "correct /etc/hosts, DNS, or the configured address"
            }
            Self::NoServer { .. } => "add the node to haproxy.cfg, and reload HAProxy",
            Self::NotListed => "add the node to the connection string",
            Self::Denied(_) => {
                "correct pg_hba.conf, or the TLS of the client or the server; a server needs a reload"
            }
            Self::DeniedAfterReload(..) | Self::DeniedLocally(..) | Self::NoLineForClients(_) => {
                "add a line for it, before any line that rejects it"
            }
            Self::NotInAllowlist(_) => {
                "add each node to the list; `allowlist_include_members` is not enough for failsafe_mode"
            }
            Self::NoClientCertificate => {
                "set `ctl.certfile` and `ctl.keyfile` for Patroni, or `crt` for HAProxy"
            }
            Self::Server { .. } | Self::NoCheckPort { .. } | Self::BrokenCheck(_) => {
                "correct the server's line in haproxy.cfg, and reload HAProxy"
            }
            Self::LargePacketsLost => "give the machines and the network between them one MTU",
            Self::DeniedByTls(_) => "correct the certificates, keys and settings of TLS on both machines",
            Self::InvalidHba(_) => "correct that line",
            Self::NoRight(_) => {
                "create the role, or check its LOGIN, REPLICATION, CONNECTION LIMIT and grants"
            }
            Self::WrongPassword(_) => {
                "correct it in `postgresql.authentication` and reload Patroni, or give the role that password"
            }
            Self::PasswordNotReloaded(_) => {
                "run `patronictl reload` for all members; netsplit cannot see whether the primary has reloaded"
            }
            Self::PasswordMethodUnknown(_) => {
                "give the role that password, or put a `host` line with the nodes' addresses first in pg_hba.conf"
            }
            Self::PasswordExpired(_) => "extend it with `ALTER ROLE` and `VALID UNTIL`",
            Self::PasswordElsewhere(_) => "name it in `postgresql.authentication`, and reload Patroni",
            Self::PasswordNotCompared(_) => {
                "let that node's PostgreSQL run and catch up; netsplit reads a verifier of at most 100,000 iterations"
            }
            Self::OtherRestLogin => "give Patroni the same login on each node",
            Self::NotAmongPeers => "give each member the same list",
            Self::SourceUnknown(_) => {
                "add a line for it; if NAT changes this address, check the file by hand"
            }
            Self::NoPassword { .. } => "set the password again, with `password_encryption = scram-sha-256`",
            Self::PoolerLeadsAway(_) | Self::PoolerUnread | Self::PoolerHasOtherDatabase(_) => {
                "correct [databases] of pgbouncer"
            }
            Self::ProxySilent => "look whether HAProxy hangs",
            Self::NoOwnSession(_) => "start PostgreSQL, or correct pg_hba.conf or `socket_dir`",
            Self::NotEntered(_) => "start the machine, or correct its `transport`; netsplit needs root there",
            Self::NotTried(_) => "correct what the message names, or wait for a server that starts",
            Self::NotInInventory => "write the inventory again with `netsplit discover`",
            Self::PatroniUnread(_) => {
                "give netsplit root there; if Patroni is stopped, name its file in `patroni_config`"
            }
            Self::ProxyUnread => {
                "name each machine of HAProxy in [[haproxy.on]]; check another kind of proxy by hand"
            }
            Self::HbaUnread | Self::ArrivalUnknown => {
                "name the node's `socket_dir`, and a superuser in [postgres]"
            }
            Self::StoreWithoutTransport => "name their machines in [[etcd.on]] or [[store.on]]",
            Self::StoreUnnamed => "name its hosts there, or the `endpoints` in [etcd]",
            Self::MembersUnknown => {
                "let the DCS answer the nodes, and name its machines in [[etcd.on]] or [[store.on]]"
            }
            Self::ForeignAddress(_) => {
                "correct that address or name; if it is right, make it the machine's `address`"
            }
            Self::RoleUnknown => "let netsplit enter that machine",
            Self::OnlyUdp => {
                "netsplit tries only TCP; check it by hand, or let `links` in [system] ask the server"
            }
            Self::LinkDown { .. } => {
                "check the firewalls, the network and the servers at both ends; one blocked direction can take a link down for both"
            }
            Self::LinksFailed(_) => "start the node's servers; if they run, correct `links` in [system]",
            Self::LinkUnreported => "give the nodes the names that `links` prints, or check the port by hand",
            Self::OnlyAtEntry => "compare the machines' firewalls by hand, or try a switchover",
        };
        fix.to_owned()
    }
}

fn place(source: Option<IpAddr>) -> String {
    source.map_or("at the Unix socket".to_owned(), |source| format!("from {source}"))
}

fn listed(values: &[impl ToString]) -> String {
    in_a_row(values.iter().map(ToString::to_string), "and")
}

fn in_words(server_trait: ServerTrait) -> &'static str {
    match server_trait {
        ServerTrait::Disabled => "is disabled or drains",
        ServerTrait::WithoutWeight => "has the weight 0",
        ServerTrait::CheckStopped => "has its health check switched off",
        ServerTrait::SendsProxyHeader => "has `send-proxy`, which PostgreSQL does not understand",
        ServerTrait::NotInFile => "is missing from the file, and gone after the next reload",
    }
}
