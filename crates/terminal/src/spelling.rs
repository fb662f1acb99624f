//! Suggests the name that the user probably meant.

use strsim::osa_distance;

/// How many wrong or swapped letters a text may have to be taken for a misspelt name.
const MAX_TYPOS: usize = 3;

/// Returns `; did you mean ...?` if a known name is close enough, and otherwise an empty string.
pub fn hint<'a>(text: &str, known: impl Iterator<Item = &'a str>) -> String {
    nearest(text, known)
        .map(|near| format!("; did you mean {near}?"))
        .unwrap_or_default()
}

/// The known name that was probably meant: one with a few typing errors, or without its category.
pub fn nearest<'a>(text: &str, known: impl Iterator<Item = &'a str>) -> Option<&'a str> {
    // At most half of the text may be wrong, or a short word would resemble any short name.
    let max_typos = MAX_TYPOS.min(text.len() / 2);
    known
        .map(|id| (count_typos(text, id), id))
        .filter(|(typos, _)| *typos <= max_typos)
        .min_by_key(|(typos, _)| *typos)
        .map(|(_, id)| id)
}

/// Compares `text` with both `category/name` and `name`.
fn count_typos(text: &str, id: &str) -> usize {
    let name = id.rsplit_once('/').map_or(id, |(_, name)| name);
    osa_distance(text, id).min(osa_distance(text, name))
}

#[cfg(test)]
mod tests {
    use super::nearest;

    #[test]
    fn a_misspelt_name_gets_a_hint() {
        let ids = [
            "swarm/lost-quorum",
            "swarm/even-managers",
            "host/ipvs-missing",
        ];
        assert_eq!(
            nearest("swarm/lost-qorum", ids.into_iter()),
            Some("swarm/lost-quorum")
        );
        assert_eq!(
            nearest("even-managers", ids.into_iter()),
            Some("swarm/even-managers")
        );
        assert_eq!(
            nearest("ipvs-mising", ids.into_iter()),
            Some("host/ipvs-missing")
        );
        assert_eq!(nearest("network/whatever", ids.into_iter()), None);
        assert_eq!(nearest("", ids.into_iter()), None);
    }
}
