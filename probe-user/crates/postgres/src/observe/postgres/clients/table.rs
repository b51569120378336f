//! The table of a run's clients, and the statements that they send.
//!
//! No row is ever tried twice. The table has no key, so duplicate rows are visible.

use std::collections::BTreeSet;

use postgres_protocol::escape::escape_literal;
use tokio_postgres::{SimpleQueryRow, error::SqlState};

use crate::observe::postgres::session::{PostgresSession, StatementError};
use netsplit_base::clock::BootInstant;
use netsplit_protocol::events::Rows;
use netsplit_spec::document::Patience;

/// The schema of all tables that netsplit makes.
pub(super) const SCHEMA: &str = "netsplit";

/// How many of the newest rows a reader asks for. The clients of a run write them in about eight seconds.
const NEWEST: usize = 200;

/// Lists the roles to which `ALTER DEFAULT PRIVILEGES` opens each new table of this user, quoted for SQL.
const GRANTED_BY_DEFAULT: &str = "\
    SELECT DISTINCT CASE grantee WHEN 0 THEN 'PUBLIC' ELSE quote_ident(pg_get_userbyid(grantee)) END
    FROM pg_catalog.pg_default_acl, aclexplode(defaclacl)
    WHERE defaclobjtype = 'r' AND pg_get_userbyid(defaclrole) = current_user AND grantee <> defaclrole";

/// A table of clients. Each watch has one of its own.
#[derive(Clone, Debug)]
pub(super) struct Table {
    /// Its name, with its schema.
    name: String,
    /// The users who may read and add rows, beside its owner.
    users: BTreeSet<String>,
}

impl Table {
    pub(super) fn new() -> Self {
        Self::named(&format!("{SCHEMA}.writes_{:x}_{:x}", BootInstant::now().ns, std::process::id()))
    }

    pub(super) fn named(name: &str) -> Self {
        Self { name: name.to_owned(), users: BTreeSet::new() }
    }

    pub(super) fn shared_with(self, users: BTreeSet<String>) -> Self {
        Self { users, ..self }
    }

    pub(super) fn name(&self) -> &str {
        &self.name
    }

    /// Asks a server what a client must know before it uses the table. A statement that fails would be an error in the server's log.
    pub(super) async fn look(&self, session: &PostgresSession) -> Result<Look, StatementError> {
        let sql = format!(
            "SELECT host(inet_server_addr()) || ' port ' || inet_server_port(), pg_is_in_recovery(), to_regclass('{}')",
            self.name
        );
        let rows = session.run(&sql).await?;
        let column = |index: usize| rows.first().and_then(|row| row.try_get(index).ok().flatten());
        Ok(Look {
            address: column(0).unwrap_or_default().to_owned(),
            is_standby: column(1) == Some("t"),
            has_table: column(2).is_some(),
        })
    }

    /// Returns the tables that other clients of netsplit have made in the session's database.
    pub(super) async fn others(&self, session: &PostgresSession) -> Result<Vec<Self>, StatementError> {
        let sql = format!(
            "SELECT schemaname || '.' || tablename FROM pg_catalog.pg_tables
             WHERE schemaname = '{SCHEMA}' AND tablename ~ '^writes_[0-9a-f]+_[0-9a-f]+$' ORDER BY 1"
        );
        let rows = session.run(&sql).await?;
        Ok(rows
            .iter()
            .filter_map(|row| row.get(0))
            .filter(|name| *name != self.name)
            .map(Self::named)
            .collect())
    }

    /// Returns whether this table has got no row since `own` got its first. A client that lives, such as that of a live view, writes ten
    /// rows a second.
    pub(super) async fn is_abandoned(
        &self,
        own: &Self,
        session: &PostgresSession,
    ) -> Result<bool, StatementError> {
        let sql = format!(
            "SELECT coalesce(max(at), '-infinity') < (SELECT min(at) FROM {}) FROM {}",
            own.name, self.name
        );
        Ok(session.run(&sql).await?.first().and_then(|row| row.get(0)) == Some("t"))
    }

    /// Makes the table. Fails if another client has made it meanwhile.
    pub(super) async fn make(&self, session: &PostgresSession) -> Result<(), StatementError> {
        let table = &self.name;
        let mut sql = format!(
            "CREATE SCHEMA IF NOT EXISTS {SCHEMA};
             CREATE TABLE {table} (
                id bigint NOT NULL,
                at timestamptz NOT NULL DEFAULT clock_timestamp(), node inet DEFAULT inet_server_addr(),
                client text NOT NULL, place bigint GENERATED ALWAYS AS IDENTITY);
             CREATE INDEX ON {table} (place)"
        );
        let by_default = session.first_column(Patience::USUAL, GRANTED_BY_DEFAULT).await?;
        if !by_default.is_empty() {
            sql = format!("{sql}; REVOKE ALL ON {table} FROM {}", by_default.join(", "));
        }
        let roles = self.other_roles(session).await?.join(", ");
        if !roles.is_empty() {
            sql = format!(
                "{sql}; GRANT USAGE ON SCHEMA {SCHEMA} TO {roles}; GRANT SELECT, INSERT ON {table} TO {roles}"
            );
        }
        session.run_within(Patience::USUAL, &sql).await.map(drop)
    }

