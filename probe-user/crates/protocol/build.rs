//! Computes the protocol's version from the source of this crate and of those below it, which have the types of all messages.

fn main() -> std::io::Result<()> {
    netsplit_source::export_hash("NETSPLIT_PROTOCOL", &[])
}
