//! Recognises commands that start a server on the loopback address only, either by default or because of an option.

use swarm_catalogue::programs::{LoopbackServer, PROGRAMS, contains_word};

/// A server that listens only on the loopback address.
pub struct LoopbackBinding {
    /// The command that starts the server, such as `flask run`.
    pub program: String,
    /// The value of the option that sets the loopback address. `None` if loopback is the server's default.
    pub option: Option<String>,
    /// False if a configuration file could set another address.
    pub certain: bool,
    /// The change that makes the server reachable.
    pub fix: &'static str,
}

/// Finds a server in the command that listens only on the loopback address.
pub fn loopback_server<'a>(
    command: &'a [String],
    mut variables: impl Iterator<Item = &'a str>,
) -> Option<LoopbackBinding> {
    // With `sh -c`, the whole command line is a single argument.
    let words: Vec<&str> = command
        .iter()
        .flat_map(|word| word.split_whitespace())
        .map(|word| word.trim_matches(['"', '\'', ';', '&']))
        .collect();
    let (server, arguments) =
        (0..words.len()).find_map(|index| server_started_by(&words[index..]))?;

    // A variable, or an option for a socket or a configuration file, may make the server listen elsewhere.
    let has_address_variable = variables.any(|name| contains_word(&server.variables, name));
    let has_overriding_option = arguments
        .iter()
        .any(|word| contains_word(&server.otherwise, word));
    if has_address_variable || has_overriding_option {
        return None;
    }

    let option = match listen_address(server, arguments) {
        None => None,
        // A bare port, as in `runserver 8000`, leaves the default address.
        Some(value) if is_bare_port(value) && takes_positional_address(server) => None,
        Some(value) if is_loopback(value) => Some(value.to_owned()),
        // The server listens on another address.
        Some(_) => return None,
    };
    // A server that has an option for a configuration file may also read such a file by default.
    let may_have_config_file = server
        .otherwise
        .iter()
        .any(|option| matches!(option.as_str(), "-c" | "--config"));

    Some(LoopbackBinding {
        program: server.words.join(" "),
        certain: option.is_some() || !may_have_config_file,
        option,
        fix: &server.fix,
    })
}

/// `0` is no port here, but the short form of `0.0.0.0`.
fn is_bare_port(value: &str) -> bool {
    !value.is_empty() && value.bytes().all(|byte| byte.is_ascii_digit()) && value != "0"
}

/// The catalogue lists a positional address as an option with an empty name.
fn takes_positional_address(server: &LoopbackServer) -> bool {
    contains_word(&server.options, "")
}

/// The server whose command these words begin with, and its arguments.
fn server_started_by<'w>(words: &'w [&'w str]) -> Option<(&'static LoopbackServer, &'w [&'w str])> {
    let (path, rest) = words.split_first()?;
    let program = path.rsplit('/').next()?;
    PROGRAMS.loopback_servers.iter().find_map(|server| {
        let (name, subcommand) = server.words.split_first()?;
        let (given, arguments) = rest.split_at_checked(subcommand.len())?;
        (name == program && subcommand == given).then_some((server, arguments))
    })
}

/// The value of the first argument that says where to listen.
fn listen_address<'w>(server: &LoopbackServer, arguments: &[&'w str]) -> Option<&'w str> {
    // Options may stand before it, as in `runserver --noreload 0.0.0.0:8000`.
    let first = arguments.first().filter(|first| !first.starts_with('-'));
    let with_port = arguments
        .iter()
        .find(|word| !word.starts_with('-') && word.contains(':'));
    if takes_positional_address(server)
        && let Some(address) = first.or(with_port)
    {
        return Some(address);
    }

    for (index, word) in arguments.iter().enumerate() {
        let next = arguments.get(index + 1).copied().unwrap_or_default();
        let (name, value) = word.split_once('=').unwrap_or((word, next));
        if contains_word(&server.options, name) {
            return Some(value);
        }

        // A short option may have its value attached, as in `-b0.0.0.0:80`.
        if let Some((short, value)) = word.split_at_checked(2)
            && contains_word(&server.options, short)
            && !value.is_empty()
        {
            return Some(value);
        }
    }
    None
}

/// Accepts `[::1]:80`, `127.0.0.1:80`, or a host alone. Several colons without brackets are an IPv6 address without a port.
fn is_loopback(address: &str) -> bool {
    let host = match address.strip_prefix('[') {
        Some(rest) => rest.split(']').next().unwrap_or_default(),
        None if address.matches(':').count() == 1 => address.split(':').next().unwrap_or_default(),
        None => address,
    };
    swarm_facts::host_name::is_loopback(host)
}

#[cfg(test)]
mod tests {
    use super::loopback_server;

    /// `Some(None)` is a server that listens on loopback by default, and `Some(Some(value))` one whose option says so.
    fn found(command: &str) -> Option<Option<String>> {
        let words: Vec<String> = command.split(' ').map(str::to_owned).collect();
        loopback_server(&words, std::iter::empty()).map(|found| found.option)
    }

    #[test]
    fn a_default_or_an_option_may_be_the_loopback_address() {
        for command in [
            "uvicorn main:app --port 8000",
            "python -m flask run -p 80",
            "sh -c exec /venv/bin/uvicorn app:app",
            "python manage.py runserver",
            "python manage.py runserver 8000",
            "gunicorn app.wsgi",
            "mlflow server --port 5000",
        ] {
            assert_eq!(found(command), Some(None), "{command}");
        }
        assert_eq!(
            found("uvicorn a:b --host 127.0.0.1"),
            Some(Some("127.0.0.1".into()))
        );
        assert_eq!(
            found("php -S localhost:8000"),
            Some(Some("localhost:8000".into()))
        );
        for command in [
            "uvicorn main:app --host 0.0.0.0",
            "flask run --host=0.0.0.0",
            "python manage.py runserver 0.0.0.0:8000",
            "python manage.py runserver 0:8000",
            "gunicorn -b :8001 app:app",
            "gunicorn -b0.0.0.0:80 app:app",
            "gunicorn -c gunicorn.py app:app",
            "uvicorn a:b --uds /run/a.sock",
            "vite build",
            "npm start",
        ] {
            assert_eq!(found(command), None, "{command}");
        }
    }

    #[test]
    fn an_option_may_stand_before_the_address() {
        let command = ["manage.py", "runserver", "--noreload", "0.0.0.0:8000"].map(String::from);
        assert!(loopback_server(&command, [].into_iter()).is_none());
        assert!(loopback_server(&command[..3], [].into_iter()).is_some());
    }
}
