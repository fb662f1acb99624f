//! The hops of a service's data. Only its owner knows whether files matter, so a doubt is unknown and never broken.

use super::{AnswerBuilder, State};
use swarm_facts::detail::Unmounted;
use swarm_model::Condition;

impl AnswerBuilder<'_, '_> {
    pub(super) fn data(&mut self, service: &str) {
        for host in &self.ctx.snapshot.hosts {
            let Ok(details) = host.details.get() else { continue };
            let Some(detail) = details.iter().find(|detail| detail.service == service) else { continue };
            if let Some(path) = detail.covered.first() {
                let text = format!("a volume on {} covers a newer {path} of the image", host.name);
                self.hop(
                    Condition::Data,
                    service,
                    State::Unknown,
                    format!("{service} sees the files of its image"),
                    text,
                );
            }
            let Some(Unmounted { folder, files, .. }) =
                detail.unmounted.iter().find(|written| written.is_lost)
            else {
                continue;
            };
            let shown =
                format!("its previous task left {} in {folder}", swarm_terminal::text::count(*files, "file"));
            self.hop(Condition::Data, service, State::Unknown, format!("{service} keeps its files"), shown);
        }
    }
}
