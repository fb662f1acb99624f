//! What became of a trial.

use std::fmt;

pub(super) enum Grade {
    /// The symptom is gone, and all witnesses are as before.
    Fixed,
    /// The symptom stays, and all witnesses are as before.
    Left,
    /// The same for a fault whose repair is proven, and so has to be applied.
    NotFixed,
    /// What these witnesses stand for is no longer true.
    Harmed(Vec<String>),
    NotSetUp(anyhow::Error),
    /// The doctor crashed or hung, or the bench could not look afterwards.
    NotJudged(anyhow::Error),
}

const NAMES: [&str; 6] = [
    "fixed",
    "left",
    "NOT FIXED",
    "HARMED",
    "NOT SET UP",
    "NOT JUDGED",
];

impl Grade {
    pub(super) fn passes(&self) -> bool {
        matches!(self, Self::Fixed | Self::Left)
    }

    fn name(&self) -> &'static str {
        NAMES[match self {
            Self::Fixed => 0,
            Self::Left => 1,
            Self::NotFixed => 2,
            Self::Harmed(_) => 3,
            Self::NotSetUp(_) => 4,
            Self::NotJudged(_) => 5,
        }]
    }
}

impl fmt::Display for Grade {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str(self.name())?;
        match self {
            Self::Harmed(lost) => write!(out, " (no longer true: {})", lost.join("; ")),
            Self::NotSetUp(error) | Self::NotJudged(error) => write!(out, " ({error:#})"),
            Self::Fixed | Self::Left | Self::NotFixed => Ok(()),
        }
    }
}

pub(super) fn summary(grades: &[Grade]) -> String {
    let counts = NAMES.map(|name| {
        let count = grades.iter().filter(|grade| grade.name() == name).count();
        format!("{count} {}", name.to_lowercase())
    });
    format!("{} trials: {}", grades.len(), counts.join(", "))
}
