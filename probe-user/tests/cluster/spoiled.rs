//! Ends a test whose run a stall or a late server has spoiled. `cargo xtask test` gives a second try only to a test that has panicked in
//! this file. So nothing else may panic here, and nothing here has `#[track_caller]`. `second_try` decides.

pub(crate) fn end_test(why: &str) -> ! {
    panic!("spoiled: {why}")
}
