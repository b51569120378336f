//! Whether the standby site of a pair could take over today, and give the primary back.

use schemars::JsonSchema;
use serde::Serialize;

use crate::{
    cluster::KnownCluster,
    need::Purpose,
    result::{PathResult, PathState, PathsResult},
    settings::Settings,
    unchecked::{Unchecked, UncheckedKind},
    warning::{Warning, WarningKind},
};
use netsplit_base::consequence::Consequence;
use netsplit_protocol::paths::PatroniFacts;
use netsplit_spec::{cluster::StandbySection, document::in_a_row, system::Word};

/// What `netsplit paths` finds for a drill.
#[derive(Clone, Debug, PartialEq, Eq, JsonSchema, Serialize)]
pub struct Drill {
    /// The site with the primary. `null` unless exactly one site is a standby cluster.
    pub primary_site: Option<Word>,
    /// The site that is a standby cluster. `null` unless exactly one is.
    pub standby_site: Option<Word>,
    /// The bytes of WAL that the standby site's leader has not replayed. `null` if that is unknown.
    pub behind_bytes: Option<u64>,
    /// Whether the paths between the sites are open in both directions, and nothing else was found against a drill. `null` if that is unknown.
    pub could_work: Option<bool>,
}

impl Drill {
    pub fn consequence(&self) -> Consequence {
        match self.could_work {
            Some(true) => Consequence::Note,
            Some(false) => Consequence::Harm,
            None => Consequence::Unknown,
        }
    }
}

/// One site. The `primary` of its settings is its leader, as far as that is known.
struct Side<'c> {
    name: Word,
    cluster: &'c KnownCluster,
    settings: Settings,
}

impl<'c> Side<'c> {
    fn new((name, cluster): &'c (Word, KnownCluster)) -> Self {
        Self { name: *name, cluster, settings: Settings::of(cluster) }
    }

    fn patroni(&self) -> Option<&'c PatroniFacts> {
        self.cluster.patroni(self.settings.primary.as_ref()?).filter(|patroni| patroni.dynamic.is_some())
    }

    /// Returns how it replays the other site, now or after its demotion.
    fn section(&self) -> Option<StandbySection> {
        self.patroni()?.standby_section().or_else(|| self.cluster.as_standby.clone())
    }

    fn is_standby(&self) -> Option<bool> {
        Some(self.patroni()?.standby_section().is_some())
    }

    /// Returns whether PostgreSQL and Patroni have answered on all its nodes.
    fn is_seen(&self) -> bool {
        self.cluster.inventory.names().iter().all(|node| self.cluster.has_seen_servers(node))
    }

    fn has(&self, machine: &str) -> bool {
        self.cluster.inventory.node(machine).is_some()
    }
}

/// Adds the drill, and a warning for each obstacle that is no closed path.
pub(crate) fn judge(sites: [&(Word, KnownCluster); 2], result: &mut PathsResult) {
    let [one, other] = sites.map(Side::new);
    let without_roles =
        |could_work| Drill { primary_site: None, standby_site: None, behind_bytes: None, could_work };
    let drill = match (one.is_standby(), other.is_standby()) {
        (Some(false), Some(true)) => from_to(&one, &other, result),
        (Some(true), Some(false)) => from_to(&other, &one, result),
        (Some(true), Some(true)) => {
            result
                .warnings
                .push(Warning::new(WarningKind::Drill, "Both sites are standby clusters.".to_owned()));
            without_roles(Some(false))
        }
        // The warning of several primaries names them.
        (Some(false), Some(false)) => without_roles(Some(false)),
        (None, _) | (_, None) => without_roles(None),
    };
    result.drill = Some(drill);
}

/// Judges a drill from the primary site to the standby site, and back.
fn from_to(primary: &Side<'_>, standby: &Side<'_>, result: &mut PathsResult) -> Drill {
    let stream = behind(primary, standby);
    let mut obstacles = of_settings(primary, standby);
    obstacles.extend(of_settings(standby, primary));
    obstacles.extend([primary, standby].into_iter().flat_map(of_nodes));
    obstacles.extend(of_promotion(standby));
    obstacles.extend(stream.clone().and_then(Result::err));

    let states = states_of_paths(primary, standby, &result.paths);
    // A run begins only on a healthy cluster.
    let is_unhealthy = result
        .warnings
        .iter()
        .any(|warning| matches!(warning.kind, WarningKind::Primary | WarningKind::Health));
    let could_work = if is_unhealthy || !obstacles.is_empty() || states.iter().any(|state| state.is_closed())
    {
        Some(false)
    } else if stream.is_some()
        && primary.is_seen()
        && standby.is_seen()
        && !states.contains(&PathState::Unknown)
    {
        Some(true)
    } else {
        None
    };

    for side in [primary, standby] {
        if side.section().is_some_and(|section| section.primary_slot_name.is_none()) {
            let unchecked = format!(
                "whether the other site keeps enough WAL for site {}, which names no slot",
                side.name
            );
            result.not_checked.insert(0, Unchecked::new(UncheckedKind::KeptWal, unchecked));
        }
    }
    // The warning of the drill names the site.
    result.warnings.retain(|warning| warning.kind != WarningKind::Maintenance);
    result.warnings.extend(obstacles.into_iter().map(|text| Warning::new(WarningKind::Drill, text)));
    Drill {
        primary_site: Some(primary.name),
        standby_site: Some(standby.name),
        behind_bytes: stream.and_then(Result::ok),
        could_work,
    }
}

