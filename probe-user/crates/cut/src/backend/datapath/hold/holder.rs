//! Starts a holder, and tells it which packets to hold, how long, and until when.

use std::{
    collections::BTreeSet,
    io::{BufRead, BufReader, Write},
    process::ChildStdin,
    thread,
    time::Duration,
};

use aya::{
    maps::{Array, HashMap, MapData, MapError},
    programs::TcAttachType,
};
use probe_ebpf::abi::{DelayRoute, DelayRouteKey, MAX_DELAY_ROUTES, Origin, Return, Way};
use serde::{Deserialize, Serialize};

use super::{Ending, HoldError, READY, RETURN};
use crate::backend::{
    datapath::{DatapathError, Pins, RuleRecord, attach::runs_by_tc, banks},
    interfaces,
};
use netsplit_base::clock::BootInstant;
use netsplit_host::{give_scope, helper};
use netsplit_spec::policy::{Delay, Direction};

/// A started holder that waits for its deadline. If this is dropped first, the holder ends.
#[derive(Debug)]
pub(in crate::backend::datapath) struct Holder {
    words: ChildStdin,
}

impl Holder {
    /// Starts a holder for the calling thread's network namespace, and waits until it is ready.
    pub(in crate::backend::datapath) fn start(packets: Vec<DelayOrder>) -> Result<Self, HoldError> {
        if u32::try_from(packets.len()).is_ok_and(|count| count > MAX_DELAY_ROUTES) {
            return Err(HoldError::TooMany { limit: MAX_DELAY_ROUTES });
        }
        let orders = Orders { starter: std::process::id(), packets };
        let mut child = helper("netsplit", "hold").spawn().map_err(HoldError::Start)?;
        let (words, answer, pid) = (child.stdin.take(), child.stdout.take(), child.id());
        // Reaps the holder, so that it leaves no zombie. Usually the holder lives longer than this process.
        thread::spawn(move || child.wait());
        let (Some(mut words), Some(answer)) = (words, answer) else {
            return Err(HoldError::Failed("it has no pipes".to_owned()));
        };
        let orders = serde_json::to_string(&orders).map_err(|error| HoldError::Start(error.into()))?;
        writeln!(words, "{orders}").map_err(HoldError::Start)?;
        let mut line = String::new();
        BufReader::new(answer).read_line(&mut line).map_err(HoldError::Start)?;
        match line.trim() {
            READY => {
                give_scope("hold", pid);
                Ok(Self { words })
            }
            "" => Err(HoldError::Failed("the process that holds them ended at once".to_owned())),
            why => Err(HoldError::Failed(why.to_owned())),
        }
    }

    /// Sends the holder its deadline. The holder holds packets until then, and ends by itself.
    pub(in crate::backend::datapath) fn engage(mut self, deadline: BootInstant) -> Result<(), HoldError> {
        writeln!(self.words, "{}", deadline.ns).map_err(HoldError::Start)
    }
}

const LANES: &str = "LANES";
const ORIGINS: &str = "ORIGINS";
const HELD_UNTIL: &str = "HELD_UNTIL";

/// How long a holder's report is valid.
const GOOD_FOR: Duration = Duration::from_secs(1);

/// A holder's entries in the maps.
pub(super) struct DelayRoutes {
    lanes: HashMap<MapData, DelayRouteKey, DelayRoute>,
    origins: HashMap<MapData, Return, Origin>,
    held_until: Array<MapData, u64>,
    ours: Vec<(DelayRouteKey, DelayRoute)>,
}

impl DelayRoutes {
    /// Writes into the programs' maps where to send the packets of these orders, and where the packets continue.
    pub(super) fn lay(pins: &Pins, orders: &Orders, device: u32) -> Result<Self, DatapathError> {
        let mut lanes = banks::hash::<DelayRouteKey, DelayRoute>(pins, LANES)?;
        let mut origins = banks::hash::<Return, Origin>(pins, ORIGINS)?;
        let held_until = banks::array::<u64>(pins, HELD_UNTIL)?;
        let mut ours = Vec::new();
        for (tag, order) in (1..).zip(&orders.packets) {
            let (key, route) = (order.key(), DelayRoute { device, tag });
            origins.insert(&route, &key, 0).map_err(banks::written(ORIGINS))?;
            lanes.insert(&key, &route, 0).map_err(banks::written(LANES))?;
            ours.push((key, route));
        }
        Ok(Self { lanes, origins, held_until, ours })
    }

    /// Reports that the holder is running. The report is valid for a short time.
    pub(super) fn report_alive(&mut self) -> Result<(), DatapathError> {
        let until_ns = (BootInstant::now() + GOOD_FOR).ns;
        let counters: BTreeSet<u32> = self.ours.iter().map(|(key, _)| key.counter).collect();
        counters.into_iter().try_for_each(|counter| {
            self.held_until.set(counter, &until_ns, 0).map_err(banks::written(HELD_UNTIL))
        })
    }

    pub(super) fn are_there(&self) -> bool {
        self.ours.iter().all(|(key, route)| self.lanes.get(key, 0).is_ok_and(|found| found == *route))
    }

