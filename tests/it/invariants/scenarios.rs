//! Every scenario gives its reviewed report. They are tested here so that the sweeps can share each
//! diagnosis; `cargo scenarios ID` tests a few of them after a shorter build.

use std::collections::BTreeSet;
use std::panic::{AssertUnwindSafe, catch_unwind};
use swarm_support::{Scenario, review, scenarios};

macro_rules! test_categories {
    ($($category:ident),+) => {
        const TESTED_CATEGORIES: &[&str] = &[$(stringify!($category)),+];
        $(
            #[test]
            fn $category() {
                review_category(stringify!($category));
            }
        )+
    };
}

test_categories!(
    apps, dns, engine, host, join, network, posture, service, stack, swarm
);

#[test]
fn each_category_has_a_test() {
    let categories: BTreeSet<&str> = scenarios().iter().map(category_of).collect();
    assert_eq!(Vec::from_iter(categories), TESTED_CATEGORIES);
}

fn category_of(scenario: &Scenario) -> &str {
    scenario.check.split('/').next().unwrap_or_default()
}

/// Reports each failing scenario of a category, not only the first.
fn review_category(category: &str) {
    let mut failures = Vec::new();
    for scenario in scenarios() {
        if category_of(scenario) != category {
            continue;
        }
        let failure = match catch_unwind(AssertUnwindSafe(|| review(scenario))) {
            Ok(Ok(())) => continue,
            Ok(Err(error)) => error.to_string(),
            Err(_) => "The test panicked.".to_owned(),
        };
        failures.push(format!(
            "cargo scenarios {}/{}\n{failure}",
            scenario.check, scenario.kind
        ));
    }
    assert!(failures.is_empty(), "{}", failures.join("\n\n"));
}
