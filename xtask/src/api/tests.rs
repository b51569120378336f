//! Tests with the real cargo and rustdoc, on a workspace of two tiny crates: `top` depends on `base`.

use std::fs;

use super::*;

/// A module before and after a break, and a part of the report.
#[rustfmt::skip]
const BREAKS: &[[&str; 3]] = &[
    // Paths
    ["pub fn f() {}", "", "f() is gone"],
    ["pub struct S;", "pub(crate) struct S;", "S is gone"],
    ["pub mod f {} pub fn f() {}", "pub fn f() {}", "f is gone"],
    ["#[doc(hidden)] pub fn f() {}", "", "f() is gone"],
    ["pub struct S; pub use S as Other;", "pub struct S; pub struct Other;", "no longer: use"],
    ["mod a { pub fn f() {} } pub use a::*;", "mod a { pub fn f() {} } pub use a::*; fn f() {}", "f() is gone"],
    ["pub fn f() {}", "mod a { pub fn f() {} } mod b { pub fn f() {} } pub use {a::*, b::*};", "f() is gone"],
    ["pub enum E { A } pub use E::*;", "pub enum E { A }", "A is gone"],
    ["pub use std::fmt::Error;", "pub use std::io::Error;", "no longer: is std::fmt::Error"],
    // Signatures
    ["pub fn f(_: u8) {}", "pub fn f(_: u16) {}", "no longer: fn(u8)"],
    ["pub fn f() {}", "pub fn f(_: u8) {}", "no longer: fn()"],
    ["pub fn f() -> Option<u8> { None }", "pub fn f() -> Option<i8> { None }", "fn() -> Option<u8>"],
    ["pub fn f(_: &str) {}", "pub fn f(_: &'static str) {}", "fn(&'static str)"],
    ["pub fn f(_: &dyn Fn(u8)) {}", "pub fn f(_: &dyn Fn(i8)) {}", "Fn(u8)"],
    ["pub fn f(_: impl Iterator<Item = u8>) {}", "pub fn f(_: impl Iterator<Item = i8>) {}", "<Item = u8>"],
    ["pub fn f() -> impl Copy + Send {}", "pub fn f() -> impl Copy {}", "impl Copy + Send"],
    ["pub fn f<T>() {}", "pub fn f<T: Send>() {}", "where T: Send"],
    ["pub fn f<T>() where T: ?Sized {}", "pub fn f<T>() {}", "where T: ?Sized"],
    ["pub fn f() {}", "pub async fn f() {}", "async fn()"],
    ["pub fn f() {}", "pub unsafe fn f() {}", "unsafe fn()"],
    ["pub const fn f() {}", "pub fn f() {}", "no longer: const fn"],
    ["pub struct S; impl S { pub fn f(&self) {} }", "pub struct S; impl S { pub fn f(&mut self) {} }", "fn f(&self)"],
    ["pub struct S; impl S { pub fn f() {} }", "pub struct S; impl S { fn f() {} }", "no longer: fn f()"],
    ["pub struct S<T>(T); impl<T> S<T> { pub fn f() {} }", "pub struct S<T>(T); impl<T: Eq> S<T> { pub fn f() {} }", "T: Eq"],
    ["pub const C: u8 = 0;", "pub const C: i8 = 0;", "no longer: const: u8"],
    ["pub static C: [u8; 1] = [0];", "pub static C: [u8; 2] = [0; 2];", "no longer: static: [u8; 1]"],
    ["pub type A = fn((u8,));", "pub type A = fn(u8);", "no longer: type = fn((u8,))"],
    ["type A = u8; pub fn f(_: A) {}", "type A = i8; pub fn f(_: A) {}", "no longer: fn(u8)"],
    // Structs
    ["pub struct S { pub a: u8 }", "pub struct S { pub a: i8 }", "no longer: field a: u8"],
    ["pub struct S { pub a: u8 }", "pub struct S { pub a: u8, pub b: u8 }", "no longer: exhaustive {a}"],
    ["pub struct S { pub a: u8 }", "pub struct S { pub a: u8, b: u8 }", "no longer: exhaustive {a}"],
    ["pub struct S { pub a: u8 }", "#[non_exhaustive] pub struct S { pub a: u8 }", "no longer: exhaustive {a}"],
    ["pub struct S(pub u8);", "pub struct S(pub u8, u8);", "no longer: exhaustive (0)"],
    ["pub struct S;", "pub struct S {}", "no longer: exhaustive"],
    ["pub struct S<T = u8>(T);", "pub struct S<T>(T);", "no longer: struct<T = u8>"],
    // Enums
    ["pub enum E { A }", "pub enum E { A, B }", "no longer: exhaustive {A}"],
    ["pub enum E { A }", "#[non_exhaustive] pub enum E { A }", "no longer: exhaustive {A}"],
    ["pub enum E { A }", "pub enum E { #[non_exhaustive] A }", "no longer: variant A"],
    ["pub enum E { A(u8) }", "pub enum E { A(u8, u8) }", "no longer: variant A(u8)"],
    ["pub enum E { A { a: u8 } }", "pub enum E { A { a: u8, b: u8 } }", "no longer: variant A {a: u8}"],
    ["pub enum E { A = 1 }", "pub enum E { A = 2 }", "no longer: variant A = 1"],
    ["pub enum E { #[non_exhaustive] A(u8) }", "pub enum E { #[non_exhaustive] A(i8) }", "no longer: field A.0: u8"],
    ["#[non_exhaustive] pub enum E { A, B }", "#[non_exhaustive] pub enum E { A }", "no longer: variant B"],
    // Traits
    ["pub trait T {}", "pub trait T { fn f(&self); }", "no longer: requires {}"],
    ["pub trait T {}", "pub trait T { type A; const C: u8; }", "requires {A, C}"],
    ["pub trait T { fn f() {} }", "pub trait T { fn f(); }", "no longer: requires {}"],
    ["pub trait T { fn f(); }", "pub trait T {}", "no longer: fn f()"],
    ["pub trait T { type A; }", "pub trait T { type A: Eq; }", "no longer: type A"],
    ["pub trait T {}", "pub trait T: Send {}", "trait: Send"],
    ["pub trait T {}", "pub trait T { fn f() {} }", "no longer: dyn compatible"],
    // Implementations
    ["#[derive(Clone)] pub struct S;", "pub struct S;", "no longer: impl Clone"],
    ["pub struct S(u8);", "pub struct S(std::rc::Rc<u8>);", "no longer: impl Send"],
    ["pub struct S(u8);", "pub struct S(std::cell::Cell<u8>);", "no longer: impl Sync"],
    ["pub trait T {} impl<A: Eq> T for A {}", "pub trait T {}", "no longer: impl<A> self::T for A"],
    ["pub struct S; impl From<S> for u8 { fn from(_: S) -> u8 { 0 } }", "pub struct S;", "From<self::S> for u8"],
    ["pub trait T { type A; } impl T for () { type A = u8; }", "pub trait T { type A; } impl T for () { type A = i8; }", "A = u8"],
];

