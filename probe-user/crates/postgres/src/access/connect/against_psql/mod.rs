//! Holds netsplit's logins against psql, with servers and connection strings that a seed chooses.
//!
//! Both must reach the same server as the same user and database, or both fail. Each server must get as many passwords from both.
//! `NETSPLIT_SEED` chooses other cases.

mod case;
mod certificates;
mod own;
mod servers;

use std::{path::PathBuf, process::Command};

use fastrand::Rng;

use super::{Destination, Operator, OwnLogin, client, client_of, described, settings_of};
use crate::{observe::postgres::session::PostgresSession, paths::try_as};
use case::Case;
use netsplit_host::block_on;
use netsplit_protocol::paths::{Attempt, Handshake, HostLogin, Outcome};
use netsplit_setup::find;
use netsplit_spec::cluster::{Node, Target};
use own::{OwnCase, OwnCounts};
use servers::{Logins, Servers};

const USERS: [&str; 7] = ["ann", "bob", "cat", "dan", "eve", "fay", "own"];

/// The user and the database of netsplit's own login.
const OWN: (&str, &str) = ("own", "postgres");

const CASES_OF_A_ROUND: usize = 40;
const OWN_CASES_OF_A_ROUND: usize = 20;
const MOST_DRAWS: usize = 8;

const WHO: &str =
    "SELECT concat_ws(' ', extract(epoch FROM pg_postmaster_start_time()), session_user, current_database(),
    (SELECT ssl FROM pg_stat_ssl WHERE pid = pg_backend_pid()))";

fn password_of(user: &str) -> String {
    format!("{user}'s p:ss\\w@rd")
}

fn pick<T: Copy>(random: &mut Rng, all: &[T]) -> T {
    all[random.usize(..all.len())]
}

/// The answer to [`WHO`] or an error, and what the servers have logged.
type Seen = (Result<String, String>, Logins);

fn run_psql(servers: &Servers, mut psql: Command, text: &str) -> Seen {
    servers.logins_during(|| {
        let output = psql.args(["-XAtwc", WHO, text]).output().unwrap();
        let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).trim().to_owned();
        if output.status.success() { Ok(text(&output.stdout)) } else { Err(text(&output.stderr)) }
    })
}

/// How many cases have shown each thing. A test in which all logins fail would compare nothing.
#[derive(Debug, Default)]
struct Counts {
    cases: usize,
    reached: usize,
    with_password: usize,
    of_runs: usize,
    of_paths: usize,
}

struct Comparison<'c> {
    servers: &'c Servers,
    case: Case,
    text: String,
    operator: Operator,
    own: OwnLogin,
}

impl<'c> Comparison<'c> {
    fn new(servers: &'c Servers, case: Case) -> Self {
        let own = OwnLogin::named(OWN.0, &password_of(OWN.0), OWN.1);
        Self { servers, text: case.text(), operator: Operator::sample(case.home.path(), &[]), case, own }
    }

    /// With `has_own_login`, the variables give psql the defaults that a run's client takes from the inventory.
    fn psql(&self, text: &str, has_own_login: bool) -> Seen {
        let mut psql = Command::new(self.servers.programs.join("psql"));
        psql.env_clear().env("HOME", self.case.home.path());
        if has_own_login {
            psql.env("PGDATABASE", OWN.1);
            if !self.case.settings.contains_key("user") {
                psql.env("PGUSER", OWN.0).env("PGPASSWORD", password_of(OWN.0));
            }
        }
        run_psql(self.servers, psql, text)
    }

    fn netsplit(&self, to: Result<(Destination, Option<String>), String>) -> Seen {
        let ask = async {
            let session = PostgresSession::open_to(&to?.0).await?;
            Ok(session.run(WHO).await?[0].get(0).unwrap().to_owned())
        };
        self.servers.logins_during(|| block_on(ask).unwrap())
    }

    fn difference(&self, what: &str, of_psql: &Seen, of_netsplit: &dyn std::fmt::Debug) -> String {
        let files = Command::new("grep")
            .args(["-rv", "^[A-Za-z0-9+/=-]*$", "."])
            .current_dir(self.case.home.path())
            .output();
        let files = String::from_utf8_lossy(&files.unwrap().stdout).into_owned();
        format!("{what}: {}\n{files}psql: {of_psql:?}\nnetsplit: {of_netsplit:?}\n", self.text)
    }

    fn compare(&self, what: &str, of_psql: &Seen, of_netsplit: &Seen) -> Result<(), String> {
        if of_psql.0.as_ref().ok() == of_netsplit.0.as_ref().ok()
            && of_psql.1.passwords == of_netsplit.1.passwords
        {
            return Ok(());
        }
        Err(self.difference(what, of_psql, of_netsplit))
    }

    fn check(&self, counts: &mut Counts, random: &mut Rng) -> Result<(), String> {
        let names_user = self.case.settings.contains_key("user");
        let of_psql = self.psql(&self.text, !names_user);
        counts.cases += 1;
        counts.reached += usize::from(of_psql.0.is_ok());
        counts.with_password += usize::from(of_psql.1.passwords != [0; 5]);
        if names_user {
            let to = settings_of(&self.text, &self.operator)
                .and_then(|read| client_of(&read, None, &self.operator));
            self.compare("with libpq's defaults", &of_psql, &self.netsplit(to))?;
            counts.of_paths += usize::from(self.check_paths(random)?);
        }
        if !self.case.differs_in_a_run {
            let of_psql =
                if self.case.settings.contains_key("dbname") { of_psql } else { self.psql(&self.text, true) };
            self.compare(
                "as a client of a run",
                &of_psql,
                &self.netsplit(client(&self.text, &self.own, &self.operator)),
            )?;
            counts.of_runs += 1;
        }
        Ok(())
    }

