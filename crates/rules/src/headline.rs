//! Reads the message of a user's rule or program, which has no way to mark names and IDs.

use swarm_model::{Headline, Subject};

/// Marks the IDs in the message, and each word that is a name of the subject.
pub(crate) fn read_headline(message: &str, subject: &Subject) -> Headline {
    let names = subject.names();
    // `node1.example.com` stands for its node, but the image `library/redis` need not belong to the service `redis`.
    let joiners = match subject {
        Subject::Service(_) | Subject::Network(_) => "_-./",
        Subject::Cluster | Subject::Node(_) | Subject::Link { .. } => "",
    };
    let mut headline = Headline::default();
    let mut rest = message;
    while let Some((start, name)) = names
        .iter()
        .filter_map(|name| Some((find_word(rest, name, joiners)?, name)))
        .min()
    {
        headline.push(Headline::with_ids(&rest[..start]));
        headline.push(Headline::name(name));
        rest = &rest[start + name.len()..];
    }
    headline.push(Headline::with_ids(rest));
    headline
}

/// Finds `word` where no letter, digit or one of the `joiners` stands next to it.
fn find_word(text: &str, word: &str, joiners: &str) -> Option<usize> {
    let is_joined = |letter: char| letter.is_alphanumeric() || joiners.contains(letter);
    let mut starts = text.match_indices(word).map(|(start, _)| start);
    starts.find(|&start| {
        let (before, after) = (&text[..start], &text[start + word.len()..]);
        !word.is_empty() && !before.ends_with(is_joined) && !after.starts_with(is_joined)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_same_message_about_two_nodes_is_equal_without_their_names() {
        let anonymous = |node: &str| {
            let message = format!("/srv/data-{node} is full on {node}.example.com");
            let headline = read_headline(&message, &Subject::Node(node.into()));
            assert_eq!(headline.text(), message);
            headline.without_name(node)
        };
        assert_eq!(anonymous("node1"), anonymous("node2"));
    }

    #[test]
    fn a_part_of_a_word_is_no_name() {
        let message = "web2, shop_web, lab/web:1 and web.1.9dlsyb8ukm07yzcyl4h1c9o2w";
        for name in ["web", ""] {
            let headline = read_headline(message, &Subject::workload(name));
            assert!(!headline.has_name(name));
            assert_eq!(
                headline.text_without_ids(),
                "web2, shop_web, lab/web:1 and web.1"
            );
        }
    }
}
