//! A rule's table with lines of iptables instead of terms.

use super::{
    rule,
    term::{ReadValue, Term},
};
use crate::{
    document::{Problem, Problems, Reported, Span, Table, Value},
    policy::{Role, Rule, iptables},
};

pub(super) const KEY: &str = "iptables";

/// Returns the rules that the lines mean, each with the table's place.
pub(super) fn rules(
    origin: usize,
    node: ReadValue<Role>,
    value: &Value<'_>,
    table: Table<'_>,
) -> Result<Vec<(Span, Rule)>, Reported> {
    let (span, problems) = (table.span(), table.problems());
    let close_sockets = bool::read(&table, "close_sockets");
    let all_addresses = rule::all_addresses(&table);
    let may_be_idle = rule::may_be_idle(&table);
    table.named("a rule with `iptables`").finish();
    let entries = if value.as_text().is_some() { vec![*value] } else { value.list()? };
    let lines = entries
        .iter()
        .map(|entry| Ok((entry.span(), entry.text()?)))
        .collect::<Result<Vec<_>, Reported>>()?;
    let mut all = read(&lines, value.span(), close_sockets?.value, problems)?;
    let node = node?.value;
    for rule in &mut all {
        (rule.node, rule.terms.origin) = (node.clone(), origin);
        rule.may_be_idle = may_be_idle?;
        rule::set_all_addresses(rule, all_addresses?);
    }
    Ok(all.into_iter().map(|rule| (span, rule)).collect())
}

/// Returns the rules that the lines mean on the node `local`. `span` is the place of them all.
pub(super) fn read(
    lines: &[(Span, &str)],
    span: Span,
    close_sockets: bool,
    problems: &Problems,
) -> Result<Vec<Rule>, Reported> {
    let texts: Vec<_> = lines.iter().map(|(_, text)| *text).collect();
    let rules = match iptables::rules(&texts, close_sockets) {
        Ok(rules) => rules,
        Err(mistakes) => {
            let reported: Vec<_> = mistakes
                .into_iter()
                .map(|(line, wrong)| Err(wrong.report(lines[line].0, problems)))
                .collect();
            return reported.into_iter().collect();
        }
    };
    if rules.is_empty() {
        return Err(problems.report(
            Problem::new("these lines of iptables stop no packet")
                .at(span, "no packet gets to a DROP or a REJECT")
                .help("write a line such as \"-A INPUT -p tcp --dport 5432 -j DROP\", before the lines that accept its packets"),
        ));
    }
    Ok(rules)
}
