//! Parts of JSON schemas: tables, single values, and schemas derived from serde's types.

mod derived;
mod table;
mod value;

pub use derived::{inline, read, written};
pub use table::{Key, TableKind, also, has, says, table, table_of_kinds};
pub use value::{
    WORD, any_case, between, expression, flag, integer, interface, named, node, one_of, one_or_more,
    only_true, party, port, some_of, some_text, span, text,
};
