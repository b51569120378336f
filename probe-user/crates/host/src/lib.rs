//! A host: its network namespaces, its processes, and the service managers that start them. Cuts, observers and actions stand on it.
//!
//! This is an inner part of netsplit. To cut from your own tests, begin with the crate `netsplit-kit`.
//!
//! It knows how a Patroni was started and configured, because that says which process belongs to a node.

mod address;
mod config_of_node;
mod container;
mod described;
mod ended;
mod identify;
mod in_pod;
pub mod isolation;
mod job;
mod lookup;
mod moved;
mod namespace;
pub mod netlink;
pub mod network;
mod own;
mod passwd;
mod patroni;
mod patroni_config;
mod pgbouncer;
pub mod pod;
mod privilege;
mod proc_files;
mod process;
mod program;
pub mod residents;
mod resolver;
mod scope;
pub mod script;
pub mod secrets;
mod services;
mod shell;
mod stat;
mod threads;
mod unit;
mod user;
mod versions;

pub use address::{address_towards, names_of, resolve, resolve_beside};
pub(crate) use container::{Container, command_of};
pub use container::{ContainerError, containers_of_project, logs_of_container, names_of_containers, path_on};
pub use described::note_process;
pub use ended::{Ended, NoResult, last_line};
pub use job::{Job, JobEnd, JobShell};
pub use lookup::{addresses_held, addresses_of_any_scope, look_up};
pub use moved::{Following, address_in_inventory, address_now, socket_address_now, with_addresses_now};
pub use namespace::{
    NamespaceError, check_whereabouts, has_address, identify, namespace_file, namespace_files, namespace_id,
    namespace_of, namespace_of_process, target_of, within, within_each, within_file, within_mounts,
    within_new,
};
pub use own::{call_this_host, is_here, is_own, observer, own_name, revert_command};
pub use passwd::User;
pub use patroni::PATRONICTL_CONFIG;
pub(crate) use patroni::PatroniProcess;
pub use patroni_config::{ConfigError, PatroniConfig};
pub use privilege::{
    POD_PRIVILEGE_FIX, PRIVILEGE_FIX, can_enter_all_namespaces, drop_unneeded_capabilities,
    is_in_user_namespace, missing_capabilities, missing_for_ebpf, privilege_fix,
};
pub use proc_files::{
    THIS_THREAD, ephemeral_ports, file_locks, ip_sockets, open_file, open_files, read_proc,
    read_proc_of_machine, unix_sockets,
};
pub use process::{Paused, Process, ProcessError};
pub use program::{Program, ProgramError, helper, start_helpers_from};
pub use resolver::lookup_host;
pub use scope::give_scope;
pub use services::{Kubelet, ServiceManager, Systemd, manager_of, reboot_soon};
pub use shell::OF_ONE_NODE;
pub use shell::{EXIT, Shell};
pub use stat::{
    arguments, begin_of, environment_of, file_name, is_runnable, is_stopped, parent_of, pids, pids_since,
    status_of,
};
pub use stat::{descendants_of, file_of};
pub use threads::{block_on, on_own_thread};
pub use unit::unit_of;
pub use versions::servers_of;
