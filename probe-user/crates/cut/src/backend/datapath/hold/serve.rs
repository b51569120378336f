//! Runs a holder: reads frames, waits, and sends them back.

use std::{
    fs::File,
    io::{BufRead, Write},
    os::fd::{AsFd, AsRawFd},
    path::Path,
    time::Duration,
};

use aya::programs::{
    SchedClassifier, TcAttachType,
    tc::{TcAttach, qdisc_add_clsact},
};
use probe_ebpf::abi::LOOPBACK_IFINDEX;
use rustix::{
    event::{PollFd, PollFlags, Timespec, poll},
    io::Errno,
    thread::{LinkNameSpaceType, move_into_link_name_space},
};

use super::{
    DelayOrder, Device, HoldError, READY, RETURN,
    device::LONGEST,
    holder::{DelayRoutes, Orders},
    queue::Queue,
};
use crate::backend::{
    datapath::{DatapathError, Pins},
    nft::{has_nat, untracked},
};
use netsplit_base::{clock::BootInstant, errors::in_a_line};
use netsplit_host::within_file;

/// How often it reports that it is running, and checks whether it is still needed.
const BEAT: Duration = Duration::from_millis(100);

/// Holds packets. Reads a line of [`Orders`] from `orders`, then, when the cut is certain, a line with its deadline on
/// the boot clock in nanoseconds. Writes to `answers` whether it can hold them.
pub fn serve(orders: impl BufRead + AsFd, mut answers: impl Write) -> Result<(), DatapathError> {
    match prepare(orders) {
        Ok(mut holder) => {
            writeln!(answers, "{READY}").and_then(|()| answers.flush()).map_err(HoldError::Start)?;
            let held = holder.hold();
            holder.routes.clear();
            if let Some(table) = holder.table
                && let Some(home) = holder.pins.home()
            {
                // If the namespace has just been deleted, so has the table.
                let _ = within_file(&home, || untracked::remove(table));
            }
            Ok(held?)
        }
        Err(error) => {
            // The process that started the holder reports it.
            let _ = writeln!(answers, "{}", in_a_line(&error));
            Err(error)
        }
    }
}

struct Serving<R> {
    orders: R,
    pins: Pins,
    device: Device,
    routes: DelayRoutes,
    queue: Queue,
    deadline: Option<BootInstant>,
    /// The number of its table of nft, if it has one.
    table: Option<u32>,
    // Dropping it detaches the program.
    _program: SchedClassifier,
}

fn prepare<R: BufRead + AsFd>(mut words: R) -> Result<Serving<R>, DatapathError> {
    let mut line = String::new();
    words.read_line(&mut line).map_err(HoldError::Start)?;
    let orders: Orders = serde_json::from_str(&line).map_err(|error| HoldError::Start(error.into()))?;
    // The holder starts in the node's namespace with the starter's mounts, so it finds the same pins.
    let pins = Pins::of_this_namespace()?.ok_or(DatapathError::Overtaken)?;
    let home = File::open("/proc/self/ns/net").map_err(HoldError::namespace)?;
    // The device is created in the starter's namespace, because its file descriptor would otherwise keep the node's namespace alive.
    let starter = format!("/proc/{}/ns/net", orders.starter);
    let outside = File::open(&starter).map_err(HoldError::namespace)?;
    move_into_link_name_space(outside.as_fd(), Some(LinkNameSpaceType::Network))
        .map_err(HoldError::namespace)?;
    let device = Device::new().map_err(HoldError::Device)?;
    if orders.packets.iter().any(DelayOrder::is_slow) {
        device.split_segments().map_err(HoldError::Device)?;
    }
    device.send_to(home.as_fd()).map_err(HoldError::namespace)?;
    let inside = Path::new("/proc/self/fd").join(home.as_raw_fd().to_string());
    let (index, program, has_table) = within_file(&inside, || {
        let index = device.bring_up().map_err(HoldError::namespace)?;
        let program = listen(&pins, device.name(), index)?;
        let has_table = orders.packets.iter().any(|order| order.ifindex == LOOPBACK_IFINDEX) && has_nat();
        if has_table {
            untracked::add(index).map_err(|error| {
                HoldError::Failed(format!(
                    "NAT would break connections on lo, so leave `loopback` out: {error}"
                ))
            })?;
        }
        Ok::<_, DatapathError>((index, program, has_table))
    })
    .map_err(HoldError::namespace)??;
    drop(home);
    let mut routes = DelayRoutes::lay(&pins, &orders, index)?;
    routes.report_alive()?;
    Ok(Serving {
        orders: words,
        pins,
        device,
        routes,
        queue: Queue::new(&orders.packets),
        deadline: None,
        table: has_table.then_some(index),
        _program: program,
    })
}

