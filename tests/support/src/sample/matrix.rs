//! A scripted matrix.

use swarm_diagnosis::matrix::{Layer, Matrix, Path, Row, State};
use swarm_facts::Timestamp;

fn path(layer: Layer, state: State) -> Path {
    let (says, why) = match state {
        State::Proven => ("0.2 ms", "icmp echo open"),
        State::Refuted => (
            "deaf here",
            "in 5.0 s 6 datagrams came and 2 went, and this machine answered none",
        ),
        State::Unknown => (
            "no proof",
            "in 5.0 s 0 datagrams came and 1 went; listen for longer (--listen)",
        ),
        State::None => ("", "it is no manager"),
    };
    Path {
        layer,
        state,
        says: says.into(),
        refused: false,
        why: why.into(),
    }
}

/// Ten peers, with paths in every state.
pub fn matrix() -> Matrix {
    let states = [State::Proven, State::None, State::Refuted, State::Unknown];
    let row = |at: usize| Row {
        name: format!("worker-{at}"),
        addr: format!("192.0.2.{at}"),
        paths: Layer::ALL
            .iter()
            .zip(states.into_iter().cycle())
            .map(|(layer, state)| path(*layer, state))
            .collect(),
    };
    Matrix {
        host: "node1".into(),
        taken: Timestamp::UNIX_EPOCH,
        took_ms: 5100,
        listened_ms: Some(5012),
        peers: (2..12).map(row).collect(),
        why: None,
    }
}
