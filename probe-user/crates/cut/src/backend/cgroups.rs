//! Finds out whether a rule's cgroup was created again, as systemd does when it restarts a unit. The kernel knows only the old one.

use std::{
    fs, io,
    mem::MaybeUninit,
    os::{
        fd::OwnedFd,
        unix::{ffi::OsStrExt, fs::MetadataExt},
    },
    path::{Path, PathBuf},
};

use rustix::fs::inotify::{self, CreateFlags, Reader, WatchFlags};

use netsplit_protocol::cut::Lapse;
use netsplit_spec::policy::PlannedRule;

const ROOT: &str = "/sys/fs/cgroup";

fn folder_of(rule: &PlannedRule) -> Option<PathBuf> {
    Some(Path::new(ROOT).join(rule.narrowing.process.as_ref()?.folder.as_ref()?))
}

/// Compares the rule's cgroup with the one that has its name now. A cgroup that is only gone sends nothing.
pub(super) fn lapse_of(rule: &PlannedRule) -> Option<Lapse> {
    let id = rule.narrowing.process.as_ref()?.id?;
    match fs::metadata(folder_of(rule)?) {
        Ok(now) if now.ino() == id => None,
        Ok(_) => Some(Lapse::Restarted),
        Err(_) if fs::read_dir(ROOT).is_ok_and(|mut entries| entries.next().is_some()) => None,
        // `ip netns exec` hides the cgroups.
        Err(_) => Some(Lapse::Unread),
    }
}

/// Learns of a cgroup that comes and goes between two readings.
pub(super) struct CgroupWatch {
    folder: PathBuf,
    creations: OwnedFd,
    was_created: bool,
}

impl CgroupWatch {
    /// Returns `None` for a rule without a cgroup.
    pub(super) fn of(rule: &PlannedRule) -> io::Result<Option<Self>> {
        let Some(folder) = folder_of(rule) else { return Ok(None) };
        let creations = inotify::init(CreateFlags::CLOEXEC | CreateFlags::NONBLOCK)?;
        inotify::add_watch(&creations, folder.parent().unwrap_or(&folder), WatchFlags::CREATE)?;
        Ok(Some(Self { folder, creations, was_created: false }))
    }

    pub(super) fn was_created_again(&mut self) -> bool {
        let mut buffer = [MaybeUninit::uninit(); 4096];
        let mut events = Reader::new(&self.creations, &mut buffer);
        let name = self.folder.file_name().unwrap_or_default().as_bytes();
        while let Ok(event) = events.next() {
            self.was_created |= event.file_name().is_some_and(|created| created.to_bytes() == name);
        }
        self.was_created
    }
}
