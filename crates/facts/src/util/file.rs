//! What was read of a file that the user names.

/// The bytes of a file, unpacked.
#[derive(Clone, Debug)]
pub struct Content {
    pub bytes: Vec<u8>,
    pub coverage: Coverage,
    /// Whether the file itself is compressed, so that docker could not read it.
    pub was_packed: bool,
}

/// How much of a file is held. Line numbers are those of the file only if all of it is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Coverage {
    Whole,
    /// The recent lines of the engine and the kernel, with long series of similar ones shortened.
    EngineLines,
    /// The last lines.
    End,
}

impl Content {
    pub fn whole(bytes: impl Into<Vec<u8>>) -> Self {
        Self {
            bytes: bytes.into(),
            coverage: Coverage::Whole,
            was_packed: false,
        }
    }
}
