//! Reads a guest's console, and decides whether its tests passed. These functions have no side effects.

/// The prefix of all lines that the guest's init prints.
const WORD: &str = "netsplit-guest: ";

/// Messages by which a kernel reports a defect. It may continue to run after them.
const BROKEN: [&str; 4] = ["Kernel panic", "BUG: ", "Oops: ", "WARNING: CPU"];

#[derive(Debug, Default)]
pub(super) struct Console {
    tests: Vec<String>,
    failed: Vec<String>,
    ended: bool,
}

impl Console {
    /// Reads a line, and returns what to print at once.
    pub(super) fn read(&mut self, line: &str) -> Option<String> {
        if let Some(broken) = BROKEN.iter().find(|broken| line.contains(**broken)) {
            self.failed.push(format!("the kernel reported `{}`", broken.trim_end()));
            return Some(line.to_owned());
        }
        // A line may begin with a test's output.
        let Some((_, said)) = line.split_once(WORD) else {
            let test = line.strip_prefix("test ")?;
            self.tests.push(test.to_owned());
            return Some(line.to_owned());
        };
        if let Some(code) = said.strip_prefix("ended ") {
            self.ended = true;
            if !code.starts_with("0 ") {
                self.failed.push("tests failed".to_owned());
            }
        }
        Some(format!("· {said}"))
    }

    /// Returns whether these tests ran and all passed, or the reason why not.
    pub(super) fn verdict(&self, wanted: &[&str]) -> Result<(), String> {
        if !self.failed.is_empty() {
            return Err(self.failed.join(", "));
        }
        if !self.ended {
            return Err("the guest ended before its tests did".to_owned());
        }
        match wanted.iter().find(|name| !self.tests.iter().any(|test| test.starts_with(**name))) {
            Some(name) => Err(format!("the guest ran no test whose name begins with `{name}`")),
            None => Ok(()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::{super::binaries::TESTS, *};

    fn verdict(tests: &[&str], more: &[&str]) -> Result<(), String> {
        let mut console = Console::default();
        for test in tests {
            console.read(&format!("test {test}_and_more ... ok"));
        }
        for line in more {
            console.read(line);
        }
        console.verdict(&TESTS)
    }

    #[test]
    fn a_guest_that_ran_all_tests_passes() {
        assert_eq!(verdict(&TESTS, &["netsplit-guest: ended 0 12.5"]), Ok(()));
    }

    #[test]
    fn a_missing_test_and_a_missing_end_are_failures() {
        assert!(verdict(&[], &[]).is_err(), "a guest without output");
        assert!(verdict(&TESTS, &[]).is_err(), "a guest that does not end");
        let one_less = verdict(&TESTS[1..], &["netsplit-guest: ended 0 12.5"]);
        assert!(one_less.is_err_and(|why| why.contains(TESTS[0])), "a guest that left out a test");
        assert_eq!(verdict(&TESTS, &["netsplit-guest: ended 101 3"]), Err("tests failed".to_owned()));
        let broken = ["[  3.1] Kernel panic - not syncing", "netsplit-guest: ended 0 3"];
        assert!(verdict(&TESTS, &broken).is_err());
    }

    #[test]
    fn tests_and_messages_of_the_init_are_printed() {
        let mut console = Console::default();
        assert_eq!(console.read("test a ... ok").as_deref(), Some("test a ... ok"));
        assert_eq!(console.read("netsplit-guest: up 3.1 6.1").as_deref(), Some("· up 3.1 6.1"));
        assert_eq!(console.read("[    1.0] random: crng init done"), None);
    }
}
