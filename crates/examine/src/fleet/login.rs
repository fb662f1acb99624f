//! One host that ssh reaches: a node that was examined, or the host of `-H ssh://USER@HOST:PORT` and of a docker context with
//! such an address.

use super::arguments::{OWN_ENGINE, collect_arguments, collect_command};
use super::plan::{Target, is_host};
use super::progress::Stage;
use super::ssh::{Output, Ssh};
use crate::request::{self, ExtraFacts};
use std::path::Path;
use std::process::Stdio;
use std::time::Duration;
use swarm_collect::{Endpoint, EndpointError};
use swarm_diagnosis::policy::Policy;
use swarm_facts::Vantage;
use swarm_facts::artifact::{Artifact as _, RecordedVantage};
use swarm_facts::bundle::Bundle;
use swarm_options::{Source, SshArguments};
use swarm_terminal::error::ExpectedError;

/// Time to connect, to copy the program over a slow link, and to collect.
pub(super) const TIMEOUT: Duration = Duration::from_secs(120);

/// How ssh reaches one host.
#[derive(Clone, Debug)]
pub struct Login {
    pub(super) template: SshArguments,
    pub(super) target: Target,
    /// The engine's socket on that host, if the address names one.
    pub(super) socket: Option<String>,
}

/// Collects the facts of the host that the options name: over ssh for an `ssh://` address, and otherwise here.
///
/// # Errors
/// If the options cannot be used, or ssh brings no bundle.
pub(crate) async fn collect(
    source: &Source,
    policy: &Policy,
    asked: ExtraFacts,
) -> Result<Bundle, ExpectedError> {
    // A join is checked from the host that joins, and an offline stack needs no engine.
    let login = if asked.join.is_some() || asked.is_offline() {
        None
    } else {
        Login::of(source)?
    };
    let Some(login) = login else {
        return request::collect(source, policy, asked).await;
    };

    let api_only = policy.selection.coverage().api_only;
    if api_only && let Some(endpoint) = login.dial_engine().await {
        return request::collect_from(endpoint, source, policy, asked).await;
    }

    // The plan of a stack asks the engine about tags and images, which the copy on that host does not know of.
    let engine = match asked.stack {
        Some(_) if !api_only => login.dial_engine().await,
        _ => None,
    };

    // An account that reaches the engine only with sudo gets a copy of this program, also for `--api-only`.
    let log_lines = None;
    let mut arguments = collect_arguments(source, &asked, log_lines);
    if api_only {
        arguments.push("--api-only".to_owned());
    }
    let keep_program = false;
    let mut bundle = login.bundle(source, arguments, keep_program).await?;

    if asked.stack.is_some() {
        super::remote_stack::add_stack(&mut bundle, &login, engine, asked).await?;
    }
    Ok(bundle)
}

impl Login {
    /// The login that the options or the docker context name; `None` for an engine that is reached without ssh.
    ///
    /// # Errors
    /// If the address is malformed, or `--root` names a directory of this host.
    pub fn of(source: &Source) -> Result<Option<Self>, ExpectedError> {
        // The collectors cannot connect to an `ssh://` address themselves, so it comes back as an error.
        let Err(EndpointError::Ssh(url)) = request::endpoint(source) else {
            return Ok(None);
        };
        if source.root != Path::new("/") {
            let what = format!(
                "--root is a directory of this host, and {url} is another; add --context default"
            );
            return Err(ExpectedError::usage(what));
        }

        match Self::parse(&url) {
            Some(login) => Ok(Some(login)),
            None => Err(ExpectedError::usage(format!(
                "{url} is not of the form ssh://[USER@]HOST[:PORT][/SOCKET]"
            ))),
        }
    }

    fn parse(url: &str) -> Option<Self> {
        let url = url::Url::parse(url).ok()?;
        let user = url.username();
        let host = url.host_str()?.trim_matches(['[', ']']);

        let socket = Some(url.path()).filter(|path| path.len() > "/".len());
        // The remote shell reads the path, so it must need no quotes.
        let is_odd_path = socket.is_some_and(|path| swarm_model::shell_quote(path) != path);
        let has_other_parts = url.password().is_some() || url.query().is_some() || is_odd_path;
        // A user name is held to the same characters as a host, so that ssh cannot take it for an option.
        let is_user_valid = user.is_empty() || is_host(user);
        if has_other_parts || !is_host(host) || !is_user_valid {
            return None;
        }

        let mut words = Vec::new();
        if let Some(port) = url.port() {
            words.extend(["-p".to_owned(), port.to_string()]);
        }
        if !user.is_empty() {
            words.extend(["-l".to_owned(), user.to_owned()]);
        }
        words.push("{addr}".to_owned());

        let target = Target::new(host.into(), None, host.to_owned());
        Some(Self {
            template: SshArguments(words),
            target,
            socket: socket.map(str::to_owned),
        })
    }

    /// The host's engine, if the account reaches it as the docker command does.
    async fn dial_engine(&self) -> Option<Endpoint> {
        let ssh = Ssh::new(self.template.clone(), TIMEOUT, false, Vec::new()).ok()?;
        let mut arguments = ssh.login_arguments(&self.target)?;
        if let Some(socket) = &self.socket {
            arguments.extend(["env".to_owned(), format!("DOCKER_HOST=unix://{socket}")]);
        }
        // Once the copy of this program has been tried, each further try would only be another login.
        if super::pool::knows(&ssh.fill_template(&self.target)?) {
            return None;
        }
        Endpoint::over_ssh(format!("ssh://{}", self.target.addr), arguments).await
    }

