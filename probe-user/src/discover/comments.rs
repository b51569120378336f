//! Tells the user's comments in an inventory from netsplit's own, which a new search outdates.

use std::collections::BTreeSet;

use sha2::{Digest, Sha256};
use toml_edit::{Decor, DocumentMut, Item, RawString, Table};
use toml_parser::{Source, lexer::TokenKind};

use netsplit_spec::cluster::Inventory;

/// The beginning of the last line of a new inventory.
const MARK: &str = "# `discover --force` knows its own comments by these checksums:";

/// Returns the line with the checksums of those comments in `text` that are about this search. The others follow from the cluster.
pub(super) fn mark(text: &str, cluster: &Inventory) -> String {
    let usual = usual_comments(cluster);
    let own = comments(text).filter(|line| !usual.contains(*line));
    let checksums: BTreeSet<String> = own.map(checksum).collect();
    format!("\n{MARK} {}\n", Vec::from_iter(checksums).join(" "))
}

/// The checksums of the comments that netsplit has written into an old inventory.
pub(super) struct OwnComments(BTreeSet<String>);

impl OwnComments {
    pub(super) fn find(old_text: &str, old: &Inventory, new_text: &str) -> Self {
        let marked = old_text.lines().filter_map(|line| line.strip_prefix(MARK));
        let mut checksums: BTreeSet<_> = marked.flat_map(str::split_whitespace).map(str::to_owned).collect();
        checksums.extend(usual_comments(old).iter().map(|line| checksum(line)));
        checksums.extend(comments(new_text).map(checksum));
        Self(checksums)
    }

    /// Leaves only the user's comments in a document.
    pub(super) fn remove_from(&self, document: &mut DocumentMut) {
        document.set_trailing(self.others(Some(document.trailing())));
        self.remove_from_table(document.as_table_mut());
    }

    fn remove_from_table(&self, table: &mut Table) {
        self.remove_above(table.decor_mut());
        for (mut key, item) in table.iter_mut() {
            self.remove_above(key.leaf_decor_mut());
            match item {
                Item::Table(inner) => self.remove_from_table(inner),
                Item::ArrayOfTables(all) => all.iter_mut().for_each(|inner| self.remove_from_table(inner)),
                Item::Value(_) | Item::None => {}
            }
        }
    }

    fn remove_above(&self, decor: &mut Decor) {
        decor.set_prefix(self.others(decor.prefix()));
    }

    fn others(&self, text: Option<&RawString>) -> String {
        let is_own = |line: &str| line.starts_with(MARK) || self.0.contains(&checksum(line));
        let lines = comments(raw(text)).filter(|line| !is_own(line));
        lines.flat_map(|line| [line, "\n"]).collect()
    }
}

/// Appends the old comments whose key is gone, or has a new list.
pub(super) fn with_missing_comments(mut text: String, old_text: &str) -> String {
    let present: BTreeSet<&str> = comments(&text).collect();
    let missing: Vec<&str> = comments(old_text).filter(|comment| !present.contains(comment)).collect();
    for comment in missing {
        text.extend([comment, "\n"]);
    }
    text
}

/// Returns the comments and the spaces before or after a part of a document.
pub(super) fn raw(text: Option<&RawString>) -> &str {
    text.and_then(RawString::as_str).unwrap_or_default()
}

/// Returns the comments that each inventory of this cluster gets.
fn usual_comments(cluster: &Inventory) -> BTreeSet<String> {
    comments(&cluster.written("", &[]).unwrap_or_default()).map(str::to_owned).collect()
}

fn comments(text: &str) -> impl Iterator<Item = &str> {
    let tokens = Source::new(text).lex().filter(|token| token.kind() == TokenKind::Comment);
    tokens.map(|token| text[token.span().start()..token.span().end()].trim_end())
}

fn checksum(line: &str) -> String {
    let digest = Sha256::digest(line);
    format!("{:02x}{:02x}{:02x}", digest[0], digest[1], digest[2])
}
