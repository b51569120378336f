//! Tests that the loaded programs log each hit through aya-log if `NETSPLIT_DATAPATH_LOG` is set. The variable and the logger
//! belong to the process, so the test needs a process of its own. nextest starts one for each test.

use std::{sync::Mutex, time::Duration};

use netsplit_cut::backend::datapath::Datapath;
use netsplit_protocol::cut::BackendChoice;
use probe_ebpf::{decode::tcp_flag::SYN, frames::Frame};

use crate::{
    datapath::test_run::Loaded,
    harness::{cut_here, in_fresh_namespace, poll_until, rule},
};

static LINES: Mutex<Vec<String>> = Mutex::new(Vec::new());

struct Collect;

impl log::Log for Collect {
    fn enabled(&self, _: &log::Metadata<'_>) -> bool {
        true
    }

    fn log(&self, record: &log::Record<'_>) {
        LINES.lock().unwrap().push(record.args().to_string());
    }

    fn flush(&self) {}
}

#[test]
fn each_hit_is_logged_when_asked_for() {
    // SAFETY: nextest gives the test a process of its own, where no other thread reads the environment.
    unsafe { std::env::set_var("NETSPLIT_DATAPATH_LOG", "1") };
    log::set_logger(&Collect).unwrap();
    log::set_max_level(log::LevelFilter::Debug);
    in_fresh_namespace(|| {
        let _guard = cut_here(BackendChoice::Xdp, vec![rule()]);
        let mut log = Datapath::of_this_namespace().unwrap().unwrap().log().unwrap().expect("a log");
        Loaded::of(BackendChoice::Xdp).ask(&Frame::tcp(40000, 5432, SYN).bytes(), None);
        poll_until("a line is logged", Duration::from_secs(30), || {
            log.flush();
            LINES.lock().unwrap().iter().any(|line| line.contains("ports 40000 > 5432"))
        });
    });
}
