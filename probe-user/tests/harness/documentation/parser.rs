//! Reads the blocks of a Markdown file.

use super::block::{Block, BlockContent, Class, Command};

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
        ["toml", name] => BlockContent::File { name: (*name).to_owned(), text: inside.join("\n") + "\n" },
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
