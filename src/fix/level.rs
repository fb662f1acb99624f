//! How much a fix may affect.

pub use crate::cli::Level;
use checks::Step;

impl Level {
    /// The level of one step.
    pub fn of(step: &Step) -> Self {
        match step {
            Step::EditJson { .. }
            | Step::RepairJson { .. }
            | Step::SetSysctl { .. }
            | Step::LoadModule { .. }
            | Step::ChangeFirewall { .. }
            | Step::ReloadEngine { .. }
            | Step::CreateIngress { .. }
            | Step::Unlock { .. }
            | Step::Manual { .. }
            | Step::Alternative { .. } => Self::Safe,
            Step::AddAddress { .. }
            | Step::StartEngine { .. }
            | Step::RestartEngine { .. }
            | Step::ActivateNode { .. }
            | Step::UpdateService { .. }
            | Step::RemoveNode { .. } => Self::Disruptive,
            Step::RecreateIngress { .. }
            | Step::DemoteManager { .. }
            | Step::Leave { .. }
            | Step::Join { .. }
            | Step::Init { .. }
            | Step::ForceNewCluster { .. }
            | Step::RenewCertificate { .. } => Self::Destructive,
        }
    }
}
