//! Reads rulesets from nft's JSON. nft reads again if the rules change meanwhile, so each list is of one moment.

use std::collections::{BTreeSet, HashMap};

use nftables::{
    expr::{Expression, NamedExpression},
    schema::{Chain, Rule, Set},
};
use serde::{Deserialize, de::DeserializeOwned};
use serde_json::Value;

use super::{
    NftError,
    netlink::{self, OBJECTS, SETS, families},
    record::NftCutRecord,
    removal,
    script::{JOURNAL, TABLE, journal},
    table::nft,
};
use netsplit_base::errors::in_a_line;
use netsplit_protocol::cut::CutId;

/// Objects by family and name.
pub(super) type Names = BTreeSet<(String, String)>;

/// The objects that netsplit already has in a namespace.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Known {
    /// The cuts, in the order of their positions.
    pub(super) records: Vec<NftCutRecord>,
    pub(super) chains: Names,
    pub(super) sets: Names,
    pub(super) counters: Names,
    /// The rules that call the chains of the cuts.
    pub(super) calls: Vec<Rule<'static>>,
    /// The number of cuts whose journal cannot be read, because it is damaged, or another version of netsplit wrote it.
    pub(super) unreadable: usize,
}

impl Known {
    /// Returns an error if some cuts cannot be read, because a change would damage them.
    pub(super) fn whole(self) -> Result<Self, NftError> {
        if self.unreadable == 0 { Ok(self) } else { Err(NftError::OtherVersion) }
    }

    pub(super) fn has_journal(&self, id: &CutId) -> bool {
        self.sets.iter().any(|(_, name)| *name == journal(id))
    }

    fn add_listed_journal(&mut self, set: &Set<'_>) {
        let piece = |element: &Expression<'_>| {
            let Expression::Named(NamedExpression::Elem(element)) = element else { return None };
            let Expression::Number(place) = *element.val else { return None };
            Some((place, element.comment.as_ref()?.to_string()))
        };
        self.add_journal(&set.name, set.elem.iter().flat_map(|all| all.iter()).filter_map(piece).collect());
    }

    fn add_journal(&mut self, set: &str, pieces: Vec<(u32, String)>) {
        match NftCutRecord::read(pieces) {
            Ok(record) => self.records.push(record),
            Err(error) => {
                tracing::warn!(
                    set,
                    error = in_a_line(&error),
                    "the journal of a cut cannot be read; `netsplit revert --all` ends every cut and clears it"
                );
                self.unreadable += 1;
            }
        }
    }
}

/// nft's output, with each object under its kind. The crate cannot read it as a whole: it lacks the type of a lease, and its
/// counters have 32 bits.
#[derive(Default, Deserialize)]
struct Listing {
    nftables: Vec<HashMap<String, Value>>,
}

impl Listing {
    fn of(what: &[&str]) -> Result<Self, NftError> {
        let json = nft("list its rules", &[&["-j", "list"], what].concat(), "")?;
        serde_json::from_str(&json).map_err(NftError::List)
    }

    /// Lists netsplit's table of a family. Other processes may remove it meanwhile, and create it again.
    fn of_table(family: &String) -> Result<Self, NftError> {
        let attempt = || match Self::of(&["table", family, TABLE]) {
            Err(_) if !families()?.contains(family) => Ok(Self::default()),
            other => other,
        };
        attempt().or_else(|_| attempt()).or_else(|_| attempt())
    }

    fn each(&self, kind: &str) -> impl Iterator<Item = &Value> {
        self.nftables.iter().filter_map(move |object| object.get(kind))
    }

    fn names(&self, kind: &str) -> impl Iterator<Item = (String, String)> {
        self.each(kind)
            .filter_map(|it| Some((it["family"].as_str()?.to_owned(), it["name"].as_str()?.to_owned())))
    }

    /// Returns the objects of a kind in which a field begins with a prefix.
    fn objects<T: DeserializeOwned>(
        &self,
        kind: &str,
        field: &str,
        prefix: &str,
    ) -> Result<Vec<T>, NftError> {
        let chosen = self.each(kind).filter(|it| it[field].as_str().is_some_and(|it| it.starts_with(prefix)));
        chosen.map(|it| T::deserialize(it).map_err(NftError::List)).collect()
    }
}

