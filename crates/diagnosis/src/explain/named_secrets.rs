//! Remembers the secrets that a text names, because a line that is kept may repeat one from a line that is not.

use std::collections::{BTreeSet, VecDeque};

/// Lines are searched in pieces of this size.
const PIECE_BYTES: usize = 64 << 10;
/// So many are kept from the start of a text, and again from its end. A text with more has the tokens of single requests.
const MAX_SECRETS: usize = 2_000;
const MAX_SECRET_BYTES: usize = 256;

#[derive(Default)]
pub(super) struct NamedSecrets {
    piece: String,
    first: BTreeSet<String>,
    last: VecDeque<String>,
}

impl NamedSecrets {
    pub(super) fn add(&mut self, line: &str) {
        self.piece.extend([line, "\n"]);
        if self.piece.len() >= PIECE_BYTES {
            self.search();
        }
    }

    /// Lines that name each secret again, for the redaction.
    pub(super) fn into_lines(mut self) -> String {
        self.search();
        self.first
            .iter()
            .chain(&self.last)
            .flat_map(|it| ["\nPASSWORD=", it])
            .collect()
    }

    fn search(&mut self) {
        let secrets = swarm_redaction::repeatable_secrets(&self.piece).into_iter();
        let secrets = secrets.filter(|it| it.len() <= MAX_SECRET_BYTES);
        for secret in secrets {
            if self.first.len() < MAX_SECRETS {
                self.first.insert(secret.to_owned());
            } else if !self.first.contains(secret) && self.last.back().is_none_or(|it| it != secret)
            {
                self.last.push_back(secret.to_owned());
            }
        }
        self.last
            .drain(..self.last.len().saturating_sub(MAX_SECRETS));
        self.piece.clear();
    }
}
