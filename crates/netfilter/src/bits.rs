//! Values with some unknown bits.

use smallvec::SmallVec;

/// The registers of the kernel fit without an allocation.
type Bytes = SmallVec<u8, 96>;

/// The result of a test on such values.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Tristate {
    Yes,
    No,
    Unknown,
}

impl Tristate {
    pub(super) fn any(results: impl Iterator<Item = Self>) -> Self {
        results.fold(Self::No, Self::or)
    }

    pub(super) fn all(results: impl Iterator<Item = Self>) -> Self {
        results.fold(Self::Yes, Self::and)
    }

    pub(super) fn new(yes: bool) -> Self {
        if yes { Self::Yes } else { Self::No }
    }

    pub(super) fn negated_if(self, condition: bool) -> Self {
        if condition { self.negated() } else { self }
    }

    pub(super) fn negated(self) -> Self {
        match self {
            Self::Yes => Self::No,
            Self::No => Self::Yes,
            Self::Unknown => Self::Unknown,
        }
    }

    pub(super) fn and(self, other: Self) -> Self {
        match (self, other) {
            (Self::No, _) | (_, Self::No) => Self::No,
            (Self::Yes, Self::Yes) => Self::Yes,
            _ => Self::Unknown,
        }
    }

    pub(super) fn or(self, other: Self) -> Self {
        match (self, other) {
            (Self::Yes, _) | (_, Self::Yes) => Self::Yes,
            (Self::No, Self::No) => Self::No,
            _ => Self::Unknown,
        }
    }
}

/// Bytes, and which of their bits are known. An unknown bit is 0 in the value.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Bits {
    value: Bytes,
    known: Bytes,
}

impl Bits {
    pub(super) fn known(value: impl AsRef<[u8]>) -> Self {
        let value = Bytes::from(value.as_ref());
        Self {
            known: std::iter::repeat_n(0xff, value.len()).collect(),
            value,
        }
    }

    pub(super) fn unknown(length: usize) -> Self {
        Self {
            value: std::iter::repeat_n(0, length).collect(),
            known: std::iter::repeat_n(0, length).collect(),
        }
    }

    /// Only the bits that are set in `mask` are known.
    pub(super) fn partly_known(value: impl AsRef<[u8]>, mask: impl AsRef<[u8]>) -> Self {
        let mut value = Bytes::from(value.as_ref());
        let known = Bytes::from(mask.as_ref());
        for (byte, known) in value.iter_mut().zip(&known) {
            *byte &= known;
        }
        Self { value, known }
    }

    /// Returns `length` bytes from an offset. Bytes beyond the end are unknown.
    pub(super) fn part(&self, offset: usize, length: usize) -> Self {
        // The kernel's registers have 64 bytes in all, but a rule from a damaged bundle can ask for any length.
        let length = length.min(64);
        Self {
            value: padded_slice(&self.value, offset, length),
            known: padded_slice(&self.known, offset, length),
        }
    }

    pub(super) fn put(&mut self, offset: usize, part: &Self) {
        for (index, (value, known)) in part.value.iter().zip(&part.known).enumerate() {
            if let Some(target_value) = self.value.get_mut(offset + index)
                && let Some(target_known) = self.known.get_mut(offset + index)
            {
                *target_value = *value;
                *target_known = *known;
            }
        }
    }

    /// `value & mask ^ xor`: a bit that the mask clears becomes known.
    pub(super) fn masked(&self, mask: &[u8], xor: &[u8]) -> Self {
        let mut value = Bytes::new();
        let mut known = Bytes::new();
        for index in 0..self.value.len() {
            let mask = mask.get(index).copied().unwrap_or(0);
            let xor = xor.get(index).copied().unwrap_or(0);
            value.push((self.value[index] & mask) ^ xor);
            known.push(self.known[index] | !mask);
        }
        Self::partly_known(value, known)
    }

    /// The bytes of each unit of this size in reverse order.
    pub(super) fn swap_bytes(&self, size: usize) -> Self {
        Self {
            value: reverse_units(&self.value, size),
            known: reverse_units(&self.known, size),
        }
    }

    /// Whether the value starts with these bytes.
    pub(super) fn equals(&self, other: &[u8]) -> Tristate {
        let part = self.part(0, other.len());
        let differs = part
            .value
            .iter()
            .zip(&part.known)
            .zip(other)
            .any(|((value, known), other)| (value ^ other) & known != 0);

        if differs {
            Tristate::No
        } else if part.known.iter().all(|known| *known == 0xff) {
            Tristate::Yes
        } else {
            Tristate::Unknown
        }
    }

