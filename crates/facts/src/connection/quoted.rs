//! Finds the setting that an error message refers to.
//!
//! Programs tend to quote the value that they fail on, so that value leads to a setting even if the error itself is unknown.

use super::FileLine;

/// A shorter name may be in an error by chance.
const MIN_NAME_LENGTH: usize = 5;
/// A shorter word in quotes is ignored.
const MIN_QUOTED_LENGTH: usize = 3;

/// The quoted words and absolute paths in a line. The last comes first, because an error usually ends with its cause.
pub fn quoted_words(line: &str) -> Vec<&str> {
    const QUOTES: [char; 3] = ['"', '\'', '`'];
    // From `client:` on, a line of nginx describes the request and not the error.
    let line = line.split(", client: ").next().unwrap_or(line);
    let words = line
        .rsplit([' ', '(', ')', '[', ']', ',', '=', '@'])
        .map(|word| word.trim_end_matches([':', '.', ';']));
    let marked = words.filter(|word| {
        word.starts_with('/') || (word.starts_with(QUOTES) && word.ends_with(QUOTES))
    });
    marked
        .map(|word| word.trim_matches(QUOTES))
        .filter(|word| word.len() >= MIN_QUOTED_LENGTH)
        .collect()
}

/// A line of a file with one name and at most one value.
struct Setting<'a> {
    at: FileLine,
    value: Option<&'a str>,
}

impl Setting<'_> {
    /// The name is stored in the place where a [`FileLine`] otherwise has an address.
    fn name(&self) -> &str {
        &self.at.written
    }

    fn is_named_in(&self, error: &str) -> bool {
        let name = self.name();
        // A name of several parts is distinctive enough without quotes.
        let is_compound = name.contains(['-', '_']);
        name.len() >= MIN_NAME_LENGTH
            && (quoted_words(error).contains(&name) || (is_compound && error.contains(name)))
    }
}

fn parse_settings(files: &[(String, String)]) -> Vec<Setting<'_>> {
    const SOURCE_EXTENSIONS: [&str; 6] = [".js", ".mjs", ".php", ".py", ".rb", ".sh"];
    let mut settings = Vec::new();
    for (path, text) in files
        .iter()
        .filter(|(path, _)| !SOURCE_EXTENSIONS.iter().any(|end| path.ends_with(end)))
    {
        for (number, line) in (1..).zip(text.lines()) {
            let (name, value) = match Vec::from_iter(super::output::words(line))[..] {
                [name, value] => (name, Some(value)),
                [section] if section.starts_with('[') => (section.trim_matches(['[', ']']), None),
                // Any other line is neither a simple setting nor a section header.
                _ => continue,
            };
            if is_reportable_name(name) {
                settings.push(Setting {
                    at: FileLine::new(path, number, name),
                    value,
                });
            }
        }
    }
    settings
}

/// The setting in these files whose value an error quotes last, or whose name it spells differently. Only the name is kept.
pub fn quoted_setting<'a>(
    mut errors: impl Iterator<Item = &'a String>,
    files: &[(String, String)],
) -> Option<FileLine> {
    let settings = parse_settings(files);
    let found = errors.find_map(|error| {
        find_by_value(&settings, error).or_else(|| find_misspelt(&settings, error))
    })?;
    Some(found.at.clone())
}

fn find_by_value<'a>(settings: &'a [Setting<'a>], error: &str) -> Option<&'a Setting<'a>> {
    let last_quoted = quoted_words(error).first().copied();
    // A database puts the schema before the name of a table.
    let without_schema = last_quoted
        .and_then(|word| word.split_once('.'))
        .map(|(_, table)| table);

    settings.iter().find(|setting| {
        let Some(value) = setting.value else {
            return false;
        };
        last_quoted == Some(value)
            || without_schema == Some(value)
            || error.contains(&format!("{}={value}", setting.name()))
    })
}

/// Finds a setting whose name is one typo away from a quoted word that names no setting.
fn find_misspelt<'a>(settings: &'a [Setting<'a>], error: &str) -> Option<&'a Setting<'a>> {
    for word in quoted_words(error) {
        let distance = |setting: &Setting<'_>| strsim::osa_distance(setting.name(), word);
        let nearest = settings.iter().min_by_key(|setting| distance(setting))?;
        if word.len() >= MIN_NAME_LENGTH && distance(nearest) == 1 {
            return Some(nearest);
        }
    }
    None
}

/// The setting of a server that an error of its client names.
pub fn named_setting<'a>(
    mut errors: impl Iterator<Item = &'a String>,
    files: &[(String, String)],
) -> Option<FileLine> {
    let settings = parse_settings(files);
    let found =
        errors.find_map(|error| settings.iter().find(|setting| setting.is_named_in(error)))?;
    Some(found.at.clone())
}

/// The setting that a program repeats as a whole line, in quotes, when it refuses its configuration.
pub fn echoed_setting(output: &str, files: &[(String, String)]) -> Option<FileLine> {
    const LAST_LINES: usize = 5;

    output
        .lines()
        .rev()
        .take(LAST_LINES)
        .filter_map(first_quotation)
        .find_map(|echoed| find_identical_line(echoed, files))
}

/// The text in the first quotes, such as `protected-mode nos` in Redis's `>>> 'protected-mode nos'`.
fn first_quotation(line: &str) -> Option<&str> {
    line.split(['\'', '"']).nth(1)
}

fn find_identical_line(echoed: &str, files: &[(String, String)]) -> Option<FileLine> {
    let (name, _) = echoed.split_once([' ', '=', ':'])?;
    if !is_reportable_name(name) {
        return None;
    }

    for (path, text) in files {
        if let Some((number, _)) = (1..)
            .zip(text.lines())
            .find(|(_, line)| line.trim() == echoed)
        {
            return Some(FileLine::new(path, number, name));
        }
    }
    None
}

fn is_reportable_name(name: &str) -> bool {
    !swarm_redaction::is_secret(name)
        && name
            .bytes()
            .all(|byte| byte.is_ascii_alphabetic() || b"._-".contains(&byte))
}

#[cfg(test)]
mod tests {
    #[test]
    fn a_line_that_the_program_repeats_is_found() {
        let files = [(
            "/redis.conf".to_owned(),
            "port 6379\nprotected-mode nos\n".to_owned(),
        )];
        let found = super::echoed_setting(
            ">>> 'protected-mode nos'\nargument must be 'yes' or 'no'\n",
            &files,
        )
        .unwrap();
        assert_eq!((found.line, found.written.as_str()), (2, "protected-mode"));
    }

    #[test]
    fn the_last_quoted_value_leads_to_its_line() {
        let error =
            r#"connection to server at "store" (10.0.1.2) failed: database "shop" does not exist"#
                .to_owned();
        let files = [(
            "/app.yml".to_owned(),
            "host: store\nname: 'shop'\n".to_owned(),
        )];
        let found = super::quoted_setting([&error].into_iter(), &files).unwrap();
        assert_eq!((found.line, found.written.as_str()), (2, "name"));
    }
}
