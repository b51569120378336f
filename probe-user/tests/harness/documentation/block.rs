//! Reads the fenced blocks of a page.

use std::str::FromStr;

/// What a console block needs. That decides how the tests run the block.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Class {
    /// Nothing. The block runs as it is, on any machine.
    Plain,
    /// Root. The block runs in network, mount and process namespaces of its own.
    Root,
    /// A sandbox. The block runs in one, as an ordinary user.
    Sandbox,
    /// A cluster. The block runs where no other lab is visible. A page has one lab, which it brings up itself.
    Lab,
    /// A lot of time. The tests add `--list` to each command. Then netsplit reads all files, and names what would run.
    List,
    /// A checkout, and a lot of time or the network. The tests add `--help` to each command, so that its options are read.
    Xtask,
    /// Servers that systemd runs and that are reached over SSH. The test of real hosts runs the block.
    Hosts,
    /// `docker compose`, for which the test has podman-compose, and an image of Redis.
    Compose,
    /// Three Patroni pods in the namespace `shop`. The test with pods runs the block without root, and with only the documented Role.
    Pods,
    /// The same pods, and all rights in Kubernetes. These blocks run before those of `Pods`.
    PodsAdmin,
    /// A bare server, and the packages that `cargo xtask dist` makes. `cargo xtask dist --check` runs the block.
    Bare,
}

impl FromStr for Class {
    type Err = String;

    fn from_str(word: &str) -> Result<Self, String> {
        Ok(match word {
            "plain" => Self::Plain,
            "root" => Self::Root,
            "sandbox" => Self::Sandbox,
            "lab" => Self::Lab,
            "list" => Self::List,
            "xtask" => Self::Xtask,
            "hosts" => Self::Hosts,
            "compose" => Self::Compose,
            "pods" => Self::Pods,
            "pods-admin" => Self::PodsAdmin,
            "bare" => Self::Bare,
            "" => {
                return Err(
                    "says not what it needs: plain, root, sandbox, lab, list, xtask, hosts, compose, pods, pods-admin or bare"
                        .to_owned(),
                );
            }
            other => {
                return Err(format!(
                    "`{other}` is none of plain, root, sandbox, lab, list, xtask, hosts, compose, pods, pods-admin and bare"
                ));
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

const FENCE: &str = "```";

/// Returns every fenced block of a page. An error names the line of the wrong block.
pub(crate) fn blocks(text: &str) -> Result<Vec<Block>, String> {
    let mut found = Vec::new();
    let mut lines = text.lines().zip(1..);
    while let Some((opening, line)) = lines.next() {
        let Some(info) = opening.trim_start().strip_prefix(FENCE) else { continue };
        let mut inside = Vec::new();
        loop {
            match lines.next() {
                Some((closing, _)) if closing.trim() == FENCE => break,
                Some((text, _)) => inside.push(text),
                None => return Err(format!("{line}: the block does not end")),
            }
        }
        let what = what(info, line, &inside).map_err(|why| format!("{line}: the block {why}"))?;
        found.push(Block { line, what });
    }
    Ok(found)
}

fn what(info: &str, line: usize, inside: &[&str]) -> Result<BlockContent, String> {
    let words: Vec<_> = info.split_whitespace().collect();
    Ok(match words.as_slice() {
        ["console", rest @ ..] => console(rest, line, inside)?,
        ["toml" | "yaml" | "python", name] => {
            BlockContent::File { name: (*name).to_owned(), text: inside.join("\n") + "\n" }
        }
        // A script of `docs/examples`, which a console block runs.
        ["sh", "example"] => BlockContent::Other,
        ["sh" | "bash" | "shell", ..] => {
            return Err("is not run by this test: call it `console`".to_owned());
        }
        _ => BlockContent::Other,
    })
}

fn console(words: &[&str], line: usize, inside: &[&str]) -> Result<BlockContent, String> {
    let (class, exit) = match words {
        [] => ("", None),
        [class] => (*class, None),
        [class, exit] => {
            (*class, Some(exit.strip_prefix("exit=").ok_or("has more than a class and exit=N")?))
        }
        _ => return Err("has more than a class and exit=N".to_owned()),
    };
    let class: Class = class.parse()?;
    let mut commands: Vec<Command> = Vec::new();
    for (text, line) in inside.iter().zip(line + 1..) {
        if let Some(text) = text.strip_prefix("$ ") {
            commands.push(Command { line, text: text.to_owned(), output: Vec::new(), exit: 0 });
            continue;
        }
        let command = commands.last_mut().ok_or("begins with output")?;
        match text.strip_prefix("> ") {
            Some(more) if command.output.is_empty() => {
                command.text.push('\n');
                command.text.push_str(more);
            }
            _ => command.output.push((*text).to_owned()),
        }
    }
    let last = commands.last_mut().ok_or("has no command")?;
    if let Some(exit) = exit {
        last.exit = exit.parse().map_err(|_| "has an exit code that is no number")?;
    }
    if let Some(sweep) = commands.iter().find(|command| command.text.contains("revert --all")) {
        return Err(format!("would end the cuts of all users on this machine: {}", sweep.text));
    }
    Ok(BlockContent::Console { class, commands })
}
