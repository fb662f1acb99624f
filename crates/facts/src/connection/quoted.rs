//! Programs quote the value that they fail on. The setting with that value is a lead, whatever the error means.

use super::FileLine;

/// The words in quotes and the absolute paths of a line, the last one first: the reason follows what was tried.
pub fn quoted(line: &str) -> Vec<&str> {
    const QUOTES: [char; 3] = ['"', '\'', '`'];
    // What follows this in a line of nginx describes the request, not the error.
    let line = line.split(", client: ").next().unwrap_or(line);
    let words =
        line.rsplit([' ', '(', ')', '[', ']', ',', '=']).map(|word| word.trim_end_matches([':', '.', ';']));
    let marked =
        words.filter(|word| word.starts_with('/') || word.starts_with(QUOTES) && word.ends_with(QUOTES));
    marked.map(|word| word.trim_matches(QUOTES)).filter(|word| word.len() >= 3).collect()
}

/// The setting in these files whose value one of the errors quotes last. Only its name is kept.
pub fn quoted_setting<'a>(
    errors: impl Iterator<Item = &'a String>,
    files: &[(String, String)],
) -> Option<FileLine> {
    const CODE: [&str; 6] = [".js", ".mjs", ".php", ".py", ".rb", ".sh"];
    for value in errors.filter_map(|error| quoted(error).first().copied()) {
        for (path, text) in files.iter().filter(|(path, _)| !CODE.iter().any(|end| path.ends_with(end))) {
            for (number, line) in (1..).zip(text.lines()) {
                let words: Vec<&str> = super::output::words(line).collect();
                if let [name, own] = words[..]
                    && own == value
                    && is_plain(name)
                {
                    return Some(FileLine::new(path, number, name));
                }
            }
        }
    }
    None
}

/// The setting that a program repeats as a whole line, in quotes, when it refuses its configuration.
pub fn echoed_setting(output: &str, files: &[(String, String)]) -> Option<FileLine> {
    const LAST_LINES: usize = 5;
    for echoed in output.lines().rev().take(LAST_LINES).filter_map(|line| line.split(['\'', '"']).nth(1)) {
        let Some((name, _)) = echoed.split_once([' ', '=', ':']).filter(|(name, _)| is_plain(name)) else {
            continue;
        };
        for (path, text) in files {
            if let Some((number, _)) = (1..).zip(text.lines()).find(|(_, line)| line.trim() == echoed) {
                return Some(FileLine::new(path, number, name));
            }
        }
    }
    None
}

fn is_plain(name: &str) -> bool {
    !swarm_redaction::is_secret(name)
        && name.bytes().all(|byte| byte.is_ascii_alphabetic() || b"._-".contains(&byte))
}

#[cfg(test)]
mod tests {
    #[test]
    fn a_line_that_the_program_repeats_is_found() {
        let files = [("/redis.conf".to_owned(), "port 6379\nprotected-mode nos\n".to_owned())];
        let found =
            super::echoed_setting(">>> 'protected-mode nos'\nargument must be 'yes' or 'no'\n", &files)
                .unwrap();
        assert_eq!((found.line, found.written.as_str()), (2, "protected-mode"));
    }

    #[test]
    fn the_last_quoted_value_leads_to_its_line() {
        let error =
            r#"connection to server at "store" (10.0.1.2) failed: database "shop" does not exist"#.to_owned();
        let files = [("/app.yml".to_owned(), "host: store\nname: 'shop'\n".to_owned())];
        let found = super::quoted_setting([&error].into_iter(), &files).unwrap();
        assert_eq!((found.line, found.written.as_str()), (2, "name"));
    }
}
