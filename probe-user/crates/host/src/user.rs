//! The user of an operator's command, and the container that the command runs in.

use std::{
    collections::BTreeMap,
    fs::File,
    io,
    os::fd::AsFd,
    path::PathBuf,
    process::Command,
    sync::{Arc, Mutex},
};

use rustix::{
    process::{Gid, Uid, geteuid},
    thread::{
        CapabilitySet, LinkNameSpaceType, UnshareFlags, capabilities, clear_ambient_capability_set,
        move_into_link_name_space, set_capabilities, set_no_new_privs, set_thread_groups, set_thread_res_gid,
        set_thread_res_uid, unshare_unsafe,
    },
};

use crate::{Container, ContainerError, NoResult, User, environment_of, status_of};
use netsplit_base::{errors::in_a_line, private::Owner, threads::lock};
use netsplit_spec::cluster::Target;

/// The capabilities with which netsplit cuts, enters namespaces, and looks into other processes.
const OF_THE_AGENT: CapabilitySet = CapabilitySet::NET_ADMIN
    .union(CapabilitySet::SYS_ADMIN)
    .union(CapabilitySet::SYS_PTRACE)
    .union(CapabilitySet::SYS_BOOT)
    .union(CapabilitySet::BPF)
    .union(CapabilitySet::PERFMON);

pub(crate) const USUAL_PATH: &str = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin";

/// The accounts of this host that were looked up, by name or number.
static ACCOUNTS: Mutex<BTreeMap<String, Account>> = Mutex::new(BTreeMap::new());

#[derive(Clone, Debug)]
struct Account {
    uid: u32,
    gid: u32,
    groups: Vec<u32>,
    /// The name and the home folder.
    login: Option<(String, PathBuf)>,
}

/// What a command has of a user and of a container.
#[derive(Debug)]
pub(crate) struct Identity {
    /// `None` for the user that the agent runs as.
    account: Option<Account>,
    /// The first process of the container.
    container: Option<u32>,
    /// The variables with which the container was made.
    variables: Arc<Vec<String>>,
}

impl Identity {
    /// Without a `user`, it is the one who has called `sudo`, or else the agent's own. In a container, it is that of the first process.
    pub(crate) fn at(place: &Target, user: Option<&str>) -> Result<Self, NoResult> {
        let Target::Container(name) = place else {
            let by_sudo = Owner::behind_sudo().map(|caller| caller.uid.to_string());
            let account =
                user.map(str::to_owned).or(by_sudo).map(|user| Account::of_host(&user)).transpose()?;
            return Ok(Self {
                account: account.filter(|it| it.uid != geteuid().as_raw()),
                container: None,
                variables: Arc::default(),
            });
        };
        let Container { pid, variables, .. } = Container::named(name).map_err(|error| match error {
            ContainerError::Stopped { .. } => NoResult::NoPlace(in_a_line(&error)),
            _ => NoResult::Unusable(in_a_line(&error)),
        })?;
        let account = match user {
            Some(user) => {
                let all = User::all_in(format!("/proc/{pid}/root/etc/passwd").as_ref());
                all.into_iter()
                    .find(|listed| listed.name == user)
                    .map(Account::from)
                    .ok_or_else(|| no_user(user))?
            }
            None => Account::of_process(pid).ok_or_else(|| NoResult::NoPlace(format!("{name} has ended")))?,
        };
        Ok(Self { account: Some(account), container: Some(pid), variables })
    }

    #[cfg(test)]
    pub(crate) fn of_container(first_process: u32) -> Self {
        Self { account: None, container: Some(first_process), variables: Arc::default() }
    }

    pub(crate) fn owner(&self) -> Owner {
        self.account
            .as_ref()
            .map_or_else(Owner::process, |account| Owner { uid: account.uid, gid: account.gid })
    }

