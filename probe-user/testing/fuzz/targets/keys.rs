//! libFuzzer's entry point to `netsplit_fuzz::keys`.

#![no_main]

libfuzzer_sys::fuzz_target!(|input: &[u8]| netsplit_fuzz::keys::check(input));
