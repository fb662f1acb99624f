//! Servers that listen only on the loopback address, by their command: because of an option, or because no option says
//! otherwise.

/// A server whose default is the loopback address.
struct Server {
    /// The words that start it; the first may have a path before it.
    words: &'static [&'static str],
    /// Options with the address, with or without a port behind it. An empty one is the first argument behind the words.
    options: &'static [&'static str],
    /// Variables with the address.
    variables: &'static [&'static str],
    /// Options that make it listen elsewhere, such as a socket or a configuration file.
    otherwise: &'static [&'static str],
    /// What to write.
    fix: &'static str,
}

const HOST: &[&str] = &["--host"];

/// Source: the manual of each program.
#[rustfmt::skip]
const SERVERS: &[Server] = &[
    Server { words: &["uvicorn"], options: HOST, variables: &["UVICORN_HOST"], otherwise: &["--uds", "--fd"], fix: "--host 0.0.0.0" },
    Server { words: &["fastapi", "dev"], options: HOST, variables: &[], otherwise: &[], fix: "--host 0.0.0.0" },
    Server { words: &["hypercorn"], options: &["-b", "--bind"], variables: &[], otherwise: &["-c", "--config"], fix: "--bind 0.0.0.0:PORT" },
    Server { words: &["gunicorn"], options: &["-b", "--bind"], variables: &["PORT", "GUNICORN_CMD_ARGS"], otherwise: &["-c", "--config"], fix: "--bind 0.0.0.0:PORT" },
    Server { words: &["daphne"], options: &["-b", "--bind"], variables: &[], otherwise: &["-e", "--endpoint", "-u", "--fd"], fix: "-b 0.0.0.0" },
    Server { words: &["flask", "run"], options: &["-h", "--host"], variables: &["FLASK_RUN_HOST"], otherwise: &[], fix: "--host=0.0.0.0" },
    Server { words: &["manage.py", "runserver"], options: &[""], variables: &[], otherwise: &[], fix: "0.0.0.0:PORT behind runserver" },
    Server { words: &["artisan", "serve"], options: HOST, variables: &["SERVER_HOST"], otherwise: &[], fix: "--host=0.0.0.0" },
    Server { words: &["vite"], options: HOST, variables: &[], otherwise: &["build", "-c", "--config"], fix: "--host 0.0.0.0" },
    Server { words: &["ng", "serve"], options: HOST, variables: &[], otherwise: &[], fix: "--host 0.0.0.0" },
    Server { words: &["webpack", "serve"], options: HOST, variables: &[], otherwise: &["-c", "--config"], fix: "--host 0.0.0.0" },
    Server { words: &["astro", "dev"], options: HOST, variables: &[], otherwise: &["--config"], fix: "--host 0.0.0.0" },
    Server { words: &["jekyll", "serve"], options: &["-H", "--host"], variables: &[], otherwise: &["--config"], fix: "--host 0.0.0.0" },
    Server { words: &["hugo", "server"], options: &["--bind"], variables: &[], otherwise: &[], fix: "--bind 0.0.0.0" },
    Server { words: &["mkdocs", "serve"], options: &["-a", "--dev-addr"], variables: &[], otherwise: &[], fix: "--dev-addr 0.0.0.0:8000" },
    Server { words: &["mlflow", "server"], options: &["-h", "--host"], variables: &["MLFLOW_HOST"], otherwise: &[], fix: "--host 0.0.0.0" },
    Server { words: &["mlflow", "ui"], options: &["-h", "--host"], variables: &["MLFLOW_HOST"], otherwise: &[], fix: "--host 0.0.0.0" },
    Server { words: &["tensorboard"], options: HOST, variables: &[], otherwise: &["--bind_all"], fix: "--bind_all" },
    Server { words: &["prefect", "server", "start"], options: HOST, variables: &["PREFECT_SERVER_API_HOST"], otherwise: &[], fix: "--host 0.0.0.0" },
    Server { words: &["dagster-webserver"], options: &["-h", "--host"], variables: &[], otherwise: &[], fix: "-h 0.0.0.0" },
    Server { words: &["dagit"], options: &["-h", "--host"], variables: &[], otherwise: &[], fix: "-h 0.0.0.0" },
    Server { words: &["chroma", "run"], options: HOST, variables: &[], otherwise: &[], fix: "--host 0.0.0.0" },
    Server { words: &["datasette"], options: &["-h", "--host"], variables: &[], otherwise: &[], fix: "-h 0.0.0.0" },
    Server { words: &["php", "-S"], options: &[""], variables: &[], otherwise: &[], fix: "0.0.0.0:PORT behind -S" },
];

/// A server that listens only on the loopback address.
pub(crate) struct Loopback {
    /// The words that start it.
    pub(crate) program: String,
    /// The option with the loopback address; `None` where it is the default.
    pub(crate) option: Option<String>,
    /// Whether no configuration file may say otherwise.
    pub(crate) certain: bool,
    /// What to write.
    pub(crate) fix: &'static str,
}

/// The server that a command starts, where it listens only on the loopback address.
pub(crate) fn loopback_server<'a>(
    command: &'a [String],
    mut variables: impl Iterator<Item = &'a str>,
) -> Option<Loopback> {
    // A shell has the whole line in one word.
    let words: Vec<&str> = command
        .iter()
        .flat_map(|word| word.split_whitespace())
        .map(|word| word.trim_matches(['"', '\'', ';', '&']))
        .collect();
    let begins = |at: usize, server: &Server| {
        server.words.iter().enumerate().all(|(number, wanted)| {
            let word = words.get(at + number).copied().unwrap_or_default();
            let word = if number == 0 { word.rsplit('/').next().unwrap_or_default() } else { word };
            word == *wanted
        })
    };
    let (at, server) =
        (0..words.len()).find_map(|at| Some((at, SERVERS.iter().find(|server| begins(at, server))?)))?;
    let rest = words.get(at + server.words.len()..)?;
    if variables.any(|name| server.variables.contains(&name))
        || rest.iter().any(|word| server.otherwise.contains(word))
    {
        return None;
    }
    let program = server.words.join(" ");
    let option = rest.iter().enumerate().find_map(|(at, word)| {
        let (name, value) = match word.split_once('=') {
            Some((name, value)) => (name, Some(value)),
            None => (*word, rest.get(at + 1).copied()),
        };
        if server.options.contains(&"") && at == 0 && !word.starts_with('-') {
            return Some((*word, *word));
        }
        let named = server.options.contains(&name).then(|| (*word, value.unwrap_or_default()));
        // `-b0.0.0.0:80`.
        let joined = server
            .options
            .iter()
            .filter(|option| option.len() == 2)
            .find_map(|option| word.strip_prefix(option));
        named.or_else(|| joined.filter(|value| !value.is_empty()).map(|value| (*word, value)))
    });
    let by_file = server.otherwise.iter().any(|option| matches!(*option, "-c" | "--config"));
    let by_default = |program| Loopback { program, option: None, certain: !by_file, fix: server.fix };
    match option {
        None => Some(by_default(program)),
        // A bare port leaves the default address.
        Some((_, value))
            if !value.is_empty() && value.bytes().all(|digit| digit.is_ascii_digit()) && value != "0" =>
        {
            server.options.contains(&"").then(|| by_default(program))
        }
        Some((_, value)) if is_loopback(value) => {
            Some(Loopback { program, option: Some(value.to_owned()), certain: true, fix: server.fix })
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
