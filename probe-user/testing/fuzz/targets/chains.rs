//! libFuzzer's entry point to `netsplit_fuzz::chains`.

#![no_main]

libfuzzer_sys::fuzz_target!(|input: &[u8]| netsplit_fuzz::chains::check(input));
