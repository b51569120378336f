//! Computes a hash of the source of the program `netsplit-agent`.

fn main() -> std::io::Result<()> {
    netsplit_source::export_hash("NETSPLIT_AGENT_SOURCE", &["../../src/bin/netsplit-agent.rs"])
}
