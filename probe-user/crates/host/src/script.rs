//! Gives a script to a shell without putting it into a process's arguments, which every user of the host can read.
//!
//! The script travels in a variable. Only root and the shell's own user can read a process's environment. Unlike a file, a variable needs
//! no path that the shell's user and mounts can reach, and leaves nothing behind. Unlike stdin, it leaves the input to the script.

use std::process::Command;

use crate::{Shell, file_name};
use netsplit_base::shell::word;

const VARIABLE: &str = "NETSPLIT_SCRIPT";

/// The argument of `-c` that runs the script. The programs that the script starts do not inherit the variable, and its lines keep their
/// numbers. Without the variable, the shell fails, so a script that got lost is never a success.
const RUN: &str = r#"eval "unset NETSPLIT_SCRIPT; ${NETSPLIT_SCRIPT?}""#;

const SHELLS: [&str; 6] = ["sh", "ash", "dash", "bash", "ksh", "zsh"];

/// Returns the command that runs a script in `/bin/sh`.
pub fn command(script: &str) -> Command {
    let mut command = Command::new("/bin/sh");
    give(command.args(["-c", RUN]), script);
    command
}

/// Returns a `/bin/sh` in a session of its own, which runs the script that it is [given](give).
pub(crate) fn shell_in_own_session() -> Command {
    let mut command = Command::new("setsid");
    command.args(["/bin/sh", "-c", RUN]);
    command
}

/// Returns a `/bin/sh` that runs `wrapper`, a script of netsplit's own. The wrapper starts the script that it is [given](give) by
/// `/bin/sh -c "$1"`.
pub(crate) fn shell_inside(wrapper: &str) -> Command {
    let mut command = Command::new("/bin/sh");
    command.args(["-c", wrapper, "sh", RUN]);
    command
}

/// Gives a shell its script. Call it after all other changes of the shell's environment.
pub(crate) fn give(shell: &mut Command, script: &str) {
    shell.env(VARIABLE, script);
}

/// Returns the command for a program with its arguments, and with the variables of `shell`. The script of `sh -c SCRIPT` and the values of
/// `env NAME=VALUE` go into its environment.
pub fn command_of_words(program: &str, arguments: &[String], shell: Option<&Shell>) -> Command {
    let (values, program, arguments) = match position_behind_env(program, arguments) {
        Some(position) => (&arguments[..position], arguments[position].as_str(), &arguments[position + 1..]),
        None => (&[][..], program, arguments),
    };
    let mut command = Command::new(program);
    if let Some(shell) = shell {
        shell.give_variables(&mut command);
    }
    command.envs(values.iter().filter_map(|value| value.split_once('=')));
    if let Some(position) = position_of_script(program, arguments) {
        command.args(&arguments[..position]).arg(RUN).args(&arguments[position + 1..]);
        give(&mut command, &arguments[position]);
    } else {
        command.args(arguments);
    }
    command
}

/// Returns which argument is the program that `env` starts, if `env` has no options.
fn position_behind_env(program: &str, arguments: &[String]) -> Option<usize> {
    if file_name(program) != "env" {
        return None;
    }
    let position = arguments.iter().position(|word| word.starts_with('-') || !word.contains('='))?;
    (!arguments[position].starts_with('-')).then_some(position)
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
    use netsplit_spec::cluster::Target;

    /// Prints the arguments of its shell, and the environment of a program that it starts.
    const SHOW: &str = "PASSWORD=of-shop-71 true; cat /proc/$$/cmdline; env; echo \"$0 $1\"; exit 3";

    fn of_words(words: &[&str]) -> Command {
        let arguments: Vec<_> = words[1..].iter().copied().map(str::to_owned).collect();
        let variables = [("PGPASSWORD".to_owned(), "of-the-system".to_owned())].into();
        command_of_words(words[0], &arguments, Some(&Shell::at(Target::Local, None, None, variables)))
    }

    fn given(mut shell: Command, script: &str) -> Command {
        give(&mut shell, script);
        shell
    }

    #[test]
    fn a_shell_without_its_script_fails() {
        assert!(!command("true").env_clear().output().unwrap().status.success());
        assert!(command("").output().unwrap().status.success());
    }

    #[test]
    fn a_script_is_neither_in_arguments_nor_in_the_environment_of_its_programs() {
        for (mut command, last_line) in [
            (command(SHOW), "/bin/sh "),
            (given(shell_in_own_session(), SHOW), "/bin/sh "),
            (given(shell_inside(r#"cat /proc/$$/cmdline; /bin/sh -c "$1""#), SHOW), "/bin/sh "),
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
    fn the_values_of_env_are_no_arguments_and_replace_those_of_the_system() {
        let mut command = of_words(&["env", "PGPASSWORD=a=b", "printenv", "PGPASSWORD"]);
        assert_eq!(command.get_args().collect::<Vec<_>>(), ["PGPASSWORD"]);
        assert_eq!(command.output().unwrap().stdout, b"a=b\n");
        assert!(of_words(&["env", "PATH=/nowhere", "/bin/sh", "-c", ":"]).status().unwrap().success());
    }

    #[test]
    fn other_arguments_stay_as_they_are() {
        for words in [
            &["psql", "-c", "select 1"][..],
            &["sh", "file.sh", "-c", "x"],
            &["sh", "-nc", "if"],
            &["sh", "-c"],
            &["env", "A=1"],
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
