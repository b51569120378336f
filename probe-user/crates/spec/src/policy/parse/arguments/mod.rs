//! One rule or one topology by options of a command line instead of a file.

mod fault;
mod shape;

use std::fmt;

use fault::Fault;
use shape::TopologyOptions;

use super::{
    address, except, lines, port, rule, shadow,
    term::{ReadList, ReadValue},
    topology,
    word::{self, At, Wrong},
};
use crate::{
    document::{Problem, Problems, Rejected, Span},
    policy::{
        Action, Direction, Flows, Policy, Protocol, Role, Rule, SparedInterfaces, Terms, Topology,
        narrow::Narrowing, terms::Draft,
    },
};

const HEADING: &str = "One rule or topology instead of a policy";

/// The options for one rule. A missing option means the same as a missing key in a file. The argument group is called `rule`, for
/// others to conflict with.
#[derive(Debug, clap::Args)]
#[group(id = "rule", multiple = true, args = [
    "iptables", "topology", "action", "delay", "jitter", "rate", "loss", "pull_cable", "reject_with", "ports", "peer_ports", "peers",
    "addresses", "direction", "protocol", "flows", "with", "close_sockets", "loopback", "interfaces",
])]
pub struct RuleOptions {
    /// A line of iptables or ip6tables, such as '-A INPUT -p tcp --dport 5432 -j DROP', instead of the other options; repeat it for
    /// more lines
    #[arg(long, value_name = "LINE", allow_hyphen_values = true, help_heading = HEADING, conflicts_with_all = [
        "action", "reject_with", "ports", "peer_ports", "peers", "addresses", "direction", "protocol", "flows", "with", "loopback",
        "interfaces", "delay", "jitter", "rate", "loss", "pull_cable",
    ])]
    iptables: Vec<String>,
    #[command(flatten)]
    topology: TopologyOptions,
    /// What happens to packets
    #[arg(long, value_enum, help_heading = HEADING)]
    action: Option<Action>,
    /// Instead of --action: delay packets by this time, such as 100ms
    #[arg(long, alias = "latency", value_name = "SPAN", help_heading = HEADING)]
    delay: Option<String>,
    /// Vary --delay by up to this time
    #[arg(long, value_name = "SPAN", requires = "delay", help_heading = HEADING)]
    jitter: Option<String>,
    /// Instead of --action: limit the bandwidth, in bits or bytes a second, such as 1Mbit or 10KB
    #[arg(long, alias = "bandwidth", value_name = "RATE", help_heading = HEADING)]
    rate: Option<String>,
    /// Instead of --action: lose this share of the packets, such as 5%. --loss, --delay and --rate add up. With --action reject or
    /// reset, that action hits this share
    #[arg(long, value_name = "SHARE", help_heading = HEADING)]
    loss: Option<String>,
    /// Instead of --action: drop everything in both directions, also ARP and neighbour discovery
    #[arg(long, conflicts_with_all = ["delay", "rate", "loss"], help_heading = HEADING)]
    pull_cable: bool,
    /// The answer of --action reject, as iptables names it, such as admin-prohibited; port-unreachable if not given
    #[arg(long, value_name = "KIND", help_heading = HEADING)]
    reject_with: Option<String>,
    /// The node's own ports, such as 5432,6000-6010; all if not given
    #[arg(long, alias = "port", value_name = "PORT,…", value_delimiter = ',', help_heading = HEADING)]
    ports: Vec<String>,
    /// The peers' ports, such as that of a server to which the node connects; all if not given
    #[arg(long, alias = "peer-port", value_name = "PORT,…", value_delimiter = ',', help_heading = HEADING)]
    peer_ports: Vec<String>,
    /// Addresses and prefixes, IPv4 or IPv6, host names, `container:NAME`, and with --cluster nodes and roles; everyone if not given
    #[arg(long, alias = "peer", value_name = "PEER,…", value_delimiter = ',', help_heading = HEADING)]
    peers: Vec<String>,
    /// The node's own addresses and prefixes; all if not given
    #[arg(long, value_name = "ADDRESS,…", value_delimiter = ',', help_heading = HEADING)]
    addresses: Vec<String>,
    /// Which way the packets go, seen from the node; in if not given
    #[arg(long, value_enum, help_heading = HEADING)]
    direction: Option<Direction>,
    /// Which protocol; tcp if not given, but any without --action, and for a --topology without ports
    #[arg(long, value_enum, help_heading = HEADING)]
    protocol: Option<Protocol>,
    /// Which packets of a flow; all if not given
    #[arg(long, value_enum, help_heading = HEADING)]
    flows: Option<Flows>,
    /// Another key of a rule, written as in a file, such as `'except=[{ports=[22]},{peer_ports=[22]}]'`, or for only some of these packets
    /// `probability=30%`, `from_byte=10KB`, `longer_than=1400` or `'flap={period="2s",duty=0.5}'`; or for only some connections
    /// `only_open=true`, `idle=5s` or `share=25%`
    #[arg(long, value_name = "KEY=VALUE", help_heading = HEADING)]
    with: Vec<String>,
    /// Also close the node's open TCP sockets that the rule matches
    #[arg(long, help_heading = HEADING)]
    close_sockets: bool,
    /// Also packets that the node sends to itself, as to localhost
    #[arg(long, help_heading = HEADING)]
    loopback: bool,
    /// On these interfaces only
    #[arg(long, alias = "interface", value_name = "NAME,…", value_delimiter = ',', help_heading = HEADING)]
    interfaces: Vec<String>,
}

