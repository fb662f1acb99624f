//! Draws the picture of the swarm as SVG.

use super::{Health, Picture};
use crate::html::ASCII_ONLY;
use crate::html::layout::{Layout, Point};
use std::io::{self, Write};
use swarm_diagnosis::judge::{MapNode, Role};
use swarm_terminal::text::{clean, cut, escape_markup};

/// How many broken links are drawn if nodes are dots.
const MAX_BROKEN_LINKS: usize = 250;
/// How many unhealthy nodes are named if nodes are dots.
const MAX_LISTED: usize = 16;
/// With more links than this, the healthy ones are drawn faintly.
const MAX_UNCROWDED_LINKS: usize = 60;
const MAX_DOT_NAME_COLUMNS: usize = 20;

impl Picture<'_> {
    pub(in crate::html) fn draw(&self, out: &mut dyn Write) -> io::Result<()> {
        let nodes = &self.map.spots;
        let layout = Layout::new(nodes.len());
        let managers = nodes.iter().filter(|node| is_manager(node)).count();
        let alt = format!(
            "{} nodes, {managers} of them managers; {} unhealthy; {} of {} paths between nodes broken",
            nodes.len(),
            self.unhealthy().count(),
            self.links
                .values()
                .filter(|health| **health == Health::Error)
                .count(),
            self.links.len(),
        );
        let Layout { width, height, .. } = layout;
        writeln!(
            out,
            r#"<svg viewBox="0 0 {width} {height}" role="img" aria-label="{}">"#,
            escape_markup(&alt)
        )?;

        self.draw_links(&layout, out)?;
        self.draw_nodes(&layout, out)?;
        writeln!(out, "</svg>")
    }

    fn draw_nodes(&self, layout: &Layout, out: &mut dyn Write) -> io::Result<()> {
        for (index, node) in self.map.spots.iter().enumerate() {
            let health = self.node_health[index];
            match layout.card {
                Some(size) => draw_card(node, health, layout.point(index), size, out)?,
                None => draw_dot(node, health, layout.point(index), layout.pitch, out)?,
            }
        }

        if layout.has_dots() {
            let unhealthy = (0..self.node_health.len())
                .filter(|index| self.node_health[*index] > Health::Healthy);
            for index in unhealthy.take(MAX_LISTED) {
                draw_name(&self.map.spots[index], layout.point(index), layout, out)?;
            }
        }
        Ok(())
    }

    /// The links to draw. The broken ones come last, so that they lie on top.
    fn visible_links(&self, layout: &Layout) -> Vec<((usize, usize), Health)> {
        let mut links = self.links.clone();
        if layout.is_ring {
            // A ring also shows the pairs that were not tested.
            let nodes = self.node_health.len();
            for from in 0..nodes {
                for to in from + 1..nodes {
                    links.entry((from, to)).or_insert(Health::Unknown);
                }
            }
        }
        let mut links = Vec::from_iter(links);
        links.sort_by_key(|(_, health)| *health);

        if layout.has_dots() {
            // Among many dots, only unhealthy links are drawn. Those of a failed node are left out, because its dot shows the failure.
            let has_failed = |index: &usize| self.node_health.get(*index) == Some(&Health::Error);
            links.retain(|((from, to), health)| {
                *health > Health::Healthy && !has_failed(from) && !has_failed(to)
            });
            links.truncate(MAX_BROKEN_LINKS);
        }
        links
    }

    fn draw_links(&self, layout: &Layout, out: &mut dyn Write) -> io::Result<()> {
        // In a grid, links are bent a little so that the nodes in between do not hide them.
        let bend = if layout.is_ring { 0.0 } else { 0.12 };

        for ((from, to), health) in self.visible_links(layout) {
            let is_unhealthy = health > Health::Healthy;
            let weight = if !is_unhealthy && self.links.len() > MAX_UNCROWDED_LINKS {
                " faint"
            } else if is_unhealthy && layout.has_dots() {
                " thin"
            } else {
                ""
            };

            let curve = Curve::new(layout.point(from), layout.point(to), bend);
            curve.draw(health, weight, out)?;
            if is_unhealthy && !layout.has_dots() {
                curve.draw_cross(self.labels.get(&(from, to)), out)?;
            }
        }
        Ok(())
    }
}

/// A quadratic Bézier curve between two nodes.
struct Curve {
    start: Point,
    control: Point,
    end: Point,
}

impl Curve {
    fn new(start: Point, end: Point, bend: f64) -> Self {
        let control = Point {
            x: (start.x + end.x) / 2.0 + (end.y - start.y) * bend,
            y: (start.y + end.y) / 2.0 - (end.x - start.x) * bend,
        };
        Self {
            start,
            control,
            end,
        }
    }

    fn draw(&self, health: Health, weight: &str, out: &mut dyn Write) -> io::Result<()> {
        writeln!(
            out,
            r#"<path class="link {}{weight}" d="M{:.1} {:.1}Q{:.1} {:.1} {:.1} {:.1}"/>"#,
            health.class(),
            self.start.x,
            self.start.y,
            self.control.x,
            self.control.y,
            self.end.x,
            self.end.y
        )
    }

