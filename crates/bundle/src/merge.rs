//! Merges bundles, with only one machine in memory at a time.

use super::{Pseudonyms, Writer, each};
use std::path::{Path, PathBuf};
use swarm_terminal::error::ExpectedError;

/// Writes the machines of all these bundles into one, under pseudonyms if wanted.
pub fn merge(bundles: &[PathBuf], file: &Path, anonymize: bool) -> Result<(), ExpectedError> {
    let pseudonyms = if anonymize {
        Some(learn_pseudonyms(bundles)?)
    } else {
        None
    };

    let mut writer = Writer::of_several(file)?;
    for path in bundles {
        // The callback cannot return an error, so it keeps the first one and skips the remaining machines.
        let mut written = Ok(());
        each(path, &mut |bundle| {
            if written.is_ok() {
                let bundle = match &pseudonyms {
                    Some(pseudonyms) => pseudonyms.bundle(bundle),
                    None => bundle,
                };
                written = writer.machine(&bundle);
            }
        })?;
        written?;
    }
    writer.end()
}

/// All names have to be known before any is replaced, so this is a pass of its own.
fn learn_pseudonyms(bundles: &[PathBuf]) -> Result<Pseudonyms, ExpectedError> {
    let mut pseudonyms = Pseudonyms::default();
    for path in bundles {
        each(path, &mut |bundle| pseudonyms.learn(&bundle))?;
    }
    pseudonyms.settle();
    Ok(pseudonyms)
}
