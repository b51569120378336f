//! Runs the console blocks of the documentation that need root: cuts in namespaces that belong to one page.

use std::time::Duration;

use netsplit_base::threads::at_once;

use crate::documentation::{block::Class, page, sandbox, script::Script};

#[test]
fn blocks_that_need_root() {
    let pages: Vec<_> = page::all().into_iter().filter(|page| page.has(Class::Root)).collect();
    assert!(pages.len() > 5, "the pages of faults show what they say");
    // The pages run side by side, because most of the time they wait for the kernel.
    at_once(pages, |page| sandbox::run(&Script::of(&[page], Class::Root, ""), Duration::from_mins(2)));
}
