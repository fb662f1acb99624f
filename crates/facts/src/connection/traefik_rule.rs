//! Reads the rules of Traefik's routers, such as ``Host(`a.example`) && !PathPrefix(`/api`)``.

use super::request::Url;
use regex::Regex;
use std::ops::Range;
use std::sync::LazyLock;

/// Rules are evaluated by recursion, so their length is limited.
const MAX_RULE_BYTES: usize = 2_000;
/// Matchers that take one value from version 3 on, and took several before.
const SINGLE_VALUED: &[&str] = &[
    "Host",
    "HostRegexp",
    "HostSNI",
    "Path",
    "PathPrefix",
    "Method",
    "ClientIP",
];
/// The matchers of version 2 that have another name in version 3.
const RENAMED: [(&str, &str); 3] = [
    ("Headers", "Header"),
    ("HeadersRegexp", "HeaderRegexp"),
    ("HostHeader", "Host"),
];
const OPERATORS: [&str; 5] = ["&&", "||", "!", "(", ")"];

#[derive(PartialEq)]
enum Token<'a> {
    Operator(&'a str),
    Matcher(Matcher<'a>),
}

#[derive(PartialEq)]
struct Matcher<'a> {
    name: &'a str,
    values: Vec<&'a str>,
    /// The byte range in the rule.
    span: Range<usize>,
}

/// Whether a rule matches a GET. Returns `None` if the rule is invalid or asks for more than the URL.
pub(super) fn matches(rule: &str, url: &Url) -> Option<bool> {
    let (tokens, unread) = tokenize(rule);
    if rule.len() > MAX_RULE_BYTES || !unread.is_empty() {
        return None;
    }

    let mut evaluator = Evaluator {
        tokens: &tokens,
        url,
    };
    let truth = evaluator.evaluate_expression()?;
    if !evaluator.tokens.is_empty() {
        // Tokens after the end of the expression are a syntax error.
        return None;
    }
    match truth {
        Truth::Yes => Some(true),
        Truth::No => Some(false),
        Truth::Unknown => None,
    }
}

/// A router's priority, given its `priority` option. If that is missing or 0, Traefik uses the length of the rule.
pub(super) fn priority(rule: &str, option: Option<&str>) -> i64 {
    match option.and_then(|value| value.trim().parse().ok()) {
        None | Some(0) => i64::try_from(rule.len()).unwrap_or(i64::MAX),
        Some(priority) => priority,
    }
}

/// Whether a value of `Host` stands for many hosts.
pub(super) fn is_wildcard(host: &str) -> bool {
    host == "*" || host.starts_with("*.")
}

/// Whether a value of `Host` matches the URL. A wildcard stands for one label of the name.
pub fn is_host_of(host: &str, url: &Url) -> bool {
    let host = host.trim_end_matches('.');
    let asked = url.host.trim_end_matches('.');
    match host.strip_prefix("*.") {
        Some(domain) => asked
            .split_once('.')
            .is_some_and(|(_, rest)| rest.eq_ignore_ascii_case(domain)),
        None => host == "*" || host.eq_ignore_ascii_case(asked),
    }
}

/// The values of all matchers with this name. An empty matcher counts as one empty value.
pub fn values<'a>(rule: &'a str, name: &str) -> Vec<&'a str> {
    let mut values = Vec::new();
    for matcher in matchers(rule).filter(|matcher| matcher.name == name) {
        if matcher.values.is_empty() {
            values.push("");
        }
        values.extend(matcher.values);
    }
    values
}

