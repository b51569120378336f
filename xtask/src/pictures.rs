//! `cargo xtask pictures`.

use std::{
    fs,
    path::{Path, PathBuf},
    process::Command,
};

use crate::{command, failure::Failure, needs::Group, setup, test};

/// Take pictures of reports, to look at: light, dark and narrow. They go into `target/pictures`.
#[derive(Debug, clap::Args)]
pub(crate) struct Args {
    /// One HTML page, such as a run's report.html. If omitted, each kind of page that the tests make.
    page: Option<PathBuf>,
    /// How much of each page to show, in pixels.
    #[arg(long, default_value_t = 4000)]
    height: u16,
}

/// The test that leaves each kind of page in [`PAGES`].
const TEST: &str = "every_page_is_complete_and_loads_nothing";
const PAGES: &str = "target/tmp/pages";

struct Look {
    name: &'static str,
    width: u16,
    is_dark: bool,
}

const LOOKS: [Look; 3] = [
    Look { name: "light", width: 1250, is_dark: false },
    Look { name: "dark", width: 1250, is_dark: true },
    // Chromium has no narrower window.
    Look { name: "narrow", width: 500, is_dark: false },
];

pub(crate) fn run(args: &Args) -> Result<(), Failure> {
    let pages = match &args.page {
        Some(page) => {
            vec![page.canonicalize().map_err(Failure::io(format!("cannot read {}", page.display())))?]
        }
        None => pages_of_tests()?,
    };
    setup::ensure(&[Group::Browser])?;
    let out = crate::root().join("target/pictures");
    fs::create_dir_all(&out).map_err(Failure::io(format!("cannot make {}", out.display())))?;
    for page in &pages {
        for look in &LOOKS {
            let picture =
                out.join(format!("{}-{}.png", page.file_stem().unwrap_or_default().display(), look.name));
            take(page, look, args.height, &picture)?;
            eprintln!("{}", picture.display());
        }
    }
    Ok(())
}

fn pages_of_tests() -> Result<Vec<PathBuf>, Failure> {
    test::run_one("browser", TEST)?;
    let pages =
        fs::read_dir(crate::root().join(PAGES)).map_err(Failure::io(format!("cannot read {PAGES}")))?;
    Ok(pages.flatten().map(|page| page.path()).collect())
}

fn take(page: &Path, look: &Look, height: u16, picture: &Path) -> Result<(), Failure> {
    let profile = tempfile::tempdir().map_err(Failure::io("cannot make a folder for Chromium"))?;
    let mut chromium = Command::new("chromium");
    chromium
        .args(["--headless", "--disable-gpu", "--hide-scrollbars", "--no-first-run"])
        .args(["--disable-background-networking", "--disable-component-update", "--disable-sync"])
        .arg(format!("--user-data-dir={}", profile.path().display()))
        .arg(format!("--window-size={},{height}", look.width))
        .arg(format!("--screenshot={}", picture.display()));
    if look.is_dark {
        chromium.arg("--blink-settings=preferredColorScheme=0");
    }
    // As root, Chromium does not start with its sandbox.
    if command::is_root() {
        chromium.arg("--no-sandbox");
    }
    command::run_quietly(chromium.arg(page))
}