    fn draw_cross(&self, label: Option<&String>, out: &mut dyn Write) -> io::Result<()> {
        // The middle of the curve is halfway between its chord and its control point.
        let x = (self.start.x + self.end.x) / 4.0 + self.control.x / 2.0;
        let y = (self.start.y + self.end.y) / 4.0 + self.control.y / 2.0;
        let left = x - 7.0;
        let right = x + 7.0;
        let top = y - 7.0;
        let bottom = y + 7.0;
        writeln!(
            out,
            r#"<path class="cross" d="M{left:.1} {top:.1}L{right:.1} {bottom:.1}M{left:.1} {bottom:.1}L{right:.1} {top:.1}"/>"#
        )?;

        let Some(label) = label else {
            return Ok(());
        };
        let text = escape_markup(label);
        // The diagonals of four nodes cross in the middle, so one label goes above and the other below.
        let is_horizontal = (self.start.x - self.end.x).abs() > (self.start.y - self.end.y).abs();
        let y = if is_horizontal { y - 14.0 } else { y + 24.0 };
        // The text is drawn twice. The first copy is an outline in the background colour, which keeps it readable over links.
        for class in ["edge halo", "edge"] {
            writeln!(
                out,
                r#"<text class="{class}" x="{x:.1}" y="{y:.1}">{text}</text>"#
            )?;
        }
        Ok(())
    }
}

fn is_manager(node: &MapNode) -> bool {
    matches!(node.role, Role::Leader | Role::Manager)
}

/// The role of a node, and its state unless it is ready.
fn describe_role(node: &MapNode) -> String {
    let role = match node.role {
        Role::Leader => "leader",
        Role::Manager => "manager",
        Role::Worker => "worker",
        Role::Unknown => "node",
    };
    let state = node.state.as_deref().filter(|state| *state != "ready");
    match state.or(node.availability.as_deref()) {
        Some(state) => format!("{role}, {state}"),
        None => role.to_owned(),
    }
}

fn tooltip(node: &MapNode) -> String {
    let addr = node.addr.as_ref().filter(|addr| **addr != node.label);
    let addr = addr.map(|addr| format!(", {addr}")).unwrap_or_default();
    escape_markup(&format!("{}{addr}: {}", node.label, describe_role(node)))
}

fn css_classes(node: &MapNode, health: Health) -> String {
    let manager = if is_manager(node) { " manager" } else { "" };
    format!("{}{manager}", health.class())
}

fn draw_card(
    node: &MapNode,
    health: Health,
    center: Point,
    size: Point,
    out: &mut dyn Write,
) -> io::Result<()> {
    // Managers are square, all others are round.
    let corner_radius = if is_manager(node) { 6.0 } else { size.y / 2.0 };
    let symbol = match health {
        Health::Error => "✗ ",
        Health::Warning => "! ",
        Health::Healthy | Health::Unknown => "",
    };
    let star = if node.role == Role::Leader {
        "★ "
    } else {
        ""
    };
    let is_wide_card = size.x > 120.0;
    let max_name_columns = if is_wide_card { 13 } else { 11 };
    let name = clean(&node.label, ASCII_ONLY);
    let name = escape_markup(&cut(&name, max_name_columns, ASCII_ONLY));
    let x = center.x - size.x / 2.0;
    let y = center.y - size.y / 2.0;

    writeln!(
        out,
        r#"<g class="spot {}"><title>{}</title>
<rect class="shape" x="{x:.1}" y="{y:.1}" width="{}" height="{}" rx="{corner_radius}"/>
<text class="name" x="{:.1}" y="{:.1}">{name}</text>
<text class="role" x="{:.1}" y="{:.1}">{symbol}{star}{}</text></g>"#,
        css_classes(node, health),
        tooltip(node),
        size.x,
        size.y,
        center.x,
        center.y - 3.0,
        center.x,
        center.y + 15.0,
        escape_markup(&describe_role(node)),
    )
}

fn draw_dot(
    node: &MapNode,
    health: Health,
    center: Point,
    pitch: f64,
    out: &mut dyn Write,
) -> io::Result<()> {
    // Unhealthy nodes get larger dots. Managers are square, all others are round.
    let radius = pitch * if health > Health::Healthy { 0.46 } else { 0.32 };
    let corner = if is_manager(node) { 0.0 } else { radius };
    writeln!(
        out,
        r#"<g class="dot {}"><title>{}</title><rect class="shape" x="{:.1}" y="{:.1}" width="{:.1}" height="{:.1}" rx="{corner:.1}"/></g>"#,
        css_classes(node, health),
        tooltip(node),
        center.x - radius,
        center.y - radius,
        radius * 2.0,
        radius * 2.0,
    )
}

/// The name of an unhealthy node, above it or, in the first row, below it.
fn draw_name(
    node: &MapNode,
    center: Point,
    layout: &Layout,
    out: &mut dyn Write,
) -> io::Result<()> {
    let has_row_above = center.y > layout.pitch;
    let y = if has_row_above {
        center.y - layout.pitch * 0.6
    } else {
        center.y + layout.pitch * 1.2
    };
    // At the edges a centred name would be cut off.
    let anchor = match center.x / layout.width {
        ..0.15 => "start",
        0.85.. => "end",
        _ => "middle",
    };
    let text = clean(&node.label, ASCII_ONLY);
    let text = escape_markup(&cut(&text, MAX_DOT_NAME_COLUMNS, ASCII_ONLY));

    // The halo keeps the shapes behind the name from running into its letters.
    for class in ["tag halo", "tag"] {
        writeln!(
            out,
            r#"<text class="{class}" x="{:.1}" y="{y:.1}" style="text-anchor: {anchor}">{text}</text>"#,
            center.x
        )?;
    }
    Ok(())
}
