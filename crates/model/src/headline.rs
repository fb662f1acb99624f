//! Text in which names and IDs stay apart from the words, so that a report never has to search for them.

use regex::Regex;
use std::cell::RefCell;
use std::fmt;
use std::ops::Deref;
use std::sync::LazyLock;
use swarm_facts::NodeName;

/// Like `format!`, but returns a [`Headline`] that knows which of the arguments are nodes.
///
/// Use it for a summary that names the node of its finding, and pass that node as an argument: `headline!("{} is down", node)`.
/// A value in braces, as in `{node}`, is only text. An argument may also be another `Headline`.
#[macro_export]
#[doc(hidden)]
macro_rules! headline {
    ($format:literal $(, $argument:expr)* $(,)?) => {{
        let writer = $crate::headline::Writer::default();
        writer.write(format_args!($format $(, writer.argument(&$argument).shown())*));
        writer.finish()
    }};
}

/// The words of a finding. Plain text converts into it, and [`headline!`] builds one with names.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
#[doc(hidden)]
pub struct Headline(Vec<Part>);

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Part {
    Words(String),
    /// The name of a node, or of another subject.
    Name(String),
    /// An ID with the separator before it. The first screen leaves it out.
    Id(String),
}

impl<T: Into<String>> From<T> for Headline {
    fn from(words: T) -> Self {
        Self(vec![Part::Words(words.into())])
    }
}

impl Headline {
    /// Only the name of a subject.
    pub fn name(name: impl fmt::Display) -> Self {
        Self(vec![Part::Name(name.to_string())])
    }

    /// `a, b, c`.
    pub fn names(names: impl IntoIterator<Item: fmt::Display>) -> Self {
        let mut list = Self::default();
        for name in names {
            if !list.0.is_empty() {
                list.push_words(", ");
            }
            list.push(Self::name(name));
        }
        list
    }

    /// Takes a container's name, a firewall rule or other text of the system, and marks its IDs.
    ///
    /// Those are the 25 characters in `web.1.ID`, `agent.NODE.ID` and `task ID`, and the `# handle 49` after a rule.
    pub fn with_ids(text: &str) -> Self {
        static IDS: LazyLock<Result<Regex, regex::Error>> = LazyLock::new(|| {
            let id = "[a-z0-9]{25}";
            Regex::new(&format!(
                r"(?-u)task( {id})\b|\.\d+(\.{id})\b|(\.{id}\.{id})\b|( # handle \d+)"
            ))
        });

        let mut headline = Self::default();
        let mut end = 0;
        let matches = IDS.iter().flat_map(|ids| ids.captures_iter(text));
        for id in matches.filter_map(|groups| groups.iter().skip(1).flatten().next()) {
            headline.push_words(&text[end..id.start()]);
            headline.0.push(Part::Id(id.as_str().to_owned()));
            end = id.end();
        }
        headline.push_words(&text[end..]);
        headline
    }

    /// All of it, as it stands in a summary.
    pub fn text(&self) -> String {
        self.0.iter().map(Part::text).collect()
    }

    pub fn text_without_ids(&self) -> String {
        let parts = self.0.iter().filter(|part| !matches!(part, Part::Id(_)));
        parts.map(Part::text).collect()
    }

    pub fn has_name(&self, name: &str) -> bool {
        self.0.iter().any(|part| part.is_name(name))
    }

    /// Leaves a blank for this name, so that the same words about two nodes are equal.
    pub fn without_name(mut self, name: &str) -> Self {
        for part in self.0.iter_mut().filter(|part| part.is_name(name)) {
            *part = Part::Name(String::new());
        }
        self
    }

    /// Appends another headline.
    pub fn push(&mut self, other: Self) {
        for part in other.0 {
            match part {
                Part::Words(words) => self.push_words(&words),
                other => self.0.push(other),
            }
        }
    }

    /// Says `name (address)` where a node is first called by its address, which may be what the finding is about.
    pub(crate) fn name_address(&mut self, address: &str, name: &str) {
        if let Some(index) = self.0.iter().position(|part| part.is_name(address)) {
            let named = [
                Part::Name(name.to_owned()),
                Part::Words(format!(" ({address})")),
            ];
            self.0.splice(index..=index, named);
        }
    }

    /// Masks the text as a whole, because a secret may contain a name.
    pub(crate) fn mask(&mut self, mask: impl Fn(&mut String)) {
        let text = self.text();
        let mut masked = text.clone();
        mask(&mut masked);
        if masked != text {
            *self = masked.into();
        }
    }

    fn push_words(&mut self, words: &str) {
        match self.0.last_mut() {
            Some(Part::Words(last)) => last.push_str(words),
            _ => self.0.push(Part::Words(words.to_owned())),
        }
    }
}

