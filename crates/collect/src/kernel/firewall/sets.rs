//! Decodes the sets and maps of nftables.

use super::attributes::Attributes;
use super::expressions::decode_verdict;
use super::message::Message;
use super::uapi::*;
use swarm_facts::firewall::{Bytes, Element, Set};

/// How many elements of one set are stored. Longer sets are block lists, which say nothing about ports.
const MAX_ELEMENTS: usize = 20_000;

/// An element as the kernel lists it. An interval may come as two of them: its start and its exclusive end.
struct ListedElement {
    element: Element,
    ends_interval: bool,
}

/// Decodes a set from its attributes and the messages with its elements.
pub(super) fn decode_set(name: String, attributes: Attributes<'_>, messages: &[Message]) -> Set {
    let flags = attributes.u32(NFTA_SET_FLAGS).unwrap_or(0);
    let mut listed = Vec::new();
    for message in messages {
        listed.extend(
            Attributes(&message.attributes)
                .list(NFTA_SET_ELEM_LIST_ELEMENTS)
                .map(decode_element),
        );
    }
    let is_filled_by_rules = flags & NFT_SET_EVAL != 0;
    // A set that rules fill may get more elements at any time, so it also counts as incomplete.
    let cut = listed.len() > MAX_ELEMENTS || is_filled_by_rules;

    let has_separate_ends =
        flags & NFT_SET_INTERVAL != 0 && listed.iter().all(|item| item.element.last.is_none());
    let mut elements = if has_separate_ends {
        join_intervals(listed)
    } else {
        listed.into_iter().map(|item| item.element).collect()
    };
    elements.truncate(MAX_ELEMENTS);
    Set {
        name,
        anonymous: flags & NFT_SET_ANONYMOUS != 0,
        fields: field_lengths(attributes),
        cut,
        elements,
    }
}

/// The length of each part of a concatenated key, such as `ipv4_addr . inet_service`.
fn field_lengths(set: Attributes<'_>) -> Vec<u32> {
    let Some(description) = set.nested(NFTA_SET_DESC) else {
        return Vec::new();
    };
    description
        .list(NFTA_SET_DESC_CONCAT)
        .filter_map(|field| field.u32(NFTA_SET_FIELD_LEN))
        .collect()
}

fn decode_element(attributes: Attributes<'_>) -> ListedElement {
    let value = |number| {
        Some(Bytes(
            attributes.nested(number)?.get(NFTA_DATA_VALUE)?.to_vec(),
        ))
    };
    let element = Element {
        key: value(NFTA_SET_ELEM_KEY),
        last: value(NFTA_SET_ELEM_KEY_END),
        data: value(NFTA_SET_ELEM_DATA),
        verdict: attributes
            .nested(NFTA_SET_ELEM_DATA)
            .and_then(|data| decode_verdict(data.nested(NFTA_DATA_VERDICT)?)),
        conditional: has_condition(attributes),
    };
    let flags = attributes.u32(NFTA_SET_ELEM_FLAGS).unwrap_or(0);
    ListedElement {
        element,
        ends_interval: flags & NFT_SET_ELEM_INTERVAL_END != 0,
    }
}

/// Whether an element has an expression that can keep it from matching, such as a rate limit.
fn has_condition(element: Attributes<'_>) -> bool {
    let expressions = element
        .list(NFTA_SET_ELEM_EXPRESSIONS)
        .chain(element.nested(NFTA_SET_ELEM_EXPR));
    let mut names = expressions.filter_map(|expression| expression.text(NFTA_EXPR_NAME));
    names.any(|name| name != "counter" && name != "last")
}

/// Joins each start with the end that follows it.
fn join_intervals(mut listed: Vec<ListedElement>) -> Vec<Element> {
    // If one interval ends where the next starts, the end has to come first.
    listed.sort_by_cached_key(|item| {
        (
            item.element.key.clone().map(|key| key.0),
            !item.ends_interval,
        )
    });
    let mut intervals: Vec<Element> = Vec::new();
    let mut awaits_end = false;
    for ListedElement {
        element,
        ends_interval,
    } in listed
    {
        if !ends_interval {
            // An element without a key is the catch-all `*`, which has no end.
            awaits_end = element.key.is_some();
            intervals.push(element);
        } else if awaits_end && let Some(interval) = intervals.last_mut() {
            interval.last = element.key.map(decrement);
            awaits_end = false;
        }
    }
    // An interval that reaches the highest key has no end.
    if awaits_end && let Some(interval) = intervals.last_mut() {
        interval.last = interval
            .key
            .as_ref()
            .map(|key| Bytes(vec![u8::MAX; key.0.len()]));
    }
    intervals
}

/// Subtracts one from a big-endian number.
fn decrement(mut number: Bytes) -> Bytes {
    for byte in number.0.iter_mut().rev() {
        let borrows = *byte == 0;
        *byte = byte.wrapping_sub(1);
        if !borrows {
            break;
        }
    }
    number
}
