//! Reads the options of the requests `partition` and `apply`, and resolves them for the nodes.

use std::time::Duration;

use clap::{CommandFactory, FromArgMatches};

use super::{nodes::Nodes, wrong};
use netsplit_base::errors::in_a_line;
use netsplit_protocol::{
    agent::{Agent, Refused, Request, TO_THE_END},
    cut::{BackendChoice, CutId, CutRequest, TcFlavour},
};
use netsplit_spec::{
    cluster::Target,
    document::time_span,
    policy::{
        self, Lookup, Plan, Policy, ResolveError, Roles, RuleOptions, Targets, resolve, resolve_asking,
    },
};

/// A cut ends with its sandbox at the latest. So its time limit need not end a long test's partition early.
pub(super) const LEASE: Duration = Duration::from_hours(24);

/// Those of `netsplit apply` that say what to cut.
#[derive(Debug, clap::Parser)]
#[command(name = "apply", no_binary_name = true, disable_help_flag = true)]
struct CutOptions {
    #[command(flatten)]
    rule: RuleOptions,
    #[arg(long, default_value = "local", conflicts_with = "topology")]
    on: Target,
    #[arg(long = "for", alias = "duration", value_parser = lease)]
    lease: Option<Duration>,
    #[arg(long, value_enum, default_value_t)]
    backend: BackendChoice,
    #[arg(long)]
    replace: Option<CutId>,
}

fn lease(text: &str) -> Result<Duration, String> {
    let span = time_span(text).map_err(|why| format!("{why}; {}", why.fix()))?;
    if span.is_zero() { Err("it must be longer than 0 s, as in 30s or 10m".to_owned()) } else { Ok(span) }
}

/// A cut that a client asks for.
pub(super) struct CutOrder {
    pub(super) request: CutRequest,
    /// The cut that `--replace` names.
    pub(super) replaces: Option<CutId>,
    pub(super) covers_all_nodes: bool,
}

/// Keeps the definition of the options, because building it takes longer than a change of a partition.
pub(super) struct OptionReader(clap::Command);

impl OptionReader {
    pub(super) fn new() -> Self {
        let in_any_case = |option: clap::Arg| {
            if option.get_action().takes_values() { option.ignore_case(true) } else { option }
        };
        Self(CutOptions::command().mut_args(in_any_case))
    }

    pub(super) fn partition(
        &mut self,
        topology: Vec<String>,
        words: Vec<String>,
        nodes: &Nodes,
    ) -> Result<CutOrder, Refused> {
        let (mut options, _) = self.read([vec!["--topology".to_owned()], topology, words].concat())?;
        if options.replace.is_some() {
            return Err(wrong(
                "a partition replaces the one before it; leave `--replace` out, or use `apply`".to_owned(),
            ));
        }
        options.rule.drop_by_default();
        let policy = options.rule.policy().map_err(|rejected| wrong(rejected.in_lines()))?;
        // A node has only the address that the inventory has, so nothing needs to be looked up.
        let plan = resolve(&policy, &options.targets(&policy, nodes)?, &Roles::default());
        Ok(options.order(&policy, plan.map_err(|error| unresolved(&error))?))
    }

    /// `text` is that of a policy.
    pub(super) fn cut(
        &mut self,
        words: Vec<String>,
        text: Option<&str>,
        nodes: &Nodes,
        agent: &dyn Agent,
    ) -> Result<CutOrder, Refused> {
        let (options, has_rule) = self.read(words)?;
        let policy = match text {
            Some(_) if has_rule => {
                return Err(wrong("give a policy, or the options of a rule, and not both".to_owned()));
            }
            Some(text) => policy::parse("the policy", text),
            None => options.rule.policy(),
        };
        let policy = policy.map_err(|rejected| wrong(rejected.in_lines()))?;
        let ask = |on: &Target, lookup: &Lookup| {
            agent
                .call(Request::LookUp(on.clone(), lookup.clone()), TO_THE_END)
                .map_err(|refused| in_a_line(&refused))
        };
        let plan = resolve_asking(&policy, &options.targets(&policy, nodes)?, &mut Roles::default(), ask);
        Ok(options.order(&policy, plan.map_err(|error| unresolved(&error))?))
    }

    /// Also returns whether the words have an option of a rule.
    fn read(&mut self, words: Vec<String>) -> Result<(CutOptions, bool), Refused> {
        let misread = |error: clap::Error| {
            let text = error.to_string();
            let (cause, _usage) = text.split_once("\nUsage:").unwrap_or((&text, ""));
            wrong(cause.trim_start_matches("error: ").split_whitespace().collect::<Vec<_>>().join(" "))
        };
        let matches = self.0.try_get_matches_from_mut(words).map_err(misread)?;
        Ok((CutOptions::from_arg_matches(&matches).map_err(misread)?, matches.contains_id("rule")))
    }
}

impl CutOptions {
    fn targets<'n>(&self, policy: &Policy, nodes: &'n Nodes) -> Result<Targets<'n>, Refused> {
        if policy.needs_roles() {
            return Err(wrong(
                "the nodes of a sandbox have no roles, such as `@leader`; write a node's name".to_owned(),
            ));
        }
        if policy.needs_cluster() && nodes.inventory().is_none() {
            return Err(wrong("the sandbox has no node yet; start the nodes first".to_owned()));
        }
        match &self.on {
            Target::Local => {}
            Target::Netns(name) => drop(nodes.get(name)?),
            other => return Err(wrong(format!("a sandbox cannot cut {other}; write `--on netns:NODE`"))),
        }
        Ok(Targets { cluster: nodes.inventory(), local: self.on.clone() })
    }

    fn order(self, policy: &Policy, plan: Plan) -> CutOrder {
        let request = CutRequest {
            id: None,
            plan,
            lease: self.lease.unwrap_or(LEASE),
            choice: self.backend,
            flavour: TcFlavour::Auto,
            cut_own_session: false,
            protect: Vec::new(),
            edges: Vec::new(),
            replaces: None,
        };
        CutOrder { request, replaces: self.replace, covers_all_nodes: policy.covers_all_nodes() }
    }
}

fn unresolved(error: &ResolveError) -> Refused {
    wrong(format!("the cut cannot be made: {}; {}", error.why(), error.fix()))
}