    /// Gives a command the environment of the user, and of the container.
    pub(crate) fn describe(&self, command: &mut Command) {
        if let Some(pid) = self.container {
            // A server that changes its title overwrites this memory.
            let own =
                environment_of(pid).unwrap_or_default().into_iter().filter(|(name, _)| !name.is_empty());
            command
                .env_clear()
                .env("PATH", USUAL_PATH)
                .envs(self.variables.iter().filter_map(|it| it.split_once('=')))
                .envs(own);
        }
        if let Some(container) = crate::in_pod::entered() {
            command.envs(container.variables.iter().cloned());
        }
        if let Some((name, home)) = self.account.as_ref().and_then(|account| account.login.as_ref()) {
            command.env("USER", name).env("LOGNAME", name).env("HOME", home);
        }
    }

    /// Changes the calling thread for good, so that the programs that it starts have this identity. The thread must end after that.
    pub(crate) fn assume(&self, keeps_rights: bool) -> io::Result<()> {
        let mut allowed = CapabilitySet::all().difference(OF_THE_AGENT);
        if let Some(pid) = self.container {
            // The container's programs must not get more than the container has.
            allowed &= bounding_set(pid)?;
            enter(pid)?;
            set_no_new_privs(true)?;
        }
        clear_ambient_capability_set()?;
        if let Some(Account { uid, gid, groups, .. }) = &self.account {
            let (uid, gid) = (Uid::from_raw(*uid), Gid::from_raw(*gid));
            set_thread_groups(&groups.iter().copied().map(Gid::from_raw).collect::<Vec<_>>())?;
            set_thread_res_gid(gid, gid, gid)?;
            set_thread_res_uid(uid, uid, uid)?;
        }
        // Another user gets no capability from exec, and may need `sudo`. Root would get all of them back, unless it can gain no privileges.
        if geteuid().is_root() && !keeps_rights {
            let mut sets = capabilities(None)?;
            for set in [&mut sets.effective, &mut sets.permitted, &mut sets.inheritable] {
                *set &= allowed;
            }
            set_capabilities(None, sets)?;
            set_no_new_privs(true)?;
        }
        Ok(())
    }
}

/// Moves the calling thread into the namespaces of a container, except its network namespace.
fn enter(pid: u32) -> io::Result<()> {
    use LinkNameSpaceType::{HostNameAndNISDomainName, InterProcessCommunication, Mount, ProcessID};
    let kinds = [
        ("pid", ProcessID),
        ("ipc", InterProcessCommunication),
        ("uts", HostNameAndNISDomainName),
        ("mnt", Mount),
    ];
    let files =
        kinds.map(|(name, kind)| File::open(format!("/proc/{pid}/ns/{name}")).map(|file| (file, kind)));
    // SAFETY: only this thread's root and working directory are separated from those of the other threads, and this thread ends soon.
    unsafe { unshare_unsafe(UnshareFlags::FS) }?;
    for file in files {
        let (file, kind) = file?;
        move_into_link_name_space(file.as_fd(), Some(kind))?;
    }
    Ok(())
}

fn bounding_set(pid: u32) -> io::Result<CapabilitySet> {
    Ok(CapabilitySet::from_bits_retain(status_of(pid)?.capbnd.unwrap_or_default()))
}

fn no_user(user: &str) -> NoResult {
    NoResult::Unusable(format!("there is no user `{user}`; correct `user` in [system]"))
}

impl Account {
    /// Asks the host's own tools, because its users may be in a directory service.
    fn of_host(user: &str) -> Result<Self, NoResult> {
        if let Some(known) = lock(&ACCOUNTS).get(user) {
            return Ok(known.clone());
        }
        let mut account = Self::from(User::of_host(user).ok_or_else(|| no_user(user))?);
        let groups = Command::new("id").args(["-G", user]).output().map_or_default(|output| output.stdout);
        account.groups = String::from_utf8_lossy(&groups)
            .split_whitespace()
            .filter_map(|group| group.parse().ok())
            .collect();
        lock(&ACCOUNTS).insert(user.to_owned(), account.clone());
        Ok(account)
    }

    fn of_process(pid: u32) -> Option<Self> {
        let status = status_of(pid).ok()?;
        Some(Self { uid: status.euid, gid: status.egid, groups: status.groups, login: None })
    }
}

impl From<User> for Account {
    fn from(user: User) -> Self {
        Self { uid: user.uid, gid: user.gid, groups: Vec::new(), login: Some((user.name, user.home)) }
    }
}
