//! Programs quote the value that they fail on. The setting with that value is a lead, whatever the error means.

use super::FileLine;

/// A shorter name may be in an error by chance.
const MIN_NAME: usize = 5;

/// The words in quotes and the absolute paths of a line, the last one first: the reason follows what was tried.
pub fn quoted(line: &str) -> Vec<&str> {
    const QUOTES: [char; 3] = ['"', '\'', '`'];
    // What follows this in a line of nginx describes the request, not the error.
    let line = line.split(", client: ").next().unwrap_or(line);
    let words = line
        .rsplit([' ', '(', ')', '[', ']', ',', '=', '@'])
        .map(|word| word.trim_end_matches([':', '.', ';']));
    let marked = words
        .filter(|word| word.starts_with('/') || word.starts_with(QUOTES) && word.ends_with(QUOTES));
    marked
        .map(|word| word.trim_matches(QUOTES))
        .filter(|word| word.len() >= 3)
        .collect()
}

/// A line of a file with one name and at most one value.
struct Setting<'a> {
    at: FileLine,
    value: Option<&'a str>,
}

fn settings(files: &[(String, String)]) -> Vec<Setting<'_>> {
    const CODE: [&str; 6] = [".js", ".mjs", ".php", ".py", ".rb", ".sh"];
    let mut settings = Vec::new();
    for (path, text) in files
        .iter()
        .filter(|(path, _)| !CODE.iter().any(|end| path.ends_with(end)))
    {
        for (number, line) in (1..).zip(text.lines()) {
            let (name, value) = match Vec::from_iter(super::output::words(line))[..] {
                [name, value] => (name, Some(value)),
                [section] if section.starts_with('[') => (section.trim_matches(['[', ']']), None),
                _ => continue,
            };
            if is_plain(name) {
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
    let settings = settings(files);
    let with_value = |error: &str| {
        let word = quoted(error).first().copied();
        settings.iter().find(|Setting { at, value }| {
            let Some(value) = *value else { return false };
            // A database puts the schema before the name of a table.
            let is_quoted = word.is_some_and(|word| {
                word == value
                    || word
                        .split_once('.')
                        .is_some_and(|(_, table)| table == value)
            });
            is_quoted || error.contains(&format!("{}={value}", at.written))
        })
    };
    let misspelt = |word: &str| {
        let nearest = settings
            .iter()
            .min_by_key(|setting| strsim::osa_distance(&setting.at.written, word))?;
        (word.len() >= MIN_NAME && strsim::osa_distance(&nearest.at.written, word) == 1)
            .then_some(nearest)
    };
    let found = errors.find_map(|error| {
        with_value(error).or_else(|| quoted(error).into_iter().find_map(misspelt))
    })?;
    Some(found.at.clone())
}

/// The setting of a server that an error of its client names.
pub fn named_setting<'a>(
    mut errors: impl Iterator<Item = &'a String>,
    files: &[(String, String)],
) -> Option<FileLine> {
    let settings = settings(files);
    let is_named = |name: &str, error: &str| {
        name.len() >= MIN_NAME
            && (quoted(error).contains(&name) || name.contains(['-', '_']) && error.contains(name))
    };
    let found = errors.find_map(|error| {
        settings
            .iter()
            .find(|setting| is_named(&setting.at.written, error))
    })?;
    Some(found.at.clone())
}

/// The setting that a program repeats as a whole line, in quotes, when it refuses its configuration.
pub fn echoed_setting(output: &str, files: &[(String, String)]) -> Option<FileLine> {
    const LAST_LINES: usize = 5;
    for echoed in output
        .lines()
        .rev()
        .take(LAST_LINES)
        .filter_map(|line| line.split(['\'', '"']).nth(1))
    {
        let Some((name, _)) = echoed
            .split_once([' ', '=', ':'])
            .filter(|(name, _)| is_plain(name))
        else {
            continue;
        };
        for (path, text) in files {
            if let Some((number, _)) = (1..)
                .zip(text.lines())
                .find(|(_, line)| line.trim() == echoed)
            {
                return Some(FileLine::new(path, number, name));
            }
        }
    }
    None
}

fn is_plain(name: &str) -> bool {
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
