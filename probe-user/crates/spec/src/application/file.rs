//! The file of `--app`: its reader, its schema, and the copy that a run keeps.

use std::{
    path::{self, Path, PathBuf},
    time::Duration,
};

use serde_json::json;

use super::{Application, ProbeBy};
use crate::{
    clients::APP,
    document::{self, LoadError, Problem, Rejected, Reported, Table, Value},
    endpoint::HttpEndpoint,
    schema::{Key, also, has, some_text, span, table},
    secrets::{KNOWN, Secrets, outline},
};

const TIMEOUT: Duration = Duration::from_secs(2);
const WITHIN: Duration = Duration::from_mins(1);

/// The file's name for an application that is only a URL on the command line.
const NO_FILE: &str = "-";

fn without_login(url: &str) -> String {
    let (scheme, rest) = url.split_once("://").unwrap_or(("", url));
    let rest = rest.rsplit('@').next().unwrap_or_default();
    format!("{scheme}://{}", rest.split(['?', '#']).next().unwrap_or_default())
}

impl Application {
    /// Reads the value of `--app`: the path of a file, or a URL.
    pub fn load(argument: &str) -> Result<Self, LoadError> {
        let absolute = |file: &str| {
            path::absolute(file).map_err(|source| LoadError::Unreadable { path: file.into(), source })
        };
        let url = HttpEndpoint::parse(argument);
        if url.scheme.is_some() {
            let name = name_from(url.host_and_port);
            let text = format!("url = {}\nname = \"{name}\"\n", toml::Value::from(argument));
            return Ok(Self::parse("--app", absolute(NO_FILE)?, &text)?);
        }
        let text = document::load(Path::new(argument))?;
        Ok(Self::parse(argument, absolute(argument)?, &text)?)
    }

    /// Reads the text of `file`. `name` is the text's name in messages.
    pub fn parse(name: &str, file: PathBuf, text: &str) -> Result<Self, Rejected> {
        let read = document::read(name, text, |table| read(table.named("an application"), file))
            .map_err(|problems| document::FileKind::Application.explain(name, text, problems));
        read.inspect(|application| KNOWN.learn(|secrets| secrets.add_application(application)))
    }

    /// Returns the value of `--app` that names it from any folder.
    pub fn argument(&self) -> String {
        match &self.probe {
            Some(ProbeBy::Url(url)) if self.file.ends_with(NO_FILE) => url.clone(),
            _ => self.file.display().to_string(),
        }
    }

    /// Returns its commands and its URL, each after its key.
    pub fn commands(&self) -> impl Iterator<Item = (&'static str, &str)> {
        let probe = match &self.probe {
            Some(ProbeBy::Url(url)) => ("url", Some(url)),
            Some(ProbeBy::Command(command)) => ("probe", Some(command)),
            None => ("probe", None),
        };
        [("setup", self.setup.as_ref()), ("start", self.start.as_ref()), probe, ("load", self.load.as_ref())]
            .into_iter()
            .filter_map(|(key, text)| Some((key, text?.as_str())))
    }

    /// Returns the same for a message or a report: the first program of each command, and the URL without its login and its query.
    pub fn outlines(&self) -> impl Iterator<Item = (&'static str, String)> {
        self.commands()
            .map(|(key, text)| (key, if key == "url" { without_login(text) } else { outline(text) }))
    }

    /// Returns its file with the defaults, and without comments and secrets.
    pub fn masked_file(&self, secrets: &Secrets) -> String {
        let line = |key: &str, text: &str| format!("{key} = {}\n", toml::Value::from(text));
        let mut text = line("name", &self.name);
        text.extend(self.from.iter().map(|from| line("from", from)));
        text.extend(self.commands().map(|(key, command)| line(key, &secrets.in_text(command))));
        text += &line("timeout", &format!("{:?}", self.timeout));
        text + &line("within", &format!("{:?}", self.within))
    }

    fn named(name: &str) -> Self {
        Self {
            name: name.to_owned(),
            file: PathBuf::new(),
            from: None,
            setup: None,
            start: None,
            probe: None,
            load: None,
            timeout: TIMEOUT,
            within: WITHIN,
        }
    }
}

fn read(table: Table<'_>, file: PathBuf) -> Result<Application, Reported> {
    let name = table.optional("name").map(|value| name(&value)).transpose();
    let from = table.optional("from").map(|value| place(&value)).transpose();
    let script = |key| table.optional(key).map(|value| command(&value)).transpose();
    let (setup, start, probe, load) = (script("setup"), script("start"), probe(&table), script("load"));
    let timeout = table.optional("timeout").map_or(Ok(TIMEOUT), |value| limit(&value));
    let within = table.optional("within").map_or(Ok(WITHIN), |value| limit(&value));
    table.finish();
    Ok(Application {
        name: name?.unwrap_or_else(|| name_from(&file.file_stem().unwrap_or_default().to_string_lossy())),
        file,
        from: from?,
        setup: setup?,
        start: start?,
        probe: probe?,
        load: load?,
        timeout: timeout?,
        within: within?,
    })
}

fn is_in_name(c: char) -> bool {
    c.is_ascii_alphanumeric() || "-_.".contains(c)
}

fn name(value: &Value<'_>) -> Result<String, Reported> {
    let name = value.text()?;
    if name.is_empty() || !name.chars().all(is_in_name) {
        let why = format!("`{name}` cannot be an application's name");
        return Err(value.refuse(why, "here", "use letters, digits, `-`, `_` and `.`"));
    }
    if let Some(mistake) = Application::named(name).as_client().mistake(&[]) {
        return Err(value.refuse(mistake.message, "here", "choose another name, such as \"shop\""));
    }
    Ok(name.to_owned())
}

