//! The nodes' hosts: network namespaces, processes, installed servers.

mod address;
mod container;
mod described;
#[cfg(test)]
pub(crate) mod fakes;
mod moved;
mod namespace;
pub(crate) mod netlink;
mod own;
mod patroni;
pub(crate) mod pod;
mod process;
mod program;
mod scope;
mod shell;
mod stat;
mod threads;
mod user;
mod versions;

pub use address::names_of;
pub(crate) use address::{address_towards, resolve, resolve_beside};
pub(crate) use container::{Container, command_of, names_of_containers};
pub use container::{ContainerError, path_on};
pub use described::note_process;
pub(crate) use moved::{
    Following, address_in_inventory, address_now, socket_address_now, with_addresses_now,
};
pub(crate) use namespace::has_address;
pub(crate) use namespace::within_new;
pub use namespace::{
    NamespaceError, check_whereabouts, identify, namespace_file, namespace_files, namespace_id, namespace_of,
    namespace_of_process, pids, target_of, within, within_file, within_mounts,
};
pub(crate) use own::{call_this_host, is_here, is_own, observer, own_name, revert_command};
pub(crate) use patroni::{PATRONICTL_CONFIG, PatroniProcess};
pub use process::{Paused, Process, ProcessError};
pub(crate) use process::{arguments, file_name};
pub use program::ProgramError;
pub(crate) use program::{Program, helper};
pub(crate) use scope::give_scope;
pub(crate) use shell::last_line;
pub use shell::{Ended, NoResult, Shell};
pub use stat::is_stopped;
pub(crate) use stat::{begin_of, environment_of, ids_of, is_runnable, parent_of, pids_since};
pub(crate) use threads::{block_on, on_own_thread};
pub use versions::installed_servers;