/// Returns the state of each path that a drill needs.
fn states_of_paths(primary: &Side<'_>, standby: &Side<'_>, paths: &[PathResult]) -> Vec<PathState> {
    // A path to a name or a proxy that netsplit does not know can lead to the other site, too.
    let leaves = |path: &PathResult, side: &Side<'_>| side.has(&path.from) && !side.has(&path.to);
    let needed = paths.iter().filter(|path| match path.purpose {
        Purpose::StandbySource | Purpose::Rewind => leaves(path, primary) || leaves(path, standby),
        Purpose::ProxyWrites | Purpose::ProxyChecksPrimary | Purpose::ListedNode => standby.has(&path.to),
        _ => false,
    });
    needed.map(|path| path.state).collect()
}

/// Returns what keeps a site from changing its role.
fn of_nodes(site: &Side<'_>) -> Vec<String> {
    let mut obstacles = Vec::new();
    if site.cluster.patronis().any(|patroni| patroni.status.as_ref().is_some_and(|status| status.is_paused)) {
        obstacles.push(format!("Site {} is in maintenance mode: `patronictl resume` ends it.", site.name));
    }
    for node in site.cluster.inventory.names() {
        if site.cluster.is_patroni_down(node) {
            obstacles.push(format!("Patroni on {node} does not run, so no run can begin."));
        }
    }
    obstacles
}

/// Returns what keeps the standby site from serving as a primary cluster.
fn of_promotion(site: &Side<'_>) -> Vec<String> {
    let (settings, name) = (&site.settings, site.name);
    let mut obstacles = Vec::new();
    let is_strict =
        settings.setup.synchronous == Some(true) && settings.setup.synchronous_strict == Some(true);
    if is_strict
        && site.settings.primary.as_ref().is_some_and(|leader| settings.synchronous_under(leader).is_empty())
    {
        obstacles.push(format!(
            "After its promotion, site {name} could not commit: `synchronous_mode_strict` needs a synchronous standby in that site."
        ));
    }
    if settings.nodes.iter().all(|node| settings.setup.nofailover.contains(node)) {
        obstacles.push(format!(
            "No node of site {name} may take its leader key: remove the tag `nofailover` from one."
        ));
    }
    obstacles
}

/// Returns what keeps a site from replaying the other one, now or after its demotion.
fn of_settings(site: &Side<'_>, other: &Side<'_>) -> Vec<String> {
    let (Some(own), Some(of_other)) = (site.patroni(), other.patroni()) else { return Vec::new() };
    let (name, other_name, in_force) = (site.name, other.name, own.standby_section());
    let mut obstacles = Vec::new();
    if own.status.as_ref().is_some_and(|status| !status.has_store) {
        obstacles
            .push(format!("The leader of site {name} does not reach its store, so it would take no change."));
    }
    if in_force.is_some() && in_force.clone().map(plain) != site.cluster.as_standby.clone().map(plain) {
        obstacles.push(format!(
            "[site.{name}.standby_cluster] differs from the section in force, and a fail-back would write it: correct the inventory."
        ));
    }
    // Patroni rebuilds no member of a standby cluster, whatever `remove_data_directory_on_diverged_timelines` says.
    let rewinds = |node: &str| site.cluster.patroni(node)?.dynamic.as_ref()?.get("use_pg_rewind")?.as_bool();
    let mut without = site.cluster.inventory.names();
    without.retain(|node| rewinds(node) == Some(false));
    if in_force.is_none() && !without.is_empty() {
        obstacles.push(format!(
            "Patroni would not rewind {} after a failover to site {other_name}: set `use_pg_rewind`.",
            in_a_row(without, "and")
        ));
    }
    let Some(slot) = &site.section().and_then(|section| section.primary_slot_name) else { return obstacles };
    let postgres = other.settings.primary.as_ref().and_then(|leader| other.cluster.postgres(leader));
    let needs = if in_force.is_some() { "needs" } else { "would need" };
    if of_other.slots_of_a_primary().is_some_and(|slots| !slots.contains(&slot.as_str())) {
        obstacles.push(format!(
            "Site {name} {needs} the slot `{slot}`, which Patroni does not keep for a primary in site {other_name}: add it to `slots` there."
        ));
    } else if in_force.is_some() && postgres.is_some_and(|postgres| !postgres.physical_slots.contains(slot)) {
        obstacles.push(format!("Site {name} needs the slot `{slot}`, which the primary does not have."));
    }
    obstacles
}

/// Returns the same section for all spellings of one source.
fn plain(section: StandbySection) -> StandbySection {
    let host = section.host.map(|hosts| hosts.replace(' ', ""));
    StandbySection { host, port: section.port.or(Some(5432)), ..section }
}

/// Returns the bytes that the standby leader has not replayed, or why it cannot follow. `None` if that is unknown.
fn behind(primary: &Side<'_>, standby: &Side<'_>) -> Option<Result<u64, String>> {
    let (name, leader) = (standby.name, standby.settings.primary.as_ref()?);
    let (own, of_primary) =
        (standby.cluster.postgres(leader)?, primary.cluster.postgres(primary.settings.primary.as_ref()?)?);
    if own.system_identifier != of_primary.system_identifier {
        return Some(Err(format!(
            "Site {name} is no copy of site {}: their system identifiers differ.",
            primary.name
        )));
    }
    // It can stream from any node of the primary site.
    let mut sources =
        primary.cluster.inventory.nodes.iter().filter_map(|node| primary.cluster.postgres(&node.name));
    let position = |side: &Side<'_>| side.patroni()?.status.as_ref()?.position;
    let by_positions = || {
        sources.find(|source| source.lags.contains_key(leader))?;
        Some(position(primary)?.saturating_sub(position(standby)?))
    };
    let not_received = of_primary.lags.get(leader).copied().or_else(by_positions)?;
    Some(Ok(not_received + own.not_replayed))
}