/// A module before and after a change that breaks nothing.
#[rustfmt::skip]
const HARMLESS: &[[&str; 2]] = &[
    ["pub struct S;", "#[derive(Clone)] pub struct S; impl S { pub fn f() {} } pub fn f() {}"],
    ["pub struct S { a: u8 }", "#[non_exhaustive] pub struct S { b: i8, pub c: u8 }"],
    ["pub struct S { pub a: u8, pub b: u8 }", "pub struct S { pub b: u8, pub a: u8 }"],
    ["#[non_exhaustive] pub struct S {}", "#[non_exhaustive] pub struct S { pub a: u8 }"],
    ["#[non_exhaustive] pub enum E { A }", "#[non_exhaustive] pub enum E { A, B }"],
    ["pub enum E { #[non_exhaustive] A {} }", "pub enum E { #[non_exhaustive] A { a: u8 } }"],
    ["pub trait T { fn f(); }", "pub trait T { fn f() {} fn g() {} const C: u8 = 0; }"],
    ["pub fn f<T: Eq + Copy>(a: T) {}", "pub const fn f<T>(b: T) where T: Copy + Eq {}"],
    ["pub struct S; impl S { pub fn f(_: S) {} }", "pub struct S; impl S { pub fn f(_: Self) {} }"],
    ["pub struct S; trait T {} impl T for S {}", "pub struct S;"],
    ["pub struct S(*const u8);", "pub struct S(u8);"],
    ["pub struct S; pub fn f(_: S) {}", "pub mod a { pub struct N; } pub use a::N as S; pub fn f(_: a::N) {}"],
    ["pub fn f() {}", "pub mod a { pub use super::*; pub fn f() {} } pub use a::*;"],
    ["mod a { pub struct S; } pub fn f(_: a::S) {}", "pub struct S; pub fn f(_: S) {}"],
];

struct Workspace(tempfile::TempDir);

