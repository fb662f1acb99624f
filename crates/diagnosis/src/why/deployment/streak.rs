//! How often a site has to answer in a row. A balancer may pick a replica at random, so one success says little about the others.

/// With this many requests for each replica, a broken one is missed in less than 1 of 100 deployments.
const REQUESTS_PER_REPLICA: u64 = 5;
const MAX_REQUESTS: u64 = 40;

/// The successes that are still needed before the one that decides.
#[derive(Clone, Copy, Debug, Default)]
pub struct Streak(u64);

impl Streak {
    pub fn for_replicas(replicas: u64) -> Self {
        match replicas {
            0 | 1 => Self(0),
            _ => Self(
                replicas
                    .saturating_mul(REQUESTS_PER_REPLICA)
                    .min(MAX_REQUESTS),
            ),
        }
    }

    /// The gate tries again after each failure, so a short streak would come by chance sooner or later.
    pub fn after_failure() -> Self {
        Self(MAX_REQUESTS)
    }

    pub fn add_success(&mut self) {
        self.0 = self.0.saturating_sub(1);
    }

    pub fn is_complete(self) -> bool {
        self.0 == 0
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_broken_replica_of_up_to_eight_is_rarely_missed() {
        for replicas in 2..=8_u8 {
            let success = 1.0 - 1.0 / f64::from(replicas);
            let miss = success.powf(Streak::for_replicas(replicas.into()).0 as f64);
            assert!(miss < 0.01, "{replicas}: {miss}");
        }
    }
}
