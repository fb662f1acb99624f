use crate::catalogue::Kind;
use crate::model::apps::workload::is_stateful;
use crate::model::tasks::last_words::explained;
use crate::{Confidence, Evidence, Findings, Judged, Subject, View};
use facts::Host;

check! {
    /// A task runs, and writes the same known error again and again.
    ///
    /// ## Why it matters
    /// A program that retries instead of exiting stays at 1/1 while it does no work: its password is refused, or it may not use the
    /// socket of the engine. The check knows the same errors as `service/crash-loop`, and wants three of them in the last minute.
    ///
    /// ## How to fix it
    /// Correct what the line names.
    ///
    /// ## When it is wrong
    /// The error is about one request or one user, and the service works for the others.
    ///
    /// Source: the messages of each program.
    "service/error-repeated": Warning, "a running task writes the same known error again and again";
    healthy "no examined task keeps writing a known error";
    needs Connections, Containers, Services;
    for each Host: run
}

fn run(host: &Host, view: &View<'_>, out: &mut Findings<'_>) -> Judged {
    let clients = host.clients.get()?;
    for client in clients.iter().filter(|client| !client.service.is_empty()) {
        let Some(cause) = explained(&client.repeated, view.errors) else { continue };
        // A database logs the errors of its clients.
        if host.containers.get()?.iter().any(|it| it.id == client.container && is_stateful(&it.image))
            && !cause.error.is(Kind::OwnResource)
        {
            continue;
        }
        let name = &client.service;
        let service = view
            .snapshot
            .services
            .get()
            .ok()
            .and_then(|_| view.services_called(name).find(|it| it.name == *name));
        let summary = format!("{name} runs, and keeps failing: {}", cause.error.cause());
        let shown = format!(
            "{}, three times or more in the last minute: {}",
            client.name,
            client.repeated.join(" | ")
        );
        out.report(Subject::Service(name.clone()), summary, Evidence::value(clients, shown))
            .confidence(Confidence::Medium)
            .known_error(&cause.error)
            .remedy(cause.remedy(format!("Stop the error of {name}"), name, service, (&host.name).into()));
    }
    Ok(())
}
