//! The program behind `cargo xtask same-results`. It writes all that netsplit says about stored and simulated runs into a folder.

mod simulated;
mod stored;

use std::{env, error::Error, num::NonZero, path::Path, thread};

use netsplit_base::threads::at_once;

type Failure = Box<dyn Error + Send + Sync>;

fn main() -> Result<(), Failure> {
    let arguments: Vec<String> = env::args().skip(1).collect();
    let [out, seeds, folders @ ..] = &arguments[..] else {
        return Err("usage: netsplit-results OUT SEEDS [FOLDER…]".into());
    };
    let (out, seeds): (&Path, u64) = (out.as_ref(), seeds.parse()?);

    for (number, folder) in folders.iter().enumerate() {
        stored::write_all(folder.as_ref(), &out.join(format!("stored-{number}")))?;
    }

    let workers = thread::available_parallelism().map_or(1, NonZero::get);
    let written = at_once(0..workers, |worker| {
        for seed in (0..seeds).skip(worker).step_by(workers) {
            simulated::write(seed, &out.join("simulated"))?;
        }
        Ok(())
    });
    written.into_iter().collect()
}
