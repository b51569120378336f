//! Reads a [`Scenario`] from a file's text, and describes such files in a JSON schema.

use std::{collections::HashSet, ops::RangeInclusive, path::Path};

use serde_json::{Value as Json, json};

use crate::{
    Deviation, Expectation, LabNeeds, Row, Scenario, Step, When,
    conflict::{Conflict, EarlierSteps},
    patroni::{MEMBERS, SECONDS},
};
use netsplit_spec::{
    accept::Accept,
    clients::DeclaredClient,
    cluster::lab_setting,
    document::{
        self, LoadError, Problem, Rejected, Reported, Table, Value, list_of, nearest, not_a_file_name,
    },
    policy,
    schema::{Key, inline, some_of, some_text, table, text},
};

impl Scenario {
    /// Reads a scenario's file. Its id is the file's name without `.toml`.
    pub fn load(path: &Path) -> Result<Self, LoadError> {
        Self::of_file(path, &document::load(path)?)
    }

    /// Does the same with the file's text.
    pub fn of_file(path: &Path, text: &str) -> Result<Self, LoadError> {
        let id = path.file_stem().unwrap_or_default().to_string_lossy();
        let file = std::path::absolute(path).ok().and_then(|path| path.to_str().map(str::to_owned));
        Ok(Self { file, ..Self::parse(&path.display().to_string(), &id, text)? })
    }

    /// Returns what stands for the scenario of a recording.
    pub fn of_a_recording() -> Self {
        Self {
            id: "recording".to_owned(),
            title: "What the cluster did while netsplit watched".to_owned(),
            description: None,
            document: None,
            row: None,
            deviations: Vec::new(),
            lab: LabNeeds::default(),
            accept: Accept::default(),
            clients: Vec::new(),
            steps: Vec::new(),
            expectations: Vec::new(),
            file: None,
            text: "# A recording has no steps and no expectations.\n".to_owned(),
        }
    }

    /// Reads a scenario. `name` is the text's name in messages, usually its path. Files that the text names are not opened.
    pub fn parse(name: &str, id: &str, text: &str) -> Result<Self, Rejected> {
        document::read(name, text, |file| scenario(id, text, file.named("a scenario")))
            .map_err(|problems| document::FileKind::Scenario.explain(name, text, problems))
    }
}

/// Returns the JSON schema of scenario files. It describes keys, types, limits and words. Only the reader checks that a named
/// step exists, that names are unique, and that a time span can be computed.
pub fn schema() -> Json {
    let mut schema = table(
        "A scenario: the steps that netsplit runs on a cluster, and the conditions that the run must meet.",
        &[
            Key::optional(
                "id",
                some_text("The stable name of the scenario. The default is the file's name without `.toml`."),
            ),
            Key::required("title", text("The question that the scenario answers, in one line.")),
            Key::optional("description", text("A longer explanation of the scenario, for reports.")),
            Key::optional(
                "document",
                text("What a written procedure claims will happen. Reports show it beside the measurements."),
            ),
            Key::optional("lab", inline::<LabNeeds>()),
            Key::optional("row", inline::<Row>()),
            Key::optional("accept", inline::<Accept>()),
            Key::optional(
                "clients",
                list("More clients, beside those of every run and of the inventory.", "client"),
            ),
            Key::required(
                "step",
                some_of(
                    "The steps, in the order in which netsplit runs them.",
                    &json!({"$ref": "#/$defs/step"}),
                ),
            ),
            Key::optional(
                "expect",
                list("The conditions that the record of the run must meet.", "expectation"),
            ),
            Key::optional(
                "deviation",
                list("The differences between a real cluster and the written procedure.", "deviation"),
            ),
        ],
    );
    let mut definitions = policy::schema::definitions();
    for (name, definition) in [
        ("step", Step::schema()),
        ("expectation", Expectation::schema()),
        ("client", inline::<DeclaredClient>()),
        ("deviation", inline::<Deviation>()),
        ("when", inline::<When>()),
    ] {
        definitions[name] = definition;
    }
    schema["$defs"] = definitions;
    schema
}

fn list(description: &str, of: &str) -> Json {
    json!({"type": "array", "items": {"$ref": format!("#/$defs/{of}")}, "description": description})
}

