//! Records which facts some code reads, from the trace events of `Fact::get`.

use std::cell::RefCell;
use std::collections::BTreeSet;
use std::fmt::Debug;
use std::sync::Once;
use swarm_facts::FactGroup;
use tracing::field::{Field, Visit};
use tracing::{Event, Level, Subscriber};
use tracing_subscriber::filter::Targets;
use tracing_subscriber::layer::{Context, Layer};
use tracing_subscriber::prelude::*;

thread_local! {
    static READS: RefCell<Option<BTreeSet<FactGroup>>> = const { RefCell::new(None) };
}

/// The groups of facts that `work` reads on this thread.
pub(crate) fn during(work: impl FnOnce()) -> BTreeSet<FactGroup> {
    static SUBSCRIBE: Once = Once::new();
    SUBSCRIBE.call_once(|| {
        let only_reads = Targets::new().with_target("swarm_facts::fact", Level::TRACE);
        tracing_subscriber::registry()
            .with(Recorder)
            .with(only_reads)
            .init();
    });
    READS.set(Some(BTreeSet::new()));
    work();
    READS.take().unwrap_or_default()
}

struct Recorder;

impl<S: Subscriber> Layer<S> for Recorder {
    fn on_event(&self, event: &Event<'_>, _: Context<'_, S>) {
        event.record(&mut Self);
    }
}

impl Visit for Recorder {
    fn record_str(&mut self, _: &Field, name: &str) {
        READS.with_borrow_mut(|reads| {
            if let Some(reads) = reads {
                reads.extend(FactGroup::ALL.iter().find(|need| need.name() == name));
            }
        });
    }

    fn record_debug(&mut self, _: &Field, _: &dyn Debug) {}
}
