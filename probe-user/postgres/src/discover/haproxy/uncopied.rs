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

/// The sections that have no way to PostgreSQL.
const OTHER_SECTIONS: &str = "acme cache crt-store fcgi-app http-errors log-forward log-profile mailers peers \
    program resolvers ring traces userlist";

type Checks = BTreeMap<String, String>;

#[derive(Clone, Default)]
struct Section {
    name: String,
    is_defaults: bool,
    keywords: BTreeSet<String>,
    default_server: Checks,
    servers: Vec<Checks>,
}

/// Returns entries of the form `SECTION: WHAT`. All branches of an `.if` count.
pub(super) fn uncopied(text: &str) -> Vec<String> {
    let mut entries = Vec::new();
    for Section { name, keywords, servers, .. } in sections(text).into_iter().filter(|it| !it.is_defaults) {
        if !keywords.is_empty() {
            entries.push(format!("{name}: {}", Vec::from_iter(keywords).join(", ")));
        }
        let differs = |key: &&str| servers.windows(2).any(|pair| pair[0].get(*key) != pair[1].get(*key));
        let keys: Vec<_> = COPIED.into_iter().chain(["check"]).filter(differs).collect();
        if !keys.is_empty() {
            entries.push(format!(
                "{name}: the servers' differences in {}; all are like the first",
                keys.join(", ")
            ));
        }
    }
    entries
}

fn sections(text: &str) -> Vec<Section> {
    let mut all: Vec<Section> = Vec::new();
    let mut is_read = false;
    for line in text.lines().map(without_texts) {
        match *line.split_whitespace().collect::<Vec<_>>() {
            [kind @ ("defaults" | "frontend" | "backend" | "listen"), ref rest @ ..] => {
                let is_defaults = kind == "defaults";
                let parent = match *rest {
                    [.., "from", name] => all.iter().rfind(|it| it.is_defaults && it.name == name),
                    _ if is_defaults => None,
                    _ => all.iter().rfind(|it| it.is_defaults),
                };
                let name = rest.first().copied().unwrap_or_default().to_owned();
                all.push(Section { name, is_defaults, ..parent.cloned().unwrap_or_default() });
                is_read = true;
            }
            ["global"] => {
                all.push(Section { name: "global".to_owned(), ..Section::default() });
                is_read = true;
            }
            [first, ..] if OF_THE_PROCESS.contains(&first) => {}
            [first, ..] if OTHER_SECTIONS.split(' ').any(|it| it == first) => is_read = false,
            ref words => {
                if is_read && let Some(section) = all.last_mut() {
                    section.read(words);
                }
            }
        }
    }
    all
}

/// Removes the comment and the quotes. Spaces within a value become `_`, so that it stays one word.
fn without_texts(line: &str) -> String {
    let mut plain = String::new();
    let mut quote = None;
    let mut letters = line.chars();
    while let Some(letter) = letters.next() {
        match letter {
            '\\' => plain.extend(letters.next().map(|_| '_')),
            '#' if quote.is_none() => break,
            '"' | '\'' if quote.is_none() => quote = Some(letter),
            _ if quote == Some(letter) => quote = None,
            ' ' | '\t' if quote.is_some() => plain.push('_'),
            _ => plain.push(letter),
        }
    }
    plain
}

impl Section {
    fn read(&mut self, words: &[&str]) {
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
        if !keyword.starts_with('.') && !UNDERSTOOD.split(',').any(|it| it == keyword) {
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
    use super::*;

    #[test]
    fn every_keyword_that_a_twin_lacks_is_named_without_its_value() {
        let text = "global\n daemon\n spread-checks 50\n\
            defaults\n mode tcp\n default-server inter 3s slowstart 30s\n timeout check 1s\n\
            listen writes\n option redispatch\n stats auth a:secret\n\
            server a a:1 check port 8008 agent-check agent-send \"my secret word\" # backup\n\
            server b b:1 check inter 10s rise 5 brand-new observe layer4\n\
            userlist all\n user a password secret\n\
            defaults\nlisten plain\n server a a:1 check rise 1\n server b b:1 rise 1 check";
        assert_eq!(
            uncopied(text),
            [
                "global: spread-checks",
                "writes: agent-check, agent-send, brand-new, observe, option redispatch, slowstart",
                "writes: the servers' differences in inter, rise; all are like the first"
            ]
        );
    }
}
