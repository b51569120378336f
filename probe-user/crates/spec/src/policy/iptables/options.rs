//! Divides the words of a line into options and their values.

use super::{line::Target, values::wrong};
use crate::{
    document::{did_you_mean, list_of},
    policy::parse::Wrong,
};

/// The options: their spellings, of which the first is the name, and the number of their values.
const OPTIONS: &[(&[&str], usize)] = &[
    (&["-A", "--append"], 1),
    (&["-I", "--insert"], 1),
    (&["-P", "--policy"], 2),
    (&["-t", "--table"], 1),
    (&["-j", "--jump"], 1),
    (&["-m", "--match"], 1),
    (&["-p", "--protocol", "--proto"], 1),
    (&["-s", "--source", "--src"], 1),
    (&["-d", "--destination", "--dst"], 1),
    (&["--src-range"], 1),
    (&["--dst-range"], 1),
    (&["-i", "--in-interface"], 1),
    (&["-o", "--out-interface"], 1),
    (&["--sport", "--source-port", "--sports", "--source-ports"], 1),
    (&["--dport", "--destination-port", "--dports", "--destination-ports"], 1),
    (&["--ports", "--port"], 1),
    (&["--syn"], 0),
    (&["--tcp-flags"], 2),
    (&["--state", "--ctstate"], 1),
    (&["--length"], 1),
    (&["--mode"], 1),
    (&["--probability"], 1),
    (&["--every"], 1),
    (&["--packet"], 1),
    (&["--uid-owner"], 1),
    (&["--path"], 1),
    (&["--reject-with"], 1),
    (&["-4", "--ipv4"], 0),
    (&["-6", "--ipv6"], 0),
    (&["--comment"], 1),
    (&["-w", "--wait"], 0),
    (&["-W", "--wait-interval"], 1),
    (&["-v", "--verbose"], 0),
    (&["-c", "--set-counters"], 2),
];

/// The options that can have a `!` before them.
pub(super) const NEGATABLE: [&str; 17] = [
    "--uid-owner",
    "--path",
    "-p",
    "-s",
    "-d",
    "--src-range",
    "--dst-range",
    "-i",
    "-o",
    "--sport",
    "--dport",
    "--ports",
    "--syn",
    "--tcp-flags",
    "--state",
    "--length",
    "--probability",
];

/// The matches, each with the options of which it needs one.
const MODULES: [(&str, &[&str]); 13] = [
    ("tcp", &["-p"]),
    ("udp", &["-p"]),
    ("icmp", &["-p"]),
    ("icmp6", &["-p"]),
    ("multiport", &["--sport", "--dport", "--ports"]),
    ("iprange", &["--src-range", "--dst-range"]),
    ("state", &["--state"]),
    ("conntrack", &["--state"]),
    ("statistic", &["--mode"]),
    ("length", &["--length"]),
    ("owner", &["--uid-owner"]),
    ("cgroup", &["--path"]),
    ("comment", &[]),
];

/// The advice for a condition that netsplit does not have. To leave it out would cut more.
const SAME_PACKETS: &str = "describe the same packets with the options in docs/reference/details/iptables.md; \
                            without this condition, the line would match other packets, too";

/// An option as a line has it.
pub(super) struct Given {
    pub(super) name: &'static str,
    pub(super) negated: bool,
    pub(super) values: Vec<String>,
}

/// The options of a line, in its order.
pub(super) struct Options(pub(super) Vec<Given>);

pub(super) fn other_table(name: &str) -> Wrong {
    wrong(
        format!("netsplit has no table `{name}`"),
        "netsplit has only the table filter, with the chains INPUT and OUTPUT",
    )
}

fn unknown(word: &str) -> Wrong {
    let spellings = || OPTIONS.iter().flat_map(|(spellings, _)| spellings.iter().copied());
    let help = match word {
        "-D" | "--delete" | "-F" | "--flush" | "-X" | "--delete-chain" => {
            "give only the rules that are in force during the fault: `netsplit revert` ends a cut, and so does a step with revert = true"
                .to_owned()
        }
        "-N" | "--new-chain" | "-R" | "--replace" | "-g" | "--goto" => {
            "write the rules that result, with -A INPUT or -A OUTPUT, and give each the conditions of the jumps that lead to it".to_owned()
        }
        "&&" | "||" | ";" | "|" => "give each command as a line of its own".to_owned(),
        _ if !word.starts_with('-') => {
            "write one command, such as iptables -A INPUT -p tcp --dport 5432 -j DROP".to_owned()
        }
        _ => did_you_mean(word, spellings().filter(|known| known.len() > 2)).unwrap_or_else(|| SAME_PACKETS.to_owned()),
    };
    wrong(format!("netsplit does not take `{word}` in a line of iptables"), help)
}

