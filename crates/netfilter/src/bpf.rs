//! The iptables matches `u32` and `bpf`, which test packet bytes at computed offsets. Docker uses them to match an overlay's VNI.

use super::bits::{Tristate, Word};
use super::header::Packet;
use serde::{Deserialize, Serialize};

/// One test of `u32`: how to compute a number, and its allowed ranges.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Number {
    /// The steps; the first one loads four bytes.
    pub way: Vec<(Step, u32)>,
    /// The ranges, both ends included.
    pub ranges: Vec<(u32, u32)>,
}

/// An operation on the current number.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Step {
    /// Bitwise AND.
    And,
    /// Left shift.
    Up,
    /// Right shift.
    Down,
    /// Loads four bytes at the current offset plus the number plus this constant.
    At,
}

/// An instruction of classic BPF (`struct sock_filter`).
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Instruction {
    /// The operation code.
    pub code: u16,
    /// The number of instructions to skip if the condition holds.
    pub holds: u8,
    /// The number of instructions to skip if it does not.
    pub fails: u8,
    /// The constant.
    pub k: u32,
}

impl Number {
    pub(super) fn matches(&self, packet: &Packet) -> Tristate {
        let Some(number) = self.compute(packet) else {
            return Tristate::Unknown;
        };
        Tristate::any(
            self.ranges
                .iter()
                .map(|(from, to)| number.within(*from, *to)),
        )
    }

    /// Returns `None` if an offset is unknown, or lies beyond the known part of the packet.
    fn compute(&self, packet: &Packet) -> Option<Word> {
        let bytes = packet.bytes();
        let ((_, first_offset), steps) = self.way.split_first()?;

        let mut number = bytes.word(*first_offset as usize, 4)?;
        let mut base = 0_usize;
        for &(step, operand) in steps {
            number = match step {
                Step::And => number.and(operand),
                Step::Up => number.shift_left(operand),
                Step::Down => number.shift_right(operand),
                Step::At => {
                    base = base.saturating_add(number.exact()? as usize);
                    bytes.word(base.saturating_add(operand as usize), 4)?
                }
            };
        }
        Some(number)
    }
}

// The opcodes of classic BPF, from `linux/bpf_common.h`.
const LOAD_CONSTANT: u16 = 0x00;
const LOAD_WORD: u16 = 0x20;
const LOAD_HALF: u16 = 0x28;
const LOAD_BYTE: u16 = 0x30;
const LOAD_INDEXED_WORD: u16 = 0x40;
const LOAD_INDEXED_HALF: u16 = 0x48;
const LOAD_INDEXED_BYTE: u16 = 0x50;
const AND: u16 = 0x54;
const SHIFT_LEFT: u16 = 0x64;
const SHIFT_RIGHT: u16 = 0x74;
const JUMP: u16 = 0x05;
const JUMP_IF_EQUAL: u16 = 0x15;
const JUMP_IF_GREATER: u16 = 0x25;
const JUMP_IF_AT_LEAST: u16 = 0x35;
const JUMP_IF_SET: u16 = 0x45;
const RETURN: u16 = 0x06;
const COPY_TO_INDEX: u16 = 0x07;

/// `SKF_AD_OFF + SKF_AD_PAY_OFFSET`: a load from this address gives the offset of the payload.
const PAYLOAD_OFFSET: u32 = 0xffff_f034;

