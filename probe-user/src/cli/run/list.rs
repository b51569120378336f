//! `--list`: prints what would run.

use crate::cli::{
    ExitCode,
    output::{Format, width},
};
use netsplit_report::table::columns;
use netsplit_run::suite::{Outline, Suite};

pub(super) fn list(suite: &Suite, format: Format) -> miette::Result<ExitCode> {
    let outline = Outline::of(suite, 1, 1);
    format.print(&outline, |_| in_words(&outline, width()))?;
    Ok(ExitCode::Success)
}

fn in_words(outline: &Outline, width: u16) -> String {
    let mut lines = vec![outline.title.clone()];
    for section in &outline.sections {
        lines.push(String::new());
        lines.extend(section.title.clone());
        let rows = section.scenarios.iter().map(|one| {
            let row =
                one.row.as_ref().map_or_else(|| "–".to_owned(), |row| format!("{} {}", row.id, row.test));
            [one.id.clone(), row, one.title.clone()]
        });
        lines.extend(columns(rows, width.saturating_sub(1)).lines().map(|line| format!("  {line}")));
    }
    lines.join("\n") + "\n"
}

#[cfg(test)]
mod tests {
    use super::*;
    use netsplit_run::suite::{ScenarioOutline, SectionOutline};
    use netsplit_scenario::Row;

    #[test]
    fn ids_rows_and_titles() {
        let scenario = |id: &str, row: Option<(&str, &str)>| ScenarioOutline {
            id: id.to_owned(),
            title: format!("What {id} asks"),
            row: row.map(|(id, test)| Row {
                id: id.to_owned(),
                test: test.to_owned(),
                commands: String::new(),
            }),
            document: None,
        };
        let section =
            |title: Option<&str>, scenarios| SectionOutline { title: title.map(str::to_owned), scenarios };
        let outline = Outline {
            id: "ha".to_owned(),
            title: "Patroni's high availability".to_owned(),
            description: None,
            source: None,
            repeat: 1,
            labs: 1,
            left_out: Vec::new(),
            sections: vec![
                section(
                    Some("Standby"),
                    vec![scenario("standby-1B", Some(("1B", "Switchover"))), scenario("x", None)],
                ),
                section(None, vec![scenario("y", Some(("10", "Reboot")))]),
            ],
        };
        insta::assert_snapshot!(in_words(&outline, 120));
    }
}
