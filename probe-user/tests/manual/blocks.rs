//! Tests how blocks are read, and how their output is compared.

use crate::documentation::{
    block::{Block, BlockContent, Class, Command, blocks},
    script::{compare, with_behind},
};

#[test]
fn a_block_has_commands_and_what_they_print() {
    let text = "Text.\n\n```console root exit=2\n$ a \\\n> b\none\ntwo\n$ c  # why\n```\n";
    let commands = vec![
        Command { line: 4, text: "a \\\nb".into(), output: vec!["one".into(), "two".into()], exit: 0 },
        Command { line: 8, text: "c  # why".into(), output: vec![], exit: 2 },
    ];
    let what = BlockContent::Console { class: Class::Root, commands };
    assert_eq!(blocks(text).unwrap(), [Block { line: 3, what }]);
}

#[test]
fn a_file_has_a_name() {
    let what = |text| blocks(text).unwrap().remove(0).what;
    assert_eq!(
        what("```toml a.toml\nx = 1\n```"),
        BlockContent::File { name: "a.toml".into(), text: "x = 1\n".into() }
    );
    assert_eq!(what("```toml\nx = 1\n```"), BlockContent::Other);
}

#[test]
fn a_block_that_no_test_would_run_is_an_error() {
    for (text, why) in [
        ("```console\n$ a\n```", "says not what it needs"),
        ("```console often\n$ a\n```", "`often` is none of"),
        ("```console plain twice\n$ a\n```", "more than a class"),
        ("```console plain exit=x\n$ a\n```", "no number"),
        ("```console plain\na\n```", "begins with output"),
        ("```console plain\n```", "no command"),
        ("```console plain\n$ a", "does not end"),
        ("```sh\na\n```", "call it `console`"),
        ("```console root\n$ netsplit revert --all\n```", "cuts of all users"),
    ] {
        let error = blocks(text).unwrap_err();
        assert!(error.contains(why), "{text}: {error}");
    }
}

#[test]
fn the_output_on_a_page_is_compared_with_the_real_one() {
    let compare =
        |printed, shown: &str| compare(printed, &shown.lines().map(str::to_owned).collect::<Vec<_>>());
    for shown in ["", "one\ntwo 2\nthree", "…\nthree", "one\n…", "one\ntwo …\nthree", "one\n…\nthree"]
    {
        assert_eq!(compare("one\ntwo 2\nthree\n", shown), Ok(()), "{shown}");
    }
    for shown in ["one", "one\ntwo 2", "two 2\nthree", "one\ntwo 3\nthree", "…\ntwo", "one\nthree …\nthree"]
    {
        assert!(compare("one\ntwo 2\nthree\n", shown).is_err(), "{shown}");
    }
}

#[test]
fn options_are_added_before_the_comment() {
    assert_eq!(with_behind("a b   # c", "--help"), "a b --help");
    assert_eq!(with_behind("a b # see --help", "--help"), "a b --help");
    assert_eq!(with_behind("a b", "--help"), "a b --help");
    assert_eq!(with_behind("a --help b", "--help"), "a --help b");
    assert_eq!(with_behind("a b # c", ""), "a b # c");
}

#[test]
fn the_pages_show_the_examples_that_the_tests_run() {
    let docs = crate::documentation::page::checkout().join("docs");
    for (page, example) in [
        ("in-tests.md", "cut.sh"),
        ("in-tests.md", "guard.rs"),
        ("reference/details/sandbox.md", "sandbox/partition.test.mjs"),
    ] {
        let shown = std::fs::read_to_string(docs.join(page)).unwrap();
        assert!(
            shown.contains(&std::fs::read_to_string(docs.join("examples").join(example)).unwrap()),
            "{example}"
        );
    }
}
