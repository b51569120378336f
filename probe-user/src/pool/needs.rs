//! Changes the options of a lab so that it meets the needs of a scenario. Pure.

use std::hash::{DefaultHasher, Hash, Hasher};

use netsplit_lab::{EtcdMembers, Options, Settings};
use netsplit_scenario::LabNeeds;
use netsplit_spec::cluster::lab_setting;

/// Returns the options for a lab that differs from this one only in its needs. Its name says how it differs.
pub(crate) fn like(options: &Options, needs: &LabNeeds) -> Options {
    let mut like = options.clone();
    let mut name_parts = Vec::new();
    let mut timings = options.timings;
    // The other needs change what a layout brings.
    if let Some(layout) = lab_setting::value(&needs.set, lab_setting::LAYOUT) {
        let dynamic = format!("{}={layout}", lab_setting::LAYOUT).parse().into_iter().collect();
        like.add_settings(Settings { dynamic, tags: Vec::new() });
    }
    if let Some(local) = needs.local {
        like.local = local;
        name_parts.push(local.to_string());
    }
    if let Some(patroni) = &needs.patroni {
        like.patroni.clone_from(patroni);
        name_parts.push(patroni.to_lowercase().replace(|c: char| !c.is_ascii_alphanumeric(), ""));
    }
    if let Some(watchdog) = needs.watchdog {
        like.watchdog = watchdog;
        name_parts.push(if watchdog { "watchdog" } else { "plain" }.to_owned());
    }
    if let Some(members) = needs.etcd_members {
        set_etcd(&mut like, members);
        name_parts.push(format!("etcd{members}"));
    }
    if !needs.set.is_empty() {
        // The scenario's reader has checked them.
        let others = needs.set.iter().filter(|setting| lab_setting::key(setting) != lab_setting::LAYOUT);
        let dynamic = others.filter_map(|setting| setting.parse().ok()).collect();
        let more = Settings { dynamic, tags: Vec::new() };
        timings = more.timings(timings);
        // A scenario that says how many nodes each site has replaces the lab's machines.
        if lab_setting::value(&needs.set, lab_setting::SITES).is_some_and(|sizes| sizes.contains('+')) {
            like.settings.dynamic.retain(|it| {
                ![lab_setting::NODES, lab_setting::ETCD].contains(&lab_setting::key(&it.to_string()))
            });
        }
        like.settings.dynamic.extend(more.dynamic);
        if let Some(system) = &mut like.system {
            system.set.extend_from_slice(&needs.set);
        }
        let mut hasher = DefaultHasher::new();
        needs.set.hash(&mut hasher);
        name_parts.push(format!("{:06x}", hasher.finish() >> 40));
    }
    for (letter, wanted, is) in [
        ("t", needs.ttl, &mut timings.ttl),
        ("l", needs.loop_wait, &mut timings.loop_wait),
        ("r", needs.retry_timeout, &mut timings.retry_timeout),
    ] {
        if let Some(wanted) = wanted {
            *is = wanted;
            name_parts.push(format!("{letter}{wanted}"));
        }
    }
    like.set_timings(timings);
    if !name_parts.is_empty() {
        like.name = options.name.with(&name_parts.join("-"));
    }
    like
}

/// Gives a lab this number of etcd members. If it has that number already, they stay on their machines.
pub(crate) fn set_etcd(options: &mut Options, members: u8) {
    if options.inventory().etcd.endpoints.len() != usize::from(members) {
        options.settings.dynamic.retain(|it| {
            let setting = it.to_string();
            let key = lab_setting::key(&setting);
            key != lab_setting::ETCD && !(key.starts_with(lab_setting::ROUND_TRIP) && key.contains(".dcs"))
        });
        options.etcd = if members == 3 { EtcdMembers::Three } else { EtcdMembers::One };
    }
    // The pooled layout has a member on each node.
    let planned = options.inventory();
    if members == 3 && planned.etcd.endpoints.len() > 3 && planned.sites.is_empty() {
        options.settings.dynamic.extend(format!("{}=pg1+pg2+pg3", lab_setting::ETCD).parse());
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use netsplit_lab::LabName;
    use netsplit_spec::cluster::{LocalConnection, Timings};

    #[test]
    fn a_second_lab_differs_from_the_main_one_only_as_asked() {
        let main = |name: &str| Options {
            name: name.parse().expect("a good name"),
            timings: Timings::FAST,
            ..Options::default()
        };
        let socket = LabNeeds { local: Some(LocalConnection::Socket), ..LabNeeds::default() };
        let side = like(&main("default"), &socket);
        assert_eq!((side.name.as_str(), side.local), ("default-socket", LocalConnection::Socket));
        assert_eq!((side.timings, side.patroni.as_str()), (Timings::FAST, Options::PATRONI));

        let old = LabNeeds { patroni: Some("3.0.2".to_owned()), ttl: Some(30), ..LabNeeds::default() };
        let side = like(&main("two"), &old);
        assert_eq!(
            (side.name.as_str(), side.patroni.as_str(), side.timings.ttl),
            ("two-302-t30", "3.0.2", 30)
        );

        let with = |setting: &str| {
            like(&main("two"), &LabNeeds { set: vec![setting.to_owned()], ..LabNeeds::default() })
        };
        let (on, off) = (with("failsafe_mode=true"), with("failsafe_mode=false"));
        assert_eq!(on.settings.dynamic, ["failsafe_mode=true".parse().expect("a setting")]);
        assert_ne!(on.name, off.name);
        assert_eq!(with("ttl=45").timings.ttl, 45);
    }

    #[test]
    fn a_second_lab_of_a_system_has_the_variables_of_the_scenario() {
        let text =
            "[system]\nkind = 'commands'\nfailover = '5s'\nenv = { A = '0', B = '0' }\nserver.s.start = 's'";
        let description = netsplit_spec::system::SystemFile::parse(text, "s.toml").expect("a good file");
        let system =
            netsplit_lab::SystemOptions { description, set: vec!["A=1".to_owned()], file: String::new() };
        let main = Options { system: Some(system), ..Options::default() };
        let needs = LabNeeds { set: vec!["B=2".to_owned()], ..LabNeeds::default() };
        let side = like(&main, &needs).inventory();
        assert_eq!(needs.unmet(&side), [""; 0]);
        assert_ne!(LabName::of(&side), Some(main.name));
        assert!(side.system.expect("a system").env.values().eq(["1", "2"]));
    }
}