    /// Whether the value, as a big-endian number, lies in `from..=to`.
    pub(super) fn within(&self, from: &[u8], to: &[u8]) -> Tristate {
        let part = self.part(0, from.len());
        let lowest = part.value.clone();
        let highest: Bytes = part
            .value
            .iter()
            .zip(&part.known)
            .map(|(value, known)| value | !known)
            .collect();

        if lowest.as_slice() >= from && highest.as_slice() <= to {
            Tristate::Yes
        } else if highest.as_slice() < from || lowest.as_slice() > to {
            Tristate::No
        } else {
            Tristate::Unknown
        }
    }

    /// Reads `length` bytes as a big-endian number. Returns `None` if they reach beyond the end.
    pub(super) fn word(&self, offset: usize, length: usize) -> Option<Word> {
        if offset.checked_add(length)? > self.value.len() {
            return None;
        }

        let part = self.part(offset, length);
        // The bits above a short number are known to be zero.
        let high_bits = u32::MAX
            .checked_shl(8 * u32::try_from(length).unwrap_or(4))
            .unwrap_or(0);
        Some(Word {
            value: big_endian(&part.value),
            known: big_endian(&part.known) | high_bits,
        })
    }

    pub(super) fn length(&self) -> usize {
        self.value.len()
    }
}

fn padded_slice(bytes: &[u8], offset: usize, length: usize) -> Bytes {
    let rest = bytes.get(offset..).unwrap_or_default();
    let mut slice = Bytes::from(&rest[..length.min(rest.len())]);
    slice.resize(length, 0);
    slice
}

fn reverse_units(bytes: &[u8], size: usize) -> Bytes {
    bytes
        .chunks(size.max(1))
        .flat_map(|unit| unit.iter().rev().copied())
        .collect()
}

fn big_endian(bytes: &[u8]) -> u32 {
    bytes
        .iter()
        .fold(0, |number, byte| (number << 8) | u32::from(*byte))
}

/// A number with some unknown bits. An unknown bit is 0 in the value.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Word {
    value: u32,
    known: u32,
}

impl Word {
    pub(super) fn of(value: u32) -> Self {
        Self {
            value,
            known: u32::MAX,
        }
    }

    pub(super) fn exact(self) -> Option<u32> {
        (self.known == u32::MAX).then_some(self.value)
    }

    pub(super) fn and(self, mask: u32) -> Self {
        Self {
            value: self.value & mask,
            known: self.known | !mask,
        }
    }

    pub(super) fn shift_left(self, bits: u32) -> Self {
        let shift = |number: u32| number.checked_shl(bits).unwrap_or(0);
        Self {
            value: shift(self.value),
            known: shift(self.known) | !shift(u32::MAX),
        }
    }

    pub(super) fn shift_right(self, bits: u32) -> Self {
        let shift = |number: u32| number.checked_shr(bits).unwrap_or(0);
        Self {
            value: shift(self.value),
            known: shift(self.known) | !shift(u32::MAX),
        }
    }

    /// Whether the number lies in `from..=to`.
    pub(super) fn within(self, from: u32, to: u32) -> Tristate {
        let lowest = self.value;
        let highest = self.value | !self.known;
        if lowest >= from && highest <= to {
            Tristate::Yes
        } else if highest < from || lowest > to {
            Tristate::No
        } else {
            Tristate::Unknown
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_unknown_bit_leaves_open_only_what_depends_on_it() {
        let bits = Bits::partly_known([0x12, 0x30], [0xff, 0xf0]);
        assert_eq!(bits.equals(&[0x12, 0x35]), Tristate::Unknown);
        assert_eq!(bits.equals(&[0x12, 0x45]), Tristate::No);
        assert_eq!(bits.equals(&[0x12]), Tristate::Yes);
        assert_eq!(bits.within(&[0x12, 0x00], &[0x12, 0xff]), Tristate::Yes);
        assert_eq!(bits.within(&[0x12, 0x31], &[0x12, 0xff]), Tristate::Unknown);
        assert_eq!(bits.within(&[0x13, 0x00], &[0x14, 0xff]), Tristate::No);
        assert_eq!(
            bits.masked(&[0xff, 0xf0], &[0, 1]).equals(&[0x12, 0x31]),
            Tristate::Yes
        );
        assert_eq!(bits.swap_bytes(2).equals(&[0x30, 0x12]), Tristate::Unknown);
        assert_eq!(Bits::unknown(1).equals(&[0]), Tristate::Unknown);
    }

    #[test]
    fn an_open_question_stays_open_unless_another_decides() {
        assert_eq!(Tristate::Unknown.and(Tristate::No), Tristate::No);
        assert_eq!(Tristate::Unknown.and(Tristate::Yes), Tristate::Unknown);
        assert_eq!(Tristate::Unknown.or(Tristate::Yes), Tristate::Yes);
        assert_eq!(Tristate::Unknown.negated(), Tristate::Unknown);
    }
}
