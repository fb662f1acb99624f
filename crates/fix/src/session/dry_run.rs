//! `--dry-run` and `--emit-script`: shows the plans without applying them.

use super::Session;
use crate::context::FixContext;
use crate::error::Expected;
use crate::ops::PlannedOperations;
use crate::plan::Plan;
use crate::script;
use crate::show;
use swarm_diagnosis::judge::Diagnosis;
use swarm_model::Change;
use swarm_options::Level;
use swarm_terminal::MessageKind;
use swarm_terminal::error::ExpectedError;

const DIFF_CONTEXT_LINES: usize = 2;

impl Session<'_> {
    /// Prints all plans, or writes them as a script.
    pub(crate) async fn show_plans(
        &self,
        diagnosis: &Diagnosis,
        context: &FixContext<'_>,
    ) -> Expected<()> {
        let mut plans = Plan::all(diagnosis, &context.here);
        plans.retain(|plan| self.is_in_scope(&plan.finding));

        if let Some(path) = &self.fix_options.emit_script {
            let allowed = self.permission.level.unwrap_or(Level::Safe);
            let text = script::script(&plans, allowed, &diagnosis.header.taken.to_string());
            return std::fs::write(path, text)
                .map_err(|error| ExpectedError::file("write", path, &error));
        }

        for (index, plan) in plans.iter().enumerate() {
            self.show_plan(plan, index + 1, context).await;
        }
        if plans.is_empty() {
            self.console
                .say(MessageKind::Good, "There is nothing to fix.");
        } else {
            self.console.say(MessageKind::Plain, "Nothing was changed.");
        }
        Ok(())
    }

    async fn show_plan(&self, plan: &Plan, number: usize, context: &FixContext<'_>) {
        // Only file changes are prepared, because preparing the others runs programs, and a dry run must not.
        let mut steps = plan.here.clone();
        steps.retain(|step| {
            matches!(
                step.change,
                Change::EditJson { .. } | Change::RepairJson { .. }
            )
        });

        match PlannedOperations::new(&steps, context).await {
            Ok(planned) => show::plan(
                self.console,
                plan,
                number,
                &planned.diff(DIFF_CONTEXT_LINES),
            ),
            Err(why) => {
                show::plan(self.console, plan, number, &[]);
                self.console.say(
                    MessageKind::Bad,
                    &format!("This fix would be refused: {why}"),
                );
            }
        }
    }
}