/// Finds the option that a word begins with, and the value that the word has, too: `--dport=22`, `-ptcp`.
fn option(word: &str) -> Result<(&'static str, usize, Option<&str>), Wrong> {
    let (name, value) = match word.split_once('=') {
        Some((name, value)) if word.starts_with("--") => (name, Some(value)),
        _ if word.starts_with("--") || word.len() <= 2 => (word, None),
        _ => word.split_at_checked(2).map_or((word, None), |(name, value)| (name, Some(value))),
    };
    let exact = OPTIONS.iter().find(|(spellings, _)| spellings.contains(&name));
    // A long option can be cut short, as long as only one begins so.
    let mut begun = OPTIONS
        .iter()
        .filter(|(spellings, _)| name.len() > 3 && spellings.iter().any(|known| known.starts_with(name)));
    let found = exact.or_else(|| begun.next().filter(|_| begun.next().is_none()));
    match found {
        // `-dport 22` is no destination.
        Some((spellings, count))
            if value.is_none_or(|value| !value.starts_with("port")) || name.len() > 2 =>
        {
            Ok((spellings[0], *count, value))
        }
        _ => Err(unknown(if word.starts_with("--") { name } else { word })),
    }
}

impl Options {
    pub(super) fn read(words: &[&str]) -> Result<Self, Wrong> {
        let (mut all, mut words) = (Vec::<Given>::new(), words.iter().copied().peekable());
        let mut modules = Vec::new();
        while let Some(first) = words.next() {
            let mut negated = first == "!";
            let word = if negated { words.next().unwrap_or(first) } else { first };
            let (name, count, attached) = option(word)?;
            // Old versions of iptables have the `!` behind the option.
            negated |= count > 0 && name != "--comment" && words.next_if_eq(&"!").is_some();
            let mut values: Vec<String> = attached.map(str::to_owned).into_iter().collect();
            while values.len() < count {
                let value = words.next_if(|value| name == "--comment" || !value.starts_with('-'));
                let help = "write its value behind it, as in -A INPUT -p tcp --dport 5432 -j DROP";
                values.push(value.ok_or_else(|| wrong(format!("`{word}` lacks a value"), help))?.to_owned());
            }
            if matches!(name, "-I" | "-w") {
                values.extend(
                    words.next_if(|next| next.bytes().all(|byte| byte.is_ascii_digit())).map(str::to_owned),
                );
            }
            if negated && !NEGATABLE.contains(&name) {
                return Err(wrong(
                    format!("netsplit does not take `!` before `{word}`"),
                    "a `!` can stand before the option of a match, except `--mode`, `--every` and `--packet`",
                ));
            }
            match name {
                "-m" => {
                    modules.push(module(&values[0])?);
                    continue;
                }
                "-t" if values[0] != "filter" => return Err(other_table(&values[0])),
                "-j" => _ = target(&values[0])?,
                "--comment" | "-v" => continue,
                _ => {}
            }
            if all.iter().any(|earlier| earlier.name == name) {
                return Err(wrong(
                    format!("the line has `{word}` twice"),
                    "write it once, with only the values that both allow; for a second `!`, accept these packets in a line before",
                ));
            }
            all.push(Given { name, negated, values });
        }
        let options = Self(all);
        for (module, needed) in modules {
            if !needed.is_empty() && needed.iter().all(|name| options.get(name).is_none()) {
                let help =
                    format!("add {}; iptables refuses the line, too", list_of(needed.iter().copied(), "or"));
                return Err(wrong(format!("`-m {module}` lacks its option"), help));
            }
        }
        Ok(options)
    }

    pub(super) fn get(&self, name: &str) -> Option<&Given> {
        self.0.iter().find(|given| given.name == name)
    }

    pub(super) fn value(&self, name: &str) -> Option<&str> {
        self.get(name)?.values.first().map(String::as_str)
    }
}

fn module(word: &str) -> Result<(&'static str, &'static [&'static str]), Wrong> {
    let found = MODULES.into_iter().find(|(name, _)| *name == word);
    found.ok_or_else(|| wrong(format!("netsplit has no match `{word}`"), SAME_PACKETS))
}

pub(super) fn target(word: &str) -> Result<Target, Wrong> {
    match word.to_ascii_uppercase().as_str() {
        "ACCEPT" => Ok(Target::Accept),
        "DROP" => Ok(Target::Drop),
        "REJECT" => Ok(Target::Reject(None)),
        "LOG" | "NFLOG" => Err(wrong(
            format!("netsplit has no target `{word}`"),
            "leave the line out: `netsplit status` shows what each rule hit",
        )),
        _ => Err(wrong(
            format!("netsplit has no target `{word}`"),
            "netsplit has DROP, REJECT and ACCEPT; in place of a jump to a chain, write its rules, each with the conditions of the jump",
        )),
    }
}
