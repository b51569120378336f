//! Resolves names on a machine, within a time limit.

use std::{
    collections::{BTreeMap, BTreeSet},
    net::IpAddr,
    sync::mpsc,
    thread,
    time::{Duration, Instant},
};

use netsplit_host::look_up;
use netsplit_spec::{cluster::Target, policy::Lookup};

const RESOLVER_TIMEOUT: Duration = Duration::from_secs(2);

/// Returns the addresses of each name or address. A name is missing if the resolver has not answered.
pub(super) fn resolve_all(place: &Target, hosts: BTreeSet<String>) -> BTreeMap<String, Vec<IpAddr>> {
    let mut all = BTreeMap::new();
    let (sender, answers) = mpsc::channel();
    for host in hosts {
        if let Ok(address) = host.parse() {
            all.insert(host, vec![address]);
            continue;
        }
        let (place, sender) = (place.clone(), sender.clone());
        // Nothing can interrupt the C library's resolver, so no one waits for this thread.
        thread::spawn(move || {
            if let Ok(found) = look_up(&place, &Lookup::Host(host.clone())) {
                let _ = sender.send((host, found.into_iter().flat_map(|found| found.addresses).collect()));
            }
        });
    }
    drop(sender);
    let deadline = Instant::now() + RESOLVER_TIMEOUT;
    while let Ok((host, addresses)) = answers.recv_timeout(deadline.saturating_duration_since(Instant::now()))
    {
        all.insert(host, addresses);
    }
    all
}
