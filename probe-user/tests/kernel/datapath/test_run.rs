//! Asks the programs of this thread's namespace. A program that cannot be asked ends the test.

use netsplit_agent::backend::datapath::{Datapath, Loaded as Program, TestRunOutput};

#[derive(Debug)]
pub(crate) struct Loaded(Program);

impl Loaded {
    pub(crate) fn open(name: &'static str) -> Self {
        Self::find(name).unwrap_or_else(|| panic!("{name} is not loaded"))
    }

    /// Returns the program, or `None` if no rule needs it.
    pub(crate) fn find(name: &'static str) -> Option<Self> {
        let datapath = Datapath::of_this_namespace().unwrap().expect("a datapath in this namespace");
        datapath.pins().path(name).exists().then(|| Self(datapath.program(name).unwrap()))
    }

    /// Asks about a frame on an interface. Without an interface, the frame is on `lo`.
    pub(crate) fn ask(&self, frame: &[u8], ifindex: Option<u32>) -> TestRunOutput {
        self.0.ask(frame, ifindex).unwrap()
    }
}
