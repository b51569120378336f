//! A pgbouncer on each node, which reaches its PostgreSQL by the Unix socket.

use std::path::PathBuf;

use super::{config::SUPERUSER, daemon::Daemon, health::Probe};
use crate::{Layout, layout::Machine};
use netsplit_setup::find::program;

pub(crate) const NAME: &str = "pgbouncer";

pub(crate) const PORT: u16 = 6432;

pub(crate) fn config_file(layout: &Layout, host: Machine) -> PathBuf {
    layout.on(host).home.join("pgbouncer.conf")
}

pub(crate) fn config(layout: &Layout, host: Machine) -> String {
    format!(
        "\
[databases]
* = host={sockets} port=5432 user={user}
[pgbouncer]
listen_addr = 0.0.0.0
listen_port = {PORT}
unix_socket_dir = {sockets}
auth_type = any
admin_users = {NAME}
log_connections = 0
log_disconnections = 0
",
        sockets = layout.on(host).socket_dir().display(),
        user = SUPERUSER.username,
    )
}

/// Lets a node's pgbouncer connect again. Until then, it tells each client the role that the node had before a failover.
pub(crate) async fn forget_role(host: Machine) {
    let mut config = tokio_postgres::Config::new();
    config.user(NAME).dbname(NAME).host(host.address.to_string()).port(PORT);
    let reconnect = async {
        let (client, connection) = config.connect(tokio_postgres::NoTls).await.ok()?;
        tokio::join!(async move { client.simple_query("RECONNECT").await }, connection).0.ok()
    };
    let _ = tokio::time::timeout(Probe::ANSWER_TIMEOUT, reconnect).await;
}

pub(crate) fn daemon(layout: &Layout, host: Machine) -> Daemon {
    let program = program(NAME).unwrap_or_else(|| NAME.into());
    Daemon { name: NAME, host, program, args: vec![config_file(layout, host).into()], needs_root: false }
}
