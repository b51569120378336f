//! Makes a scenario for each combination: sets fields in its file, or in the policies that it applies, to other values.
//!
//! It edits the text of the files and reads them again with the ordinary parsers. So every field that the parsers know can be
//! varied, and errors read as they do for a file.

use std::{
    collections::BTreeMap,
    path::{Path, PathBuf},
};

use toml_edit::{Array, DocumentMut, Value};

use super::{
    Factor,
    design::combinations,
    field::{FieldPath, Segment, put, setting_of, spell_out, value_of},
    system::{LAB, SETTINGS, is_version, mistyped_setting, timings},
};
use netsplit_protocol::cut::BackendChoice;
use netsplit_scenario::{CutSource, PreparedScenario, Scenario, StepKind};
use netsplit_spec::{
    cluster::lab_setting,
    document::{self, LoadError, list_of, nearest},
    policy::{self, Policy},
};

#[derive(Debug, thiserror::Error, miette::Diagnostic)]
pub enum VariantError {
    /// The scenario, or a policy that it names, cannot be read.
    #[error(transparent)]
    #[diagnostic(transparent)]
    Load(#[from] LoadError),
    #[error("`{key}` cannot be varied: {why}")]
    #[diagnostic(help("{help}"))]
    Nowhere { key: String, why: String, help: String },
    /// The edited file is not a valid scenario or policy.
    #[error("{set}")]
    Level {
        /// The key and the level, in a sentence.
        set: Box<str>,
        #[source]
        #[diagnostic_source]
        source: LoadError,
    },
}

impl VariantError {
    pub(super) fn nowhere(key: &str, why: &str, help: &str) -> Self {
        Self::Nowhere { key: key.to_owned(), why: why.to_owned(), help: help.to_owned() }
    }
}

#[derive(Clone, Debug)]
pub struct Variant {
    /// The level of each factor, in the order of the factors.
    pub levels: Vec<String>,
    /// Its short name, which is a part of its run directories' names.
    pub name: String,
    pub prepared: PreparedScenario,
    /// The backend that enforces its cuts, if that is varied.
    pub backend: Option<BackendChoice>,
}

/// Makes a variant of the scenario in this file for each combination of the factors' levels.
pub fn variants(file: &Path, factors: &[Factor]) -> Result<Vec<Variant>, VariantError> {
    variants_of_text(file, document::load(file)?, factors)
}

/// Does the same with this text in the place of the file's.
pub fn variants_of_text(file: &Path, text: String, factors: &[Factor]) -> Result<Vec<Variant>, VariantError> {
    let texts = Texts::read(file, text)?;
    let counts: Vec<usize> = factors.iter().map(|factor| factor.levels.len()).collect();
    let mut made = Vec::new();
    for combination in combinations(&counts) {
        let mut texts = texts.clone();
        let mut backend = None;
        let mut levels = Vec::new();
        for (factor, level) in factors.iter().zip(combination) {
            let level = &factor.levels[level];
            levels.push(level.clone());
            if factor.key == "backend" {
                backend = Some(backend_of(level)?);
            } else if factor.key == Factor::APP {
                // A level becomes a part of a directory's name, and a URL can have a password.
                if level.contains("://") {
                    return Err(VariantError::nowhere(
                        Factor::APP,
                        "its values are files",
                        "write each URL as `url` in a file",
                    ));
                }
            } else {
                texts = texts.with(&factor.key, level)?;
            }
        }
        let name = name_of(&levels, &made);
        let prepared = texts.prepare().map_err(VariantError::Load)?;
        made.push(Variant { levels, name, prepared, backend });
    }
    Ok(made)
}

fn backend_of(level: &str) -> Result<BackendChoice, VariantError> {
    let why = format!("there is no backend `{level}`");
    serde_json::from_value(level.into())
        .map_err(|_| VariantError::nowhere("backend", &why, "use auto, xdp, tc or nft"))
}

/// Makes a name from the letters and digits of the levels, and appends a number if another variant has that name.
fn name_of(levels: &[String], others: &[Variant]) -> String {
    let plain = |level: &String| {
        let letters = |c: char| c.is_ascii_alphanumeric() || c == '.' || c == '_';
        let words = level.split(|c| !letters(c)).filter(|word| !word.is_empty());
        // With `../` from a path, the directory would be hidden.
        words.skip_while(|word| [".", ".."].contains(word)).collect::<Vec<_>>().join("_")
    };
    let name = levels.iter().map(plain).collect::<Vec<_>>().join("-");
    let taken = |name: &str| others.iter().any(|other| other.name == name);
    let numbered = (2..).map(|number| format!("{name}.{number}"));
    [name.clone()].into_iter().chain(numbered).find(|name| !taken(name)).unwrap_or(name)
}

/// The text of the files that define a run.
#[derive(Clone, Debug)]
struct Texts {
    file: PathBuf,
    id: String,
    scenario: String,
    /// Policies by the path that the scenario uses for them.
    policies: BTreeMap<PathBuf, String>,
}

impl Texts {
    fn read(file: &Path, text: String) -> Result<Self, VariantError> {
        let id = file.file_stem().unwrap_or_default().to_string_lossy().into_owned();
        let scenario = Scenario::parse(&file.display().to_string(), &id, &text).map_err(LoadError::from)?;
        let folder = file.parent().unwrap_or(Path::new(""));
        let mut policies = BTreeMap::new();
        for step in &scenario.steps {
            if let StepKind::Apply(apply) = &step.kind
                && let CutSource::File(name) = &apply.source
            {
                policies.insert(name.clone(), document::load(&folder.join(name))?);
            }
        }
        Ok(Self { file: file.to_owned(), id, scenario: text, policies })
    }