impl RuleOptions {
    /// Returns whether the options are lines of iptables.
    pub fn has_lines(&self) -> bool {
        !self.iptables.is_empty()
    }

    fn is_topology(&self) -> bool {
        self.topology.is_given()
    }

    fn policy_of_lines(&self) -> Result<Policy, Rejected> {
        let problems = Problems::default();
        let mut all = Line { text: String::new(), problems: &problems };
        let given: Vec<_> = self.iptables.iter().map(|line| (all.word(line, "; "), line.as_str())).collect();
        let text = all.text;
        let rules = lines::read(&given, (0, text.len()).into(), self.close_sockets, &problems);
        let description = text.split_whitespace().collect::<Vec<_>>().join(" ");
        let policy = rules.map(|rules| Policy { description, rules, ..Policy::default() });
        problems.conclude_words("the command line", &text, policy)
    }

    /// Returns a policy with these options: topologies, or a rule on the node `local`. Problems point at the options.
    pub fn policy(&self) -> Result<Policy, Rejected> {
        if self.has_lines() {
            return self.policy_of_lines();
        }
        let shapes = self.topology.shapes()?;
        let mut policy = Policy::default();
        for (origin, fault) in self.faults()?.into_iter().enumerate() {
            let (line, rule) = self.rule(origin, fault)?;
            policy.description = line;
            for shape in &shapes {
                let terms = Terms { origin: policy.topologies.len(), ..rule.terms.clone() };
                policy.topologies.push(Topology {
                    shape: shape.clone(),
                    terms,
                    may_be_idle: rule.may_be_idle,
                });
            }
            if shapes.is_empty() {
                policy.rules.push(rule);
            }
        }
        Ok(policy)
    }

    /// Adds `--action drop`, unless an option says what happens to the packets.
    pub fn drop_by_default(&mut self) {
        if self.action.is_none()
            && self.faults().is_ok_and(|faults| faults.iter().all(|it| it.action.is_none()))
        {
            self.action = Some(Action::Drop);
        }
    }

