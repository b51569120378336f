//! `--app`: the applications of the runs, and their mistakes that show before a lab is made.

use std::{fs, path::Path, sync::OnceLock};

use miette::{IntoDiagnostic, WrapErr, miette};

use crate::{
    agents::{agent_on, refused},
    cli::output::say,
    words::listed,
};
use netsplit_base::{private::Owner, shell};
use netsplit_host::script;
use netsplit_protocol::agent::{NamespaceId, Refused, Request, TO_THE_END};
use netsplit_run::folder::APPLICATIONS;
use netsplit_scenario::Impossible;
use netsplit_spec::{application::Application, cluster::Inventory, secrets::KNOWN};

#[derive(Debug, clap::Args)]
pub(in crate::cli) struct ApplicationArgs {
    /// Put your own application through each run: its file, or only a URL to probe. Can be repeated.
    #[arg(long, value_name = "FILE|URL")]
    app: Vec<String>,
    /// A pipe can be read only once.
    #[arg(skip)]
    read: OnceLock<Vec<Application>>,
}

impl ApplicationArgs {
    pub(in crate::cli) fn all(&self) -> miette::Result<&[Application]> {
        if let Some(all) = self.read.get() {
            return Ok(all);
        }
        let all = self.app.iter().map(|argument| Application::load(argument)).collect::<Result<_, _>>()?;
        Ok(self.read.get_or_init(|| all))
    }
}

/// Returns why an application cannot run. Asks no host.
pub(in crate::cli) fn mistake(application: &Application, cluster: Option<&Inventory>) -> Option<Impossible> {
    let name = &application.name;
    let found = |why, fix: &str| Some(Impossible { why, fix: fix.to_owned() });
    if let Some(why) = syntax_error(application) {
        return found(why, "correct the command; `sh` runs it");
    }
    let cluster = cluster?;
    if cluster.declared_clients().iter().any(|client| client.name == *name) {
        let why = format!("an application and a client are both named `{name}`");
        return found(why, "give the application another `name` in its file");
    }
    found(application.unmet(cluster)?, "correct `from`, or leave it out")
}

/// Lets `sh` read the commands without running them.
fn syntax_error(application: &Application) -> Option<String> {
    // Another machine can have another shell.
    if application.from.is_some() {
        return None;
    }
    application.commands().filter(|(key, _)| *key != "url").find_map(|(key, text)| {
        let output = script::command(&script::syntax_check(text)).output().ok()?;
        if output.status.success() {
            return None;
        }
        let said = String::from_utf8_lossy(&output.stderr);
        Some(format!("`{key}` of the application `{}` cannot be read: {}", application.name, said.trim()))
    })
}

/// Refuses applications that cannot be in one run on this cluster.
pub(in crate::cli) fn refuse_mistakes(all: &[Application], cluster: &Inventory) -> miette::Result<()> {
    for (index, application) in all.iter().enumerate() {
        if let Some(earlier) = all[..index].iter().find(|earlier| earlier.name == application.name) {
            return Err(miette!(
                help = "give each a file with its own `name`; `netsplit compare --vary app=A,B` tries them in separate runs",
                "two applications are named `{}`: {} and {}",
                application.name,
                earlier.argument(),
                application.argument()
            ));
        }
        if let Some(Impossible { why, fix }) = mistake(application, Some(cluster)) {
            return Err(miette!(help = fix, "{why}"));
        }
    }
    Ok(())
}

/// Fails if a target in a `from` cannot be reached.
pub(in crate::cli) fn reach(all: &[Application]) -> miette::Result<()> {
    for application in all {
        let Some(target) = application.target() else { continue };
        let reached = agent_on(&[&target], None).and_then(|agent| {
            if target.is_here() {
                agent.call::<NamespaceId>(Request::Identify(target.clone()), TO_THE_END)?;
            }
            Ok(())
        });
        reached.map_err(|why| {
            let said =
                format!("the application `{}` cannot run on `{target}`: {}", application.name, why.said);
            refused(Refused { said, ..why })
        })?;
    }
    Ok(())
}

