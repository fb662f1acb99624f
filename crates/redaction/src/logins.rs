//! Finds passwords on the command lines of programs such as `mysql`, `redis-cli` and `curl`.

use super::scan::{
    Cursor, Quote, bare_next_item, begins, is_name_char, quoted_next_item, skip_while, word_value,
};
use std::ops::Range;

/// How many bytes of a command line are searched before or after a flag.
const REACH: usize = 400;

#[derive(Clone, Copy, PartialEq)]
enum FlagValue {
    Password,
    /// A user, a colon and the password.
    Login,
}

/// The programs that take a password after a one-letter flag.
const FLAGS: &[(&str, u8, FlagValue)] = &[
    ("mysql", b'p', FlagValue::Password),
    ("mariadb", b'p', FlagValue::Password),
    ("mongo", b'p', FlagValue::Password),
    ("sshpass", b'p', FlagValue::Password),
    ("login", b'p', FlagValue::Password),
    ("cqlsh", b'p', FlagValue::Password),
    ("redis-cli", b'a', FlagValue::Password),
    ("valkey-cli", b'a', FlagValue::Password),
    ("keydb-cli", b'a', FlagValue::Password),
    ("sqlcmd", b'P', FlagValue::Password),
    ("mosquitto", b'P', FlagValue::Password),
    ("ldap", b'w', FlagValue::Password),
    ("curl", b'u', FlagValue::Login),
    ("curl", b'U', FlagValue::Login),
    ("smbclient", b'U', FlagValue::Login),
];

pub(super) fn programs() -> impl Iterator<Item = &'static str> {
    FLAGS.iter().map(|(program, ..)| *program)
}

/// Finds the password of the flag at the cursor: `-p value`, `-pvalue` or `-u user:password`, in a line or a list.
pub(super) fn flag_password(cursor: &Cursor<'_>) -> Option<Range<usize>> {
    let Cursor { text, pos, .. } = *cursor;
    let is_inside_word = text[..pos].ends_with(is_name_char);
    if is_inside_word {
        return None;
    }
    // An iptables rule has such flags too, and its comment may name one of the programs.
    if text[cursor.line_start..pos].starts_with("-A ") {
        return None;
    }

    let start = skip_while(text, pos, |b| b == b'-');
    let end = skip_while(text, start, |b| b.is_ascii_alphanumeric() || b == b'-');
    let dashes = start - pos;
    if dashes > 1 {
        long_flag_password(cursor, start..end)
    } else {
        short_flag_password(cursor, start..end)
    }
}

fn long_flag_password(cursor: &Cursor<'_>, flag: Range<usize>) -> Option<Range<usize>> {
    let Cursor { text, pos, .. } = *cursor;
    let name = &text[flag.clone()];
    let is_curl_login = matches!(name, "user" | "proxy-user") && follows_program(text, pos, "curl");
    if !is_curl_login && name != "user" {
        return None;
    }

    let password = password_in_login(text, value_after_flag(cursor, flag.end)?)?;
    (is_curl_login || is_password_rather_than_group(text, pos, &password)).then_some(password)
}

fn short_flag_password(cursor: &Cursor<'_>, flag: Range<usize>) -> Option<Range<usize>> {
    let Cursor { text, pos, .. } = *cursor;
    let name = &text[flag.clone()];
    let known = FLAGS.iter().find(|&&(program, letter, form)| {
        has_letter(name, letter, form) && follows_program(text, pos, program)
    });
    let Some(&(_, letter, form)) = known else {
        return if name == "p" {
            unknown_program_password(cursor, flag.end)
        } else {
            None
        };
    };

    let value = if has_attached_value(cursor, &flag, letter) {
        word_value(cursor, flag.start + 1)
    } else {
        value_after_flag(cursor, flag.end)?
    };
    match form {
        FlagValue::Login => password_in_login(text, value),
        // In `mysql -p -e x` the flag has no value, and the next flag follows.
        FlagValue::Password if text[value.clone()].starts_with('-') => None,
        FlagValue::Password => Some(value),
    }
}

