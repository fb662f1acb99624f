use super::{file_and_line, parsed_compose, quote_stack_line, subject_of};
use swarm_catalogue::programs::{PROGRAMS, contains_word};
use swarm_model::{CheckContext, CheckResult, Findings};

check! {
    /// A value has `{{ }}` with something that swarm does not know.
    ///
    /// ## Why it matters
    /// Swarm reads each variable of the environment and the hostname as a Go template. A template that is meant for the program in
    /// the container, or a misspelt field, makes the managers refuse the service (`expanding env failed`). `docker compose` passes
    /// the same value on unchanged.
    ///
    /// ## How to fix it
    /// Write a template for the program as a string within a template: `{{"{{ .Name }}"}}`. Swarm itself has `.Service.ID`,
    /// `.Service.Name`, `.Service.Labels`, `.Node.ID`, `.Node.Hostname`, `.Node.Platform`, `.Task.ID`, `.Task.Name` and `.Task.Slot`.
    ///
    /// ## When it is wrong
    /// Another program, such as Ansible, fills the templates of the file before the deployment.
    ///
    /// Source: swarmkit `template/context.go`, `manager/controlapi/service.go`; moby#33295; offen/docker-volume-backup#515.
    "stack/template-refused": Error, "swarm refuses a template in a value of the stack file";
    healthy "swarm accepts the templates of the stack file";
    needs Stack;
    it predicts;
    for each Cluster: run
}

fn run(ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let stack = ctx.snapshot.stack.get()?;
    for service in &parsed_compose(stack)?.services {
        let env = service
            .env
            .iter()
            .map(|(name, value)| (name.as_str(), value));
        let mut values = env.chain(service.hostname.iter().map(|value| ("hostname", value)));
        let found = values
            .find_map(|(key, value)| Some((key, value.line, find_unknown_word(&value.value)?)));
        let Some((key, line_number, (action, word))) = found else {
            continue;
        };

        let name = &service.name.value;
        let summary = format!(
            "docker refuses {name}: swarm reads {key} as a template, in which {word} is unknown"
        );
        let remedy = edit!(
            "stack/correct-template",
            &file_and_line(stack, line_number),
            key,
            name,
            edit = advise_correction(action, word)
        );
        out.report(
            subject_of(service),
            summary,
            quote_stack_line(stack, line_number),
        )
        .remedy(remedy);
    }
    Ok(())
}

/// Suggests the right case of a misspelt field, or else quoting the action: ``{{`{{action}}`}}``.
fn advise_correction(action: &str, word: &str) -> String {
    let fields = &PROGRAMS.template_fields;
    match fields.iter().find(|field| field.eq_ignore_ascii_case(word)) {
        Some(meant) => format!("write {meant} instead of {word}"),
        None => format!(
            "to pass it to the program unchanged, write {{{{`{{{{{action}}}}}`}}}}; swarm itself knows {}",
            fields.join(", ")
        ),
    }
}

/// Finds the first `{{ action }}` that begins with an unknown field or function. Returns the action and that word.
fn find_unknown_word(template: &str) -> Option<(&str, &str)> {
    let mut rest = template;
    loop {
        let (_, opened) = rest.split_once("{{")?;
        let (action, after) = opened.split_once("}}")?;
        rest = after;

        // A leading `-`, as in `{{- .Node.ID }}`, only trims the white space before the action.
        let inner = action.trim_start_matches('-').trim_start();
        let end = inner.find(|char: char| !char.is_alphanumeric() && !"._".contains(char));
        let word = &inner[..end.unwrap_or(inner.len())];
        // The rest cannot be checked after a keyword such as `with`, which may change what the fields refer to,
        // nor after a string (which gives an empty word), because it may contain braces.
        if matches!(word, "" | "with" | "range" | "if" | "define" | "block") {
            return None;
        }
        if !is_known(word) {
            return Some((action, word));
        }
    }
}

/// Accepts `.` (the whole context), a number, any service label, a field or its parent (`.Node` for `.Node.ID`), and the
/// functions and keywords of templates.
fn is_known(word: &str) -> bool {
    let starts_with_word = |field: &String| {
        field
            .strip_prefix(word)
            .is_some_and(|rest| rest.is_empty() || rest.starts_with('.'))
    };
    word == "."
        || word.starts_with(|char: char| char.is_ascii_digit())
        || word.starts_with(".Service.Labels.")
        || PROGRAMS.template_fields.iter().any(starts_with_word)
        || contains_word(&PROGRAMS.template_words, word)
}

#[cfg(test)]
mod tests {
    use super::find_unknown_word;

    #[test]
    fn finds_what_swarm_does_not_know() {
        let word = |template| find_unknown_word(template).map(|(_, word)| word);
        assert_eq!(
            word("backup-{{.Task.Slot}}.{{ .Extension }}"),
            Some(".Extension")
        );
        assert_eq!(word("{{- .Node.HostName }}"), Some(".Node.HostName"));
        assert_eq!(word("{{ user_name }}"), Some("user_name"));
        assert_eq!(word("{{.Task.Slo}}"), Some(".Task.Slo"));
        for accepted in [
            "{{.Node.Platform}}-{{.Service.Name}}",
            r#"{{index .Service.Labels "a.b"}}"#,
            r#"{{"{{ .Extension }}"}}"#,
            "{{`{{ .A }}{{ .B }}`}}",
            "{{with .Node}}{{.Hostname}}{{end}}",
            r#"{"a":{"b":1}}"#,
        ] {
            assert_eq!(word(accepted), None, "{accepted}");
        }
    }
}