/// Keeps the applications in the directory of a hunt or a map. Fails if its `journal` is about other ones.
pub(in crate::cli) fn keep(all: &[Application], directory: &Path, journal: &str) -> miette::Result<()> {
    let mut texts: Vec<_> = all.iter().map(kept_text).collect();
    texts.sort();
    let (text, path) = (texts.join("\n"), directory.join(APPLICATIONS));
    let earlier = fs::read_to_string(&path).unwrap_or_default();
    if earlier == text {
        return Ok(());
    }
    if directory.join(journal).exists() {
        let fix = if earlier.is_empty() {
            "leave `--app` out".to_owned()
        } else {
            format!("go on with those in {}", path.display())
        };
        return Err(miette!(
            help = format!("{fix}, or name another directory with `--out`"),
            "the runs in {} had {} applications",
            directory.display(),
            if earlier.is_empty() { "no" } else { "other" }
        ));
    }
    let owner = Owner::caller();
    let written = owner.create_folder(directory).and_then(|()| owner.write(&path, text));
    written.into_diagnostic().wrap_err_with(|| format!("{} cannot be written", path.display()))
}

fn kept_text(application: &Application) -> String {
    let secrets = KNOWN.now();
    format!("# --app {}\n{}", secrets.in_text(&application.argument()), application.masked_file(&secrets))
}

/// Says that the scenarios of a hunt or a map need the applications, too.
pub(in crate::cli) fn say_how_to_repeat(all: &[Application]) {
    if all.is_empty() {
        return;
    }
    let options = all.iter().map(|one| format!("--app {}", shell::word(one.argument())));
    say(&format!("to repeat a run, give its scenario to `netsplit run` with {}", listed(options, " ")));
}

#[cfg(test)]
pub(super) mod tests {
    use super::*;
    use crate::cli::run::briefing::tests::cluster;
    use netsplit_scenario::Scenario;

    pub(crate) fn shop(text: &str) -> Application {
        Application::parse("shop.toml", "/srv/shop.toml".into(), text).unwrap()
    }

    #[test]
    fn mistakes_of_applications_show_without_a_host() {
        let text = "title = 't'\nexpect = []\nstep = [{ wait = '1s' }]\nclients = [{ name = 'till' }]";
        let cluster = cluster(&["pg1"]).with_clients(&Scenario::parse("s", "s", text).unwrap().clients);
        for (texts, why) in [
            (&["load = 'x'", "load = 'y'"][..], "two applications are named `shop`"),
            (&["load = 'x'\nname = 'till'"], "an application and a client are both named"),
            (&["load = 'x'\nfrom = 'pg9'"], "the application `shop` cannot run on `pg9`"),
            (&["load = 'echo \"x'"], "`load` of the application `shop` cannot be read"),
        ] {
            let all: Vec<_> = texts.iter().copied().map(shop).collect();
            let said = refuse_mistakes(&all, &cluster).unwrap_err().to_string();
            assert!(said.starts_with(why), "{said}");
        }
        refuse_mistakes(&[shop("load = 'x'\nfrom = '@leader'")], &cluster).unwrap();
    }

    #[test]
    fn a_search_goes_on_only_with_the_same_applications() {
        let sets = [vec![], vec![shop("load = 'PGPASSWORD=kept-pw-1 x'")], vec![shop("load = 'y'")]];
        for first in &sets {
            let folder = tempfile::tempdir().unwrap();
            keep(first, folder.path(), "j").unwrap();
            fs::write(folder.path().join("j"), "").unwrap();
            for second in &sets {
                assert_eq!(keep(second, folder.path(), "j").is_ok(), first == second);
            }
            assert!(
                !fs::read_to_string(folder.path().join(APPLICATIONS))
                    .unwrap_or_default()
                    .contains("kept-pw-1")
            );
        }
    }
}