/// Whether a flag, without its dash, uses the option with this letter.
fn has_letter(flag: &str, letter: u8, form: FlagValue) -> bool {
    // In a group such as `-fsSu`, the last letter takes the value.
    let ends_group = form == FlagValue::Login
        && flag.bytes().all(|b| b.is_ascii_alphabetic())
        && flag.ends_with(char::from(letter));
    flag.as_bytes().first() == Some(&letter) || ends_group
}

/// Whether the value follows the letter directly, as in `-pvalue`, `-p'value'` or `-p"value"`.
fn has_attached_value(cursor: &Cursor<'_>, flag: &Range<usize>, letter: u8) -> bool {
    let text = cursor.text;
    if flag.len() > 1 {
        return text.as_bytes()[flag.start] == letter;
    }
    match Quote::after(text, flag.end) {
        Some(quote) => !quote.closes(cursor, flag.end),
        None => !text[flag.end..].starts_with([' ', ',', '\\', '\n']),
    }
}

/// Finds a password by its position: `add_user name value`, `mysqladmin password value`, `echo value | ... --password-stdin`.
pub(super) fn positional_password(cursor: &Cursor<'_>) -> Option<Range<usize>> {
    const USER_VERBS: [&str; 3] = ["add_user ", "change_password ", "authenticate_user "];
    let Cursor { text, pos, .. } = *cursor;
    let rest = &text[pos..];

    if let Some(verb) = USER_VERBS.iter().find(|verb| begins(rest, verb)) {
        let user = next_shell_word(text, pos + verb.len());
        Some(next_shell_word(text, user.end))
    } else if rest.starts_with("password ") && follows_program(text, pos, "mysqladmin") {
        Some(next_shell_word(text, pos + "password ".len()))
    } else if rest.starts_with("echo ") || rest.starts_with("printf ") {
        piped_password(text, pos)
    } else if rest.starts_with("htpasswd ") {
        htpasswd_password(text, pos)
    } else {
        None
    }
}

/// Finds the value in `echo value | docker login --password-stdin` or `| docker secret create`, unless it is a variable.
fn piped_password(text: &str, pos: usize) -> Option<Range<usize>> {
    let line = text[pos..text.floor_char_boundary(pos + REACH)]
        .lines()
        .next()?;
    let reader = line.find("-stdin").or_else(|| line.find("secret create"))?;
    let (command, _) = line[..reader].rsplit_once('|')?;

    let (_, mut arguments) = command.split_once(' ')?;
    for option in ["-n ", "%s ", "'%s' ", "\"%s\" "] {
        arguments = arguments.strip_prefix(option).unwrap_or(arguments);
    }
    let unquoted = arguments.trim_start_matches([' ', '"', '\'', '\\']);
    let is_quoted = unquoted.len() < arguments.trim_start().len();
    let is_variable = unquoted.starts_with('$') && !arguments.starts_with('\'');
    let is_other_command = !is_quoted && unquoted.contains([';', '&']);

    let start = pos + command.len() - unquoted.len();
    let value = unquoted.trim_end_matches([' ', '"', '\'', '\\']);
    (!is_variable && !is_other_command).then_some(start..start + value.len())
}

/// With `-b`, the last argument of `htpasswd` is the password.
fn htpasswd_password(text: &str, pos: usize) -> Option<Range<usize>> {
    let (command, _) = split_off_command(&text[pos..])?;
    let has_batch_flag = command
        .split(' ')
        .any(|word| word.starts_with('-') && word.contains('b'));
    if !has_batch_flag {
        return None;
    }

    let command = command.trim_end();
    let last_space = command.rfind(' ')?;
    Some(pos + last_space + 1..pos + command.len())
}