/// Attaches the program that sends frames on when the holder has sent them back.
fn listen(pins: &Pins, device: &str, ifindex: u32) -> Result<SchedClassifier, DatapathError> {
    let failed = |source| DatapathError::Attach {
        program: "the program that hands delayed packets in",
        interface: device.to_owned(),
        source: Box::new(source),
    };
    let mut program = SchedClassifier::from_pin(pins.path(RETURN)).map_err(failed)?;
    let by_tcx =
        TcAttach::Tcx { attach_type: TcAttachType::Ingress, order: aya::programs::LinkOrder::default() };
    if program.attach(ifindex, by_tcx).is_err() {
        // Linux before 6.6. The kernel removes the qdisc with the device.
        qdisc_add_clsact(ifindex).map_err(|error| DatapathError::Clsact {
            interface: device.to_owned(),
            verb: "created",
            source: Box::new(error),
        })?;
        program.attach(ifindex, TcAttachType::Ingress).map_err(failed)?;
    }
    Ok(program)
}

impl<R: BufRead + AsFd> Serving<R> {
    /// Holds packets until the cut is reverted or its lease ends. After a revert, sends on at once what it still holds.
    fn hold(&mut self) -> Result<(), HoldError> {
        let mut buffer = vec![0; LONGEST];
        let mut beat = BootInstant::now();
        loop {
            let now = BootInstant::now();
            if now >= beat {
                if !self.is_wanted(now) {
                    break;
                }
                beat = now + BEAT;
            }
            let wake = self.queue.next_due().map_or(beat, |due| due.min(beat));
            if !self.wait(wake.since(BootInstant::now()))? {
                break;
            }
            while let Some((tag, frame)) = match self.device.read(&mut buffer) {
                Ok(read) => read,
                // The device was removed.
                Err(_) => return Ok(()),
            } {
                // The time is read for each frame, because no frame may continue early.
                self.queue.push(BootInstant::now(), tag, frame);
            }
            self.send_due(BootInstant::now());
        }
        self.send_due(BootInstant { ns: u64::MAX });
        Ok(())
    }

    fn send_due(&mut self, now: BootInstant) {
        while let Some(frame) = self.queue.pop(now) {
            // If the kernel does not accept a frame, it is lost, as packets can be.
            let _ = self.device.write(&frame);
        }
    }

    /// Returns whether the holder is still needed. If so, reports that it is running.
    fn is_wanted(&mut self, now: BootInstant) -> bool {
        let Some(deadline) = self.deadline else { return self.routes.report_alive().is_ok() };
        let is_ours = self.pins.is_complete() && self.routes.are_there();
        // After the deadline the kernel sends no more packets here, but those that are held still wait for their time.
        is_ours
            && if now < deadline {
                self.routes.report_alive().is_ok()
            } else {
                self.queue.open_throttles();
                self.queue.next_due().is_some()
            }
    }

    /// Waits for frames and for the deadline, at most for `limit`. Returns whether to continue.
    fn wait(&mut self, limit: Duration) -> Result<bool, HoldError> {
        let limit = Timespec::try_from(limit).unwrap_or_default();
        let mut waits = vec![PollFd::new(&self.device, PollFlags::IN)];
        if self.deadline.is_none() {
            waits.push(PollFd::new(&self.orders, PollFlags::IN));
        }
        match poll(&mut waits, Some(&limit)) {
            Ok(_) | Err(Errno::INTR) => {}
            Err(errno) => return Err(HoldError::Device(errno.into())),
        }
        let has_orders = waits.get(1).is_some_and(|word| !word.revents().is_empty());
        if has_orders {
            let mut line = String::new();
            let read = self.orders.read_line(&mut line);
            self.deadline = line.trim().parse().ok().map(|ns| BootInstant { ns });
            // Without a deadline, the process that started the holder has ended or no longer needs it.
            return Ok(read.is_ok() && self.deadline.is_some());
        }
        Ok(true)
    }
}
