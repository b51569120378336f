//! PostgreSQL with shards or peers. Its nodes are not copies of one database, on which the clients by SQL rely. So commands with psql describe it.

use super::{DeclaredKind, System};
use crate::{clients::DEPENDENTS, cluster::Inventory};

/// Defines `sql`, which talks to the node at `$NETSPLIT_ADDRESS`, and `role`, which asks it the operator's query.
const FUNCTIONS: &str = r#"sql() { psql -XAtqw -v ON_ERROR_STOP=1 -v VERBOSITY=terse -v group="$NETSPLIT_GROUP" -h "$NETSPLIT_ADDRESS" -U "${PGUSER:-postgres}" \
  -p "${NETSPLIT_PORT_POSTGRES:-${PGPORT:-5432}}" "$@"; }; role() { printf %s "$ROLE_QUERY" | sql; }
"#;

/// Each peer gets the table, because logical replication does not copy it. Other nodes lack it, so they acknowledge no write of this group.
const ON_EACH_WRITER: &str = r#"done=1; for NETSPLIT_ADDRESS in $NETSPLIT_NODES; do
  case $(PGCONNECT_TIMEOUT=2 role) in leader | peer) sql -c "$statement" || exit; done=0 ;; esac
done; [ $done = 0 ] || { echo 'the query finds no leader and no peer' >&2; exit 1; }"#;

/// Prints what `$dependents` finds on each node that gets the table. Peers need publications and slots for each other, so there it counts
/// only if another host than a node reads a logical slot.
const SEARCH: &str = r#"for NETSPLIT_ADDRESS in $NETSPLIT_NODES; do case $(PGCONNECT_TIMEOUT=2 role) in
  leader) sql -c "$dependents" || exit ;;
  peer) sql -c "SELECT * FROM ($dependents) d WHERE EXISTS (SELECT FROM pg_replication_slots JOIN pg_stat_replication ON pid = active_pid
    WHERE database = current_database() AND coalesce(host(client_addr), '') <> ALL (string_to_array('$NETSPLIT_NODES', ' ')))" || exit ;;
esac; done"#;

const TABLE: &str = "netsplit.ids$NETSPLIT_RUN";

fn search() -> String {
    format!("search() {{ dependents=\"{DEPENDENTS}\"; {SEARCH}; }}\n")
}

impl System {
    /// Returns the command that prints what the table would reach, a line for each. There is none if the operator has written `prepare`.
    pub fn search_for_dependents(&self) -> Option<String> {
        self.prepare.as_ref()?.starts_with(FUNCTIONS).then(|| format!("{FUNCTIONS}{}search", search()))
    }

    /// Replaces `role_query` by commands. Those that the table has stay.
    pub(super) fn with_psql(mut self) -> Self {
        let Some(query) = self.role_query.take_if(|_| self.kind == DeclaredKind::Postgres) else {
            return self;
        };
        self.kind = DeclaredKind::Commands;
        self.env.insert("ROLE_QUERY".to_owned(), query);
        let on_each = |statement: String| format!("statement=\"{statement}\"; {ON_EACH_WRITER}");
        let create = format!(
            "CREATE SCHEMA IF NOT EXISTS netsplit; CREATE TABLE IF NOT EXISTS {TABLE} (id bigint PRIMARY KEY)"
        );
        let refusal = r#"found=$(search) || exit; [ -z "$found" ] || { echo the table would reach $found >&2; exit 1; }"#;
        let mut usual = vec![
            (&mut self.role, "role".to_owned()),
            (&mut self.prepare, format!("{}{refusal}\n{}", search(), on_each(create))),
            (&mut self.read, format!("sql -c \"TABLE {TABLE}\"")),
            (&mut self.clean, on_each(format!("DROP TABLE IF EXISTS {TABLE}"))),
        ];
        if self.driver.is_none() {
            usual.push((&mut self.write, format!("sql -c \"INSERT INTO {TABLE} VALUES ($NETSPLIT_ID)\"")));
        }
        for (command, script) in usual {
            command.get_or_insert_with(|| format!("{FUNCTIONS}{script}"));
        }
        self
    }
}

impl Inventory {
    /// Does the same for the cluster's system, and gives psql the login of `[postgres]`.
    pub(crate) fn with_psql(mut self) -> Self {
        let Some(mut system) =
            self.system.take_if(|it| it.kind == DeclaredKind::Postgres && it.role_query.is_some())
        else {
            return self;
        };
        if let Some(login) = self.postgres.take() {
            let all =
                [("PGUSER", login.user), ("PGPASSWORD", login.password), ("PGDATABASE", login.database)];
            system.env.extend(all.map(|(name, value)| (name.to_owned(), value)));
        }
        Self { system: Some(system.with_psql()), ..self }
    }
}
