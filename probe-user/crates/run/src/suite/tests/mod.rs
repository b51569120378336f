//! Tests suite files with and without errors, and suites on a simulated cluster.

mod files;
mod runs;
