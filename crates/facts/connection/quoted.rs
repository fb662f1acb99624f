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
                    && !redaction::is_secret(name)
                    && name.bytes().all(|byte| byte.is_ascii_alphabetic() || b"._-".contains(&byte))
                {
                    return Some(FileLine::new(path, number, name));
                }
            }
        }
    }
    None
}

#[cfg(test)]
mod tests {
    #[test]
    fn the_last_quoted_value_leads_to_its_line() {
        let error =
            r#"connection to server at "store" (10.0.1.2) failed: database "shop" does not exist"#.to_owned();
        let files = [("/app.yml".to_owned(), "host: store\nname: 'shop'\n".to_owned())];
        let found = super::quoted_setting([&error].into_iter(), &files).unwrap();
        assert_eq!((found.line, found.written.as_str()), (2, "name"));
    }
}
