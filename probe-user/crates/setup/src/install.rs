//! Installs what a machine lacks.

use std::{
    panic::resume_unwind,
    sync::atomic::{AtomicBool, Ordering},
    thread,
};

use crate::{Needs, SetupError, System, apt, extra_postgres, find, program::Stop};

/// Installs [`Needs`]. It prints nothing itself, and catches no signals.
#[derive(Clone, Copy)]
pub struct Installer<'a> {
    /// Tells the operator what is being done.
    pub say: &'a (dyn Fn(&str) + Sync),
    pub stop: Stop<'a>,
}

impl Installer<'_> {
    /// Installs the system's packages. Before that, checks that [`Self::folders`] can follow.
    pub fn packages(self, needs: &Needs) -> Result<(), SetupError> {
        check(needs, System::own(), rustix::process::geteuid().is_root())?;
        if !needs.debs.is_empty() {
            (self.say)(&format!(
                "installing the packages {} …",
                Vec::from_iter(needs.debs.clone()).join(", ")
            ));
            apt::install(&needs.debs, self)?;
        }
        // The system's own version may be the one that is asked for.
        for &major in needs.postgres.iter().filter(|major| find::postgres_bin_of(**major).is_none()) {
            extra_postgres::install(major, self)?;
        }
        Ok(())
    }

    /// Installs everything that is no package, side by side, because it mostly waits for the network or the disk. If one part
    /// fails, the others end.
    pub fn folders(self, needs: &Needs) -> Result<(), SetupError> {
        let failed = AtomicBool::new(false);
        let stop: Stop<'_> = &|| failed.load(Ordering::Relaxed) || (self.stop)();
        let note = |done: Result<(), SetupError>| done.inspect_err(|_| failed.store(true, Ordering::Relaxed));
        let errors = thread::scope(|scope| {
            let mut running = Vec::new();
            for venv in &needs.venvs {
                (self.say)(&format!("installing {} into {} …", venv.what, venv.folder.display()));
                running.push(scope.spawn(move || note(venv.make(stop))));
            }
            for image in &needs.images {
                (self.say)(&format!("installing a Debian into {}; this takes a minute …", image.folder));
                running.push(scope.spawn(move || note(image.make(stop))));
            }
            let ended =
                running.into_iter().map(|one| one.join().unwrap_or_else(|panic| resume_unwind(panic)));
            ended.filter_map(Result::err).collect::<Vec<_>>()
        });
        // A real failure is the reason why the others were interrupted.
        errors.into_iter().min_by_key(|error| matches!(error, SetupError::Interrupted)).map_or(Ok(()), Err)
    }
}

/// Checks that set-up can install all of it on a system.
fn check(needs: &Needs, system: System, is_root: bool) -> Result<(), SetupError> {
    needs.suit(system)?;
    if !needs.debs.is_empty() && !system.has_apt() {
        let (names, commands) = (needs.names().join(", "), needs.package_commands(system).join("\n  "));
        Err(SetupError::NoApt { todo: format!("missing: {names}\ninstall the packages with:\n  {commands}") })
    } else if !needs.is_empty() && !is_root {
        Err(SetupError::NotRoot { todo: needs.describe(system) })
    } else {
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::needs::tests::{without_patroni, without_servers};

    #[test]
    fn without_apt_the_operator_installs_the_packages_and_set_up_the_rest() {
        let refused = check(&without_servers(), System::Rhel(9), true).unwrap_err().to_string();
        assert!(
            refused.contains("\n  dnf install --enablerepo=pgdg-rhel9-extras dnsmasq etcd "),
            "{refused}"
        );
        assert!(check(&without_patroni(), System::Rhel(9), true).is_ok());
        assert!(check(&without_servers(), System::Debian, true).is_ok());
    }

    #[test]
    fn root_is_needed_only_if_something_is_missing() {
        assert!(matches!(
            check(&without_patroni(), System::Bookworm, false),
            Err(SetupError::NotRoot { .. })
        ));
        assert!(check(&Needs::default(), System::Other, false).is_ok());
    }

    #[test]
    fn hosts_need_debian_12() {
        let mut needs = without_patroni();
        needs.images.insert(&crate::image::PATRONI);
        assert!(matches!(check(&needs, System::Debian, true), Err(SetupError::NotBookworm)));
        assert!(check(&needs, System::Bookworm, true).is_ok());
    }
}