    pub(super) fn clear(&mut self) {
        for (key, route) in &self.ours {
            // The entry is gone, or belongs to another cut.
            if self.lanes.get(key, 0).is_ok_and(|found| found == *route) {
                let _ = self.lanes.remove(key);
            }
            let _ = self.origins.remove(route);
        }
    }
}

/// Removes the routes to the holders of the rules with these counters, and returns the devices of their holders.
pub(in crate::backend::datapath) fn take(
    pins: &Pins,
    concerned: impl Fn(u32) -> bool,
) -> Result<Ending, DatapathError> {
    let mut routes = banks::hash::<DelayRouteKey, DelayRoute>(pins, LANES)?;
    let keys: Vec<_> = routes.keys().filter_map(Result::ok).filter(|key| concerned(key.counter)).collect();
    let mut devices = Ending::new();
    for key in keys {
        match routes.get(&key, 0) {
            Ok(route) => devices.insert(route.device),
            // Its holder has already removed it.
            Err(MapError::KeyNotFound) => continue,
            Err(source) => return Err(banks::read(LANES)(source)),
        };
        match routes.remove(&key) {
            Ok(()) | Err(MapError::KeyNotFound) => {}
            Err(source) => return Err(banks::written(LANES)(source)),
        }
    }
    Ok(devices)
}

/// Returns the hooks at which a holder gets the packets of a rule.
pub(in crate::backend::datapath) fn routes_of(pins: &Pins, counter: u32) -> Vec<(DelayRouteKey, DelayRoute)> {
    let Ok(routes) = banks::hash::<DelayRouteKey, DelayRoute>(pins, LANES) else { return Vec::new() };
    routes.iter().flatten().filter(|(key, _)| key.counter == counter).collect()
}

/// Returns whether the holder of a rule runs, and its device carries packets both ways. Call it inside the namespace.
pub(in crate::backend::datapath) fn works(pins: &Pins, counter: u32) -> Result<bool, DatapathError> {
    let now = BootInstant::now();
    let until_ns =
        banks::array::<u64>(pins, HELD_UNTIL)?.get(&counter, 0).map_err(banks::read(HELD_UNTIL))?;
    let index = routes_of(pins, counter).first().map(|(_, route)| route.device);
    let Some(device) = interfaces(None)?.into_iter().find(|it| Some(it.index) == index) else {
        return Ok(false);
    };
    Ok(now.ns < until_ns && device.up && runs_by_tc(pins, RETURN, &device, TcAttachType::Ingress)?.is_some())
}

/// Removes what a killed holder may have left for these counters.
pub(in crate::backend::datapath) fn clear(pins: &Pins, counters: &[u32]) -> Result<(), DatapathError> {
    take(pins, |counter| counters.contains(&counter))?;
    let mut held_until = banks::array::<u64>(pins, HELD_UNTIL)?;
    counters
        .iter()
        .try_for_each(|&counter| held_until.set(counter, &0, 0).map_err(banks::written(HELD_UNTIL)))
}

/// The work of one holder.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Orders {
    /// The process whose network namespace keeps the device's file descriptor, so that the holder does not keep the
    /// node's own namespace alive.
    pub starter: u32,
    /// The packets that it holds. Their VLAN identifier is the number of their order in this list, from 1.
    pub packets: Vec<DelayOrder>,
}

/// A rule's packets on one interface and in one direction.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(in crate::backend::datapath) struct DelayOrder {
    pub counter: u32,
    pub ifindex: u32,
    /// Whether the packets are outgoing. Otherwise they are incoming.
    pub leaving: bool,
    /// How long they are held.
    pub delay: Delay,
    /// The seed of the jitter.
    pub seed: u64,
}

impl DelayOrder {
    /// Returns its key in `LANES`.
    pub(super) fn key(&self) -> DelayRouteKey {
        DelayRouteKey { counter: self.counter, ifindex: self.ifindex, way: self.way() as u32 }
    }

    /// Returns whether a packet of 64 KiB would take more than two milliseconds. On a faster link, single segments would only cost time.
    pub(super) fn is_slow(&self) -> bool {
        self.delay.throttle.is_some_and(|link| link.bits_per_second < 256_000_000)
    }

    pub(super) const fn way(&self) -> Way {
        if self.leaving { Way::Egress } else { Way::Ingress }
    }
}

/// Returns the orders for the packets of one rule on these interfaces. Only rules that delay packets have any.
pub(in crate::backend::datapath) fn delay_orders(record: &RuleRecord, on: &[u32]) -> Vec<DelayOrder> {
    let rule = &record.rule;
    let Some(delay) = rule.delay else { return Vec::new() };
    let ways: &[bool] = match rule.direction {
        Direction::In => &[false],
        Direction::Out => &[true],
        Direction::Both => &[false, true],
    };
    let seed = rule.narrowing.seed.map_or(0, |seed| seed.0);
    let order = |ifindex, leaving| DelayOrder { counter: record.counter, ifindex, leaving, delay, seed };
    on.iter().flat_map(|&ifindex| ways.iter().map(move |&leaving| order(ifindex, leaving))).collect()
}