/// Reads the top table. Like every reader here, it reads all fields before it returns an error, so that each problem is reported.
fn scenario(file_stem: &str, text: &str, file: Table<'_>) -> Result<Scenario, Reported> {
    let id = scenario_id(&file, file_stem);
    let title = required_text(&file, "title", "say in one line what the scenario tests");
    let description = optional_text(&file, "description");
    let document = optional_text(&file, "document");
    let lab = file.optional("lab").map_or(Ok(LabNeeds::default()), |value| lab(value.table("`[lab]`")?));
    let row = file.optional("row").map(|value| row(value.table("`[row]`")?)).transpose();
    let accept = file.optional("accept").map_or(Ok(Accept::default()), |value| Accept::read(&value));
    let clients = file.optional("clients").map_or(Ok(Vec::new()), |value| DeclaredClient::read_all(&value));
    let steps = steps(&file);
    // The names of the steps are known only after all steps were read.
    let named = steps.as_deref().ok().map(with_names);
    let expectations = expectations(&file, named.as_deref());
    let deviations = deviations(&file, expectations.as_deref().ok());
    file.finish();
    Ok(Scenario {
        id: id?.to_owned(),
        title: title?.to_owned(),
        description: description?.map(trimmed),
        document: document?.map(trimmed),
        row: row?,
        deviations: deviations?,
        lab: lab?,
        accept: accept?,
        clients: clients?,
        steps: steps?,
        expectations: expectations?,
        file: None,
        text: text.to_owned(),
    })
}

/// Reads `id`. The default is the file's name without `.toml`.
fn scenario_id<'a>(file: &Table<'a>, file_stem: &'a str) -> Result<&'a str, Reported> {
    if let Some(value) = file.optional("id") {
        return value.name(not_a_file_name);
    }
    let Some(flaw) = not_a_file_name(file_stem) else { return Ok(file_stem) };
    let problem = Problem::new(format!("the scenario cannot be called `{file_stem}`, as its file is"));
    Err(file.problems().report(problem.at(file.span(), flaw).help("rename the file, or write an `id`")))
}

fn with_names(steps: &[Step]) -> Vec<&Step> {
    steps.iter().filter(|step| step.name.is_some()).collect()
}

fn required_text<'d>(table: &Table<'d>, key: &'static str, help: &str) -> Result<&'d str, Reported> {
    table.required(key, help)?.text()
}

fn optional_text<'d>(table: &Table<'d>, key: &'static str) -> Result<Option<&'d str>, Reported> {
    table.optional(key).map(|value| value.text()).transpose()
}

fn optional_flag(table: &Table<'_>, key: &'static str) -> Result<Option<bool>, Reported> {
    table.optional(key).map(|value| value.boolean()).transpose()
}

fn optional_integer<T: TryFrom<i64>>(
    table: &Table<'_>,
    key: &'static str,
    bounds: RangeInclusive<i64>,
) -> Result<Option<T>, Reported> {
    table.optional(key).map(|value| value.integer(bounds)).transpose()
}

fn trimmed(text: &str) -> String {
    text.trim().to_owned()
}

fn lab(table: Table<'_>) -> Result<LabNeeds, Reported> {
    let local = table.optional("local").map(|value| value.keyword(&When::LOCAL)).transpose();
    let patroni = optional_text(&table, "patroni");
    let etcd_members = optional_integer(&table, "etcd_members", MEMBERS);
    let stays_off = optional_flag(&table, "stays_off");
    let watchdog = optional_flag(&table, "watchdog");
    let haproxy = optional_flag(&table, "haproxy");
    let standby_cluster = optional_flag(&table, "standby_cluster");
    let ttl = optional_integer(&table, "ttl", SECONDS);
    let loop_wait = optional_integer(&table, "loop_wait", SECONDS);
    let retry_timeout = optional_integer(&table, "retry_timeout", SECONDS);
    let set =
        table.optional("set").map_or(Ok(Vec::new()), |value| value.list()?.iter().map(setting).collect());
    table.finish();
    Ok(LabNeeds {
        local: local?,
        patroni: patroni?.map(str::to_owned),
        watchdog: watchdog?,
        etcd_members: etcd_members?,
        stays_off: stays_off?.unwrap_or(false),
        haproxy: haproxy?.unwrap_or(false),
        standby_cluster: standby_cluster?.unwrap_or(false),
        ttl: ttl?,
        loop_wait: loop_wait?,
        retry_timeout: retry_timeout?,
        set: set?,
    })
}

fn setting(value: &Value<'_>) -> Result<String, Reported> {
    let text = value.text()?;
    let help = "write it as for `netsplit lab up --set`";
    lab_setting::check(text).map_err(|why| value.refuse(why, "no setting", help))?;
    Ok(text.to_owned())
}

