//! The registers of the nftables virtual machine.

use super::bits::Bits;

pub(super) const VERDICT_REGISTER: u32 = 0;
const TOTAL_BYTES: usize = 80;

pub(super) struct Registers(Bits);

impl Registers {
    pub(super) fn new() -> Self {
        Self(Bits::unknown(TOTAL_BYTES))
    }

    pub(super) fn read(&self, register: u32, length: usize) -> Bits {
        self.0.part(register_offset(register), length)
    }

    /// Stores a value, padded with zeros to a multiple of four bytes.
    pub(super) fn write(&mut self, register: u32, value: &Bits) {
        let offset = register_offset(register);
        let length = value.length();
        let padding = Bits::known(vec![0; length.next_multiple_of(4) - length]);

        self.0.put(offset, value);
        self.0.put(offset + length, &padding);
    }
}

/// The offset of a register. The first four have 16 bytes and overlap with the others, which have four.
fn register_offset(register: u32) -> usize {
    let register = register as usize;
    if register < 8 {
        register * 16
    } else {
        (register - 4) * 4
    }
}