impl Workspace {
    fn new() -> Self {
        let workspace = Self(tempfile::tempdir().unwrap());
        workspace.write("Cargo.toml", "[workspace]\nresolver = '3'\nmembers = ['base', 'top']");
        for (name, dependencies) in [("base", ""), ("top", "base.path = '../base'")] {
            let manifest =
                format!("[package]\nname = '{name}'\nedition = '2024'\n[dependencies]\n{dependencies}");
            workspace.write(&format!("{name}/Cargo.toml"), &manifest);
            workspace.write(&format!("{name}/src/lib.rs"), "");
        }
        let mut cargo = command::cargo();
        command::run_quietly(cargo.args(["generate-lockfile", "--offline"]).current_dir(&workspace.0))
            .unwrap();
        workspace
    }

    fn write(&self, file: &str, text: &str) {
        let file = self.0.path().join(file);
        fs::create_dir_all(file.parent().unwrap()).unwrap();
        fs::write(file, text).unwrap();
    }

    fn describe(&self, [base, top]: [&str; 2], build: Build) -> Result<Vec<Crate>, Failure> {
        // The tests may run with clippy as the compiler.
        for (name, code) in [("base", base), ("top", top)] {
            self.write(&format!("{name}/src/lib.rs"), &format!("#![allow(warnings, clippy::all)]\n{code}"));
        }
        rustdoc::describe(self.0.path(), &["base".to_owned(), "top".to_owned()], build)
    }
}

/// Gives a test the listings of two versions of the crates. Each version uses another kind of build.
///
/// A later Rust may write a format that xtask does not know. Then the refusal is all that can be tested.
fn with_listings(before: [&str; 2], after: [&str; 2], test: impl FnOnce(Listing, Listing)) {
    let workspace = Workspace::new();
    let released = match workspace.describe(before, Build::Into(Path::new("before"))) {
        Err(Failure::HostCannot(refusal)) => {
            let version = command::output_of(command::from_root("rustdoc").arg("--version")).unwrap();
            assert!(!version.contains(env!("CARGO_PKG_RUST_VERSION")), "{version}: {refusal}");
            assert!(refusal.contains("xtask reads only version"), "{refusal}");
            return;
        }
        crates => facts::list(&crates.unwrap(), &Listing::default()),
    };
    let crates = workspace.describe(after, Build::OfTests(&["--workspace", "--target-dir", "after"]));
    let current = facts::list(&crates.unwrap(), &released);
    test(released, current);
}

/// Makes a module of each case, so that rustdoc runs once for all of them.
fn modules<const N: usize>(cases: &[[&str; N]], column: usize) -> String {
    let modules =
        cases.iter().enumerate().map(|(row, case)| format!("pub mod m{row} {{ {} }}", case[column]));
    modules.collect::<Vec<_>>().join("\n")
}

#[test]
fn each_kind_of_break_fails() {
    with_listings(["", &modules(BREAKS, 0)], ["", &modules(BREAKS, 1)], |released, current| {
        let breaks = released.breaks(&current);
        for (row, [before, after, expected]) in BREAKS.iter().enumerate() {
            let own: Vec<_> =
                breaks.iter().filter(|text| text.starts_with(&format!("top::m{row}::"))).collect();
            assert!(own.iter().any(|text| text.contains(expected)), "`{before}` to `{after}`: {own:?}");
        }
        assert!(matches!(compare(&released, &current), Err(Failure::Failed(_))));
    });
}

#[test]
fn additions_pass_and_change_no_line_of_the_listing() {
    with_listings(["", &modules(HARMLESS, 0)], ["", &modules(HARMLESS, 1)], |released, current| {
        compare(&released, &current).unwrap();
        let mut grown = released.clone();
        assert!(grown.add_crate(&current, "top").unwrap() > 0);
        assert_eq!(grown.add_crate(&current, "top").unwrap(), 0);
        compare(&grown, &current).unwrap();
        assert!(grown.breaks(&released).contains(&"top::m0::f() is gone".to_owned()));
        let [before, after] = [released, grown].map(|listing| {
            let folder = tempfile::tempdir().unwrap();
            listing.write(folder.path()).unwrap();
            assert_eq!(Listing::read(folder.path()).unwrap(), listing);
            fs::read_to_string(folder.path().join("top.txt")).unwrap()
        });
        let mut after = after.lines();
        for line in before.lines() {
            assert!(after.any(|kept| kept == line), "{line}");
        }
    });
}

