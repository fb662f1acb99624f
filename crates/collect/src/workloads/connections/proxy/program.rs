//! Which proxy runs, and which files its command line makes it read.

use super::Processes;
use swarm_facts::connection::{PROXY_FILES, Proxy, included_path};
use swarm_facts::service::{Service, base_name};

/// These Caddy commands read a file only if an option names one.
const CADDY_WITHOUT_FILE: [&str; 5] = [
    "docker-proxy",
    "file-server",
    "php-server",
    "respond",
    "reverse-proxy",
];

/// A program whose configuration can be read.
pub(super) struct Program {
    pub(super) proxy: Proxy,
    /// The command line.
    pub(super) words: Vec<String>,
    working_dir: String,
}

impl Program {
    /// Finds the proxies among a container's processes. The first process of each has the options, so later ones are skipped.
    pub(super) fn among(processes: &Processes) -> Vec<Self> {
        let mut programs: Vec<Self> = Vec::new();
        for process in &processes.all {
            let Some(proxy) = proxy_called(&process.name) else {
                continue;
            };
            if programs.iter().any(|known| known.proxy == proxy) {
                continue;
            }

            let mut words = process.command_line();
            if proxy == Proxy::Nginx {
                // nginx replaces its arguments with one title, which repeats them.
                words = words
                    .iter()
                    .flat_map(|title| title.split(' '))
                    .map(str::to_owned)
                    .collect();
            }
            programs.push(Self {
                proxy,
                words,
                working_dir: process.working_dir().unwrap_or_default(),
            });
        }
        programs
    }

    /// The program that the command or the image of a service starts. `None` if they do not show that one runs.
    pub(super) fn of_service(service: &Service) -> Option<Self> {
        let words = command_words(service);
        if let Some((position, proxy)) = find_proxy_in_command(&words) {
            return Some(Self {
                words: words[position..].to_vec(),
                ..Self::assumed(proxy)
            });
        }

        let proxy = proxy_in_image(&service.image)?;
        let runs_proxy = words
            .first()
            .is_none_or(|first| image_starts_proxy(proxy, first));
        runs_proxy.then_some(Self {
            words,
            ..Self::assumed(proxy)
        })
    }

    /// A program that may run, with the command line of its usual image.
    pub(super) fn assumed(proxy: Proxy) -> Self {
        Self {
            proxy,
            words: Vec::new(),
            working_dir: String::new(),
        }
    }

    pub(super) fn has_word(&self, wanted: &str) -> bool {
        self.words.iter().any(|word| word == wanted)
    }

    /// Lists the candidate paths for each main file. The first candidate that exists counts. Only HAProxy usually has several main files.
    pub(super) fn main_files(&self) -> Vec<Vec<String>> {
        let mut named = match self.proxy {
            Proxy::Nginx => return vec![self.nginx_files()],
            // Traefik's files are found through its static configuration.
            Proxy::Traefik => return Vec::new(),
            Proxy::Caddy => self.option_values(&["config", "c", "conf", "caddyfile-path"]),
            Proxy::Haproxy => self.option_values(&["f"]),
            Proxy::Prometheus => self.option_values(&["config.file", "promscrape.config"]),
        };

        if self.proxy == Proxy::Caddy && named.is_empty() {
            if CADDY_WITHOUT_FILE
                .iter()
                .any(|command| self.has_word(command))
            {
                return Vec::new();
            }
            // `caddy run` reads the Caddyfile in its working directory.
            if self.has_word("run") {
                named.push("Caddyfile");
            }
        }
        if named.is_empty() {
            return vec![self.usual_files()];
        }

        let mut files = Vec::new();
        for path in named {
            let path = resolve_in(&self.working_dir, path);
            files.push(match self.proxy {
                // HAProxy's `-f` takes a file or a folder.
                Proxy::Haproxy => vec![path.clone(), format!("{path}/*.cfg")],
                _ => vec![path],
            });
        }
        files
    }

