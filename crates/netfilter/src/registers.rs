//! The registers of the nftables virtual machine.

use super::bits::Bits;

pub(super) const VERDICT_REGISTER: u32 = 0;
/// The verdict register and four data registers, of 16 bytes each.
const TOTAL_BYTES: usize = 80;
/// `NFT_REG32_00`: the number of the first register of four bytes.
const FIRST_SMALL_REGISTER: usize = 8;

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

/// The offset of a register in bytes. Registers 0 to 4 have 16 bytes each. Those from 8 on have four bytes each, and share the
/// memory of registers 1 to 4.
fn register_offset(register: u32) -> usize {
    let register = register as usize;
    if register < FIRST_SMALL_REGISTER {
        register * 16
    } else {
        16 + (register - FIRST_SMALL_REGISTER) * 4
    }
}
