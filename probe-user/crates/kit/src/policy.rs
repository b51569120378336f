//! What to cut, where, and for how long at most.

use std::{
    env,
    path::{self, Path, PathBuf},
    time::Duration,
};

use crate::{Cut, Error};
use netsplit_base::shell;
use netsplit_protocol::cut::{BackendChoice, CutRequest, DEFAULT_LEASE, TcFlavour};
use netsplit_spec::{
    cluster::{Protected, Target},
    document,
    policy::{self, Roles, Targets, resolve_asking},
};

/// Rules in netsplit's TOML. Nothing is cut until [`Policy::apply`].
///
/// These are the common keys of a `[[rule]]`. `docs/reference/policy.md` in netsplit's repository has all.
///
/// | Key | Means |
/// |---|---|
/// | `node` | always `local`: the place that [`Policy::on`] names |
/// | `action` | `drop`, `reject` (an ICMP error) or `reset`; `delay` with `delay = "200ms"`; `throttle` with `rate = "1mbit"` |
/// | `ports` | ports of a server in this network namespace |
/// | `peer_ports`, `peers` | ports and addresses of the other side |
/// | `direction` | `in`, which is the default, `out` or `both` |
/// | `protocol` | `tcp`, which is the default, `udp` or `any` |
/// | `loopback` | `true` also hits what the machine sends to itself. A server on 127.0.0.1 needs it. |
///
/// Names of nodes and roles such as `@leader` need a cluster, and so the command `netsplit apply`.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Policy {
    rules: policy::Policy,
    target: Target,
    lease: Duration,
}

impl Policy {
    /// Reads a policy from a text. The error lists every mistake.
    ///
    /// ```
    /// let slow_database = netsplit_kit::Policy::parse(
    ///     r#"
    ///     [[rule]]
    ///     node       = "local"
    ///     direction  = "out"
    ///     peer_ports = [5432]
    ///     action     = "delay"
    ///     delay      = "200ms"
    ///     "#,
    /// )?;
    /// # Ok::<(), netsplit_kit::Error>(())
    /// ```
    pub fn parse(text: &str) -> Result<Self, Error> {
        Self::named("the policy", text)
    }

    /// Reads a policy from a file, as `netsplit apply FILE` does.
    ///
    /// ```
    /// let file = std::env::temp_dir().join(format!("refuse-redis-{}.toml", std::process::id()));
    /// std::fs::write(&file, "rule = [{ node = 'local', ports = [6379], action = 'reject' }]")?;
    /// let policy = netsplit_kit::Policy::load(&file)?;
    /// # std::fs::remove_file(file)?;
    /// # Ok::<(), Box<dyn std::error::Error>>(())
    /// ```
    pub fn load(file: impl AsRef<Path>) -> Result<Self, Error> {
        let text = document::load(file.as_ref()).map_err(|error| Error::of(&error))?;
        Self::named(&file.as_ref().display().to_string(), &text)
    }

    fn named(name: &str, text: &str) -> Result<Self, Error> {
        let rules = policy::parse(name, text).map_err(|file| Error::of_file(&file))?;
        Ok(Self { rules, target: Target::Local, lease: DEFAULT_LEASE })
    }

    /// Chooses the place to cut on this machine: `netns:NAME` or `container:NAME`. The default is the caller's own network namespace.
    ///
    /// ```
    /// let policy = netsplit_kit::Policy::parse("rule = [{ node = 'local', ports = [5432], action = 'drop' }]")?;
    /// let in_container = policy.clone().on("container:db")?;
    /// assert!(policy.on("ssh:db1").is_err());
    /// # Ok::<(), netsplit_kit::Error>(())
    /// ```
    pub fn on(self, place: &str) -> Result<Self, Error> {
        let target = place.parse::<Target>().map_err(|why| Error(why.to_string()))?;
        if !target.is_here() {
            return Err(Error(format!(
                "the library cuts only this machine; `netsplit apply --on {}` cuts there",
                shell::word(place)
            )));
        }
        Ok(Self { target, ..self })
    }

    /// Sets the time after which the kernel ends the cut, also if the test was killed. The default is ten minutes.
    ///
    /// ```
    /// # use std::time::Duration;
    /// let policy = netsplit_kit::Policy::parse("rule = [{ node = 'local', ports = [5432], action = 'drop' }]")?;
    /// let brief = policy.lease(Duration::from_secs(30));
    /// # Ok::<(), netsplit_kit::Error>(())
    /// ```
    #[must_use]
    pub fn lease(self, lease: Duration) -> Self {
        Self { lease, ..self }
    }

    /// Puts all rules in force at once, by eBPF or else by nft. They are in force when this returns.
    ///
    /// It refuses a policy that would cut the SSH session of this process, or an address in `NETSPLIT_PROTECT`.
    pub fn apply(&self) -> Result<Cut, Error> {
        let targets = Targets { cluster: None, local: self.target.clone() };
        let plan = resolve_asking(&self.rules, &targets, &mut Roles::default(), netsplit_host::look_up)
            .map_err(|error| {
                Error(format!("the policy cannot be applied: {}; {}", error.why(), error.fix()))
            })?;
        if plan.nodes.iter().flat_map(|node| &node.rules).any(|rule| rule.delay.is_some()) {
            netsplit_host::start_helpers_from(program()?);
        }
        Cut::apply(&CutRequest {
            id: None,
            plan,
            lease: self.lease,
            choice: BackendChoice::Auto,
            flavour: TcFlavour::Auto,
            cut_own_session: false,
            protect: Protected::from_environment()
                .map_err(|why| Error(format!("{}: {why}", Protected::VARIABLE)))?,
            edges: Vec::new(),
            replaces: None,
        })
    }
}

/// Finds the program that holds packets back.
fn program() -> Result<PathBuf, Error> {
    let (found, why) = match env::var_os("NETSPLIT_PROGRAM") {
        Some(file) => {
            (Some(PathBuf::from(file)).filter(|file| file.is_file()), "NETSPLIT_PROGRAM names no file")
        }
        None => (netsplit_base::programs::find("netsplit"), "it is not in PATH"),
    };
    found.and_then(|file| path::absolute(file).ok()).ok_or_else(|| {
        Error(format!(
            "a rule that delays or throttles needs the program `netsplit`, but {why}; install it from the same commit as this \
             library, and add its folder to PATH or name it in NETSPLIT_PROGRAM"
        ))
    })
}