    /// Whether the account is neither root nor may become it. If the login fails, the examination says why.
    pub(crate) async fn lacks_root(&self) -> bool {
        // A key that is restricted to one command prints nothing.
        const ASK: &str = "sh -c '{ [ $(id -u) = 0 ] || sudo -n -l swarm-doctor || sudo -n -l sh; } >/dev/null 2>&1 && echo root'";
        const LOGIN_FAILED: i32 = 255;

        let ssh = Ssh::new(self.template.clone(), TIMEOUT, false, Vec::new()).ok();
        let Some(arguments) = ssh.and_then(|ssh| ssh.login_arguments(&self.target)) else {
            return false;
        };
        #[expect(
            clippy::disallowed_methods,
            reason = "the engine's address names ssh as the way to it"
        )]
        let mut command = tokio::process::Command::new("ssh");
        command
            .args(arguments)
            .arg(ASK)
            .stdin(Stdio::null())
            .kill_on_drop(true);
        let answer = tokio::time::timeout(TIMEOUT, command.output()).await;
        matches!(answer, Ok(Ok(answer))
            if answer.status.code() != Some(LOGIN_FAILED) && !answer.stdout.ends_with(b"root\n"))
    }

    /// A copy of this program examines the host's own engine, which may not be the one at the socket.
    fn ensure_own_engine(&self) -> Result<(), ExpectedError> {
        let other = self.socket.as_deref();
        match other.filter(|path| !matches!(*path, "/var/run/docker.sock" | "/run/docker.sock")) {
            None => Ok(()),
            Some(socket) => Err(ExpectedError::usage(format!(
                "the socket {socket} on {} can be examined only with --api-only, by an account that may use it",
                self.target.name
            ))),
        }
    }

    /// The bundle that the host collects with these arguments.
    pub(super) async fn bundle(
        &self,
        source: &Source,
        arguments: Vec<String>,
        keep_program: bool,
    ) -> Result<Bundle, ExpectedError> {
        self.ensure_own_engine()?;
        let timeout = TIMEOUT.saturating_add(source.listen.unwrap_or_default());
        let ssh = Ssh::new(
            self.template.clone(),
            timeout,
            keep_program,
            collect_command(arguments),
        )?;
        let mut bundle = ssh
            .bundle(&self.target, &Stage::hidden())
            .await
            .map_err(|why| {
                let name = &self.target.name;
                let command = ssh.command_line(&self.target);
                ExpectedError::usage(format!(
                    "cannot examine {name}: {why}; `{command}` has to work without a question"
                ))
            })?;

        // The host has recorded that it was examined locally, but the user is on another machine.
        if RecordedVantage::read(&bundle).peek() == Some(&Vantage::Node) {
            bundle.set_vantage(Vantage::Ssh);
        }
        Ok(bundle)
    }

    /// Runs a command of swarm-doctor for the engine of the host. With `keep_program`, a copied program stays there.
    pub async fn run(
        &self,
        command: &[&str],
        timeout: Duration,
        keep_program: bool,
    ) -> Result<Output, ExpectedError> {
        self.run_with_input(command, "", timeout, keep_program)
            .await
    }

    /// Like [`Self::run`], with one line of standard input, which may hold a secret.
    pub async fn run_with_input(
        &self,
        command: &[&str],
        input: &str,
        timeout: Duration,
        keep_program: bool,
    ) -> Result<Output, ExpectedError> {
        self.ensure_own_engine()?;
        let words = command
            .iter()
            .chain(&OWN_ENGINE)
            .map(|word| (*word).to_owned())
            .collect();
        let mut ssh = Ssh::new(self.template.clone(), timeout, keep_program, words)?;
        ssh.input = input.to_owned();

        let output = ssh.output(&self.target, &Stage::hidden()).await;
        Ok(output.unwrap_or_else(|why| Output {
            bytes: Vec::new(),
            failure: Some(why),
        }))
    }
}

#[cfg(test)]
mod tests {
    use super::Login;

    #[test]
    fn an_address_gives_user_port_and_host() {
        let words = |url| {
            Login::parse(url).map(|it| it.template.0.join(" ").replace("{addr}", &it.target.addr))
        };
        assert_eq!(words("ssh://m1").unwrap(), "m1");
        assert_eq!(
            words("ssh://admin@m1.example:2222/").unwrap(),
            "-p 2222 -l admin m1.example"
        );
        assert_eq!(
            words("ssh://[2001:db8::1]:22").unwrap(),
            "-p 22 2001:db8::1"
        );
        let with_socket = Login::parse("ssh://m1/run/user/1000/docker.sock").unwrap();
        assert_eq!(
            with_socket.socket.as_deref(),
            Some("/run/user/1000/docker.sock")
        );
        assert!(with_socket.ensure_own_engine().is_err());
        for wrong in [
            "ssh://",
            "ssh://-oProxyCommand=x",
            "ssh://-x@m1",
            "ssh://a:b@m1",
            "ssh://m1:x",
            "ssh://m1/a;b.sock",
        ] {
            assert_eq!(words(wrong), None, "{wrong}");
        }
    }
}