    /// Tries one of the hosts as `paths` does, without and with `--login`. Returns whether `paths` tries that login.
    fn check_paths(&self, random: &mut Rng) -> Result<bool, String> {
        let entries: Vec<_> = self.case.entries.iter().filter(|entry| !entry.is_socket()).collect();
        let Ok(route) = described(&self.text, None, &self.operator) else { return Ok(false) };
        let Some(logins) = route.logins.as_ref().ok().filter(|_| !entries.is_empty()) else {
            return Ok(false);
        };
        let place = random.usize(..entries.len());
        let HostLogin { login, password } = logins[place].clone();
        let try_one = |handshake| {
            let here = Node::new("here", Target::Local, [127, 0, 0, 1].into());
            let attempts = [Attempt::new(route.hosts[place].clone(), handshake)];
            self.servers.logins_during(|| {
                try_as(&self.operator, &here, &attempts).unwrap().remove(0).remove(0).outcome
            })
        };
        let of_psql = self.psql(&self.case.text_for(entries[place]), false);
        let begun = try_one(Handshake::ClientLogin(login.clone()));
        let whole = try_one(Handshake::WholeLogin { login, password });
        // On a busy machine, the patience of `paths` can run out.
        if [&begun.0, &whole.0].contains(&&Outcome::Stalled) {
            return Ok(false);
        }
        let has_failed =
            |outcome: &Outcome| matches!(outcome, Outcome::LoginFailed(_) | Outcome::LeftLogin(_));
        let is_right = match (&whole.0, &of_psql.0) {
            (Outcome::Arrived(at), Ok(who)) => {
                let (database, tls) =
                    (at.login.database.as_deref().unwrap(), if at.has_tls == Some(true) { 't' } else { 'f' });
                begun.0 == Outcome::Open
                    && *who == format!("{} {} {database} {tls}", at.start_time, at.login.user)
            }
            (Outcome::Arrived(_), Err(_)) => false,
            // `paths` makes no second attempt after a failed login.
            (outcome, Ok(_)) => has_failed(outcome) && of_psql.1.failed == 1,
            (_, Err(_)) => true,
        };
        let has_no_more =
            whole.1.passwords.iter().zip(of_psql.1.passwords).all(|(own, theirs)| *own <= theirs);
        // A server counts a client that leaves GSSAPI only when it notices that.
        let are_failures_known = [&begun, &whole]
            .iter()
            .all(|(outcome, logged)| logged.failed <= usize::from(has_failed(outcome)));
        let met_gss = [&begun.0, &whole.0].iter().any(|outcome| matches!(outcome, Outcome::LeftLogin(_)));
        if is_right && has_no_more && (met_gss || are_failures_known) && begun.1.passwords == [0; 5] {
            return Ok(true);
        }
        Err(self.difference(&format!("paths, at host {place}"), &of_psql, &(begun, whole)))
    }
}

fn major_version(programs: &std::path::Path) -> u32 {
    let printed = Command::new(programs.join("psql")).arg("--version").output().unwrap().stdout;
    let printed = String::from_utf8(printed).unwrap();
    printed.split([' ', '.']).find_map(|word| word.parse().ok()).unwrap()
}

fn compare_with_psql(programs: PathBuf, rounds: u64) {
    let first_seed = std::env::var("NETSPLIT_SEED").map_or(0, |seed| seed.parse().unwrap());
    let version = major_version(&programs);
    let mut servers = Servers::install(programs);
    let (mut counts, mut own_counts) = (Counts::default(), OwnCounts::default());
    for seed in first_seed..first_seed + rounds {
        let mut random = Rng::with_seed(seed);
        servers.start(&mut random);
        let mut differences = Vec::new();
        for number in 0..CASES_OF_A_ROUND {
            if number == CASES_OF_A_ROUND / 2 {
                servers.promote_behind_pooler();
            }
            let mut draw = || Comparison::new(&servers, Case::draw(&servers, version, OWN.0, &mut random));
            let mut comparison = draw();
            // Most random strings fail. So every other case is drawn again until psql reaches a server.
            for _ in 0..if number % 2 == 0 { MOST_DRAWS } else { 0 } {
                if comparison.psql(&comparison.text, true).0.is_ok() {
                    break;
                }
                comparison = draw();
            }
            differences.extend(comparison.check(&mut counts, &mut random.fork()).err());
        }
        for _ in 0..OWN_CASES_OF_A_ROUND {
            differences.extend(OwnCase::draw(&servers, version, &mut random).check(&mut own_counts).err());
        }
        assert!(differences.is_empty(), "seed {seed}:\n{}\n{}", servers.described, differences.join("\n"));
    }
    println!("psql {version}: {counts:?}, {own_counts:?}");
    assert!(own_counts.with_password.min(own_counts.withheld) * 10 > own_counts.cases, "{own_counts:?}");
    let Counts { cases, reached, with_password, of_runs, of_paths } = counts;
    assert!(
        [reached, cases - reached, with_password, of_runs, of_paths].iter().all(|count| *count * 6 > cases),
        "{counts:?}"
    );
}

#[test]
fn a_few_logins_with_the_psql_of_this_machine() {
    compare_with_psql(find::postgres_bin().expect("run `cargo xtask setup --only demo`"), 3);
}

#[test]
fn many_logins_with_psql_18() {
    compare_with_psql(find::postgres_bin_of(18).expect("run `cargo xtask setup --only versions`"), 20);
}
