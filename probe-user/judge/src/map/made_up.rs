//! Maps for tests.