/// Whether a program accepts a packet; unknown if it uses operations that are not implemented.
pub(super) fn run(program: &[Instruction], packet: &Packet) -> Tristate {
    let bytes = packet.bytes();
    // The two registers of classic BPF. `None` is an unknown value.
    let mut accumulator: Option<Word> = None;
    let mut index: Option<Word> = None;
    let mut next = 0;

    while let Some(instruction) = program.get(next) {
        next += 1;
        let opcode = instruction.code & 0xff;
        let k = instruction.k;
        match opcode {
            LOAD_CONSTANT => accumulator = Some(Word::of(k)),
            LOAD_WORD if k == PAYLOAD_OFFSET => accumulator = packet.payload_offset().map(Word::of),
            LOAD_WORD | LOAD_HALF | LOAD_BYTE => {
                accumulator = bytes.word(k as usize, load_size(opcode))
            }
            LOAD_INDEXED_WORD | LOAD_INDEXED_HALF | LOAD_INDEXED_BYTE => {
                let offset = index.and_then(|index| index.exact()?.checked_add(k));
                accumulator =
                    offset.and_then(|offset| bytes.word(offset as usize, load_size(opcode)));
            }
            AND => accumulator = accumulator.map(|value| value.and(k)),
            SHIFT_LEFT => accumulator = accumulator.map(|value| value.shift_left(k)),
            SHIFT_RIGHT => accumulator = accumulator.map(|value| value.shift_right(k)),
            JUMP => next = next.saturating_add(k as usize),
            JUMP_IF_EQUAL | JUMP_IF_GREATER | JUMP_IF_AT_LEAST | JUMP_IF_SET => {
                match jump_condition(opcode, accumulator, k) {
                    Tristate::Yes => next += usize::from(instruction.holds),
                    Tristate::No => next += usize::from(instruction.fails),
                    Tristate::Unknown => return Tristate::Unknown,
                }
            }
            // A program returns the number of bytes to keep, so 0 means that the packet does not match.
            RETURN => return Tristate::new(k != 0),
            COPY_TO_INDEX => index = accumulator,
            _ => return Tristate::Unknown,
        }
    }
    Tristate::Unknown
}

fn load_size(opcode: u16) -> usize {
    match opcode {
        LOAD_WORD | LOAD_INDEXED_WORD => 4,
        LOAD_HALF | LOAD_INDEXED_HALF => 2,
        _ => 1,
    }
}

fn jump_condition(opcode: u16, accumulator: Option<Word>, k: u32) -> Tristate {
    let Some(value) = accumulator else {
        return Tristate::Unknown;
    };
    match opcode {
        JUMP_IF_EQUAL => value.within(k, k),
        JUMP_IF_GREATER => value.within(0, k).negated(),
        JUMP_IF_AT_LEAST => value.within(k, u32::MAX),
        // `JUMP_IF_SET`: whether any bit of `k` is set.
        _ => value.and(k).within(0, 0).negated(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Direction, Flow, Protocol};

    fn overlay(vni: Option<u32>) -> Packet {
        Packet {
            direction: Direction::In,
            flow: Flow::New,
            protocol: Protocol::Udp,
            source: [192, 0, 2, 2].into(),
            destination: [192, 0, 2, 1].into(),
            source_port: None,
            destination_port: Some(4789),
            link: None,
            onward: None,
            source_mac: None,
            vni,
            owner: None,
            redirected: false,
        }
    }

    /// `0>>22&0x3C@12&0xFFFFFF00=VNI<<8`: how engines up to 24 match a VNI.
    fn by_u32(vni: u32) -> Number {
        let way = vec![
            (Step::At, 0),
            (Step::Down, 22),
            (Step::And, 0x3c),
            (Step::At, 12),
            (Step::And, 0xffff_ff00),
        ];
        Number {
            way,
            ranges: vec![(vni << 8, vni << 8)],
        }
    }

    /// The program that engines since 25 match a VNI with.
    fn by_bpf(vni: u32) -> Vec<Instruction> {
        [
            (0x20, 0, 0, 0xffff_f034),
            (0x07, 0, 0, 0),
            (0x40, 0, 0, 4),
            (0x74, 0, 0, 8),
            (0x15, 1, 0, vni),
            (0x06, 0, 0, 0),
            (0x06, 0, 0, u32::MAX),
        ]
        .map(|(code, holds, fails, k)| Instruction {
            code,
            holds,
            fails,
            k,
        })
        .into()
    }

    #[test]
    fn both_ways_to_ask_for_an_overlay_are_answered_alike() {
        for (vni, asked, answer) in [
            (Some(4097), 4097, Tristate::Yes),
            (Some(4096), 4097, Tristate::No),
            (None, 4097, Tristate::Unknown),
        ] {
            assert_eq!(by_u32(asked).matches(&overlay(vni)), answer, "{vni:?}");
            assert_eq!(run(&by_bpf(asked), &overlay(vni)), answer, "{vni:?}");
        }
        let tcp = Packet {
            protocol: Protocol::Tcp,
            vni: None,
            ..overlay(None)
        };
        assert_eq!(run(&by_bpf(4097), &tcp), Tristate::Unknown);
    }
}
