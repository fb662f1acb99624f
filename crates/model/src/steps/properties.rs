//! New values for a file of Java properties.

use crate::phrase::counted;
use serde::{Deserialize, Serialize};
use std::fmt;

/// Names with their values, which are hostnames or names of interfaces.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Properties {
    /// Properties that the file may already set to another value.
    pub changed: Vec<(String, String)>,
    /// Properties that the file does not set yet.
    pub added: Vec<(String, String)>,
}

impl Properties {
    pub(crate) fn is_empty(&self) -> bool {
        self.changed.is_empty() && self.added.is_empty()
    }

    /// Returns the file's text with these values. Missing properties are appended.
    pub fn apply(&self, text: &str) -> String {
        let line_end = if text.contains("\r\n") { "\r\n" } else { "\n" };
        let mut lines: Vec<String> = text.lines().map(str::to_owned).collect();

        for (name, value) in self.changed.iter().chain(&self.added) {
            let new = format!("{name}={value}");
            let mut is_set = false;
            for line in lines.iter_mut().filter(|line| sets_property(line, name)) {
                line.clone_from(&new);
                is_set = true;
            }
            if !is_set {
                lines.push(new);
            }
        }
        lines.join(line_end) + line_end
    }

    /// A script for `sed` that comments out the old lines, and appends the new ones. NiFi refuses a name with two values.
    ///
    /// To change `a` and add `b`, the script is `s/^a *=/#&/; $a a=1\nb=2`, where `$a` appends after the last line.
    pub(crate) fn sed_script(&self) -> String {
        let mut script = String::new();
        for (name, _) in &self.changed {
            script += &format!("s/^{name} *=/#&/; ");
        }

        let lines: Vec<String> = self
            .changed
            .iter()
            .chain(&self.added)
            .map(format_property)
            .collect();
        format!("{script}$a {}", lines.join(r"\n"))
    }
}

/// An imperative, such as `set a=1, and add b=2 and 3 more lines`.
impl fmt::Display for Properties {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut parts = Vec::new();
        if !self.changed.is_empty() {
            let lines = Vec::from_iter(self.changed.iter().map(format_property));
            parts.push(format!("set {}", lines.join(" and ")));
        }
        match &self.added[..] {
            [] => {}
            [only] => parts.push(format!("add {}", format_property(only))),
            [first, rest @ ..] => parts.push(format!(
                "add {} and {}",
                format_property(first),
                counted(rest.len(), "similar line")
            )),
        }
        formatter.write_str(&parts.join(", and "))
    }
}

fn format_property((name, value): &(String, String)) -> String {
    format!("{name}={value}")
}

fn sets_property(line: &str, name: &str) -> bool {
    let rest = line.trim_start().strip_prefix(name);
    rest.is_some_and(|rest| rest.trim_start().starts_with(['=', ':']))
}

#[cfg(test)]
mod tests {
    use super::Properties;

    #[test]
    fn a_value_is_replaced_in_its_place_or_added_at_the_end() {
        let properties = Properties {
            changed: vec![("web.host".into(), "a".into())],
            added: vec![("new".into(), "b".into())],
        };
        let before = "#web.host=old\r\nweb.host = \r\nweb.hostname=c";

        assert_eq!(
            properties.apply(before),
            "#web.host=old\r\nweb.host=a\r\nweb.hostname=c\r\nnew=b\r\n"
        );
    }
}
