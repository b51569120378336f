//! Gives a script to a shell without putting it into a process's arguments, which every user of the host can read.
//!
//! The script travels in a variable. Only root and the shell's own user can read a process's environment. Unlike a file, a variable needs
//! no path that the shell's user and mounts can reach, and leaves nothing behind. Unlike stdin, it leaves the input to the script.

use std::process::Command;

use crate::file_name;
use netsplit_model::shell::word;

const VARIABLE: &str = "NETSPLIT_SCRIPT";

/// The argument of `-c` that runs the script. The programs that the script starts do not inherit the variable, and its lines keep their numbers.
const RUN: &str = r#"eval "unset NETSPLIT_SCRIPT; $NETSPLIT_SCRIPT""#;

const SHELLS: [&str; 6] = ["sh", "ash", "dash", "bash", "ksh", "zsh"];

/// Returns the command that runs a script in `/bin/sh`.
pub fn command(script: &str) -> Command {
    let mut command = Command::new("/bin/sh");
    command.args(["-c", RUN]).env(VARIABLE, script);
    command
}

/// Returns the command that runs a script in `/bin/sh`, in a session of its own.
pub(crate) fn command_in_own_session(script: &str) -> Command {
    let mut command = Command::new("setsid");
    command.args(["/bin/sh", "-c", RUN]).env(VARIABLE, script);
    command
}

/// Returns the command that runs `wrapper`, a script of netsplit's own. The wrapper starts the user's script by `/bin/sh -c "$1"`.
pub(crate) fn command_inside(wrapper: &str, script: &str) -> Command {
    let mut command = Command::new("/bin/sh");
    command.args(["-c", wrapper, "sh", RUN]).env(VARIABLE, script);
    command
}

/// Returns the command for a program with its arguments. The script of `sh -c SCRIPT` and the values of `env NAME=VALUE` go into its
/// environment.
pub fn command_of_words(program: &str, mut arguments: &[String]) -> Command {
    let mut command = Command::new(program);
    let mut started = program;
    if file_name(program) == "env" {
        while let [first, rest @ ..] = arguments
            && !first.starts_with('-')
        {
            arguments = rest;
            let Some((name, value)) = first.split_once('=') else {
                command.arg(first);
                started = first;
                break;
            };
            command.env(name, value);
        }
    }
    match position_of_script(started, arguments) {
        Some(position) => {
            command.args(&arguments[..position]).arg(RUN).args(&arguments[position + 1..]);
            command.env(VARIABLE, &arguments[position]);
        }
        None => {
            command.args(arguments);
        }
    }
    command
}

/// Returns which argument is the script, if the program is a shell that runs one by `-c`.
fn position_of_script(program: &str, arguments: &[String]) -> Option<usize> {
    if !SHELLS.contains(&file_name(program)) {
        return None;
    }
    let mut letters = String::new();
    let mut words = arguments.iter().enumerate();
    while let Some((position, word)) = words.next() {
        if !word.starts_with(['-', '+']) {
            // With `-n`, the shell only reads its argument, and would never look into the variable.
            return (letters.contains('c') && !letters.contains('n')).then_some(position);
        }
        if !word.starts_with("--") {
            letters.push_str(word);
            // These take a value, as in `-euo pipefail`.
            if word.ends_with(['o', 'O']) {
                words.next();
            }
        }
    }
    None
}

/// Returns a script that lets `/bin/sh` read this one without running it. `printf` is a part of the shell, so no process gets the text.
pub fn syntax_check(script: &str) -> String {
    format!(r"printf '%s\n' {} | /bin/sh -n", word(script))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Prints the arguments of its shell, and the environment of a program that it starts.
    const SHOW: &str = "PASSWORD=of-shop-71 true; cat /proc/$$/cmdline; env; echo \"$0 $1\"; exit 3";

    fn of_words(words: &[&str]) -> Command {
        let arguments: Vec<_> = words[1..].iter().copied().map(str::to_owned).collect();
        command_of_words(words[0], &arguments)
    }

    #[test]
    fn a_script_is_neither_in_arguments_nor_in_the_environment_of_its_programs() {
        for (mut command, last_line) in [
            (command(SHOW), "/bin/sh "),
            (command_in_own_session(SHOW), "/bin/sh "),
            (command_inside(r#"cat /proc/$$/cmdline; /bin/sh -c "$1""#, SHOW), "/bin/sh "),
            (of_words(&["sh", "-c", SHOW, "name", "one"]), "name one"),
            (of_words(&["/bin/bash", "--norc", "-euo", "pipefail", "-c", "--", SHOW, "a", "b"]), "a b"),
            (of_words(&["env", "A=1", "sh", "-ec", SHOW]), "sh "),
        ] {
            let output = command.output().unwrap();
            let printed = String::from_utf8_lossy(&output.stdout);
            assert_eq!((output.status.code(), printed.lines().last()), (Some(3), Some(last_line)));
            assert!(printed.contains(RUN) && !printed.contains("of-shop-71"), "{printed}");
        }
    }

    #[test]
    fn the_values_of_env_are_no_arguments() {
        let mut command = of_words(&["env", "PGPASSWORD=a=b", "printenv", "PGPASSWORD"]);
        assert_eq!(command.get_args().collect::<Vec<_>>(), ["printenv", "PGPASSWORD"]);
        assert_eq!(command.output().unwrap().stdout, b"a=b\n");
    }

    #[test]
    fn other_arguments_stay_as_they_are() {
        for words in [
            &["psql", "-c", "select 1"][..],
            &["sh", "file.sh", "-c", "x"],
            &["sh", "-nc", "if"],
            &["sh", "-c"],
            &["env", "-i", "A=1", "sh", "-c", "x"],
        ] {
            assert_eq!(of_words(words).get_args().collect::<Vec<_>>(), words[1..]);
        }
    }

    #[test]
    fn a_check_of_syntax_runs_nothing() {
        let check = |script| command(&syntax_check(script)).output().unwrap();
        let good = check("echo 'it runs'\nexit 1");
        assert!(good.status.success() && good.stdout.is_empty(), "{good:?}");
        assert!(!check("echo 'open").status.success());
    }
}