/// Rewrites each matcher of version 2 as version 3 wants it. Returns `None` if there is none.
pub fn for_version_3(rule: &str) -> Option<String> {
    let mut corrected = rule.to_owned();
    // Go backwards, so that a replacement does not shift the remaining spans.
    for Matcher { name, values, span } in matchers(rule).rev() {
        let new_name = RENAMED
            .iter()
            .find(|(old, _)| *old == name)
            .map(|(_, new)| *new);
        let is_single_valued = SINGLE_VALUED.contains(&new_name.unwrap_or(name));
        if !is_single_valued {
            if let Some(new_name) = new_name {
                corrected.replace_range(span.start..span.start + name.len(), new_name);
            }
            continue;
        }

        let has_template = values.iter().any(|value| as_pattern(name, value).is_some());
        if values.len() < 2 && new_name.is_none() && !has_template {
            continue;
        }
        let singles = Vec::from_iter(values.iter().map(|value| {
            as_pattern(name, value)
                .unwrap_or_else(|| format!("{}(`{value}`)", new_name.unwrap_or(name)))
        }));
        let either = singles.join(" || ");
        // A matcher that is the whole rule needs no parentheses.
        let needs_parentheses = singles.len() > 1 && span.len() < rule.len();
        corrected.replace_range(
            span,
            &if needs_parentheses {
                format!("({either})")
            } else {
                either
            },
        );
    }
    (corrected != rule).then_some(corrected)
}

/// The matcher for a value with templates such as `{id:[0-9]+}`. Version 3 takes those literally, and logs nothing.
fn as_pattern(matcher: &str, value: &str) -> Option<String> {
    #[expect(clippy::expect_used, reason = "a test reads the pattern")]
    static TEMPLATE: LazyLock<Regex> = LazyLock::new(|| {
        Regex::new(r"(\\[pP])?\{[A-Za-z_]\w*(?::(?<pattern>(?:[^{}]|\{[^{}]*\})+))?\}")
            .expect("the pattern is valid")
    });
    let (name, any, end) = match matcher {
        "HostRegexp" => ("HostRegexp", "[^.]+", "$"),
        "Path" => ("PathRegexp", "[^/]+", "$"),
        "PathPrefix" => ("PathRegexp", "[^/]+", ""),
        _ => return None,
    };

    let mut pattern = String::new();
    let mut copied = 0;
    // `\p{L}` is a class of a regular expression.
    for template in TEMPLATE
        .captures_iter(value)
        .filter(|it| it.get(1).is_none())
    {
        let place = template.get(0)?.range();
        pattern += &regex::escape(&value[copied..place.start]);
        pattern += &format!(
            "({})",
            template.name("pattern").map_or(any, |it| it.as_str())
        );
        copied = place.end;
    }
    (copied > 0).then(|| {
        format!(
            "{name}(`^{pattern}{}{end}`)",
            regex::escape(&value[copied..])
        )
    })
}

fn matchers(rule: &str) -> impl DoubleEndedIterator<Item = Matcher<'_>> {
    let (tokens, _) = tokenize(rule);
    tokens.into_iter().filter_map(|token| match token {
        Token::Matcher(matcher) => Some(matcher),
        Token::Operator(_) => None,
    })
}

/// Returns the tokens up to the first syntax error, and the text from there on.
fn tokenize(rule: &str) -> (Vec<Token<'_>>, &str) {
    let mut tokens = Vec::new();
    let mut rest = rule.trim_start();
    loop {
        if let Some(operator) = OPERATORS
            .iter()
            .find(|operator| rest.starts_with(*operator))
        {
            tokens.push(Token::Operator(operator));
            rest = rest[operator.len()..].trim_start();
        } else if let Some(matcher) = Matcher::parse(rule, rule.len() - rest.len()) {
            rest = rule[matcher.span.end..].trim_start();
            tokens.push(Token::Matcher(matcher));
        } else {
            return (tokens, rest);
        }
    }
}

impl<'a> Matcher<'a> {
    /// Reads a matcher such as ``Host(`a`, `b`)`` that begins at the byte `start` of the rule.
    fn parse(rule: &'a str, start: usize) -> Option<Self> {
        let (name, mut rest) = rule[start..].split_once('(')?;
        let mut values = Vec::new();
        loop {
            rest = rest.trim_start();
            if let Some(after) = rest.strip_prefix(')') {
                return Some(Self {
                    name: name.trim(),
                    values,
                    span: start..rule.len() - after.len(),
                });
            }

            let quote = rest
                .chars()
                .next()
                .filter(|quote| matches!(quote, '`' | '"'))?;
            let (value, after) = rest[1..].split_once(quote)?;
            values.push(value);
            rest = after.trim_start().strip_prefix(',').unwrap_or(after);
        }
    }

