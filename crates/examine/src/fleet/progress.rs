//! Shows the progress of each node, if standard error is a terminal.

use indicatif::{MultiProgress, ProgressBar, ProgressDrawTarget, ProgressStyle};
use std::cell::Cell;
use std::time::Duration;
use swarm_facts::NodeName;
use swarm_terminal::Printable;

/// How many nodes have a line at the same time.
const MAX_LINES: usize = 12;
const REDRAW_INTERVAL: Duration = Duration::from_millis(250);

/// The lines of all nodes.
pub(super) struct Progress {
    lines: MultiProgress,
    total: ProgressBar,
}

/// The line of one node.
pub(super) struct Stage {
    line: ProgressBar,
    is_connecting: Cell<bool>,
}

impl Progress {
    pub(super) fn start(wanted: bool) -> Self {
        // indicatif hides this target by itself if standard error is not a terminal.
        let target = if wanted {
            ProgressDrawTarget::stderr()
        } else {
            ProgressDrawTarget::hidden()
        };

        let lines = MultiProgress::with_draw_target(target);
        let total = lines.add(ProgressBar::new(0));
        total.set_style(parse_style("{pos} of {len} nodes examined ({elapsed})"));
        total.enable_steady_tick(REDRAW_INTERVAL);
        Self { lines, total }
    }

    pub(super) fn add_expected(&self, nodes: usize) {
        self.total.inc_length(nodes as u64);
    }

    /// Adds a line for a node, unless the `running` nodes already fill all lines.
    pub(super) fn start_node(&self, name: &NodeName, running: usize) -> Stage {
        let line = ProgressBar::new_spinner();
        let line = if running < MAX_LINES {
            self.lines.insert_before(&self.total, line)
        } else {
            ProgressBar::hidden()
        };

        line.set_style(parse_style("  {prefix}: {msg} ({elapsed})"));
        line.set_prefix(Printable::line(name.as_str()).to_string());
        Stage::new(line)
    }

    /// Counts a node as done, whether or not it could be examined.
    pub(super) fn finish_node(&self) {
        self.total.inc(1);
    }
}

impl Drop for Progress {
    fn drop(&mut self) {
        self.total.finish_and_clear();
    }
}

impl Stage {
    fn new(line: ProgressBar) -> Self {
        Self {
            line,
            is_connecting: Cell::new(false),
        }
    }

    pub(super) fn hidden() -> Self {
        Self::new(ProgressBar::hidden())
    }

    /// Shows what is happening on the node.
    pub(super) fn set(&self, text: &'static str) {
        self.is_connecting.set(false);
        self.line.set_message(text);
        self.line.tick();
    }

    pub(super) fn begin_connecting(&self) {
        self.set("connecting");
        self.is_connecting.set(true);
    }

    /// Whether ssh has started, and the node has not answered yet.
    pub(super) fn is_connecting(&self) -> bool {
        self.is_connecting.get()
    }
}

impl Drop for Stage {
    fn drop(&mut self) {
        self.line.finish_and_clear();
    }
}

fn parse_style(template: &str) -> ProgressStyle {
    ProgressStyle::with_template(template).unwrap_or_else(|_| ProgressStyle::default_spinner())
}