#[test]
fn the_listing_grows_only_by_what_one_crate_offers() {
    let before = ["pub struct Old;", "pub struct Kit;"];
    let after = [
        "pub struct Old; impl Old { pub fn inner() {} } pub fn inner() {} pub fn shared() {}",
        "pub struct Kit; impl Kit { pub fn method() {} } pub fn new() {} pub use base::shared;",
    ];
    with_listings(before, after, |released, current| {
        let mut grown = released.clone();
        grown.add_crate(&current, "top").unwrap();
        compare(&grown, &current).unwrap();
        // If all additions are taken back, neither `inner` is missed.
        assert_eq!(
            grown.breaks(&released),
            ["base::shared() is gone", "top::new() is gone", "top::Kit\n    no longer: fn method()"]
        );
        assert!(grown.names().any(|name| name == "base::Old"));
    });
}

#[test]
fn the_listing_has_the_kit() {
    assert!(Listing::read(&listing_folder()).unwrap().names().any(|name| name == KIT));
}

#[test]
fn a_move_to_another_crate_with_a_re_export_passes() {
    let one = "#[derive(Clone)] pub struct S; impl S { pub fn new() -> S { S } }";
    let (glob, module) =
        ("pub trait T {} impl T for crate::S {}", "pub mod m { pub enum E { A(crate::S) } }");
    let user = "pub fn f(_: S, _: &dyn T) -> Vec<m::E> { vec![] } pub trait U {} impl U for S {}";
    let base = format!("mod private {{ {one} }} pub use private::S; pub mod all {{ {glob} }} {module}");
    let top = format!("pub use base::{{S, all::*, m}}; {user}");
    with_listings(["", &[one, glob, module, user].concat()], [&base, &top], |released, current| {
        assert!(released.names().eq([
            "base",
            "top",
            "top::S",
            "top::T",
            "top::U",
            "top::f()",
            "top::m",
            "top::m::E"
        ]));
        compare(&released, &current).unwrap();
    });
}

#[test]
fn a_crate_answers_for_what_it_re_exports() {
    let before = ["pub fn a(_: u8) {} pub fn b() {} pub fn c() {}", "pub use base::{a, b};"];
    with_listings(before, ["pub fn a() {} pub fn b() {}", "pub use base::a;"], |released, current| {
        let breaks = |name: &str| released.of_crates(&[name.to_owned()]).map(|part| part.breaks(&current));
        let changed = "base::a()\n    no longer: fn(u8)\n    new:       fn()";
        assert_eq!(breaks("top").unwrap(), [changed, "base::b()\n    no longer: use top::b()"]);
        assert_eq!(breaks("base").unwrap(), ["base::c() is gone", changed]);
        assert!(breaks("other").unwrap_err().to_string().contains("no crate `other`"));
    });
}

#[test]
fn a_type_that_only_a_signature_shows_is_compared() {
    let before = "mod a { pub struct S; impl S { pub fn g() {} } } pub fn f() -> a::S { a::S }";
    with_listings(["", before], ["", &before.replace("pub fn g", "fn g")], |released, current| {
        assert_eq!(released.breaks(&current), ["top::_::S\n    no longer: fn g()"]);
    });
}

#[test]
fn an_unknown_format_is_refused() {
    let refusal = Crate::parse(r#"{"format_version": 999}"#).unwrap_err();
    assert!(matches!(&refusal, Failure::HostCannot(why) if why.contains("JSON of version 999")), "{refusal}");
}

#[test]
fn an_empty_listing_is_refused() {
    let refusal = Listing::read(tempfile::tempdir().unwrap().path()).unwrap_err().to_string();
    assert!(refusal.contains("lists nothing"), "{refusal}");
}

#[test]
fn each_crate_of_the_command_is_compared_once() {
    let tree = "\
probe-user v0.1.0 (/c/probe-user)
clap v4.5.0
clap_derive v4.5.0 (proc-macro)
netsplit-core v0.1.0 (/c/probe-user/core)
probe-ebpf v0.1.0 (/c/probe-ebpf)
netsplit-core v0.1.0 (/c/probe-user/core) (*)";
    let libraries: Vec<_> = own_crates(tree).iter().map(|package| library_of(package)).collect();
    assert_eq!(libraries, ["netsplit_core", "netsplit"]);
}

#[test]
fn an_unknown_release_is_refused() {
    let refusal = git::commit("--no-such-commit", "--against").unwrap_err().to_string();
    assert!(refusal.contains("git knows no commit `--no-such-commit`"), "{refusal}");
}