fn row(table: Table<'_>) -> Result<Row, Reported> {
    let id = required_text(&table, "id", "the row's number in the procedure, as in id = \"1B\"");
    let test = required_text(&table, "test", "what the procedure tests, in its words");
    let commands = required_text(&table, "commands", "what a person types, in the procedure's words");
    table.finish();
    Ok(Row { id: trimmed(id?), test: trimmed(test?), commands: trimmed(commands?) })
}

/// Reads the deviations. A deviation may name one of the `expectations`; `None` if these could not be read.
fn deviations(file: &Table<'_>, expectations: Option<&[Expectation]>) -> Result<Vec<Deviation>, Reported> {
    let Some(value) = file.optional("deviation") else { return Ok(Vec::new()) };
    let tables = value.tables("a deviation")?;
    let read: Vec<_> = tables.into_iter().map(|table| deviation(table, expectations)).collect();
    read.into_iter().collect()
}

fn deviation(table: Table<'_>, expectations: Option<&[Expectation]>) -> Result<Deviation, Reported> {
    let when = When::read(&table);
    let claim = optional_text(&table, "claim");
    let instead =
        required_text(&table, "instead", "say what a real cluster does instead of what `document` claims");
    let because = required_text(&table, "because", "give the reason");
    let shown_by = table.optional("shown_by").map_or(Ok(Vec::new()), |value| {
        let named = |value: &Value<'_>| expectation_named(value, expectations);
        value.list()?.iter().map(named).collect()
    });
    table.finish();
    Ok(Deviation {
        shown_by: shown_by?,
        when: when?,
        claim: claim?.map(trimmed),
        instead: trimmed(instead?),
        because: trimmed(because?),
    })
}

fn expectation_named(value: &Value<'_>, expectations: Option<&[Expectation]>) -> Result<String, Reported> {
    let name = value.text()?;
    let Some(expectations) = expectations else { return Ok(name.to_owned()) };
    let known = || expectations.iter().map(|expectation| expectation.name.as_str());
    if known().any(|known| known == name) {
        return Ok(name.to_owned());
    }
    let help = match nearest(name, known()) {
        Some(meant) => format!("did you mean `{meant}`?"),
        None => format!("the expectations are {}", list_of(known(), "and")),
    };
    Err(value.refuse(format!("there is no expectation `{name}`"), "unknown", help))
}

fn steps(file: &Table<'_>) -> Result<Vec<Step>, Reported> {
    let value = file.required("step", "begin each step with [[step]] on its own line")?;
    let tables = value.tables("a step")?;
    if tables.is_empty() {
        return Err(value.refuse("a scenario without steps", "does nothing", "write at least one [[step]]"));
    }
    // Read all steps first, so that every error is reported.
    let places: Vec<_> = tables.iter().map(|table| (table.span(), table.problems())).collect();
    let read: Vec<_> = tables.into_iter().map(Step::read).collect();
    let mut earlier = EarlierSteps::default();
    for (step, (span, problems)) in read.iter().zip(places) {
        let Ok(step) = step else { continue };
        if let Some(Conflict { message, label, help }) = earlier.conflict_with(step) {
            problems.report(Problem::new(message).at(span, label).help(help));
        }
        earlier.push(step);
    }
    read.into_iter().collect()
}

/// Reads the expectations. `steps` are the steps with a name, or `None` if some steps could not be read.
fn expectations(file: &Table<'_>, steps: Option<&[&Step]>) -> Result<Vec<Expectation>, Reported> {
    let Some(value) = file.optional("expect") else { return Ok(Vec::new()) };
    let tables = value.tables("an expectation")?;
    let read: Vec<_> = tables.into_iter().map(|table| Expectation::read(table, steps)).collect();
    let mut expectations = read.into_iter().collect::<Result<Vec<_>, _>>()?;
    // Names are stable keys in reports: the second expectation with the same name becomes `name-2`, unless they are for different
    // clusters.
    for index in 1..expectations.len() {
        let (earlier, rest) = expectations.split_at_mut(index);
        let when = rest[0].when.clone();
        let rivals = earlier.iter().filter(|other| when.overlaps(&other.when));
        let taken: HashSet<&str> = rivals.map(|other| other.name.as_str()).collect();
        let base = rest[0].name.clone();
        let mut count = 1;
        while taken.contains(rest[0].name.as_str()) {
            count += 1;
            rest[0].name = format!("{base}-{count}");
        }
    }
    Ok(expectations)
}
