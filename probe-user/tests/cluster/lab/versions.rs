//! Tests old and new versions of Patroni.

use std::{fs, os::unix::fs::symlink, path::Path};

use netsplit_lab::{Lab, LabError, Layout, Options};

use crate::fixture::{Name, TestLab, is_healthy};

/// The version of Debian 12. It lists a streaming replica as `running`, and calls the primary a `master`.
const OLD: &str = "3.0.2";

#[test]
fn an_old_patroni_comes_up_healthy_and_is_repaired() {
    let lab = TestLab::with("old", |fast| Options { patroni: OLD.to_owned(), ..fast });
    let status = lab.status().unwrap();
    assert!(is_healthy(&lab) && status.patroni == OLD, "{status:?}");
    let table = String::from_utf8(lab.name.netsplit("status").output().unwrap().stdout).unwrap();
    assert!(table.contains("Patroni 3.0.2"), "{table}");

    let said = lab.patronictl(&["version"]);
    assert_eq!(said, "patronictl version 3.0.2\n");
    let configuration = lab.patronictl(&["show-config"]);
    assert!(
        configuration.contains("loop_wait: 1\n") && !configuration.contains("retry_interval"),
        "{configuration}"
    );

    // netsplit sees and ends maintenance mode as with a new version.
    lab.patronictl(&["pause", "--wait"]);
    assert!(lab.status().unwrap().paused && !is_healthy(&lab));
    let healed = lab.heal(std::time::Duration::from_mins(1), &|| false).unwrap();
    assert_eq!(healed.repaired, ["ended maintenance mode"]);
    assert_eq!(lab.options().patroni, OLD);
}

#[test]
fn an_environment_that_holds_another_version_is_refused() {
    let name = Name::new("other");
    // The environment contains another version than its name says, as if a package in it had been upgraded.
    let folder = Path::new(Layout::PATRONIS).join(name.0.as_str());
    symlink(Path::new(Layout::PATRONIS).join(OLD), &folder).unwrap();
    let made = Lab::up(&Options { patroni: name.0.to_string(), ..name.fast() }, &mut |_| {
        std::ops::ControlFlow::Continue(())
    });
    fs::remove_file(&folder).unwrap();
    let error = made.unwrap_err();
    assert!(matches!(&error, LabError::OtherPatroni { is, .. } if is == OLD), "{error}");
    assert!(error.help().unwrap().contains("netsplit lab setup --patroni"), "{error}");
    name.assert_gone();
}
