use super::{file_and_line, parsed_compose, quote_stack_line, subject_of};
use swarm_facts::stack::{StackService, WithLine};
use swarm_model::{CheckContext, CheckResult, Findings};

check! {
    /// A program refuses its key, because users other than the owner can read it.
    ///
    /// ## Why it matters
    /// Swarm mounts a secret with mode 0444 and the owner root unless the stack file sets others. MongoDB exits if its `keyFile`
    /// has such a mode (`permissions on ... are too open`), and so do PostgreSQL with its TLS key and RabbitMQ with its
    /// Erlang cookie.
    ///
    /// ## How to fix it
    /// Set `uid` and `mode: 0400` for the secret, with the user of the image.
    ///
    /// ## When it is wrong
    /// The start script of the image copies the key and changes its mode.
    ///
    /// Source: mongo `src/mongo/db/auth/security_file.cpp`; postgres `src/backend/libpq/be-secure-common.c`; docker-library/mongo#636;
    /// docker-library/rabbitmq#279.
    "stack/secret-readable": Error, "a program refuses a key that others may read";
    healthy "every key of the stack is readable by its owner only";
    needs Stack;
    it predicts;
    for each Cluster: run
}

/// Options that name a key file which only its owner may read.
const KEY_PATH_OPTIONS: &[&str] = &["--keyFile", "ssl_key_file"];

fn run(ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let stack = ctx.snapshot.stack.get()?;
    for service in &parsed_compose(stack)?.services {
        let Some((option, secret)) = find_readable_key(service) else {
            continue;
        };

        let name = &service.name.value;
        let key = &secret.value;
        // A key that is a path is the secret's `target`. Its `source` is then unknown, so the remedy shows a placeholder.
        let source = if key.contains('/') { "NAME" } else { key };
        let summary = format!(
            "{name} exits at startup because its key {key} ({option}) is readable by other users"
        );
        out.report(
            subject_of(service),
            summary,
            quote_stack_line(stack, secret.line),
        )
        .remedy(edit!(
            "stack/restrict-secret",
            &file_and_line(stack, secret.line),
            name,
            key,
            source
        ));
    }
    Ok(())
}

/// Returns what the key is used for, and its secret.
fn find_readable_key(service: &StackService) -> Option<(&'static str, &WithLine<String>)> {
    let command = service.command.join(" ");
    let readable = &service.open_secrets;
    for option in KEY_PATH_OPTIONS {
        if let Some(file) = secret_after_option(&command, option)
            && let Some(secret) = readable.iter().find(|secret| secret.value == file)
        {
            return Some((option, secret));
        }
    }

    let cookie = readable
        .iter()
        .find(|secret| secret.value.ends_with("/.erlang.cookie"))?;
    Some(("the Erlang cookie", cookie))
}

/// Returns `key` for `--keyFile=/run/secrets/key`.
fn secret_after_option<'a>(command: &'a str, option: &str) -> Option<&'a str> {
    let (_, rest) = command.split_once(option)?;
    let path = rest.trim_start_matches(['=', ' ', '\'', '"']);
    path.strip_prefix("/run/secrets/")?
        .split([' ', '\'', '"', ';'])
        .next()
}
