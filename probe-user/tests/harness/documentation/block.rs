//! The fenced blocks of a page.

use std::str::FromStr;

/// What a console block needs. That decides how the tests run the block.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Class {
    /// Nothing. The block runs as it is, on any machine.
    Plain,
    /// Root. The block runs in network, mount and process namespaces of its own.
    Root,
    /// A cluster. The block runs where no other lab is visible. A page has one lab, which it brings up itself.
    Lab,
    /// A lot of time. The tests add `--list` to each command. Then netsplit reads all files, and names what would run.
    List,
    /// A checkout, and a lot of time or the network. The tests add `--help` to each command, so that its options are read.
    Xtask,
    /// Servers that systemd runs and that are reached over SSH. The test of real hosts runs the block.
    Hosts,
    /// A bare server, and the packages that `cargo xtask dist` makes. `cargo xtask dist --check` runs the block.
    Bare,
}

impl FromStr for Class {
    type Err = String;

    fn from_str(word: &str) -> Result<Self, String> {
        Ok(match word {
            "plain" => Self::Plain,
            "root" => Self::Root,
            "lab" => Self::Lab,
            "list" => Self::List,
            "xtask" => Self::Xtask,
            "hosts" => Self::Hosts,
            "bare" => Self::Bare,
            "" => {
                return Err("says not what it needs: plain, root, lab, list, xtask, hosts or bare".to_owned());
            }
            other => {
                return Err(format!("`{other}` is none of plain, root, lab, list, xtask, hosts and bare"));
            }
        })
    }
}

/// A fenced block.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Block {
    /// The line of its opening fence, from 1.
    pub(crate) line: usize,
    pub(crate) what: BlockContent,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum BlockContent {
    Console {
        class: Class,
        commands: Vec<Command>,
    },
    /// A file that the page makes: ```` ```toml slow.toml ````.
    File {
        name: String,
        text: String,
    },
    /// Anything else.
    Other,
}

/// A command, and what is shown of its output.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Command {
    pub(crate) line: usize,
    pub(crate) text: String,
    pub(crate) output: Vec<String>,
    pub(crate) exit: i32,
}
