//! Servers that listen only on the loopback address, by their command: because of an option, or because no option says
//! otherwise.

use swarm_catalogue::programs::{LoopbackServer, PROGRAMS, has};

/// A server that listens only on the loopback address.
pub struct Loopback {
    /// The words that start it.
    pub program: String,
    /// The option with the loopback address; `None` where it is the default.
    pub option: Option<String>,
    /// Whether no configuration file may say otherwise.
    pub certain: bool,
    /// What to write.
    pub fix: &'static str,
}

/// The server that a command starts, where it listens only on the loopback address.
pub fn loopback_server<'a>(
    command: &'a [String],
    mut variables: impl Iterator<Item = &'a str>,
) -> Option<Loopback> {
    // A shell has the whole line in one word.
    let words: Vec<&str> = command
        .iter()
        .flat_map(|word| word.split_whitespace())
        .map(|word| word.trim_matches(['"', '\'', ';', '&']))
        .collect();
    let begins = |at: usize, server: &LoopbackServer| {
        server.words.iter().enumerate().all(|(number, wanted)| {
            let word = words.get(at + number).copied().unwrap_or_default();
            let word = if number == 0 { word.rsplit('/').next().unwrap_or_default() } else { word };
            word == wanted
        })
    };
    let (at, server) = (0..words.len())
        .find_map(|at| Some((at, PROGRAMS.loopback_servers.iter().find(|server| begins(at, server))?)))?;
    let rest = words.get(at + server.words.len()..)?;
    if variables.any(|name| has(&server.variables, name))
        || rest.iter().any(|word| has(&server.otherwise, word))
    {
        return None;
    }
    let program = server.words.join(" ");
    let option = rest.iter().enumerate().find_map(|(at, word)| {
        let (name, value) = match word.split_once('=') {
            Some((name, value)) => (name, Some(value)),
            None => (*word, rest.get(at + 1).copied()),
        };
        if has(&server.options, "") && at == 0 && !word.starts_with('-') {
            return Some((*word, *word));
        }
        let named = has(&server.options, name).then(|| (*word, value.unwrap_or_default()));
        // `-b0.0.0.0:80`.
        let joined = server
            .options
            .iter()
            .filter(|option| option.len() == 2)
            .find_map(|option| word.strip_prefix(option.as_str()));
        named.or_else(|| joined.filter(|value| !value.is_empty()).map(|value| (*word, value)))
    });
    let by_file = server.otherwise.iter().any(|option| matches!(option.as_str(), "-c" | "--config"));
    let by_default = |program| Loopback { program, option: None, certain: !by_file, fix: &server.fix };
    match option {
        None => Some(by_default(program)),
        // A bare port leaves the default address.
        Some((_, value))
            if !value.is_empty() && value.bytes().all(|digit| digit.is_ascii_digit()) && value != "0" =>
        {
            has(&server.options, "").then(|| by_default(program))
        }
        Some((_, value)) if is_loopback(value) => {
            Some(Loopback { program, option: Some(value.to_owned()), certain: true, fix: &server.fix })
        }
        Some(_) => None,
    }
}

fn is_loopback(address: &str) -> bool {
    let host = match address.strip_prefix('[') {
        Some(rest) => rest.split(']').next().unwrap_or_default(),
        None if address.matches(':').count() == 1 => address.split(':').next().unwrap_or_default(),
        None => address,
    };
    host == "localhost" || host == "::1" || host.starts_with("127.")
}

#[cfg(test)]
mod tests {
    use super::loopback_server;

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
        assert_eq!(found("uvicorn a:b --host 127.0.0.1"), Some(Some("127.0.0.1".into())));
        assert_eq!(found("php -S localhost:8000"), Some(Some("localhost:8000".into())));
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
}