impl Part {
    fn text(&self) -> &str {
        let (Self::Words(text) | Self::Name(text) | Self::Id(text)) = self;
        text
    }

    fn is_name(&self, name: &str) -> bool {
        matches!(self, Self::Name(own) if own == name)
    }
}

/// Collects the parts for [`headline!`], in the order in which the formatter reaches them.
#[derive(Default)]
pub struct Writer(RefCell<Headline>);

impl Writer {
    pub fn argument<'a, T: ?Sized>(&'a self, value: &'a T) -> Argument<'a, T> {
        Argument {
            writer: self,
            value: Text(value),
        }
    }

    pub fn write(mut self: &Self, format: fmt::Arguments<'_>) {
        // Writing into memory does not fail.
        fmt::write(&mut self, format).ok();
    }

    pub fn finish(self) -> Headline {
        self.0.into_inner()
    }
}

impl fmt::Write for &Writer {
    fn write_str(&mut self, words: &str) -> fmt::Result {
        self.0.borrow_mut().push_words(words);
        Ok(())
    }
}

/// An argument of [`headline!`]. If its value is not [`Typed`], a call of `shown` falls through to [`Text`].
pub struct Argument<'a, T: ?Sized> {
    writer: &'a Writer,
    value: Text<'a, T>,
}

impl<T: Typed + ?Sized> Argument<'_, T> {
    pub fn shown(&self) -> &Self {
        self
    }
}

/// Hands its parts to the writer, and prints nothing.
impl<T: Typed + ?Sized> fmt::Display for Argument<'_, T> {
    fn fmt(&self, _: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.writer.0.borrow_mut().push(self.value.0.to_headline());
        Ok(())
    }
}

impl<'a, T: ?Sized> Deref for Argument<'a, T> {
    type Target = Text<'a, T>;

    fn deref(&self) -> &Self::Target {
        &self.value
    }
}

/// An argument that is printed as `format!` prints it.
pub struct Text<'a, T: ?Sized>(&'a T);

impl<T: ?Sized> Text<'_, T> {
    pub fn shown(&self) -> &T {
        self.0
    }
}

/// A value that is more than text in a headline.
pub trait Typed {
    fn to_headline(&self) -> Headline;
}

impl Typed for NodeName {
    fn to_headline(&self) -> Headline {
        Headline::name(self)
    }
}

impl Typed for Headline {
    fn to_headline(&self) -> Headline {
        self.clone()
    }
}

impl<T: Typed + ?Sized> Typed for &T {
    fn to_headline(&self) -> Headline {
        T::to_headline(self)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn is_down(node: &str, reason: &str) -> Headline {
        let role = "worker";
        headline!("{role} {} is down: {}", NodeName::from(node), reason)
    }

    #[test]
    fn only_a_node_that_is_an_argument_is_a_name() {
        let headline = is_down("db", "web");
        assert_eq!(headline.text(), "worker db is down: web");
        assert!(headline.has_name("db"));
        assert!(!headline.has_name("web") && !headline.has_name("worker"));

        let nested = headline!("{:.1} s ago, {}", 1.25_f32, &headline);
        assert_eq!(nested.text(), "1.2 s ago, worker db is down: web");
        assert!(nested.has_name("db"));
    }

    #[test]
    fn a_node_may_have_the_name_of_a_word() {
        let anonymous = |node, reason| is_down(node, reason).without_name(node);
        assert_eq!(
            anonymous("worker", "no heartbeat"),
            anonymous("a", "no heartbeat")
        );
        assert_ne!(anonymous("a", "a fails"), anonymous("b", "b fails"));
    }

    #[test]
    fn an_address_gets_its_name_only_where_it_stands_for_the_node() {
        let node = NodeName::from("10.0.0.1");
        let mut headline = headline!("10.0.0.1 is not on {}, says {}", node, node);
        headline.name_address("10.0.0.1", "m1");
        assert_eq!(
            headline.text(),
            "10.0.0.1 is not on m1 (10.0.0.1), says 10.0.0.1"
        );
    }

    #[test]
    fn ids_and_handles_can_be_left_out() {
        let id = "9dlsyb8ukm07yzcyl4h1c9o2w";
        let text = format!("task {id} in web.1.{id}, agent.{id}.{id}: drop # handle 49");
        let headline = Headline::with_ids(&text);
        assert_eq!(headline.text(), text);
        assert_eq!(headline.text_without_ids(), "task in web.1, agent: drop");
    }

    #[test]
    fn a_secret_that_contains_a_name_is_masked() {
        let mut headline = headline!("the key is x{}y", NodeName::from("db"));
        headline.mask(|text| *text = text.replace("xdby", "***"));
        assert_eq!(headline.text(), "the key is ***");
    }
}
