//! Positions the nodes in the picture: a ring of cards for a few, a grid of cards for more, and a grid of dots for many.

use std::f64::consts::TAU;

/// The picture is shrunk to fit a phone, so a wider one would have unreadable text.
const WIDTH: f64 = 520.0;
const MAX_NODES_IN_RING: usize = 8;
const MAX_NODES_AS_CARDS: usize = 40;
/// A grid of dots has about this many columns for each row, within the limits below.
const DOT_COLUMNS_PER_ROW: f64 = 1.4;
const MIN_DOT_COLUMNS: usize = 10;
const MAX_DOT_COLUMNS: usize = 32;

#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) struct Point {
    pub(super) x: f64,
    pub(super) y: f64,
}

pub(super) struct Layout {
    nodes: usize,
    columns: usize,
    pub(super) is_ring: bool,
    /// The horizontal distance between nodes in a grid.
    pub(super) pitch: f64,
    row_height: f64,
    /// The size of the card that shows a node's name. `None` if nodes are drawn as dots.
    pub(super) card: Option<Point>,
    pub(super) width: f64,
    pub(super) height: f64,
}

impl Layout {
    pub(super) fn new(nodes: usize) -> Self {
        if nodes <= MAX_NODES_IN_RING {
            Self::ring(nodes)
        } else if nodes <= MAX_NODES_AS_CARDS {
            Self::card_grid(nodes)
        } else {
            Self::dot_grid(nodes)
        }
    }

    fn ring(nodes: usize) -> Self {
        // One or two nodes need a single row. Three form a triangle, which leaves the bottom of the ring empty.
        let height = match nodes {
            ..3 => 120.0,
            3 => 310.0,
            _ => 390.0,
        };
        Self {
            nodes,
            columns: 1,
            is_ring: true,
            pitch: 0.0,
            row_height: 0.0,
            card: Some(Point { x: 132.0, y: 50.0 }),
            width: WIDTH,
            height,
        }
    }

    fn card_grid(nodes: usize) -> Self {
        let columns = 4;
        let row_height = 84.0;
        Self {
            nodes,
            columns,
            is_ring: false,
            pitch: WIDTH / columns as f64,
            row_height,
            card: Some(Point { x: 112.0, y: 48.0 }),
            width: WIDTH,
            height: nodes.div_ceil(columns) as f64 * row_height,
        }
    }

    fn dot_grid(nodes: usize) -> Self {
        let ideal_columns = (nodes as f64 * DOT_COLUMNS_PER_ROW).sqrt().ceil() as usize;
        let columns = ideal_columns.clamp(MIN_DOT_COLUMNS, MAX_DOT_COLUMNS);
        let pitch = WIDTH / columns as f64;
        Self {
            nodes,
            columns,
            is_ring: false,
            pitch,
            row_height: pitch,
            card: None,
            width: WIDTH,
            height: (nodes.div_ceil(columns) as f64 * pitch).ceil(),
        }
    }

    /// Whether nodes are drawn as dots instead of cards.
    pub(super) fn has_dots(&self) -> bool {
        self.card.is_none()
    }

    /// The center of the node with this index.
    pub(super) fn point(&self, index: usize) -> Point {
        if self.is_ring {
            return self.point_on_ring(index);
        }

        let column = index % self.columns;
        let row = index / self.columns;
        Point {
            x: (column as f64 + 0.5) * self.pitch,
            y: (row as f64 + 0.5) * self.row_height,
        }
    }

    fn point_on_ring(&self, index: usize) -> Point {
        let center_x = self.width / 2.0;
        // The picture of three nodes omits the empty bottom of the ring, so the ring's center is below the picture's.
        let center_y = if self.nodes == 3 {
            195.0
        } else {
            self.height / 2.0
        };
        let (radius_x, radius_y) = match self.nodes {
            1 => (0.0, 0.0),
            2 => (165.0, 0.0),
            _ => (190.0, 155.0),
        };

        // The first node is at the top, or on the left if there are only two.
        let start_turns = if self.nodes == 2 { 0.5 } else { 0.75 };
        let angle = (index as f64 / self.nodes.max(1) as f64 + start_turns) * TAU;
        Point {
            x: center_x + radius_x * angle.cos(),
            y: center_y + radius_y * angle.sin(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_node_is_in_the_picture_and_none_on_another() {
        for number in [1, 2, 3, 5, 8, 9, 40, 41, 100, 500, 2000] {
            let layout = Layout::new(number);
            let size = layout.card.unwrap_or(Point {
                x: layout.pitch * 0.92,
                y: layout.pitch * 0.92,
            });
            let points: Vec<Point> = (0..number).map(|at| layout.point(at)).collect();
            for (at, one) in points.iter().enumerate() {
                assert!(
                    one.x - size.x / 2.0 >= -1.0 && one.x + size.x / 2.0 <= layout.width + 1.0,
                    "{number}: {one:?}"
                );
                assert!(
                    one.y - size.y / 2.0 >= -1.0 && one.y + size.y / 2.0 <= layout.height + 1.0,
                    "{number}: {one:?}"
                );
                let clear = |other: &Point| {
                    (one.x - other.x).abs() >= size.x - 0.1
                        || (one.y - other.y).abs() >= size.y - 0.1
                };
                assert!(points.iter().skip(at + 1).all(clear), "{number}: {one:?}");
            }
        }
    }
}