    fn test(&self, value: &str, url: &Url) -> Truth {
        // Version 2 allows placeholders, as in `/users/{id:[0-9]+}`.
        let has_placeholder = value.contains('{');
        let is_redacted = value.contains("***");
        if has_placeholder || is_redacted {
            return Truth::Unknown;
        }

        let is_match = match self.name {
            "Host" => is_host_of(value, url),
            "Path" => url.path_alone() == value,
            "PathPrefix" => url.path_alone().starts_with(value),
            "Method" => value.eq_ignore_ascii_case("GET"),
            _ => return Truth::Unknown,
        };
        if is_match { Truth::Yes } else { Truth::No }
    }
}

/// Three-valued logic. With this order, `&&` is the minimum and `||` is the maximum.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Truth {
    No,
    Unknown,
    Yes,
}

/// Evaluates tokens from the left. Its methods return `None` at a syntax error.
struct Evaluator<'a> {
    tokens: &'a [Token<'a>],
    url: &'a Url,
}

impl Evaluator<'_> {
    fn consume(&mut self, operator: &str) -> bool {
        let is_next = self.tokens.first() == Some(&Token::Operator(operator));
        if is_next {
            self.tokens = &self.tokens[1..];
        }
        is_next
    }

    fn evaluate_expression(&mut self) -> Option<Truth> {
        let mut truth = self.evaluate_operand()?;
        while self.consume("&&") {
            truth = truth.min(self.evaluate_operand()?);
        }
        if self.consume("||") {
            truth = truth.max(self.evaluate_expression()?);
        }
        Some(truth)
    }

    fn evaluate_operand(&mut self) -> Option<Truth> {
        match self.tokens.split_off_first()? {
            Token::Operator("!") => Some(match self.evaluate_operand()? {
                Truth::No => Truth::Yes,
                Truth::Unknown => Truth::Unknown,
                Truth::Yes => Truth::No,
            }),
            Token::Operator("(") => {
                let truth = self.evaluate_expression()?;
                self.consume(")").then_some(truth)
            }
            Token::Operator(_) => None,
            // A matcher with several values matches if any of them does.
            Token::Matcher(matcher) => Some(
                matcher
                    .values
                    .iter()
                    .map(|value| matcher.test(value, self.url))
                    .fold(Truth::No, Ord::max),
            ),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::for_version_3;

    #[test]
    fn each_form_of_version_2_is_rewritten() {
        for (old, new) in [
            (
                "Host(`a`) && Headers(`X`, `1`)",
                "Host(`a`) && Header(`X`, `1`)",
            ),
            ("HostHeader(`a`)", "Host(`a`)"),
            (
                "HostRegexp(`{sub:[a-z]{2}}.a`)",
                r"HostRegexp(`^([a-z]{2})\.a$`)",
            ),
            ("PathPrefix(`/item/{id}`)", "PathRegexp(`^/item/([^/]+)`)"),
        ] {
            assert_eq!(for_version_3(old).as_deref(), Some(new));
            assert_eq!(for_version_3(new), None, "{new}");
        }
        assert_eq!(for_version_3(r"HostRegexp(`^\p{L}{2,3}\.a$`)"), None);
    }

    #[test]
    fn each_matcher_gets_one_value() {
        let of = |rule: &str| for_version_3(rule).unwrap_or_default();
        assert_eq!(
            of("Host(`a.org`, `b.org`)"),
            "Host(`a.org`) || Host(`b.org`)"
        );
        assert_eq!(
            of("Host(`a`,`b`) && PathPrefix(`/x`)"),
            "(Host(`a`) || Host(`b`)) && PathPrefix(`/x`)"
        );
        assert_eq!(
            of("PathPrefix(`/x`) && Host(`a`,`b`)"),
            "PathPrefix(`/x`) && (Host(`a`) || Host(`b`))"
        );
        for right in [
            "Host(`a`) || Host(`b`)",
            "Header(`X-A`, `b`)",
            "HostRegexp(`^(a|b)[,.]org$`)",
            "Host(`a",
        ] {
            assert_eq!(for_version_3(right), None, "{right}");
        }
    }
}