    fn prepare(&self) -> Result<PreparedScenario, LoadError> {
        let named = self.file.display().to_string();
        let scenario = Scenario::parse(&named, &self.id, &self.scenario)?;
        let read = |file: &Path| -> Result<Policy, LoadError> {
            let text = self.policies.get(file).map_or_default(String::as_str);
            Ok(policy::parse(&file.display().to_string(), text)?)
        };
        PreparedScenario::reading(scenario, read).map_err(|error| error.source)
    }

    /// Returns the texts with this field set.
    ///
    /// If the field needs a list, a value without brackets becomes a list with one entry.
    fn with(&self, key: &str, level: &str) -> Result<Self, VariantError> {
        if key == "timings" {
            let all = timings(level)?;
            return all
                .iter()
                .try_fold(self.clone(), |texts, (key, seconds)| texts.with(key, &seconds.to_string()));
        }
        if let Some(setting) = setting_of(key) {
            return self.setting(setting, level);
        }
        let field = FieldPath::of(key)?;
        // A version such as 3.0 is no number.
        let value = if is_version(key) { Value::from(level) } else { value_of(level) };
        let rejected = match self.set(key, &field, &value)? {
            Ok(texts) => return Ok(texts),
            Err(rejected) => rejected,
        };
        let list = Value::Array(Array::from_iter([value.clone()]));
        let in_list = if value.is_array() { None } else { self.set(key, &field, &list)?.ok() };
        let is_bare = matches!(field, FieldPath::Cuts(_)) && !key.contains('.');
        // No field of a rule resembles the long names of settings.
        let meant = nearest(key, SETTINGS.iter().copied()).filter(|meant| meant.contains('_'));
        if let Some(meant) = meant.filter(|_| is_bare && in_list.is_none()) {
            return Err(mistyped_setting(key, meant));
        }
        in_list.ok_or_else(|| VariantError::Level {
            set: format!("`{key}` cannot be `{level}`").into(),
            source: rejected,
        })
    }

    /// Returns the texts with this setting in `[lab]`, instead of the value that the scenario gives it.
    fn setting(&self, key: &str, level: &str) -> Result<Self, VariantError> {
        let known = self.prepare()?.scenario().lab.set.clone();
        let others = known.into_iter().filter(|setting| lab_setting::key(setting) != key);
        let all = Value::Array(others.chain([format!("{key}={level}")]).collect());
        self.set(key, &FieldPath::of("lab.set")?, &all)?.map_err(|source| VariantError::Level {
            set: format!("`{key}` cannot be `{level}`").into(),
            source,
        })
    }

