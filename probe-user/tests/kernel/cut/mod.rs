//! Tests cuts between real namespaces, with real traffic, and what they leave behind.

mod armed;
mod as_iptables;
mod attached;
mod close;
mod command_line;
mod composition;
mod delay;
mod during;
mod firewalls;
pub(crate) mod foreign;
mod gray;
mod iptables_lines;
mod killed;
mod lease;
mod netns_exec;
pub(crate) mod nft;
mod observed;
pub(crate) mod old_hosts;
mod other_users;
mod process;
mod proof;
mod scope;
mod several;
mod topology;
pub(crate) mod traffic;
mod way_in;
mod whereabouts;