    /// Returns the users who need a grant, quoted for SQL. A pooler can have users for which PostgreSQL has no role.
    async fn other_roles(&self, session: &PostgresSession) -> Result<Vec<String>, StatementError> {
        if self.users.is_empty() {
            return Ok(Vec::new());
        }
        let users: Vec<_> = self.users.iter().map(|user| escape_literal(user)).collect();
        let sql = format!(
            "SELECT quote_ident(rolname) FROM pg_catalog.pg_roles
             WHERE rolname IN ({}) AND rolname <> current_user AND NOT rolsuper ORDER BY 1",
            users.join(", ")
        );
        session.first_column(Patience::USUAL, &sql).await
    }

    /// Returns the statement that adds a row. Its answer is the address of the node, and a position in the WAL before the commit.
    pub(super) fn insert(&self, client: &str, id: u64) -> String {
        let client = escape_literal(client);
        format!(
            "INSERT INTO {} (client, id) VALUES ({client}, {id}) \
             RETURNING host(node) || ' port ' || inet_server_port(), pg_current_wal_insert_lsn()",
            self.name
        )
    }

    /// Returns the query for one row.
    pub(super) fn row(&self, client: &str, id: u64) -> String {
        let (newest, client) = (self.newest(), escape_literal(client));
        format!("SELECT * FROM ({newest}) newest WHERE client = {client} AND id = {id}")
    }

    /// Returns the query for the newest rows.
    pub(super) fn newest(&self) -> String {
        format!("SELECT client, id FROM {} ORDER BY place DESC LIMIT {NEWEST}", self.name)
    }

    /// Returns the client and the number of each row in the table.
    pub(super) async fn all(&self, session: &PostgresSession) -> Result<Vec<(String, u64)>, String> {
        match session.run(&format!("SELECT client, id FROM {}", self.name)).await {
            Ok(rows) => {
                rows.iter().map(|row| parse(row).map(|(client, id)| (client.to_owned(), id))).collect()
            }
            // A leader that never received the table has lost all its rows. PostgreSQL has the same code if the schema is missing, too.
            Err(StatementError::Refused(code, _)) if code == SqlState::UNDEFINED_TABLE => Ok(Vec::new()),
            Err(error) => Err(error.into()),
        }
    }
}

/// What a server says about itself and the table.
pub(super) struct Look {
    /// The address at which the session reached the server. Empty for a Unix socket.
    pub(super) address: String,
    pub(super) is_standby: bool,
    pub(super) has_table: bool,
}

/// Reads the answer to a query for rows.
pub(super) fn rows_in(answer: &[SimpleQueryRow]) -> Result<Rows, String> {
    answer.iter().map(|row| parse(row).map(|(client, id)| (client, [id, id]))).collect()
}

fn parse(row: &SimpleQueryRow) -> Result<(&str, u64), String> {
    let [client, id] = [0, 1].map(|column| row.try_get(column).ok().flatten().unwrap_or_default());
    Ok((client, id.parse().map_err(|error| format!("row `{id}`: {error}"))?))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::observe::fakes::{self, LOGGED_IN};

    #[tokio::test]
    async fn a_missing_table_has_no_rows_in_any_language_of_the_server() {
        const NO_TABLE: &[u8] =
            b"E\0\0\0\x37SFEHLER\0VERROR\0C42P01\0MRelation t existiert nicht\0\0Z\0\0\0\x05I";
        const NO_COLUMN: &[u8] =
            b"E\0\0\0\x35SFEHLER\0VERROR\0C42703\0Mcolumn id does not exist\0\0Z\0\0\0\x05I";
        let server = fakes::says_and_hangs(&[LOGGED_IN, NO_TABLE, NO_COLUMN]);
        let session = fakes::session(&[&server], "").await.unwrap();
        let table = Table::named("t");
        assert_eq!(table.all(&session).await, Ok(Vec::new()));
        assert_eq!(table.all(&session).await, Err("column id does not exist".to_owned()));
    }

    #[test]
    fn the_name_of_a_node_stays_text() {
        let sql = Table::named("t").insert("beside-o'brien", 7);
        assert!(sql.contains("VALUES ('beside-o''brien', 7)"), "{sql}");
    }
}