    /// nginx resolves a relative path against its prefix, which is set by `-p` or compiled in.
    fn nginx_files(&self) -> Vec<String> {
        const USUAL_PREFIXES: [&str; 3] = [
            "/etc/nginx",
            "/usr/share/nginx",
            "/usr/local/openresty/nginx",
        ];

        let prefix = self
            .option_values(&["p"])
            .pop()
            .map(|prefix| resolve_in(&self.working_dir, prefix));

        // `-c` names the main file. Of a repeated option, the last value counts.
        match (self.option_values(&["c"]).pop(), prefix) {
            (Some(path), Some(prefix)) => vec![resolve_in(&prefix, path)],
            (Some(path), None) => USUAL_PREFIXES
                .iter()
                .map(|prefix| resolve_in(prefix, path))
                .collect(),
            (None, Some(prefix)) => [
                vec![resolve_in(&prefix, "conf/nginx.conf")],
                self.usual_files(),
            ]
            .concat(),
            (None, None) => self.usual_files(),
        }
    }

    fn usual_files(&self) -> Vec<String> {
        let known_files = PROXY_FILES
            .into_iter()
            .filter(|(proxy, _)| *proxy == self.proxy);
        let mut paths: Vec<String> = known_files.map(|(_, path)| path.to_owned()).collect();
        // The first path that exists counts, so OpenResty's own has to come before that of nginx.
        if self.words.iter().any(|word| word.contains("openresty")) {
            paths.sort_by_key(|path| !path.contains("openresty"));
        }
        paths
    }

    /// Finds the values of these options, written as `-name value` or `-name=value`.
    fn option_values(&self, names: &[&str]) -> Vec<&str> {
        let mut values = Vec::new();
        for (position, word) in self
            .words
            .iter()
            .enumerate()
            .filter(|(_, word)| word.starts_with('-'))
        {
            let option = word.trim_start_matches('-');
            let (name, value) = match option.split_once('=') {
                Some((name, value)) => (name, Some(value)),
                None => (option, self.words.get(position + 1).map(String::as_str)),
            };
            if names.contains(&name) {
                values.extend(value);
            }
        }
        values
    }
}

fn resolve_in(folder: &str, path: &str) -> String {
    included_path(&format!("{folder}/"), path)
}

/// Finds the first word that starts a proxy, and its position.
fn find_proxy_in_command(words: &[String]) -> Option<(usize, Proxy)> {
    let (position, proxy) = words
        .iter()
        .enumerate()
        .find_map(|(position, word)| Some((position, proxy_started_by(word)?)))?;
    // After a leading option, a word such as `/traefik` is only an argument of the image's entrypoint.
    let is_argument = position > 0 && words[0].starts_with('-');
    if is_argument {
        None
    } else {
        Some((position, proxy))
    }
}

/// Whether a proxy's image still starts the proxy if its command begins with `first_word`. An option goes to the proxy, and
/// a script such as `/start.sh` is assumed to start it, whereas a command such as `sleep` replaces it.
fn image_starts_proxy(proxy: Proxy, first_word: &str) -> bool {
    let is_caddy_command = first_word == "run" || CADDY_WITHOUT_FILE.contains(&first_word);
    first_word.starts_with('-')
        || first_word.ends_with(".sh")
        || (proxy == Proxy::Caddy && is_caddy_command)
}

/// The program that an image is named after.
pub(super) fn proxy_in_image(image: &str) -> Option<Proxy> {
    Proxy::in_image(image).or(proxy_called(base_name(image)))
}

/// The kernel truncates a process name to 15 bytes, hence `victoria-metric`.
fn proxy_called(executable: &str) -> Option<Proxy> {
    match executable {
        "nginx" | "nginx-debug" | "openresty" => Some(Proxy::Nginx),
        "caddy" | "frankenphp" => Some(Proxy::Caddy),
        "haproxy" => Some(Proxy::Haproxy),
        "traefik" => Some(Proxy::Traefik),
        "prometheus" | "vmagent" | "vmagent-prod" | "victoria-metric" | "victoria-metrics" => {
            Some(Proxy::Prometheus)
        }
        _ => None,
    }
}