/// Makes a name from that of a file or a host. It differs from those of the clients that every run has.
fn name_from(text: &str) -> String {
    let words: Vec<_> = text.split(|c| !is_in_name(c)).filter(|word| !word.is_empty()).collect();
    let name = words.join("-");
    if name.is_empty() || name == APP {
        "application".to_owned()
    } else if Application::named(&name).as_client().mistake(&[]).is_some() {
        format!("app-{name}")
    } else {
        name
    }
}

fn place(value: &Value<'_>) -> Result<String, Reported> {
    let from = value.text()?.to_owned();
    let client = Application { from: Some(from.clone()), ..Application::named("any") }.as_client();
    match client.mistake(&[]) {
        Some(mistake) => {
            Err(value.refuse(format!("an application cannot run on `{from}`"), "here", mistake.help))
        }
        None => Ok(from),
    }
}

fn command(value: &Value<'_>) -> Result<String, Reported> {
    // `sh` would take the carriage returns of Windows for parts of words.
    let script = value.text()?.trim().replace("\r\n", "\n");
    if script.is_empty() || script.contains('\0') {
        let why = format!("`{}` has no command", value.key());
        return Err(value.refuse(why, "here", "write a command for `sh`, or leave the key out"));
    }
    Ok(script)
}

fn probe(table: &Table<'_>) -> Result<Option<ProbeBy>, Reported> {
    let problem = match (table.optional("url"), table.optional("probe")) {
        (Some(value), None) => return Ok(Some(ProbeBy::Url(url(&value)?))),
        (None, Some(value)) => return Ok(Some(ProbeBy::Command(command(&value)?))),
        (None, None) if table.has("load") => return Ok(None),
        (Some(url), Some(probe)) => Problem::new("an application has `url` or `probe`, but not both")
            .at(probe.span(), "a command")
            .at(url.span(), "and a URL")
            .help("leave one of them out, or write a second file for it"),
        (None, None) => Problem::new("an application needs `url`, `probe` or `load`")
            .at(table.optional("start").map_or(table.span(), |start| start.span()), "nothing shows whether it works")
            .help("add url = \"http://localhost:8080/health\", or a command as `probe`; a command that only makes traffic is a `load`"),
    };
    Err(table.problems().report(problem))
}

fn url(value: &Value<'_>) -> Result<String, Reported> {
    const EXAMPLE: &str = "write it as \"http://localhost:8080/health\", or use a command as `probe`";
    let text = value.text()?.trim();
    let refuse = |label: &str, fix: &str| Err(value.refuse("`url` cannot be probed", label, fix));
    let url = HttpEndpoint::parse(text);
    let scheme = url.scheme.unwrap_or_default().to_ascii_lowercase();
    if !["http", "https"].contains(&scheme.as_str()) {
        return refuse("it does not begin with http:// or https://", EXAMPLE);
    }
    if text.contains(|c: char| c.is_whitespace() || c.is_control()) {
        return refuse("it has a space or a control character", "write %20 for a space");
    }
    if url.host_and_port.contains('$') {
        return refuse("no shell replaces this variable", "write its value, or use `curl -fsS` as `probe`");
    }
    if url.host.is_empty() || url.host.starts_with(':') {
        return refuse("it has no host", EXAMPLE);
    }
    if let Some(port) = url.port
        && !port.parse::<u16>().is_ok_and(|port| port > 0)
    {
        return refuse("its port is no number from 1 to 65535", EXAMPLE);
    }
    let after_scheme = &text[scheme.len()..];
    Ok(format!("{scheme}{after_scheme}"))
}

fn limit(value: &Value<'_>) -> Result<Duration, Reported> {
    let limit = value.duration()?;
    if limit < Duration::from_millis(1) {
        return Err(value.refuse(
            format!("`{}` leaves no time", value.key()),
            "here",
            "write a time such as \"10s\"",
        ));
    }
    Ok(limit)
}

/// Returns the schema of the file.
pub fn schema() -> serde_json::Value {
    let text = |key, description| Key::optional(key, some_text(description));
    let keys = [
        text(
            "name",
            "The application's name in reports: letters, digits, `-`, `_` and `.`. No client may have it. The default is the file's name without `.toml`, and `application` for `app.toml`.",
        ),
        text(
            "from",
            "Where the commands and the probe run: a target such as `ssh:app1`, the name of a machine, or `@leader`, `@any-replica` or `@other-replica` when the run begins. The default is the host of the client `app`.",
        ),
        text("setup", "A command for `sh` that runs once in each run, before `start`. It must succeed."),
        text("start", "A command for `sh` that runs the application. netsplit ends it with the run."),
        text("url", "The URL that netsplit probes with `GET`. The application works if the status is 2xx."),
        text("probe", "A command for `sh`, instead of `url`. The application works if it exits with 0."),
        text(
            "load",
            "A command for `sh` that runs from before the first fault to the end of the run. It does not affect the verdict.",
        ),
        Key::optional("timeout", span("The time limit of one probe. The default is `2s`.")),
        Key::optional(
            "within",
            span(
                "How long a run waits until the application works: after its start, and when the cluster takes writes again. The default is `60s`.",
            ),
        ),
    ];
    let mut schema = table("An application for `--app`. It needs `url`, `probe` or `load`.", &keys);
    also(&mut schema, json!({"anyOf": [has("url"), has("probe"), has("load")]}));
    also(&mut schema, json!({"not": {"required": ["url", "probe"]}}));
    schema
}
