//! Changes for the tests of stack files.

use serde_json::Value;
use swarm_fix::lasting::Owner;
use swarm_fix::spec::diff::{Form, ServiceDiff, Setting};

/// A change of one setting of the service `web` in the stack `s`.
pub fn service_diff(key: &str, old: Value, new: Value) -> ServiceDiff {
    let setting = Setting {
        key: key.split('/').map(String::from).collect(),
        old,
        new,
        form: Form::StackFile,
    };
    let owner = Owner::Stack {
        name: "s".into(),
        has_portainer: false,
    };
    ServiceDiff {
        only_protects: false,
        service: "s_web".into(),
        images: ["shop:1".into(), "shop:2".into()],
        owner,
        restarts: true,
        settings: vec![setting],
    }
}