    /// Returns the texts with the value in this field, or the error of the parsers.
    fn set(
        &self,
        key: &str,
        field: &FieldPath,
        value: &Value,
    ) -> Result<Result<Self, LoadError>, VariantError> {
        let mut texts = self.clone();
        let mut set = 0;
        let mut edit = |text: &mut String, steps: &[Segment]| {
            // This cannot fail: the parsers have already read this text, or the one it was edited from.
            let Ok(mut document) = text.parse::<DocumentMut>() else { return };
            spell_out(document.as_table_mut(), steps);
            let here = put(document.as_table_mut(), steps, value);
            if here > 0 {
                set += here;
                *text = document.to_string();
            }
        };
        match field {
            FieldPath::Scenario(path) => edit(&mut texts.scenario, path),
            FieldPath::Cuts(paths) => {
                let step = [Segment::Key("step".to_owned()), Segment::All];
                for path in paths {
                    texts.policies.values_mut().for_each(|text| edit(text, path));
                    let inline: Vec<Segment> = step.iter().chain(path).cloned().collect();
                    edit(&mut texts.scenario, &inline);
                }
            }
        }
        if set == 0 {
            return Err(no_such_place(key));
        }
        Ok(texts.prepare().map(|_| texts))
    }
}

fn no_such_place(key: &str) -> VariantError {
    let words = || LAB.into_iter().chain(["backend", "timings"]);
    let help = match nearest(key, words().chain(SETTINGS.iter().copied()).filter(|word| *word != key)) {
        Some(meant) => format!("did you mean `{meant}`?"),
        None if key.contains('.') => {
            "count steps, rules and expectations from 1, as in step.2.wait, rule.1.action or expect.1.within"
                .to_owned()
        }
        None => format!(
            "vary {}, a setting such as failsafe_mode, or a path such as step.2.wait",
            list_of(words(), "or")
        ),
    };
    let why =
        if key.contains('.') { "the scenario has no such field" } else { "no cut of the scenario has rules" };
    VariantError::nowhere(key, why, &help)
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;
    use netsplit_base::errors::in_a_line;
    use netsplit_spec::document::Rejected;

    const CUT: &str =
        "description = 'x'\n# why\n[[rule]]\nnode = '@leader'\nports = [5432]\naction = 'drop'\n";
    const SCENARIO: &str = "title = 'x'\nexpect = []\n[[step]]\napply = '../cuts/cut.toml'\n\
                            [[step]]\nwait = '5s'\n[[step]]\nas = 'inline'\n[[step.rule]]\nnode = '@any-replica'\nports = [1]\n\
                            action = 'drop'\n[[step]]\nrevert = true\n";

    fn varied(factors: &[&str]) -> Result<Vec<Variant>, VariantError> {
        let folder = tempfile::tempdir().expect("a folder");
        let write = |name: &str, text: &str| {
            let path = folder.path().join(name);
            fs::create_dir_all(path.parent().expect("a folder")).expect("room");
            fs::write(&path, text).expect("room");
            path
        };
        write("cuts/cut.toml", CUT);
        let file = write("scenarios/s.toml", SCENARIO);
        let factors: Vec<Factor> = factors.iter().map(|text| text.parse().expect("a good factor")).collect();
        variants(&file, &factors)
    }

    #[test]
    fn a_comparison_can_pull_the_cable() {
        let file = tempfile::NamedTempFile::with_suffix(".toml").expect("a file");
        let scenario =
            "id = 'x'\ntitle = 'x'\nexpect = []\n[[step]]\nrule = [{ node = '@leader', action = 'drop' }]";
        fs::write(&file, scenario).expect("room");
        let all =
            variants(file.path(), &["pull_cable=false,true".parse().expect("a factor")]).expect("variants");
        let policies = all.iter().flat_map(|variant| variant.prepared.policies.iter().flatten());
        let pulled: Vec<_> = policies.map(|policy| policy.rules[0].terms.narrowing.pulls_cable()).collect();
        assert_eq!(pulled, [false, true]);
    }

    /// Describes the cuts of a variant in one line.
    fn cuts(variant: &Variant) -> String {
        let rules = variant.prepared.policies.iter().flatten().flat_map(|policy| &policy.rules);
        let ports = |rule: &policy::Rule| {
            rule.terms.ports.iter().map(ToString::to_string).collect::<Vec<_>>().join("+")
        };
        rules.map(|rule| format!("{} {}", rule.terms.action, ports(rule))).collect::<Vec<_>>().join(", ")
    }

    #[test]
    fn the_terms_of_iptables_lines_can_be_varied() {
        let folder = tempfile::tempdir().expect("a folder");
        let file = folder.path().join("s.toml");
        let lines =
            "iptables = ['-A INPUT -p tcp --dport 7 -j REJECT', '-A INPUT -p tcp --dport 9 -j REJECT']";
        let steps = format!(
            "[[step]]\nwait = '1s'\n[[step]]\n[[step.rule]]\nnode = '@leader'\n{lines}\n[[step]]\nrevert = true"
        );
        fs::write(&file, format!("title = 'x'\nexpect = []\n{steps}")).expect("room");
        let varied = |factor: &str| variants(&file, &[factor.parse().expect("a factor")]).expect("variants");
        assert_eq!(
            varied("action=drop,reset").iter().map(cuts).collect::<Vec<_>>(),
            ["drop 7, drop 9", "reset 7, reset 9"]
        );
        let kinds = varied("reject_with=host-unreachable,icmp-admin-prohibited").into_iter().map(|variant| {
            variant.prepared.policies.iter().flatten().find_map(|policy| policy.rules[1].terms.reject_with)
        });
        assert!(
            kinds.eq([policy::RejectWith::HostUnreachable, policy::RejectWith::AdminProhibited].map(Some))
        );
    }

    #[test]
    fn every_combination_of_every_kind_of_field() {
        let variants = varied(&["action=drop,reset", "ports=5432,[8008,9000]"]).expect("good factors");
        let cuts: Vec<_> = variants.iter().map(cuts).collect();
        assert_eq!(
            cuts,
            [
                "drop 5432, drop 5432",
                "drop 8008+9000, drop 8008+9000",
                "reset 5432, reset 5432",
                "reset 8008+9000, reset 8008+9000",
            ]
        );
        let names: Vec<_> = variants.iter().map(|variant| variant.name.as_str()).collect();
        assert_eq!(names, ["drop-5432", "drop-8008_9000", "reset-5432", "reset-8008_9000"]);
        assert_eq!(variants[1].levels, ["drop", "[8008,9000]"]);

        let lab =
            varied(&["timings=fast,default", "local=tcp,socket", "patroni=3.0,4.1.5"]).expect("good factors");
        let needs = &lab[0].prepared.scenario().lab;
        assert_eq!((needs.ttl, needs.loop_wait, needs.patroni.as_deref()), (Some(20), Some(1), Some("3.0")));
        assert_eq!(lab[7].prepared.scenario().lab.ttl, Some(30));

        let paths =
            varied(&["step.2.wait=5s,50s", "step.3.rule.1.action=drop,reject"]).expect("good factors");
        assert!(
            paths[2].prepared.scenario().text.contains("wait = \"50s\""),
            "{}",
            paths[2].prepared.scenario().text
        );
        assert_eq!(self::cuts(&paths[3]), "drop 5432, reject 1");

        let backends = varied(&["backend=xdp,nft"]).expect("good factors");
        assert_eq!(
            backends.iter().map(|one| one.backend).collect::<Vec<_>>(),
            [Some(BackendChoice::Xdp), Some(BackendChoice::Nft)]
        );
    }

    #[test]
    fn every_setting_of_a_lab_can_be_varied() {
        let factors = [
            "failsafe_mode=false,true",
            "postgresql.parameters.wal_sender_timeout=60s,5s",
            "haproxy.shutdown_sessions=false,true",
            "set.brand_new=1,[2,3]",
        ];
        let variants = varied(&factors).expect("good factors");
        assert_eq!(
            variants[15].prepared.scenario().lab.set,
            [
                "failsafe_mode=true",
                "postgresql.parameters.wal_sender_timeout=5s",
                "haproxy.shutdown_sessions=true",
                "brand_new=[2,3]"
            ]
        );
        let replaced = varied(&["lab.set=a=1,a=2", "set.a=3,4"]).expect("good factors");
        assert_eq!(replaced[0].prepared.scenario().lab.set, ["a=3"]);
        assert!(matches!(varied(&["client.route=hosts,dns"]), Err(VariantError::Level { .. })));
        let typo = varied(&["failsave_mode=false,true"]);
        assert!(matches!(typo, Err(VariantError::Nowhere { help, .. }) if help.contains("`failsafe_mode`")));
    }

    #[test]
    fn an_application_changes_no_scenario() {
        let variants = varied(&["app=../shop.toml,mended.toml"]).expect("a good factor");
        assert!(variants.iter().map(|variant| &variant.name).eq(["shop.toml", "mended.toml"]));
        assert!(variants.iter().all(|variant| variant.prepared.scenario().text == SCENARIO));
        assert!(varied(&["app=http://a,http://b"]).is_err());
    }

    #[test]
    fn names_of_runs_are_plain_and_differ() {
        let variants = varied(&["node=@leader,leader", "step.2.wait=1s,2s"]).expect("good factors");
        let names: Vec<_> = variants.iter().map(|variant| variant.name.as_str()).collect();
        assert_eq!(names, ["leader-1s", "leader-2s", "leader-1s.2", "leader-2s.2"]);
    }

    #[test]
    fn a_field_that_cannot_be_varied_is_reported_with_a_fix() {
        let messages = |factor: &str| {
            let error = varied(&[factor]).expect_err("a bad factor");
            let help = match &error {
                VariantError::Nowhere { help, .. } => help.clone(),
                VariantError::Level { source: LoadError::Rejected(rejected), .. } => messages_of(rejected),
                _ => String::new(),
            };
            // The path differs in each test run.
            let said = in_a_line(&error);
            let said = said.split(": /").next().unwrap_or_default();
            format!("{factor}\n  {said}\n  {help}")
        };
        let messages: Vec<_> = [
            "action=drop,dorp",
            "acton=drop,reset",
            "step.9.wait=1s,2s",
            "step.0.wait=1s,2s",
            "step.2.wiat=1s,2s",
            "backend=xdp,ebpf",
            "timings=fast,slow",
            "ttl=20,soon",
        ]
        .into_iter()
        .map(messages)
        .collect();
        insta::assert_snapshot!(messages.join("\n"));
    }

    fn messages_of(rejected: &Rejected) -> String {
        rejected.problems().iter().map(|problem| problem.message().to_owned()).collect::<Vec<_>>().join("; ")
    }
}
