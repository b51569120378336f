//! What the rules of other programs do in the calling thread's network namespace.

use std::{fs, process::Command};

use nftables::types::{NfChainPolicy, NfChainType, NfHook};

use super::{
    listing, netlink, sandbox,
    script::{TABLE, TRACKED},
    table::{nft, search_path},
};
use crate::backend::nat::Nat;
use netsplit_base::errors::in_a_line;

/// Returns whether a firewall can drop the packets that the node sends, and so netsplit's answers. Without `nft`, it knows only the
/// names that iptables gives its tables.
pub(super) fn filters_output() -> bool {
    let is_filter = |name: &str| ["filter", "mangle"].contains(&name);
    if ["ip", "ip6"].into_iter().any(|family| legacy_tables(family).lines().any(is_filter)) {
        return true;
    }
    let tables = netlink::foreign_tables().unwrap_or_default();
    if tables.is_empty() {
        return false;
    }
    match listing::chains() {
        // An earlier chain cannot know that an answer is `RELATED`.
        Ok(chains) => chains.iter().any(|chain| {
            chain.table != TABLE
                && chain.table != sandbox::TABLE
                && chain._type != Some(NfChainType::NAT)
                && chain.prio >= Some(TRACKED)
                && matches!(chain.hook, Some(NfHook::Output | NfHook::Postrouting))
        }),
        Err(error) => {
            tracing::debug!(error = in_a_line(&error), "the chains of the firewall are unknown");
            tables.iter().any(|name| is_filter(name))
        }
    }
}

/// Returns whether a firewall may drop by default the packets for the node.
pub(in crate::backend) fn drops_input() -> bool {
    let chains = listing::chains().unwrap_or_default();
    chains.iter().any(|chain| chain.hook == Some(NfHook::Input) && chain.policy == Some(NfChainPolicy::Drop))
        || legacy_tables("ip").lines().any(|table| table == "filter")
}

/// Returns the tables of iptables-legacy for `ip` or `ip6`.
fn legacy_tables(family: &str) -> String {
    fs::read_to_string(format!("/proc/thread-self/net/{family}_tables_names")).unwrap_or_default()
}

/// Returns the families in which iptables-legacy has this table.
fn legacy_families(table: &str) -> impl Iterator<Item = &'static str> {
    ["ip", "ip6"].into_iter().filter(move |family| legacy_tables(family).lines().any(|name| name == table))
}

fn legacy_rules(family: &str, table: &str) -> Option<String> {
    saved_rules(&format!("{family}tables-legacy-save"), table)
}

fn saved_rules(program: &str, table: &str) -> Option<String> {
    let mut save = Command::new(program);
    let output = save.args(["-t", table]).env("PATH", search_path()).output().ok()?;
    output.status.success().then(|| String::from_utf8_lossy(&output.stdout).into_owned())
}

/// Returns whether a rule of another program sets the priority of packets.
pub(super) fn sets_priority() -> bool {
    let mut rulesets = Vec::new();
    for family in legacy_families("mangle") {
        rulesets.extend(legacy_rules(family, "mangle"));
    }
    if netlink::foreign_tables().is_ok_and(|tables| !tables.is_empty()) {
        rulesets.extend(nft("list its rules", &["-t", "list", "ruleset"], "").ok());
    }
    rulesets.iter().any(|ruleset| has_foreign_priority(ruleset))
}

/// Reads the text of `nft list ruleset` or of `iptables-save`.
fn has_foreign_priority(ruleset: &str) -> bool {
    let mut is_own_table = false;
    for line in ruleset.lines() {
        if line.starts_with("table ") {
            is_own_table = line.split(' ').nth(2) == Some(TABLE);
        } else if !is_own_table && (line.contains("meta priority set") || line.contains("CLASSIFY")) {
            return true;
        }
    }
    false
}

/// Returns whether the namespace has a table for NAT, or may have one.
pub(in crate::backend) fn has_nat() -> bool {
    legacy_families("nat").next().is_some() || !netlink::nat_tables().is_ok_and(|tables| tables.is_empty())
}

/// Reads the kernel's list, in which the line of a service begins with its protocol, or with `FWM` for a mark.
fn has_ipvs_service(list: &str) -> bool {
    list.lines().any(|line| ["TCP ", "UDP ", "SCTP ", "FWM "].iter().any(|start| line.starts_with(start)))
}

/// Returns the translations of the namespace, or `None` if it has no table for them.
pub(in crate::backend) fn read_nat() -> Option<Nat> {
    let mut tables = Vec::new();
    let listed = netlink::nat_tables();
    if listed.is_err() {
        tables.push(None);
    }
    for (family, name) in listed.unwrap_or_default() {
        // A sandbox's own NAT changes no port, and gives each packet the addresses of its nodes.
        if name == sandbox::TABLE {
            continue;
        }
        // nft reads its arguments as commands, and the name comes from another program.
        let is_word = name.chars().all(|letter| letter.is_ascii_alphanumeric() || "_-./".contains(letter));
        let mut text = None;
        if is_word {
            text = nft("list its rules", &["-t", "list", "table", family, &name], "").ok();
        }
        // A host with Docker has iptables, but may lack nft.
        if text.is_none() && name == "nat" && ["ip", "ip6"].contains(&family) {
            text = saved_rules(&format!("{family}tables-nft-save"), "nat");
        }
        tables.push(text);
    }
    for family in legacy_families("nat") {
        tables.push(legacy_rules(family, "nat"));
    }
    // netsplit does not follow IPVS, so that counts as a table which it cannot read.
    if fs::read_to_string("/proc/thread-self/net/ip_vs").is_ok_and(|list| has_ipvs_service(&list)) {
        tables.push(None);
    }
    if tables.is_empty() {
        return None;
    }
    let mut nat = Nat::default();
    nat.is_incomplete = tables.contains(&None);
    for text in tables.iter().flatten() {
        nat.add(text);
    }
    Some(nat)
}

/// Returns whether the node routes packets of other hosts.
pub(super) fn forwards() -> bool {
    let settings =
        ["ipv4", "ipv6"].into_iter().flat_map(|it| fs::read_dir(format!("/proc/sys/net/{it}/conf")));
    let mut values =
        settings.flatten().flatten().flat_map(|it| fs::read_to_string(it.path().join("forwarding")));
    values.any(|value| value.trim() != "0")
}

#[test]
fn only_a_service_counts_as_ipvs() {
    let head = "IP Virtual Server version 1.2.1 (size=4096)\nProt LocalAddress:Port Scheduler Flags\n";
    assert!(!has_ipvs_service(head));
    assert!(has_ipvs_service(&format!("{head}TCP  0A000064:1538 rr\n")));
}

#[test]
fn only_a_foreign_rule_counts_as_setting_the_priority() {
    let table =
        |name: &str| format!("table inet {name} {{\n\tchain out {{\n\t\tmeta priority set 1:10\n\t}}\n}}\n");
    assert!(!has_foreign_priority(&table(TABLE)));
    assert!(has_foreign_priority(&(table(TABLE) + &table("shaping"))));
    assert!(has_foreign_priority("*mangle\n-A POSTROUTING -j CLASSIFY --set-class 0001:0010\n"));
}