/// Reads netsplit's tables in the calling thread's namespace. Starts no program if there is none.
pub(super) fn read() -> Result<Known, NftError> {
    let mut known = read_by_nft().or_else(|error| {
        tracing::debug!(error = in_a_line(&error), "nft lists nothing, so netsplit asks the kernel");
        read_from_kernel()
    })?;
    known.records.sort_by_key(|record| record.place);
    Ok(known)
}

/// Reads the same without nft, so that a cut can end where nft crashes or is gone.
fn read_from_kernel() -> Result<Known, NftError> {
    let mut known =
        Known { sets: netlink::names(SETS)?, counters: netlink::names(OBJECTS)?, ..Known::default() };
    for chain in netlink::chains()? {
        if chain.name.starts_with("judge_") {
            known.calls.extend(chain.rules.into_iter().map(|rule| Rule {
                family: removal::family(chain.family),
                table: TABLE.into(),
                chain: chain.name.clone().into(),
                handle: rule.handle,
                comment: rule.comment.map(Into::into),
                ..Rule::default()
            }));
        }
        known.chains.insert((chain.family.to_owned(), chain.name));
    }
    with_journals(known)
}

/// Reads only the cuts, and starts no nft.
pub(crate) fn journals() -> Result<Vec<crate::backend::datapath::CutRecord>, NftError> {
    // A kernel without nf_tables refuses the question.
    let known = with_journals(Known { sets: netlink::names(SETS).unwrap_or_default(), ..Known::default() })?;
    Ok(known.records.into_iter().map(|record| record.cut).collect())
}

/// Returns whether the journal of a cut cannot be read. Starts no nft.
pub(super) fn has_unreadable_journal() -> Result<bool, NftError> {
    for (family, set) in netlink::names(SETS)?.iter().filter(|(_, name)| name.starts_with(JOURNAL)) {
        if pieces_of(family, set)?.is_some_and(|pieces| NftCutRecord::read(pieces).is_err()) {
            return Ok(true);
        }
    }
    Ok(false)
}

fn with_journals(mut known: Known) -> Result<Known, NftError> {
    for (family, set) in known.sets.clone().iter().filter(|(_, name)| name.starts_with(JOURNAL)) {
        if let Some(pieces) = pieces_of(family, set)? {
            known.add_journal(set, pieces);
        }
    }
    Ok(known)
}

/// Returns `None` if the journal has just been removed. An empty one is damaged, and its cut may be in force.
fn pieces_of(family: &str, set: &str) -> Result<Option<Vec<(u32, String)>>, NftError> {
    let elements = netlink::elements(family, set)?;
    if elements.is_empty() && !netlink::names(SETS)?.contains(&(family.to_owned(), set.to_owned())) {
        return Ok(None);
    }
    let pieces =
        elements.into_iter().filter_map(|it| Some((u32::from_ne_bytes(*it.key.first_chunk()?), it.comment?)));
    Ok(Some(pieces.collect()))
}

fn read_by_nft() -> Result<Known, NftError> {
    let mut known = Known::default();
    for family in families()? {
        let listing = Listing::of_table(&family)?;
        known.chains.extend(listing.names("chain"));
        known.sets.extend(listing.names("set"));
        known.counters.extend(listing.names("counter"));
        known.calls.extend(listing.objects("rule", "chain", "judge_")?);
        for set in listing.objects("set", "name", JOURNAL)? {
            known.add_listed_journal(&set);
        }
    }
    Ok(known)
}

/// Fails if nft was built without JSON. netsplit could then apply a cut, but not store its proof.
pub(super) fn check_json() -> Result<(), NftError> {
    nft("list its tables as JSON", &["-j", "list", "tables"], "").map(drop)
}

/// Returns the chains of all tables, except for those that the crate cannot read, such as a chain on several devices.
pub(super) fn chains() -> Result<Vec<Chain<'static>>, NftError> {
    Ok(Listing::of(&["chains"])?.each("chain").filter_map(|it| Chain::deserialize(it).ok()).collect())
}
