//! Keeps the tests of `revert --all` away from the user's cuts.
//!
//! For netsplit, a PID namespace is a host, and a host ends only its own cuts.

use std::{env, thread, time::Duration};

use crate::documentation::sandbox::isolated;

/// This variable is set where all cuts belong to the test: in its own namespaces, and in a guest of `cargo xtask kernels`.
const OWNED: &str = "NETSPLIT_TEST_OWNS";

/// Runs the calling test again with processes, mounts and a network of its own, and calls `test` only there.
pub(crate) fn on_own_host(test: fn()) {
    if env::var_os(OWNED).is_some() {
        return test();
    }
    let (mut again, _labs) = isolated(Duration::from_mins(20));
    again.arg(env::current_exe().unwrap()).args([
        "--exact",
        "--nocapture",
        thread::current().name().unwrap(),
    ]);
    let output = again.env(OWNED, "host").stderr(std::io::stderr()).output().unwrap();
    let said = String::from_utf8_lossy(&output.stdout);
    assert!(output.status.success() && said.contains(" 1 passed"), "{said}");
}

/// Ends a test that would end the cuts of every host, unless it runs in a guest.
pub(crate) fn assert_own_kernel() {
    assert_eq!(env::var(OWNED).as_deref(), Ok("kernel"), "run this test with `cargo xtask kernels`");
}
