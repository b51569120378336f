//! Asks the programs of this thread's namespace. A program that cannot be asked ends the test.

use netsplit_cut::backend::datapath::{Datapath, Loaded as Program, TestRunOutput};
use netsplit_protocol::cut::BackendChoice;
use probe_ebpf::frames::Frame;

use netsplit_fakes::datapath::Outcome;

const XDP: &str = "netsplit_xdp";

#[derive(Debug)]
pub(crate) struct Loaded {
    name: &'static str,
    program: Program,
}

impl Loaded {
    /// Returns the program that judges arriving packets for XDP or for TC.
    pub(crate) fn of(choice: BackendChoice) -> Self {
        let name = if choice == BackendChoice::Xdp { XDP } else { "netsplit_in" };
        Self::find(name).unwrap_or_else(|| panic!("{name} is not loaded"))
    }

    /// Returns the program, or `None` if no rule needs it.
    pub(crate) fn find(name: &'static str) -> Option<Self> {
        let datapath = Datapath::of_this_namespace().unwrap().expect("a datapath in this namespace");
        datapath.pins().path(name).exists().then(|| Self { name, program: datapath.program(name).unwrap() })
    }

    /// Asks about a frame on an interface. Without an interface, the frame is on `lo`.
    pub(crate) fn ask(&self, frame: &[u8], ifindex: Option<u32>) -> TestRunOutput {
        self.program.ask(frame, ifindex).unwrap()
    }

    /// Returns what happens to a frame on `lo`.
    pub(crate) fn outcome(&self, frame: &Frame) -> Outcome {
        self.meaning(self.ask(&frame.bytes(), (self.name != XDP).then_some(1)).verdict)
    }

    /// Returns what a verdict of this program means (`linux/bpf.h`, `linux/pkt_cls.h`).
    pub(crate) fn meaning(&self, verdict: u32) -> Outcome {
        match (self.name == XDP, verdict) {
            // XDP_DROP, TC_ACT_SHOT
            (true, 1) | (false, 2) => Outcome::Vanishes,
            // XDP_PASS, TC_ACT_UNSPEC
            (true, 2) | (false, u32::MAX) => Outcome::Passes,
            // XDP_TX, TC_ACT_REDIRECT
            (true, 3) | (false, 7) => Outcome::Answered,
            _ => panic!("{} has returned {verdict}", self.name),
        }
    }
}