    /// Says which packets pass only because an option is missing.
    pub fn defaults(&self, policy: &Policy) -> Vec<&'static str> {
        let mut defaults = Vec::new();
        let of_topology = policy.topologies.last().map(|topology| &topology.terms);
        let Some(terms) = policy.rules.last().map(|rule| &rule.terms).or(of_topology) else {
            return defaults;
        };
        if self.has_lines() {
            return defaults;
        }
        if self.protocol.is_none() && terms.protocol == Protocol::Tcp && terms.action != Action::Reset {
            defaults.push(if terms.ports.is_empty() && terms.peer_ports.is_empty() {
                "only TCP (--protocol all adds ping and UDP)"
            } else {
                "only TCP (--protocol all adds UDP)"
            });
        }
        if self.is_topology() {
            return defaults;
        }
        if self.direction.is_none() && terms.direction == Direction::In {
            defaults.push("only arrivals (--direction both)");
        }
        if !terms.loopback && terms.peers.is_empty() && terms.interfaces.is_empty() {
            defaults.push("not localhost (--loopback)");
        }
        defaults
    }

    /// Returns the command line as messages show it, and the rule for one of its faults.
    fn rule(&self, origin: usize, fault: Fault) -> Result<(String, Rule), Rejected> {
        let problems = Problems::default();
        let Fault { all_addresses, may_be_idle, .. } = fault;
        let (line, draft) = self.draft(fault, &problems);
        rule::check(&draft, &problems);
        let mut rule = draft.rule(origin);
        if let Ok(rule) = &mut rule {
            rule.may_be_idle = may_be_idle;
            rule.spares_further_addresses = all_addresses == Some(false);
            shadow::check(&[((0, line.len()).into(), rule.clone())], &problems);
            // A rule without peers has every address already.
            let names_machines = self.is_topology() || !rule.terms.peers.is_empty();
            if names_machines && all_addresses.unwrap_or(self.is_topology()) {
                rule.terms.add_all_addresses();
            }
        }
        let rule = problems.conclude_words("the command line", &line, rule)?;
        Ok((line, rule))
    }

    fn draft(&self, fault: Fault, problems: &Problems) -> (String, Draft) {
        let Fault { action, narrowing, delay, except, .. } = fault;
        let mut line = Line { text: String::new(), problems };
        if self.is_topology() {
            line.word(&self.topology.as_typed(), " ");
        }
        let mut named = self.action.map(|action| line.choice("--action", Some(action), action).span);
        for option in self.link_options() {
            named = named.or(Some(line.word(&option, " ")));
        }
        let action = action.map(|value| At { value, span: named.unwrap_or(nowhere()) });
        let is_whole_link = self.action.is_none()
            && action.is_some()
            && self.flows.is_none()
            && narrowing.tcp_only().is_none();
        let protocol = if is_whole_link || narrowing.pulls_cable() { Protocol::Any } else { Protocol::Tcp };
        let direction = if narrowing.pulls_cable() { Direction::Both } else { Direction::In };
        let mut draft = Draft {
            node: Ok(At { value: if self.is_topology() { Role::All } else { Role::Local }, span: nowhere() }),
            reject_with: line
                .list("--reject-with", self.reject_with.as_slice(), except::reject_with)
                .map(|kinds| At { value: kinds.value.first().map(|kind| kind.value), span: kinds.span }),
            except: Ok(At { value: except, span: nowhere() }),
            spared_interfaces: Ok(At { value: SparedInterfaces::default(), span: nowhere() }),
            direction: Ok(line.choice("--direction", self.direction, direction)),
            protocol: Ok(line.choice("--protocol", self.protocol, protocol)),
            ports: line.list("--ports", &self.ports, port::port),
            peer_ports: line.list("--peer-ports", &self.peer_ports, port::port),
            peers: line.list("--peers", &self.peers, word::peer),
            addresses: line.list("--addresses", &self.addresses, address::prefix),
            flows: Ok(line.choice("--flows", self.flows, Flows::All)),
            narrowing: Ok(line.with(&self.with, narrowing)),
            delay: Ok(At { value: delay, span: nowhere() }),
            close_sockets: Ok(line.flag("--close-sockets", self.close_sockets)),
            loopback: Ok(line.flag("--loopback", self.loopback)),
            interfaces: line.list("--interfaces", &self.interfaces, word::interface),
            action: action.ok_or_else(|| {
                problems.report(
                    Problem::new("a rule needs an action")
                        .at((0, line.text.len()).into(), "says which packets, but not what happens to them")
                        .help(
                            "add --action drop, reject or reset; or --delay 100ms, --loss 5% or --rate 1Mbit",
                        ),
                )
            }),
        };
        if self.is_topology() && self.protocol.is_none() {
            topology::cover_every_protocol(&mut draft);
        }
        // Problems with `delay` point at `--with`.
        if let (Ok(delay), Ok(with)) = (&mut draft.delay, &draft.narrowing) {
            delay.span = with.span;
        }
        (line.text, draft)
    }
}

/// The command line as messages show it. It grows argument by argument, so that problems can point into it.
struct Line<'p> {
    text: String,
    problems: &'p Problems,
}

impl Line<'_> {
    fn word(&mut self, word: &str, before: &str) -> Span {
        if !self.text.is_empty() {
            self.text.push_str(before);
        }
        let start = self.text.len();
        self.text.push_str(word);
        (start, word.len()).into()
    }

    fn choice<T: Copy + fmt::Display>(&mut self, option: &str, given: Option<T>, default: T) -> At<T> {
        let Some(value) = given else {
            return At { value: default, span: nowhere() };
        };
        self.word(option, " ");
        At { value, span: self.word(&value.to_string(), " ") }
    }

    fn with(&mut self, given: &[String], value: Narrowing) -> At<Narrowing> {
        let start = self.text.len();
        for entry in given {
            self.word("--with", " ");
            self.word(entry, " ");
        }
        At { value, span: (start, self.text.len() - start).into() }
    }

    fn flag(&mut self, option: &str, given: bool) -> At<bool> {
        At { value: given, span: if given { self.word(option, " ") } else { nowhere() } }
    }

    fn list<T>(&mut self, option: &str, given: &[String], read: fn(&str) -> Result<T, Wrong>) -> ReadList<T> {
        if given.is_empty() {
            return Ok(At { value: Vec::new(), span: nowhere() });
        }
        self.word(option, " ");
        let start = self.text.len() + 1;
        let entries: Vec<ReadValue<T>> = (0..)
            .zip(given)
            .map(|(index, entry)| {
                let span = self.word(entry, if index == 0 { " " } else { "," });
                let value = read(entry).map_err(|wrong| wrong.report(span, self.problems))?;
                Ok(At { value, span })
            })
            .collect();
        let value = entries.into_iter().collect::<Result<_, _>>()?;
        Ok(At { value, span: (start, self.text.len() - start).into() })
    }
}

/// Returns the place of an argument that was not given. A default is never a problem, so the place is never shown.
fn nowhere() -> Span {
    (0, 0).into()
}
