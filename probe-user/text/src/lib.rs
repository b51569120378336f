//! Reads and writes text, and knows no cluster: TOML files with every mistake at its place, their schemas, connection strings, packets, and
//! errors in words.

pub mod causes;
pub mod document;
pub mod libpq;
pub mod packet;
pub mod schema;
pub mod visible;
