//! The rules of Traefik's routes, whose syntax differs between the versions.

/// Matchers that take one value from version 3 on, and took several before.
const ONE_VALUE: &[&str] = &["Host", "HostRegexp", "HostSNI", "Path", "PathPrefix", "Method", "ClientIP"];

/// The values of one matcher in a rule, such as the names in `Host`.
pub fn values<'a>(rule: &'a str, matcher: &str) -> Vec<&'a str> {
    let opened = format!("{matcher}(");
    let inside = rule.split(&opened).skip(1).filter_map(|rest| rest.split(')').next());
    inside.flat_map(|it| it.split(',')).map(|it| it.trim_matches([' ', '`', '"'])).collect()
}

/// The rule as version 3 takes it, where it has a matcher with several values.
pub(super) fn for_version_3(rule: &str) -> Option<String> {
    let mut corrected = String::new();
    let mut rest = rule;
    while let Some((before, after)) = rest.split_once('(') {
        let Some((inside, next)) = after.split_once(')') else { break };
        let name = before.rsplit(|char: char| !char.is_ascii_alphanumeric()).next().unwrap_or_default();
        let values: Vec<&str> = inside.split(',').map(str::trim).collect();
        if values.len() > 1 && ONE_VALUE.contains(&name) && values.iter().all(|value| value.starts_with('`'))
        {
            let each: Vec<String> = values.iter().map(|value| format!("{name}({value})")).collect();
            let either = each.join(" || ");
            corrected.push_str(before.strip_suffix(name).unwrap_or(before));
            // Alone it needs no parentheses.
            let alone = before == name && next.is_empty() && corrected.is_empty();
            corrected.push_str(&if alone { either } else { format!("({either})") });
        } else {
            corrected.extend([before, "(", inside, ")"]);
        }
        rest = next;
    }
    corrected.push_str(rest);
    (corrected != rule).then_some(corrected)
}

#[cfg(test)]
mod tests {
    use super::for_version_3;

    #[test]
    fn each_matcher_gets_one_value() {
        let of = |rule: &str| for_version_3(rule).unwrap_or_default();
        assert_eq!(of("Host(`a.org`, `b.org`)"), "Host(`a.org`) || Host(`b.org`)");
        assert_eq!(of("Host(`a`,`b`) && PathPrefix(`/x`)"), "(Host(`a`) || Host(`b`)) && PathPrefix(`/x`)");
        assert_eq!(of("PathPrefix(`/x`) && Host(`a`,`b`)"), "PathPrefix(`/x`) && (Host(`a`) || Host(`b`))");
        for right in
            ["Host(`a`) || Host(`b`)", "Header(`X-A`, `b`)", "HostRegexp(`^(a|b)[,.]org$`)", "Host(`a"]
        {
            assert_eq!(for_version_3(right), None, "{right}");
        }
    }
}