/// A path counts as a program only in the root or in a `bin` folder, because `/etc/nginx` is not one.
fn proxy_started_by(word: &str) -> Option<Proxy> {
    let (folder, name) = word.rsplit_once('/').unwrap_or(("", word));
    if folder.is_empty() || folder.ends_with("bin") {
        proxy_called(name)
    } else {
        None
    }
}

/// Returns the command of a service, with the script of `sh -c` split into words.
fn command_words(service: &Service) -> Vec<String> {
    let mut words = Vec::new();
    let mut is_script = false;
    for word in service.command.iter().chain(&service.args) {
        if is_script {
            words.extend(
                word.split_whitespace()
                    .map(|word| word.trim_matches(['"', '\'', ';']).to_owned()),
            );
        } else {
            words.push(word.clone());
        }
        // The next word is a script if this one is `-c`, or combines it with other flags, as `-ec` does.
        is_script = word.starts_with('-') && !word.starts_with("--") && word.ends_with('c');
    }
    words
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_command_line_decides_which_file_counts() {
        for (proxy, line, wanted) in [
            (
                Proxy::Nginx,
                "nginx: master process nginx -g daemon off;",
                "/etc/nginx/nginx.conf",
            ),
            (
                Proxy::Nginx,
                "nginx: master process nginx -c /app/site.conf",
                "/app/site.conf",
            ),
            (
                Proxy::Nginx,
                "nginx: master process nginx -p /app -c conf/site.conf",
                "/app/conf/site.conf",
            ),
            (
                Proxy::Nginx,
                "nginx: master process /usr/bin/openresty",
                "/usr/local/openresty/nginx/conf/nginx.conf",
            ),
            (Proxy::Caddy, "caddy run --config=sites", "/srv/sites"),
            (Proxy::Caddy, "caddy run", "/srv/Caddyfile"),
            (Proxy::Caddy, "caddy file-server", ""),
            (
                Proxy::Haproxy,
                "haproxy -W -f /a.cfg -f /b.cfg",
                "/a.cfg /b.cfg",
            ),
            (
                Proxy::Prometheus,
                "prometheus --config.file /conf/jobs.yml",
                "/conf/jobs.yml",
            ),
        ] {
            let words = line.split(' ').map(str::to_owned).collect();
            let files = Program {
                proxy,
                words,
                working_dir: "/srv".into(),
            }
            .main_files();
            let first: Vec<&str> = files.iter().map(|paths| paths[0].as_str()).collect();
            assert_eq!(first.join(" "), wanted, "{line}");
        }
    }

    #[test]
    fn a_service_runs_a_proxy_if_its_command_or_its_image_starts_one() {
        for (image, args, wanted) in [
            ("nginx:1.27", &[][..], Some(Proxy::Nginx)),
            ("nginx:1.27", &["/start.sh"], Some(Proxy::Nginx)),
            ("nginx:1.27", &["sleep", "1d"], None),
            (
                "shop/front",
                &["sh", "-c", "./prepare; exec /usr/sbin/nginx"],
                Some(Proxy::Nginx),
            ),
            ("shop/front", &[], None),
            ("busybox", &["httpd", "-f", "-h", "/usr/share/nginx"], None),
            (
                "prom/prometheus",
                &["--web.external-url", "/traefik"],
                Some(Proxy::Prometheus),
            ),
        ] {
            let args = args.iter().map(|word| (*word).to_owned()).collect();
            let service = Service {
                image: image.into(),
                args,
                ..Service::default()
            };
            assert_eq!(
                Program::of_service(&service).map(|program| program.proxy),
                wanted,
                "{:?}",
                service.args
            );
        }
    }
}