/// Splits a text after its first shell command. Returns `None` if that does not end within [`REACH`].
fn split_off_command(text: &str) -> Option<(&str, &str)> {
    let near = &text[..text.floor_char_boundary(REACH)];
    match near.find(['\n', '"', '\\', '|', ';', '&', '>']) {
        Some(end) => Some(near.split_at(end)),
        None if near.len() == text.len() => Some((near, "")),
        None => None,
    }
}

fn next_shell_word(text: &str, from: usize) -> Range<usize> {
    let start = skip_while(text, from, |b| b == b' ');
    let end = skip_while(text, start, |b| {
        b.is_ascii_graphic() && !b"\"'\\|;&".contains(&b)
    });
    start..end
}

/// Takes the `-p value` of an unknown program for a password, unless it looks like a port, a protocol or a path.
fn unknown_program_password(cursor: &Cursor<'_>, end: usize) -> Option<Range<usize>> {
    const PROTOCOLS: [&str; 8] = [
        "tcp",
        "udp",
        "icmp",
        "icmpv6",
        "ipv6-icmp",
        "esp",
        "sctp",
        "all",
    ];

    let text = cursor.text;
    let reach = text.floor_char_boundary(end + REACH);
    let line_end = text[end..reach]
        .find('\n')
        .map_or(reach, |length| end + length);
    // A `-j` later on the line shows that this is an iptables rule.
    if text[end..line_end].contains(" -j ") {
        return None;
    }

    let found = value_after_flag(cursor, end)?;
    let value = &text[found.clone()];
    let has_letters = value.bytes().any(|b| b.is_ascii_alphabetic());
    let is_flag_or_placeholder = value.starts_with(['-', '$', '{', '%', '!']);
    let is_path_or_port_mapping = value.contains(['/', ':']);
    let is_password = has_letters
        && !is_flag_or_placeholder
        && !is_path_or_port_mapping
        && !PROTOCOLS.contains(&value);
    is_password.then_some(found)
}

/// The value after a flag that ends at `end`: after `=` or a space, or in the next item of a list.
fn value_after_flag(cursor: &Cursor<'_>, end: usize) -> Option<Range<usize>> {
    let text = cursor.text;
    if let Some(closed) = Quote::after(text, end) {
        return quoted_next_item(text, &closed);
    }
    if text[end..].starts_with([' ', '=']) {
        let start = skip_while(text, end, |b| matches!(b, b' ' | b'='));
        return Some(word_value(cursor, start));
    }
    bare_next_item(cursor, end)
}

/// Whether the value in `--user name:value` is a password. In `1000:1000`, in `app:app` and after `docker`, it is a group.
fn is_password_rather_than_group(text: &str, pos: usize, found: &Range<usize>) -> bool {
    const PROGRAMS_WITH_GROUPS: [&str; 8] = [
        "docker", "podman", "chown", "install", "gosu", "su-exec", "setpriv", "nerdctl",
    ];

    let value = &text[found.clone()];
    let user = text[..found.start - 1]
        .rsplit(|c: char| !c.is_ascii_alphanumeric())
        .next();
    value.bytes().any(|b| !b.is_ascii_digit())
        && user != Some(value)
        && !PROGRAMS_WITH_GROUPS
            .iter()
            .any(|program| follows_program(text, pos, program))
}

/// The password in `user:password`, or in smbclient's `user%password`.
fn password_in_login(text: &str, login: Range<usize>) -> Option<Range<usize>> {
    text[login.clone()]
        .find([':', '%'])
        .map(|colon| login.start + colon + 1..login.end)
}

/// Whether a word that starts with `program` occurs earlier on this line, or earlier in the YAML list that the line is in.
fn follows_program(text: &str, pos: usize, program: &str) -> bool {
    let mut from = pos.saturating_sub(REACH);
    while !text.is_char_boundary(from) {
        from += 1;
    }

    let before = &text[from..pos];
    let line = before.rfind('\n').map_or(0, |end| end + 1);
    let before = if before[line..].trim_start().starts_with("- ") {
        before
    } else {
        &before[line..]
    };

    let begins = |start: usize| !before[..start].ends_with(|c: char| c.is_ascii_alphanumeric());
    before
        .match_indices(program)
        .any(|(start, _)| begins(start))
}

