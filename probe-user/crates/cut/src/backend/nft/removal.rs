//! The transactions that nft's JSON can say: they remove cuts, and replace journals. Pure.

use nftables::{
    expr::{Elem, Expression, NamedExpression},
    schema::{Chain, Counter, Element, FlushObject, NfCmd, NfListObject, Rule, Set, Table},
    types::NfFamily,
};

use super::{
    NftError,
    listing::Known,
    record::NftCutRecord,
    script::{TABLE, journal, of_cut},
};
use netsplit_base::clock::BootInstant;
use netsplit_protocol::cut::CutId;

type Commands = Vec<NfCmd<'static>>;

/// Removes a cut, and those that have expired. Removes the tables, too, if no cut is left.
pub(super) fn remove(known: &Known, id: &CutId, now: BootInstant) -> Commands {
    let goes = |record: &&NftCutRecord| record.cut.id == *id || record.is_over(now);
    if known.records.iter().all(|record| goes(&record)) {
        let mut families: Vec<_> =
            known.sets.union(&known.chains).map(|(family, _)| family.clone()).collect();
        families.dedup();
        return clear(&families);
    }
    known.records.iter().filter(goes).flat_map(|record| delete(known, &record.cut.id)).collect()
}

fn delete(known: &Known, id: &CutId) -> Commands {
    let calls = known.calls.iter().filter(|rule| rule.comment.as_deref() == Some(&id.to_string()));
    let objects = calls
        .map(|rule| NfListObject::Rule(Rule { expr: Vec::new().into(), ..rule.clone() }))
        .chain(of_cut(&known.chains, id).map(|(of, name)| NfListObject::Chain(chain(of, name))))
        .chain(of_cut(&known.counters, id).map(|(of, name)| NfListObject::Counter(counter(of, name))))
        .chain(of_cut(&known.sets, id).map(|(of, name)| NfListObject::Set(set(of, name).into())));
    objects.map(NfCmd::Delete).collect()
}

/// Ends a cut, and changes nothing that it shares with others. The cut's empty chains remain until the tables are removed.
pub(super) fn clear_cut(known: &Known, id: &CutId) -> Commands {
    let emptied =
        of_cut(&known.chains, id).map(|(of, name)| NfCmd::Flush(FlushObject::Chain(chain(of, name))));
    emptied.chain([NfCmd::Delete(NfListObject::Set(set("inet", &journal(id)).into()))]).collect()
}

/// Removes the tables of these families with everything in them.
pub(super) fn clear(families: &[String]) -> Commands {
    let table =
        |of: &str| NfListObject::Table(Table { family: family(of), name: TABLE.into(), handle: None });
    // Added first, because only an existing table can be deleted.
    families.iter().flat_map(|of| [NfCmd::Add(table(of)), NfCmd::Delete(table(of))]).collect()
}

/// Replaces a cut's journal, and changes nothing else.
pub(super) fn replace_journal(record: &NftCutRecord) -> Result<Commands, NftError> {
    let element = |(place, piece): (u32, String)| {
        let val = Box::new(Expression::Number(place));
        Expression::Named(NamedExpression::Elem(Elem { val, comment: Some(piece.into()), ..Elem::default() }))
    };
    let set = set("inet", &journal(&record.cut.id));
    let elem = (0..).zip(record.pieces()?).map(element).collect();
    let elements = Element { family: set.family, table: TABLE.into(), name: set.name.clone(), elem };
    Ok(vec![NfCmd::Flush(FlushObject::Set(set.into())), NfCmd::Add(NfListObject::Element(elements))])
}

pub(super) fn family(name: &str) -> NfFamily {
    if name == "netdev" { NfFamily::NetDev } else { NfFamily::INet }
}

fn chain(of: &str, name: &str) -> Chain<'static> {
    Chain { family: family(of), table: TABLE.into(), name: name.to_owned().into(), ..Chain::default() }
}

fn counter(of: &str, name: &str) -> Counter<'static> {
    Counter { family: family(of), table: TABLE.into(), name: name.to_owned().into(), ..Counter::default() }
}

fn set(of: &str, name: &str) -> Set<'static> {
    Set { family: family(of), table: TABLE.into(), name: name.to_owned().into(), ..Set::default() }
}
