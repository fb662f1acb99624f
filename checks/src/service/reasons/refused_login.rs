//! Why a server refuses the password or the token of a service.

use super::Reason;
use swarm_facts::connection::Origin;
use swarm_facts::hidden::is_password;
use swarm_facts::only;
use swarm_facts::service::Service;
use swarm_model::apps::workload::{base_name, is_stateful};
use swarm_model::paths::{ClientService, Server};
use swarm_model::remedies::spec_value;
use swarm_model::remedy::shell_quote;
use swarm_model::tasks::exit_output::Explained;
use swarm_model::{CheckContext, Target};

/// The database that refuses the login. `None` also where its name leads to several services.
pub(super) fn server<'a>(
    cause: &Explained<'_>,
    client_service: &ClientService<'a>,
    ctx: &CheckContext<'a>,
) -> Option<Server<'a>> {
    let own = client_service.networks();
    let is_unique = |host: &str| {
        ctx.services_called(host)
            .filter(|it| own.iter().any(|id| it.goes_by(host, id)))
            .nth(1)
            .is_none()
    };
    let configured = client_service
        .dependencies
        .iter()
        .filter(|dependency| dependency.origin != Origin::Output);
    let hosts = configured
        .map(|it| it.host.as_str())
        .filter(|host| is_unique(host));
    let servers = hosts.filter_map(|host| Server::behind(host, client_service, ctx));
    let databases = servers.filter(|it| {
        it.service
            .is_some_and(|service| is_stateful(&service.image))
    });
    // Of several, the one that the line names.
    let is_named = |service: &Service| service.names().any(|name| cause.line.contains(name));
    let found = databases
        .min_by_key(|it| !it.service.is_some_and(is_named))
        .or_else(|| sharing_a_secret(client_service, ctx));
    if cause.error.row.ambiguous {
        return None;
    }
    found
}

/// The only database that has a secret of the client, whose image may have the address.
fn sharing_a_secret<'a>(
    client_service: &ClientService<'a>,
    ctx: &CheckContext<'a>,
) -> Option<Server<'a>> {
    let client = client_service.service?;
    let databases = ctx.known_services().iter().filter(|other| {
        other.id != client.id && is_stateful(&other.image) && shared_secret(client, other).is_some()
    });
    let only = only(databases)?;
    Some(Server::of(only, &client_service.networks(), ctx))
}

fn shared_secret<'a>(client: &'a Service, database: &Service) -> Option<&'a String> {
    client
        .secrets
        .iter()
        .map(|(secret, _)| secret)
        .find(|secret| database.secrets.iter().any(|(own, _)| own == *secret))
}

/// A database that has made its data with its present secret accepts that secret, so the client sends something else.
fn unused_secret(client: &Service, database: &Service, ctx: &CheckContext<'_>) -> Option<Reason> {
    let secret = shared_secret(client, database)?;
    let mount = database
        .mounts
        .iter()
        .find(|mount| mount.is_local_volume())?;
    let volumes = ctx
        .snapshot
        .hosts
        .iter()
        .flat_map(|host| host.volumes.items());
    let created = volumes
        .filter(|volume| volume.name == mount.source)
        .map(|volume| volume.created)
        .min()??;
    (created.as_second() >= database.updated?.as_second()).then(|| Reason {
        clause: format!(
            "it does not send the secret {secret}, with which {} was set up",
            database.name
        ),
        remedy: remedy!(
            "service/read-the-secret",
            Target::AnyManager,
            client = client.name,
            secret,
            image = client.image
        ),
    })
}

pub(super) fn reason<'a>(
    cause: &Explained<'_>,
    client: &'a Service,
    ctx: &CheckContext<'a>,
) -> Option<Reason> {
    let client_service = ClientService::of_service(client, ctx)?;
    let server = server(cause, &client_service, ctx);
    let database = server.as_ref().and_then(|server| server.service);
    let is_shared = |secret: &String| {
        database.is_some_and(|it| it.secrets.iter().any(|(own, _)| own == secret))
    };
    let has_break = |file: &String| {
        client_service
            .log_source
            .is_some_and(|(it, _)| it.with_line_break.contains(file))
    };
    let suspect = |(secret, file): &&(String, String)| {
        has_break(file) && (database.is_none() || is_shared(secret))
    };
    if let Some((secret, file)) = client.secrets.iter().find(suspect) {
        return Some(line_break(&client_service, secret, file));
    }
    // It sends the path of the secret, and not its content.
    let sends_path = client.env.iter().any(|(name, value)| {
        is_password(name) && value.starts_with("/run/secrets/") && !name.ends_with("_FILE")
    });
    let (server, database) = server.zip(database)?;
    if sends_path {
        return None;
    }
    let is_same =
        |(_, own): &(String, usize)| database.hidden.logins.iter().any(|(_, other)| own == other);
    if !client.secrets.iter().any(|(secret, _)| is_shared(secret))
        && !client.hidden.logins.iter().any(is_same)
    {
        different(client, database)
    } else if lacks_user(database, ctx) {
        // PostgreSQL answers an unknown user in the same words, and only its own log has the difference.
        None
    } else {
        unused_secret(client, database, ctx).or_else(|| older_in_data(&server, database))
    }
}

