//! Why a server refuses the password or the token of a service.
//!
//! [`explain`] looks for these reasons, in order: the client's secret ends with a line break; client and database have
//! different passwords; the client does not send the shared secret; the database's data keeps an older password.
//! `hidden.logins` lets us compare the passwords in variables without knowing them.

use super::Reason;
use swarm_facts::connection::Origin;
use swarm_facts::hidden::is_password;
use swarm_facts::only;
use swarm_facts::service::Service;
use swarm_model::UpdateOption;
use swarm_model::apps::workload::{base_name, is_stateful};
use swarm_model::paths::{RunningWorkload, Server};
use swarm_model::remedies::spec_value;
use swarm_model::remedy::shell_quote;
use swarm_model::service_change::update_command;
use swarm_model::service_change::variable_from_shell;
use swarm_model::tasks::exit_output::Explained;
use swarm_model::{CheckContext, Target};

/// Finds the database that refuses the login. A host name that leads to several services is ignored.
pub(super) fn find_database<'a>(
    cause: &Explained<'_>,
    workload: &RunningWorkload<'a>,
    ctx: &CheckContext<'a>,
) -> Option<Server<'a>> {
    // Other causes produce the same message, so the error need not come from a database.
    if cause.error.row.ambiguous {
        return None;
    }

    // Consider the hosts that the client is set up for or connects to, and not those that only appear in its output.
    let databases = workload
        .dependencies
        .iter()
        .filter(|dependency| dependency.origin != Origin::Output)
        .filter(|dependency| !leads_to_several_services(&dependency.host, workload, ctx))
        .filter_map(|dependency| Server::behind(&dependency.host, workload, ctx))
        .filter(|server| {
            server
                .service
                .is_some_and(|service| is_stateful(&service.image))
        });

    // Prefer the database that the error names.
    let is_named = |service: &Service| service.names().any(|name| cause.line.contains(name));
    databases
        .min_by_key(|server| !server.service.is_some_and(is_named))
        .or_else(|| database_sharing_a_secret(workload, ctx))
}

fn leads_to_several_services(
    host: &str,
    client: &RunningWorkload<'_>,
    ctx: &CheckContext<'_>,
) -> bool {
    let networks = client.networks();
    let reachable = ctx
        .services_called(host)
        .filter(|service| networks.iter().any(|id| service.goes_by(host, id)));
    reachable.count() > 1
}

/// The address may be built into the client's image. Then the only database that shares a secret with it is the best guess.
fn database_sharing_a_secret<'a>(
    workload: &RunningWorkload<'a>,
    ctx: &CheckContext<'a>,
) -> Option<Server<'a>> {
    let client = workload.service?;
    let databases = ctx.known_services().iter().filter(|other| {
        other.id != client.id && is_stateful(&other.image) && shared_secret(client, other).is_some()
    });
    let database = only(databases)?;
    Some(Server::of(database, &workload.networks(), ctx))
}

fn shared_secret<'a>(client: &'a Service, database: &Service) -> Option<&'a String> {
    client
        .secrets
        .iter()
        .map(|(secret, _)| secret)
        .find(|secret| has_secret(database, secret))
}

fn has_secret(service: &Service, secret: &str) -> bool {
    service.secrets.iter().any(|(name, _)| name == secret)
}

