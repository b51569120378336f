//! Errors of nft and of its tables.

use std::io;

use crate::backend::{Busy, InterfaceError};

#[derive(Debug, thiserror::Error)]
pub enum NftError {
    #[error("`nft` is not installed; {}", how_to_get_nft())]
    NotThere(#[source] io::Error),
    #[error("`nft` cannot be run")]
    Run(#[source] io::Error),
    #[error("nft could not {doing}: {said}")]
    Refused { doing: &'static str, said: String },
    #[error("the kernel did not list the tables of nftables")]
    Tables(#[source] io::Error),
    #[error("nft's list cannot be read")]
    List(#[source] serde_json::Error),
    #[error(
        "the network namespace cannot be locked; that needs CAP_NET_ADMIN in it, and the module nfnetlink_log"
    )]
    Lock(#[source] io::Error),
    #[error(transparent)]
    Busy(#[from] Busy),
    #[error(
        "another command, such as `netsplit revert --all`, changed the namespace's rules meanwhile; try \
        again"
    )]
    Overtaken(#[source] Box<NftError>),
    #[error(transparent)]
    Interface(#[from] InterfaceError),
    #[error("the journal of a cut has an unknown format")]
    Journal(#[source] serde_json::Error),
    #[error("the journal of a cut lacks a piece")]
    JournalPieces,
    #[error(
        "another version of netsplit has cuts in this namespace, and a change would end them; end them with \
         that version, or with `netsplit revert --all`"
    )]
    OtherVersion,
}

fn how_to_get_nft() -> &'static str {
    if netsplit_host::pod::is_in_pod() {
        "install the package nftables on your own machine, and netsplit brings it into the pod; or name an image that has it with `--image`"
    } else {
        "install the package nftables"
    }
}
