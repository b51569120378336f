//! `link`: a node's network interface goes down, or comes up again.

use super::{
    ClusterAction, StepContext,
    spec::{ActionSpec, NodeField},
};
use crate::{Expression, Scope};
use netsplit_protocol::{
    agent::{LinkChange, LinkRequest, Operation},
    events::StepEffect,
};
use netsplit_spec::{
    document::{Reported, Table, not_a_name},
    schema::{Key, expression, one_of, some_text},
};

const STATES: [(&str, bool); 2] = [("down", false), ("up", true)];

pub(super) const LINK: ActionSpec = ActionSpec {
    key: "link",
    example: "link = \"down\"",
    node: NodeField::Required,
    timeout: "10s",
    read,
    keys: || {
        let link = "`down` takes a network interface of the node down. `up` brings it up again, with its addresses and routes.";
        let interface = "The interface. The default is the one that has the node's address, and for `up` all that netsplit took down.";
        let lease = "The time after which the link comes up by itself. The default is the rest of the scenario plus a margin.";
        vec![
            Key::required("link", one_of(link, &STATES)),
            Key::optional("interface", some_text(interface)),
            Key::optional("for", expression(lease)),
        ]
    },
};

#[derive(Debug)]
struct LinkStep {
    up: bool,
    interface: Option<String>,
    lease: Option<Expression>,
}

fn read(table: &Table<'_>) -> Result<Box<dyn ClusterAction>, Reported> {
    let up =
        table.required("link", "write link = \"down\" or link = \"up\"").and_then(|it| it.keyword(&STATES));
    let interface = table.optional("interface").map(|it| it.name(not_a_name).map(str::to_owned)).transpose();
    let lease = table.optional("for").map(|value| match up {
        Ok(true) => {
            Err(value.refuse("a link that comes up stays up", "only `down` has a time", "leave `for` out"))
        }
        _ => Expression::read(value),
    });
    Ok(Box::new(LinkStep { up: up?, interface: interface?, lease: lease.transpose()? }))
}

impl LinkStep {
    fn request(&self, change: LinkChange) -> Operation {
        Operation::Link(LinkRequest {
            interface: self.interface.clone(),
            change,
            ssh: Vec::new(),
            protect: Vec::new(),
        })
    }
}

impl ClusterAction for LinkStep {
    fn is_for_any_host(&self) -> bool {
        true
    }

    fn span(&self) -> Option<&Expression> {
        self.lease.as_ref()
    }

    fn in_words(&self, place: &str) -> String {
        let name = self.interface.as_ref().map_or_default(|name| format!(" {name}"));
        let lease = self.lease.as_ref().map_or_default(|lease| format!(", for {lease}"));
        format!("link{name} {}{place}{lease}", if self.up { "up" } else { "down" })
    }

    fn effect(&self, names_a_site: bool) -> StepEffect {
        StepEffect::Machines { are_off: !self.up, names_a_site }
    }

    fn operation(&self, context: &StepContext<'_>) -> Result<Operation, String> {
        if self.up {
            return Ok(self.request(LinkChange::Up));
        }
        let scope = Scope::of(context.inventory);
        let lease = self.lease.as_ref().map_or(Ok(context.rest), |lease| lease.evaluate(&scope));
        Ok(self.request(LinkChange::Down(lease.map_err(|error| error.to_string())?)))
    }

    fn restores(&self) -> bool {
        self.up
    }

    fn rehearsal(&self) -> Option<Operation> {
        (!self.up).then(|| self.request(LinkChange::Rehearsal))
    }
}