/// A database whose volume was created with its present secret accepts that secret, so the client must send something else.
fn explain_unused_secret(
    client: &Service,
    database: &Service,
    ctx: &CheckContext<'_>,
) -> Option<Reason> {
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
    // Each node may have a volume of that name, so take the oldest.
    let created = volumes
        .filter(|volume| volume.name == mount.source)
        .map(|volume| volume.created)
        .min()??;

    let is_created_since_last_update = created.as_second() >= database.updated?.as_second();
    is_created_since_last_update.then(|| Reason {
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

pub(super) fn explain<'a>(
    cause: &Explained<'_>,
    client: &'a Service,
    ctx: &CheckContext<'a>,
) -> Option<Reason> {
    let workload = RunningWorkload::of_service(client, ctx)?;
    let server = find_database(cause, &workload, ctx);
    let database = server.as_ref().and_then(|server| server.service);

    for (secret, file) in &client.secrets {
        let has_line_break = workload
            .log_source
            .is_some_and(|(task, _)| task.with_line_break.contains(file));
        // If the database is known, only a secret that it has too can be the password.
        if has_line_break && database.is_none_or(|database| has_secret(database, secret)) {
            return Some(explain_line_break(&workload, secret, file));
        }
    }

    let (server, database) = server.zip(database)?;
    // The client sends no real password, so a comparison would mislead.
    if sends_path_as_password(client) {
        return None;
    }

    if !share_a_password(client, database) {
        explain_different_passwords(client, database)
    } else if lacks_user(database, ctx) {
        // PostgreSQL reports an unknown user to the client as a wrong password. Its own log shows that the user is the problem.
        None
    } else {
        explain_unused_secret(client, database, ctx)
            .or_else(|| explain_old_password_in_data(&server, database))
    }
}

/// Finds a mistake such as `DB_PASSWORD=/run/secrets/db`, where `DB_PASSWORD_FILE` was meant.
fn sends_path_as_password(client: &Service) -> bool {
    client.env.iter().any(|(name, value)| {
        is_password(name) && value.starts_with("/run/secrets/") && !name.ends_with("_FILE")
    })
}

fn share_a_password(client: &Service, database: &Service) -> bool {
    let database_logins = &database.hidden.logins;
    shared_secret(client, database).is_some()
        || client
            .hidden
            .logins
            .iter()
            .any(|(_, password)| database_logins.iter().any(|(_, other)| password == other))
}

/// The official images remove the line break when they read a secret, and most programs do not.
fn explain_line_break(client: &RunningWorkload<'_>, secret: &str, file: &str) -> Reason {
    let new = format!("{secret}.2");
    let container = client
        .container
        .map(|(task, _)| shell_quote(&task.name))
        .unwrap_or_default();
    let path = shell_quote(&format!("/run/secrets/{file}"));
    let commands = [
        format!(
            "docker exec {container} cat {path} | tr -d '\\r\\n' | docker secret create {} -",
            shell_quote(&new)
        )
        .into(),
        update_command(
            [
                UpdateOption::SecretRm.with(secret),
                UpdateOption::SecretAdd.with(format!("source={new},target={file}")),
            ],
            client.name,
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
        .with_commands(commands)
        .then(in_stack_file),
    }
}

/// Whether PostgreSQL logs `Role "NAME" does not exist`.
fn lacks_user<'a>(database: &'a Service, ctx: &CheckContext<'a>) -> bool {
    let log = RunningWorkload::of_service(database, ctx).and_then(|server| server.log_source);
    log.is_some_and(|(log, _)| {
        log.present_errors()
            .any(|line| line.contains("Role \"") && line.contains("does not exist"))
    })
}

/// An image sets the password only while the data folder is empty.
fn explain_old_password_in_data(server: &Server<'_>, database: &Service) -> Option<Reason> {
    let keeps_data = database.mounts.iter().any(|mount| mount.kind != "tmpfs");
    if !keeps_data {
        return None;
    }

    let name = &database.name;
    let filter = shell_quote(&format!("label=com.docker.swarm.service.name={name}"));
    // The script gives the PostgreSQL user the password that the container has now. Other databases get advice without a command.
    let script = r#"echo "ALTER USER CURRENT_USER PASSWORD :'\''new'\''" | psql -U "${POSTGRES_USER:-postgres}" -d postgres -v new="${POSTGRES_PASSWORD:-$(cat "$POSTGRES_PASSWORD_FILE")}""#;
    let command =
        format!("docker exec \"$(docker ps -q -f {filter} | head -n 1)\" sh -c '{script}'");
    let command = ["postgres", "postgis", "timescaledb"]
        .contains(&base_name(&database.image))
        .then_some(command);

    let node = server
        .instances
        .iter()
        .find_map(|task| task.node.as_ref())
        .map_or(Target::AnyManager, Target::from);
    let clause = if database.hidden.login_changed {
        format!(
            "the password of {name} was changed, and its data keeps the one that it was created with"
        )
    } else {
        format!(
            "the password of {name} is the same, but its data keeps the one that it was created with"
        )
    };
    Some(Reason {
        clause,
        remedy: remedy!("service/change-database-password", node, name).with_commands(command),
    })
}

fn explain_different_passwords(client: &Service, database: &Service) -> Option<Reason> {
    // If the client has several passwords, it is unknown which of them is for this database.
    let [(client_variable, _)] = &client.hidden.logins[..] else {
        return None;
    };
    // Prefer the password of an ordinary user to that of root.
    let (database_variable, _) = database
        .hidden
        .logins
        .iter()
        .min_by_key(|(name, _)| name.contains("ROOT"))?;

    let from_labels = false;
    let value = spec_value(
        database,
        from_labels,
        &format!("s/^{database_variable}=//p"),
    );
    let is_shell_safe = |name: &str| shell_quote(name) == name;
    let command = update_command([variable_from_shell(client_variable, &value)], &client.name);
    let can_be_copied = is_password(client_variable)
        && is_shell_safe(client_variable)
        && is_shell_safe(database_variable);
    let command = can_be_copied.then_some(command);
    let remedy = remedy!(
        "service/share-database-password",
        Target::AnyManager,
        client = client.name,
        database = database.name,
        own = client_variable
    )
    .with_commands(command);

    Some(Reason {
        clause: format!(
            "the password in {client_variable} differs from {database_variable} of {}",
            database.name
        ),
        remedy: if is_same_account(client, database, database_variable) {
            remedy
        } else {
            remedy.on_claim()
        },
    })
}

/// Whether the specifications show that the client logs in as the user whose password the database has in this variable. A client
/// with an account of its own has another password by design, and must not get that of the administrator.
fn is_same_account(client: &Service, database: &Service, variable: &str) -> bool {
    // The user of `MYSQL_PASSWORD` is in `MYSQL_USER`. Without such a variable, the default user of the image applies.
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

    let is_redacted = account.contains("***");
    !is_redacted && (in_variable || in_command)
}