#[cfg(test)]
mod tests {
    use crate::redact;

    #[track_caller]
    fn redacts(text: &str, wanted: &str) {
        assert_eq!(redact(text), wanted);
        assert_eq!(redact(wanted), wanted, "twice is as once");
    }

    #[test]
    fn takes_out_what_clients_are_told() {
        redacts(
            "mysql -u root -phunter2 -e 'select 1'",
            "mysql -u root -p*** -e 'select 1'",
        );
        redacts(
            r#"["CMD-SHELL","mysqladmin ping -uroot -phunter2"]"#,
            r#"["CMD-SHELL","mysqladmin ping -uroot -p***"]"#,
        );
        redacts(
            r#"["mysqladmin","ping","-uroot","-phunter2"]"#,
            r#"["mysqladmin","ping","-uroot","-p***"]"#,
        );
        redacts(
            r#"{"c":"mysql -u root -p\"hunter2\" -e x"}"#,
            r#"{"c":"mysql -u root -p\"***\" -e x"}"#,
        );
        redacts(
            "mysql -u root -p'hunter 2' -e x",
            "mysql -u root -p'***' -e x",
        );
        redacts(
            "redis-cli -h db -a 'hunter 2' ping",
            "redis-cli -h db -a '***' ping",
        );
        redacts(
            r#"["CMD","redis-cli","-a","hunter2","ping"]"#,
            r#"["CMD","redis-cli","-a","***","ping"]"#,
        );
        redacts(
            "- redis-cli\n  - -a\n  - hunter2",
            "- redis-cli\n  - -a\n  - ***",
        );
        redacts(
            "docker login -u bob -p hunter2 registry.example.com",
            "docker login -u bob -p *** registry.example.com",
        );
        redacts(
            r#"["sqlcmd","-U","sa","-P","hunter2","-Q","x"]"#,
            r#"["sqlcmd","-U","sa","-P","***","-Q","x"]"#,
        );
        redacts("tool -p hunter2 -v", "tool -p *** -v");
    }

    #[test]
    fn takes_the_password_from_a_login() {
        redacts(
            "curl -u admin:hunter2 http://a/",
            "curl -u admin:*** http://a/",
        );
        redacts(
            "curl -fsSu admin:hunter2 http://a/",
            "curl -fsSu admin:*** http://a/",
        );
        redacts(
            "curl -uadmin:hunter2 http://a/",
            "curl -uadmin:*** http://a/",
        );
        redacts(
            "curl --user=admin:hunter2 http://a/",
            "curl --user=admin:*** http://a/",
        );
        redacts(
            "curl --proxy-user admin:hunter2 http://a/",
            "curl --proxy-user admin:*** http://a/",
        );
        redacts(
            r#"["CMD","curl","-u","admin:hunter2","x"]"#,
            r#"["CMD","curl","-u","admin:***","x"]"#,
        );
    }

    #[test]
    fn leaves_what_the_same_letters_mean_elsewhere() {
        for text in [
            "docker run -u 1000:1000 --user app:app -p 8080:80/tcp -p 127.0.0.1:443:443 x",
            "mkdir -p /srv/data",
            "-A INPUT -p udp -m udp --dport 4789 -j DROP",
            "-A INPUT -p vrrp -j ACCEPT",
            "-A INPUT -m comment --comment mysql -p vrrp",
            "iptables -p tcp --dport 7946",
            r#"["server","-p","8080"]"#,
            "ls -a x",
            "curl -u",
            "mysql -p",
            "mysql -u root -p -e x",
        ] {
            assert_eq!(redact(text), text);
        }
    }
}