/// The official images remove the line break when they read a secret, and most programs do not.
fn line_break(client: &ClientService<'_>, secret: &str, file: &str) -> Reason {
    let (name, new) = (shell_quote(client.name), format!("{secret}.2"));
    let container = client
        .container
        .map(|(it, _)| shell_quote(&it.name))
        .unwrap_or_default();
    let path = shell_quote(&format!("/run/secrets/{file}"));
    let commands = [
        format!(
            "docker exec {container} cat {path} | tr -d '\\r\\n' | docker secret create {} -",
            shell_quote(&new)
        ),
        format!(
            "docker service update --secret-rm {} --secret-add {} {name}",
            shell_quote(secret),
            shell_quote(&format!("source={new},target={file}"))
        ),
    ];
    let in_stack_file = client.service.and_then(Service::stack).map(|stack| {
        step!(
            "service/name-new-secret",
            Target::AnyManager,
            stack,
            secret,
            new
        )
    });
    Reason {
        clause: format!("its secret {secret} ends with a line break, as echo writes it"),
        remedy: remedy!(
            "service/secret-without-line-break",
            client.node(),
            client = client.name
        )
        .running(commands)
        .then(in_stack_file),
    }
}

fn lacks_user<'a>(database: &'a Service, ctx: &CheckContext<'a>) -> bool {
    let log = ClientService::of_service(database, ctx).and_then(|server| server.log_source);
    log.is_some_and(|(log, _)| {
        log.present_errors()
            .any(|line| line.contains("Role \"") && line.contains("does not exist"))
    })
}

/// An image sets the password only while the data folder is empty.
fn older_in_data(server: &Server<'_>, database: &Service) -> Option<Reason> {
    database.mounts.iter().find(|mount| mount.kind != "tmpfs")?;
    let name = &database.name;
    let filter = shell_quote(&format!("label=com.docker.swarm.service.name={name}"));
    let script = r#"echo "ALTER USER CURRENT_USER PASSWORD :'\''new'\''" | psql -U "${POSTGRES_USER:-postgres}" -d postgres -v new="${POSTGRES_PASSWORD:-$(cat "$POSTGRES_PASSWORD_FILE")}""#;
    let command =
        format!("docker exec \"$(docker ps -q -f {filter} | head -n 1)\" sh -c '{script}'");
    let command = ["postgres", "postgis", "timescaledb"]
        .contains(&base_name(&database.image))
        .then_some(command);
    let node = server
        .instances
        .iter()
        .find_map(|it| it.node.as_ref())
        .map_or(Target::AnyManager, Target::from);
    let changed = if database.hidden.login_changed {
        "was changed, and its"
    } else {
        "is the same, but its"
    };
    Some(Reason {
        clause: format!(
            "the password of {name} {changed} data keeps the one that it was created with"
        ),
        remedy: remedy!("service/change-database-password", node, name).running(command),
    })
}

fn different(client: &Service, database: &Service) -> Option<Reason> {
    let (own, _) = client.hidden.logins.first()?;
    if client.hidden.logins.len() != 1 {
        return None;
    }
    let (its, _) = database
        .hidden
        .logins
        .iter()
        .min_by_key(|(name, _)| name.contains("ROOT"))?;
    let value = spec_value(database, false, &format!("s/^{its}=//p"));
    let is_plain = |name: &str| shell_quote(name) == name;
    let command = format!(
        "docker service update --env-add \"{own}={value}\" {}",
        shell_quote(&client.name)
    );
    let command = (is_password(own) && is_plain(own) && is_plain(its)).then_some(command);
    let remedy = remedy!(
        "service/share-database-password",
        Target::AnyManager,
        client = client.name,
        database = database.name,
        own
    )
    .running(command);
    Some(Reason {
        clause: format!(
            "the password in {own} differs from {its} of {}",
            database.name
        ),
        remedy: if is_same_account(client, database, its) {
            remedy
        } else {
            remedy.on_claim()
        },
    })
}

/// Whether the specifications show that the client logs in as the user whose password the database has in this variable. A client
/// with an account of its own has another password by design, and must not get that of the administrator.
fn is_same_account(client: &Service, database: &Service, variable: &str) -> bool {
    let account = match database.env.get(&variable.replace("PASSWORD", "USER")) {
        Some(user) => user.as_str(),
        None if variable.contains("ROOT") => "root",
        None if variable.starts_with("POSTGRES") => "postgres",
        // A server such as Redis has one password and no users.
        None => return !client.env.keys().any(|name| name.contains("USER")),
    };
    let in_variable = client
        .env
        .iter()
        .any(|(name, value)| name.contains("USER") && value == account);
    let words: Vec<&str> = client
        .command
        .iter()
        .chain(&client.args)
        .flat_map(|text| text.split([' ', '=']))
        .collect();
    let in_command = words
        .windows(2)
        .any(|pair| ["-U", "-u", "--user", "--username"].contains(&pair[0]) && pair[1] == account);
    !account.contains("***") && (in_variable || in_command)
}
