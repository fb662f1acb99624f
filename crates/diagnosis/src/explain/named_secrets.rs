//! Remembers the secrets that a text names, because a line that is kept may repeat one from a line that is not.

use std::collections::BTreeSet;

/// Lines are searched in pieces of this size.
const PIECE_BYTES: usize = 64 << 10;
/// Settings and the start of a program come early. Later secrets are mostly the tokens of single requests.
const MAX_SECRETS: usize = 2_000;
const MAX_SECRET_BYTES: usize = 256;

#[derive(Default)]
pub(super) struct NamedSecrets {
    piece: String,
    found: BTreeSet<String>,
}

impl NamedSecrets {
    pub(super) fn add(&mut self, line: &str) {
        if self.found.len() < MAX_SECRETS {
            self.piece.extend([line, "\n"]);
        }
        if self.piece.len() >= PIECE_BYTES {
            self.search();
        }
    }

    /// Lines that name each secret again, for the redaction.
    pub(super) fn into_lines(mut self) -> String {
        self.search();
        self.found
            .iter()
            .flat_map(|it| ["\nPASSWORD=", it])
            .collect()
    }

    fn search(&mut self) {
        let secrets = swarm_redaction::repeatable_secrets(&self.piece).into_iter();
        let secrets = secrets.filter(|it| it.len() <= MAX_SECRET_BYTES);
        self.found.extend(secrets.map(str::to_owned));
        self.piece.clear();
    }
}
