//! Looks the names of a cut up again. Its rules have only the addresses and ids that the names had when it began.
//!
//! A name server can be slow, or cut off. So only the checks of a cut do this, and not each reading of its counters.

use std::{
    collections::BTreeSet,
    fs,
    net::IpAddr,
    sync::mpsc,
    thread,
    time::{Duration, Instant},
};

use crate::backend::history::mark_all;
use netsplit_host::{look_up, path_on};
use netsplit_protocol::cut::{CutStatus, Lapse};
use netsplit_spec::{
    cluster::Target,
    policy::{Found, Lookup, NamedPeer, PlannedRule, PortRange, Protocol, narrow::ProcessBy},
};

/// How long all answers together may take. A name without an answer keeps its meaning.
const PATIENCE: Duration = Duration::from_secs(2);

/// Adds a lapse to each part of a cut that has a name with a new meaning.
pub fn with_names_checked(mut parts: Vec<CutStatus>) -> Vec<CutStatus> {
    let (sender, answers) = mpsc::channel();
    for (place, part) in parts.iter().enumerate().filter(|(_, part)| !part.expired) {
        for question in questions(part) {
            let is_offline = cuts_name_server(&part.target, &parts);
            let (sender, target) = (sender.clone(), part.target.clone());
            thread::spawn(move || {
                let answer = match &question {
                    // netsplit's own question would count as a hit.
                    Lookup::Host(name) if is_offline => Ok(vec![in_hosts_file(&target, name)]),
                    _ => look_up(&target, &question),
                };
                let _ = sender.send((place, answer, question));
            });
        }
    }
    drop(sender);
    let began = Instant::now();
    while let Ok((place, answer, question)) = answers.recv_timeout(PATIENCE.saturating_sub(began.elapsed())) {
        let part = &mut parts[place];
        if answer.iter().flatten().any(|found| part.rules.iter().any(|it| misses(&it.rule, &question, found)))
        {
            mark_all(&mut part.hooks, Lapse::Outdated);
            *part = part.clone().without_stale_proof();
        }
    }
    parts
}

fn questions(part: &CutStatus) -> BTreeSet<Lookup> {
    let mut all = BTreeSet::new();
    for status in &part.rules {
        all.extend(status.rule.surroundings.named_peers.iter().map(of_peer).chain(of_user(&status.rule)));
    }
    all
}

fn cuts_name_server(target: &Target, cuts: &[CutStatus]) -> bool {
    let servers = name_servers(target);
    let mut rules =
        cuts.iter().filter(|cut| cut.target == *target && !cut.expired).flat_map(|cut| &cut.rules);
    rules.any(|status| servers.iter().any(|server| hits_questions(&status.rule, server)))
}

fn read_file(target: &Target, file: &str) -> Option<String> {
    if let (Target::Netns(namespace), Some(name)) = (target, file.strip_prefix("/etc/"))
        && let Ok(text) = fs::read_to_string(format!("/etc/netns/{namespace}/{name}"))
    {
        return Some(text);
    }
    fs::read_to_string(path_on(target, file.as_ref()).ok()?).ok()
}

fn in_hosts_file(target: &Target, name: &str) -> Found {
    let text = read_file(target, "/etc/hosts").unwrap_or_default();
    Found::at(text.lines().filter_map(|line| {
        let mut words = line.split('#').next()?.split_whitespace();
        let address: IpAddr = words.next()?.parse().ok()?;
        words.any(|word| word.eq_ignore_ascii_case(name)).then_some(address)
    }))
}

fn of_peer(peer: &NamedPeer) -> Lookup {
    if peer.is_container { Lookup::Container(peer.name.clone()) } else { Lookup::Host(peer.name.clone()) }
}

fn of_user(rule: &PlannedRule) -> Option<Lookup> {
    let user = rule.narrowing.process.as_ref().filter(|it| it.by == ProcessBy::User && it.id.is_some())?;
    Some(Lookup::Process(user.by, user.name.clone()))
}

/// Returns the name servers of a target, with those behind systemd-resolved.
fn name_servers(target: &Target) -> Vec<IpAddr> {
    let files = ["/etc/resolv.conf", "/run/systemd/resolve/resolv.conf"].map(|file| read_file(target, file));
    let lines = files.iter().flatten().flat_map(|text| text.lines());
    lines.filter_map(|line| line.strip_prefix("nameserver")?.trim().parse().ok()).collect()
}

fn hits_questions(rule: &PlannedRule, server: &IpAddr) -> bool {
    let has = |ports: &[PortRange], first, last| {
        ports.is_empty() || ports.iter().any(|it| it.overlaps(PortRange { first, last }))
    };
    matches!(rule.protocol, Protocol::Udp | Protocol::Any)
        && has(&rule.peer_ports, 53, 53)
        && has(&rule.ports, 32_768, u16::MAX)
        && (rule.peers.is_empty() || rule.peers.iter().any(|prefix| prefix.contains(server)))
}

/// Returns whether the answer has an address or a user that the rule names and misses, or an address that it spares and hits.
fn misses(rule: &PlannedRule, question: &Lookup, found: &Found) -> bool {
    if of_user(rule).as_ref() == Some(question) {
        return rule.narrowing.process.as_ref().is_some_and(|user| user.id != found.id);
    }
    let Some(peer) = rule.surroundings.named_peers.iter().find(|peer| of_peer(peer) == *question) else {
        return false;
    };
    let is_known = |address: &IpAddr| {
        let is_hit = rule.peers.iter().any(|prefix| prefix.contains(address));
        peer.addresses.contains(address) || is_hit != peer.is_exception
    };
    !found.addresses.iter().all(is_known)
}
