use super::*;
use netsplit_protocol::events::{AppExit, EventKind};

const SCENARIO: &str = "title = 't'\nstep.wait = '1s'\n\
    [[expect]]\nthat = 'command'\nnode = 'pg1'\ncommand = 'show'\nprints = 'in sync'\nwithin = '1s'\n\
    [[expect]]\nthat = 'log'\nlacks = 'fenced'";

/// Returns what a record keeps of an event of each kind that can have a row.
fn kept(logs: Logs) -> Vec<Event> {
    let scenario = Scenario::parse("s", "s", SCENARIO).unwrap();
    let cluster = Inventory::parse(netsplit_fakes::host::INVENTORY, "x.toml").unwrap();
    let mut filter = OutputFilter::new(logs, Searched::by(&scenario), Arc::default(), &cluster);
    let (application, command) = ("shop".to_owned(), AppCommand::Start);
    let line = AppLine {
        application: application.clone(),
        command,
        text: "Error: erika".to_owned(),
        left_out: 0,
        unquoted: None,
    };
    let last_lines = vec!["erika".to_owned(), "aborted".to_owned()];
    let result = CommandResult {
        command: "show".into(),
        exit: Some(1),
        output: "erika in sync".into(),
        said: "late".into(),
    };
    let events = [
        Event::now(Some("pg1"), Source::Log, None, LogEntry::foreign("a callback has fenced erika")),
        Event::now(Some("pg1"), Source::Log, None, LogEntry::foreign("DETAIL:  erika is fenced")),
        Event::now(Some("pg1"), Source::Log, None, ServerLine::new("db", "cannot replicate erika")),
        Event::now(Some("pg1"), Source::Log, None, ServerLine::new("postgres", "LOG:  shutting down")),
        Event::now(None, Source::Log, None, line),
        Event::now(
            None,
            Source::Client,
            None,
            AppEnded { application, command, exit: AppExit::Code(1), last_lines },
        ),
        Event::now(Some("pg1"), Source::System, Some(result.clone()), result),
    ];
    events.into_iter().flat_map(|event| filter.kept(event)).collect()
}

#[test]
fn only_all_logs_have_a_row() {
    for (logs, rows, notes, stay) in [
        (Logs::All, 6, 0, &["[…] fenced […]", "shutting down", "aborted"][..]),
        (Logs::Known, 0, 1, &["[…] fenced […]", "shutting down", "aborted", "[…] in sync […]", "late"]),
        (Logs::None, 0, 0, &["[…] in sync […]", "late"]),
    ] {
        let events = kept(logs);
        let text = serde_json::to_string(&events).unwrap();
        assert_eq!(text.matches("erika").count(), rows, "{text}");
        assert!(stay.iter().all(|words| text.contains(words)), "{text}");
        assert_eq!(events.iter().filter(|event| event.kind() == EventKind::LogsLeftOut).count(), notes);
    }
    assert_eq!(kept(Logs::None).len(), 2);
}

#[test]
fn a_lab_is_quoted_unless_the_user_forbids_it() {
    assert_eq!([Logs::None, Logs::Known].map(Logs::in_a_lab), [Logs::None, Logs::All]);
}
