//! How the records of a raft log are framed (etcd `storage/wal`).

/// The kind of the record that names the member.
pub const MEMBER: u64 = 1;
/// The kind of a record that holds an entry of the log.
pub const ENTRY: u64 = 2;
/// The kind of a record that holds the term, the vote and the last commit.
pub const HARD_STATE: u64 = 3;
/// The kind of the record that carries the checksum over from the file before.
pub const CHECKSUM: u64 = 4;
/// The kind of a record that says where a snapshot was taken.
pub const SNAPSHOT_MARK: u64 = 5;

/// The size of a frame. Records are padded to a multiple of it.
pub const FRAME: usize = 8;

/// How many low bits of a frame hold the length of the record.
const LENGTH_BITS: u32 = 56;
/// The bit in the highest byte of a frame that says that the record is padded.
const IS_PADDED: u8 = 0x80;
/// The bits in the highest byte of a frame that hold the length of the padding.
const PADDING_MASK: u8 = 0x07;

/// The header of a record. Its low 56 bits are the length. If the top bit is set, the highest byte also has the padding's length.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Frame(pub [u8; FRAME]);

impl Frame {
    /// The zeros after the last record, because the engine allocates the file in advance.
    pub const UNWRITTEN: Self = Self([0; FRAME]);

    /// The frame of a record with this many bytes.
    pub fn for_length(length: usize) -> Self {
        let padding = (length.next_multiple_of(FRAME) - length) as u64;
        let highest = if padding == 0 {
            0
        } else {
            u64::from(IS_PADDED) | padding
        };
        Self((length as u64 | (highest << LENGTH_BITS)).to_le_bytes())
    }

    /// The length of the record in bytes.
    pub fn length(self) -> u64 {
        u64::from_le_bytes(self.0) & ((1 << LENGTH_BITS) - 1)
    }

    /// The bytes between the record and the next frame.
    pub fn padding(self) -> u64 {
        let [.., highest] = self.0;
        if highest & IS_PADDED == 0 {
            0
        } else {
            u64::from(highest & PADDING_MASK)
        }
    }
}
