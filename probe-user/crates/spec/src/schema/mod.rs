//! Parts of JSON schemas: tables, single values, and schemas derived from serde's types.

mod derived;
mod table;
mod value;

pub use derived::{inline, read, written};
pub use table::{Key, TableKind, also, has, says, table, table_of_kinds};
pub(crate) use value::{WORD, between, interface, named, node, party, port};
pub use value::{
    any_case, expression, flag, integer, one_of, one_or_more, only_true, some_of, some_text, span, text,
};
