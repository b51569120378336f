//! Names what `haproxy.cfg` has and a twin does not copy. Only keywords are named, because values can be secrets. Pure.

use std::collections::{BTreeMap, BTreeSet};

/// The options of a server that a twin copies from the first server.
const COPIED: [&str; 6] = ["inter", "fastinter", "downinter", "fall", "rise", "on-marked-down"];

/// The options that only say where a check goes.
const PLACES: [&str; 3] = ["port", "addr", "track"];

/// Other options whose value can look like a keyword.
const WITH_A_WORD: &str = "agent-addr agent-send ca-file check-sni cookie crt init-addr init-state observe on-error \
    on-marked-up resolve-prefer resolvers sni verify verifyhost";

/// The beginnings of the lines that a twin has, or that cannot change a failover.
const UNDERSTOOD: &str = "bind,default_backend,description,log,log-format,mode,stats,http-check connect,\
    http-check expect,http-check send,option dontlognull,option httpchk,option log-health-checks,option tcplog,\
    timeout check,timeout connect";

/// The lines of `global` that only say how the process is started.
const OF_THE_PROCESS: [&str; 8] =
    ["chroot", "daemon", "gid", "group", "master-worker", "pidfile", "uid", "user"];

type Checks = BTreeMap<String, String>;

/// The keywords of one section.
#[derive(Clone, Default)]
pub(super) struct Uncopied {
    keywords: BTreeSet<String>,
    default_server: Checks,
    servers: Vec<Checks>,
}

impl Uncopied {
    /// Returns entries of the form `SECTION: WHAT`.
    pub(super) fn entries(self, name: &str) -> Vec<String> {
        let mut entries = Vec::new();
        if !self.keywords.is_empty() {
            entries.push(format!("{name}: {}", Vec::from_iter(self.keywords).join(", ")));
        }
        let differs = |key: &&str| self.servers.windows(2).any(|pair| pair[0].get(*key) != pair[1].get(*key));
        let keys: Vec<_> = COPIED.into_iter().chain(["check"]).filter(differs).collect();
        if !keys.is_empty() {
            entries.push(format!(
                "{name}: the servers' differences in {}; all are like the first",
                keys.join(", ")
            ));
        }
        entries
    }

    pub(super) fn read(&mut self, words: &[&str]) {
        let keyword = match *words {
            [] => return,
            ["default-server", ref options @ ..] => {
                self.default_server = self.read_server(options);
                return;
            }
            ["server", _, _, ref options @ ..] | ["server-template", _, _, _, ref options @ ..] => {
                let checks = self.read_server(options);
                self.servers.push(checks);
                return;
            }
            ["no", "option", name, ..] => format!("no option {name}"),
            [family @ ("option" | "timeout" | "http-check"), name, ..] => format!("{family} {name}"),
            [first, ..] => first.to_owned(),
        };
        if !OF_THE_PROCESS.contains(&keyword.as_str()) && !UNDERSTOOD.split(',').any(|it| it == keyword) {
            self.keywords.insert(keyword);
        }
    }

    /// Returns a server's checks, and notes its other keywords.
    fn read_server(&mut self, options: &[&str]) -> Checks {
        let mut checks = self.default_server.clone();
        let mut words = options.iter().copied();
        while let Some(word) = words.next() {
            if word == "check" {
                checks.insert(word.to_owned(), String::new());
            } else if COPIED.contains(&word) {
                checks.insert(word.to_owned(), words.next().unwrap_or_default().to_owned());
            } else if PLACES.contains(&word) {
                words.next();
            } else if is_keyword(word) {
                self.keywords.insert(word.to_owned());
                if WITH_A_WORD.split(' ').any(|it| it == word) {
                    words.next();
                }
            }
        }
        checks
    }
}

fn is_keyword(word: &str) -> bool {
    word.starts_with(|first: char| first.is_ascii_lowercase())
        && word.chars().all(|letter| matches!(letter, 'a'..='z' | '0'..='9' | '-'))
}

#[cfg(test)]
mod tests {
    use crate::cluster::HaproxyConfig;

    #[test]
    fn every_keyword_that_a_twin_lacks_is_named_without_its_value() {
        let text = "global\n daemon\n spread-checks 50\n\
            defaults\n mode tcp\n default-server inter 3s slowstart 30s\n timeout check 1s\n\
            listen writes\n option redispatch\n stats auth a:secret\n.if 0\n retries 9\n.endif\n\
            server a a:1 check port 8008 agent-check agent-send \"my secret word\" # backup\n\
            server b b:1 check inter 10s rise 5 brand-new observe layer4\n\
            userlist all\n user a password secret\n\
            defaults\nlisten plain\n server a a:1 check rise 1\n server b b:1 rise 1 check";
        assert_eq!(
            HaproxyConfig::parse_for_twin(text, None, &|_| None).1,
            [
                "global: spread-checks",
                "writes: agent-check, agent-send, brand-new, observe, option redispatch, slowstart",
                "writes: the servers' differences in inter, rise; all are like the first"
            ]
        );
    }
}
