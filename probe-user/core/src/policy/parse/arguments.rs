//! One rule by options of a command line instead of a file.

use std::fmt;

use super::{
    ALL_ADDRESSES, address, except, lines, port, rule, shadow,
    term::{ReadList, ReadValue, Term},
    word::{self, At, Wrong},
};
use crate::policy::{
    Action, Delay, Direction, Exceptions, Flows, Narrowing, Policy, Protocol, Role, SparedInterfaces,
    terms::Draft,
};
use netsplit_text::document::{self, Problem, Problems, Rejected, Span};

const HEADING: &str = "One rule instead of a policy";

/// The options for one rule. A missing option means the same as a missing key in a file. The argument group is called `rule`, for
/// others to conflict with.
#[derive(Debug, clap::Args)]
#[group(id = "rule", multiple = true)]
pub struct RuleOptions {
    /// A line of iptables or ip6tables, such as '-A INPUT -p tcp --dport 5432 -j DROP', instead of the other options; repeat it for
    /// more lines
    #[arg(long, value_name = "LINE", allow_hyphen_values = true, help_heading = HEADING, conflicts_with_all = [
        "action", "reject_with", "ports", "peer_ports", "peers", "addresses", "direction", "protocol", "flows", "with", "loopback",
        "interfaces",
    ])]
    iptables: Vec<String>,
    /// What happens to packets
    #[arg(long, value_enum, help_heading = HEADING)]
    action: Option<Action>,
    /// The answer of --action reject, as iptables names it, such as admin-prohibited; port-unreachable if not given
    #[arg(long, value_name = "KIND", help_heading = HEADING)]
    reject_with: Option<String>,
    /// The node's own ports, such as 5432,6000-6010; all if not given
    #[arg(long, value_name = "PORT,…", value_delimiter = ',', help_heading = HEADING)]
    ports: Vec<String>,
    /// The peers' ports; all if not given
    #[arg(long, value_name = "PORT,…", value_delimiter = ',', help_heading = HEADING)]
    peer_ports: Vec<String>,
    /// Addresses and prefixes, IPv4 or IPv6, host names, `container:NAME`, and with --cluster nodes and roles; everyone if not given
    #[arg(long, value_name = "PEER,…", value_delimiter = ',', help_heading = HEADING)]
    peers: Vec<String>,
    /// The node's own addresses and prefixes; all if not given
    #[arg(long, value_name = "ADDRESS,…", value_delimiter = ',', help_heading = HEADING)]
    addresses: Vec<String>,
    /// Which way the packets go, seen from the node; in if not given
    #[arg(long, value_enum, help_heading = HEADING)]
    direction: Option<Direction>,
    /// Which protocol; tcp if not given
    #[arg(long, value_enum, help_heading = HEADING)]
    protocol: Option<Protocol>,
    /// Which packets of a flow; all if not given
    #[arg(long, value_enum, help_heading = HEADING)]
    flows: Option<Flows>,
    /// Another key of a rule, written as in a file, such as `except={ports=[22]}` or `delay="100ms"`, or for only some of these packets
    /// `probability=0.3`, `longer_than=1400` or `flap={period="2s",duty=0.5}`
    #[arg(long, value_name = "KEY=VALUE", help_heading = HEADING)]
    with: Vec<String>,
    /// Also close the node's open TCP sockets that the rule matches
    #[arg(long, help_heading = HEADING)]
    close_sockets: bool,
    /// Also packets that the node sends to itself
    #[arg(long, help_heading = HEADING)]
    loopback: bool,
    /// On these interfaces only
    #[arg(long, value_name = "NAME,…", value_delimiter = ',', help_heading = HEADING)]
    interfaces: Vec<String>,
}

impl RuleOptions {
    /// Returns whether the options are lines of iptables.
    pub fn has_lines(&self) -> bool {
        !self.iptables.is_empty()
    }

    fn policy_of_lines(&self) -> Result<Policy, Rejected> {
        let problems = Problems::default();
        let mut all = Line { text: String::new(), problems: &problems };
        let given: Vec<_> = self.iptables.iter().map(|line| (all.word(line, "; "), line.as_str())).collect();
        let text = all.text;
        let rules = lines::read(&given, (0, text.len()).into(), self.close_sockets, &problems);
        let description = text.split_whitespace().collect::<Vec<_>>().join(" ");
        let policy = rules.map(|rules| Policy { description, rules, ..Policy::default() });
        problems.conclude("the command line", &text, policy)
    }

    /// Returns a policy with this one rule, on the node `local`. Problems point at the options.
    pub fn policy(&self) -> Result<Policy, Rejected> {
        if self.has_lines() {
            return self.policy_of_lines();
        }
        let with: Vec<_> = self.with.iter().map(|field| document::with_quotes(field)).collect();
        let (narrowing, delay, except, all_addresses) =
            document::read("--with", &with.join("\n"), |table| {
                let narrowing = Narrowing::read(&table);
                let delay = Delay::read_keys(&table).map(|read| read.map(|(delay, _)| delay));
                let except = Exceptions::read(&table, "except");
                let all_addresses = bool::read(&table, ALL_ADDRESSES);
                table.finish();
                Ok((narrowing?, delay?, except?.value, all_addresses?.value))
            })?;
        let problems = Problems::default();
        let (line, draft) = self.draft(narrowing, delay, except, &problems);
        rule::check(&draft, &problems);
        let mut rule =
            draft.rule(0).inspect(|rule| shadow::check(&[((0, line.len()).into(), rule.clone())], &problems));
        if let Some(rule) = rule.as_mut().ok().filter(|rule| all_addresses && !rule.terms.peers.is_empty()) {
            rule.terms.add_all_addresses();
        }
        let policy =
            rule.map(|rule| Policy { description: line.clone(), rules: vec![rule], ..Policy::default() });
        problems.conclude("the command line", &line, policy)
    }

    fn draft(
        &self,
        narrowing: Narrowing,
        delay: Option<Delay>,
        except: Exceptions,
        problems: &Problems,
    ) -> (String, Draft) {
        let mut line = Line { text: String::new(), problems };
        let action = self.action.map(|action| line.choice("--action", Some(action), action));
        let mut draft = Draft {
            node: Ok(At { value: Role::Local, span: nowhere() }),
            reject_with: line
                .list("--reject-with", self.reject_with.as_slice(), except::reject_with)
                .map(|kinds| At { value: kinds.value.first().map(|kind| kind.value), span: kinds.span }),
            except: Ok(At { value: except, span: nowhere() }),
            spared_interfaces: Ok(At { value: SparedInterfaces::default(), span: nowhere() }),
            direction: Ok(line.choice("--direction", self.direction, Direction::In)),
            protocol: Ok(line.choice("--protocol", self.protocol, Protocol::Tcp)),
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
                        .help("add --action drop, --action reject or --action reset"),
                )
            }),
        };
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
