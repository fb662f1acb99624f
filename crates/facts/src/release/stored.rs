//! Makes the plan for a bundle that has none, from the files and lists that it has.

use super::draft::{Deployed, Draft, Tags};
use crate::compose::plan::{Action, Plan};
use crate::compose::stack::Stack;
use crate::parse::stack::parse_stack;
use crate::parse::{RawArtifact, Shell};
use crate::{Fact, artifact};
use std::path::Path;

pub(crate) fn stack_with_plan(file: RawArtifact<'_>) -> Fact<Stack> {
    parse_stack(file).map(|mut stack| {
        if stack.plan.is_none() {
            stack.plan = plan_from_lists(&stack, file);
        }
        stack
    })
}

fn plan_from_lists(stack: &Stack, file: RawArtifact<'_>) -> Option<Plan> {
    let known = stack
        .surroundings
        .peek()
        .filter(|known| !known.offline && stack.parsed.is_ok())?;
    let deployed = Deployed {
        services: file.beside::<artifact::Services>().json().into_value()?,
        networks: file
            .beside::<artifact::Networks>()
            .json()
            .into_value()
            .unwrap_or_default(),
        ..Deployed::default()
    };
    let shell = Shell {
        directory: &known.directory,
        variables: &known.variables,
        variable: &|name| known.variables.get(name)?.clone(),
        file: &|path| {
            Some(
                stack
                    .files
                    .iter()
                    .find(|file| file.path == path)?
                    .text
                    .0
                    .clone(),
            )
        },
    };
    let texts = texts_of_files(stack);
    let texts = Vec::from_iter(texts.iter().map(String::as_str));
    let path = Path::new(&stack.parts.first()?.source.origin);
    let mut plan =
        Draft::new(&texts, &shell, stack.name.as_deref(), path, &deployed)?.plan(&Tags::new());

    // Two withheld values may differ only by their masks.
    let is_masked =
        |value: &Option<String>| value.as_ref().is_some_and(|text| text.contains("***"));
    for service in plan
        .services
        .iter_mut()
        .filter(|it| it.action == Action::Update)
    {
        let count = service.changes.len();
        service
            .changes
            .retain(|it| !is_masked(&it.old) || !is_masked(&it.new));
        if service.changes.len() < count {
            service
                .unknown
                .push("the values that the bundle withholds".to_owned());
        }
    }
    Some(plan)
}

fn texts_of_files(stack: &Stack) -> Vec<String> {
    let mut lines = Vec::from_iter(stack.text.0.split_inclusive('\n'));
    let starts = stack.parts.iter().rev().map(|part| part.value as usize);
    let mut texts =
        Vec::from_iter(starts.map(|start| lines.split_off(start.min(lines.len())).concat()));
    texts.reverse();
    texts
}
