//! Finds the volumes that no service mounts after a release, and those that a renamed service may not find.

use super::super::{Updated, constraints_of, image_of, quote_stack_line, subject_of};
use super::{disposable_label, mark_as_disposable};
use std::collections::{BTreeMap, BTreeSet};
use swarm_facts::Sourced;
use swarm_facts::plan::{Action, Plan, PlannedChange, ServicePlan};
use swarm_facts::service::{Mount, Service, base_name};
use swarm_facts::stack::{Compose, Kind, Stack, StackResource, StackService};
use swarm_facts::workload::Part;
use swarm_model::phrase::join_names;
use swarm_model::placement::{accepts_tasks, satisfies_constraints};
use swarm_model::tasks::disposable::{holds_data, is_disposable};
use swarm_model::tasks::local_data::{LocalData, data_holders, may_have_run};
use swarm_model::{CheckContext, Finding, Findings, Remedy, Severity, Target};

struct Release<'a> {
    stack: &'a Sourced<Stack>,
    name: &'a str,
    /// The volumes of the file, by their keys.
    volumes: BTreeMap<&'a str, &'a StackResource>,
    /// The names in the swarm of those that a service mounts.
    mounted: BTreeSet<String>,
}

pub(super) fn report_dropped<'a>(
    stack: &'a Sourced<Stack>,
    compose: &'a Compose,
    plan: &'a Plan,
    updated: &[Updated<'a>],
    ctx: &CheckContext<'a>,
    out: &mut Findings<'_>,
) {
    let volumes = compose
        .resources
        .iter()
        .filter(|it| it.kind == Kind::Volume);
    let mut release = Release {
        stack,
        name: plan.stack.as_deref().unwrap_or_default(),
        volumes: volumes.map(|it| (it.key.value.as_str(), it)).collect(),
        mounted: BTreeSet::new(),
    };
    let mounts = compose.services.iter().flat_map(|service| &service.mounts);
    let mounted = mounts.filter_map(|mount| release.volumes.get(mount.value.source.as_str()));
    release.mounted = mounted
        .map(|volume| volume.full_name(release.name))
        .collect();

    for Updated {
        plan,
        in_file,
        running,
    } in updated
    {
        let replaced = plan
            .changes
            .iter()
            .filter(|it| it.part == Part::Mount && it.path.len() == 2);
        for change in replaced {
            let Some(mount) = running.mounts.iter().find(|it| it.target == change.path[1]) else {
                continue;
            };
            let is_return = change.undoes_update && change.new.is_some();
            if is_return {
                release.report_return(running, mount, in_file, out);
            } else {
                release.report_mount(running, mount, in_file, ctx, out);
            }
            if !change.undoes_update {
                release.report_other_path(plan, running, mount, in_file, out);
            }
        }
    }

    // A new service with the image of one that is left over is that service under another name.
    let with_action = |action| plan.services.iter().filter(move |it| it.action == action);
    let created = BTreeSet::from_iter(with_action(Action::Create).map(|it| plan.key_of(&it.name)));
    let created = compose
        .services
        .iter()
        .filter(|it| created.contains(it.name.value.as_str()));
    for old in with_action(Action::LeftOver).filter_map(|it| ctx.service_named(&it.name)) {
        let has_same_image =
            |new: &&StackService| base_name(image_of(new)) == base_name(&old.image);
        if let Some(new) = created.clone().find(has_same_image) {
            for mount in old.mounts.iter().filter(|mount| mount.kind == "volume") {
                release.report_mount(old, mount, new, ctx, out);
                release.report_other_node(old, mount, new, ctx, out);
                release.report_shared(old, mount, new, out);
            }
        }
    }
}

impl<'a> Release<'a> {
    fn report<'o>(
        &self,
        service: &StackService,
        line: u32,
        summary: String,
        out: &'o mut Findings<'_>,
    ) -> &'o mut Finding {
        out.report(
            subject_of(service),
            summary,
            quote_stack_line(self.stack, line),
        )
    }

    fn report_mount(
        &self,
        running: &'a Service,
        mount: &Mount,
        in_file: &StackService,
        ctx: &CheckContext<'a>,
        out: &mut Findings<'_>,
    ) {
        let label = disposable_label(in_file);
        let Mount { source, target, .. } = mount;
        let is_folder = mount.kind == "bind"
            && !mount.read_only
            && LocalData::behind(mount).is_some()
            && !is_disposable(label, target);
        let successor = in_file.mounts.iter().find(|it| it.value.target == *target);
        let volume = successor.and_then(|it| self.volumes.get(it.value.source.as_str()));
        // Another service may take the volume over, but no other volume may take its place.
        let is_replaced = volume.is_some_and(|it| it.full_name(self.name) != *source);
        let is_dropped =
            holds_data(mount, label) && (is_replaced || !self.mounted.contains(source));
        if !(is_folder || is_dropped) || !may_have_run(running, ctx) {
            return;
        }

        let line = successor.map_or(in_file.name.line, |it| it.line);
        let name = &running.name;
        let summary = match volume.map(|it| it.full_name(self.name)) {
            Some(new) => {
                format!("{name} would leave its data in {source}, and start with the volume {new}")
            }
            None => {
                format!("{name} would no longer mount {source}, which has its data in {target}")
            }
        };

        let finding = self.report(in_file, line, summary, out);
        // A folder may hold only settings.
        if is_folder {
            finding.severity(Severity::Warning);
        }
        let remedy = match volume.filter(|_| is_dropped) {
            Some(volume) => self.keep_or_copy(running, mount, volume, ctx),
            None => remedy!(
                "stack/keep-mount",
                Target::AnyManager,
                name = in_file.name.value,
                source,
                target
            ),
        };
        finding.remedy(remedy.then([mark_as_disposable(in_file, target)]));
    }

    /// The earlier volume has data of its own, so nothing may be copied over it.
    fn report_return(
        &self,
        running: &Service,
        mount: &Mount,
        in_file: &StackService,
        out: &mut Findings<'_>,
    ) {
        let Mount { source, target, .. } = mount;
        if holds_data(mount, disposable_label(in_file)) {
            let summary = format!(
                "{} returns to its earlier {target}, and what it has written since stays in {source}",
                running.name
            );
            self.report(in_file, in_file.name.line, summary, out)
                .severity(Severity::Warning)
                .remedy(remedy!("stack/merge-data", Target::AnyManager, source));
        }
    }

    fn report_other_path(
        &self,
        plan: &ServicePlan,
        running: &Service,
        mount: &Mount,
        in_file: &StackService,
        out: &mut Findings<'_>,
    ) {
        let Mount { source, target, .. } = mount;
        let is_it = |key: &str| {
            self.volumes
                .get(key)
                .is_some_and(|it| it.full_name(self.name) == *source)
        };
        let mut mounts = in_file.mounts.iter();
        let is_covered = mounts
            .clone()
            .any(|it| it.value.target.trim_end_matches('/') == target.trim_end_matches('/'));
        if let Some(moved) = mounts.find(|it| is_it(&it.value.source))
            && !is_covered
            && running
                .mounts
                .iter()
                .all(|it| it.target != moved.value.target)
            && holds_data(mount, disposable_label(in_file))
        {
            let names_path = |it: &PlannedChange| {
                let is_setting = matches!(it.part, Part::Command | Part::Variable);
                is_setting
                    && it
                        .new
                        .as_ref()
                        .is_some_and(|new| new.contains(&moved.value.target))
            };
            if plan.changes.iter().any(names_path) {
                return;
            }
            // A new config may name the new path.
            let may_follow = plan.changes.iter().any(|it| it.part == Part::Config);
            let summary = format!(
                "{} would find {target} empty, because {source} moves to {}",
                running.name, moved.value.target
            );
            let remedy = remedy!(
                "stack/keep-path",
                Target::AnyManager,
                name = in_file.name.value,
                source,
                target
            );
            self.report(in_file, moved.line, summary, out)
                .severity(if may_follow {
                    Severity::Warning
                } else {
                    Severity::Error
                })
                .remedy(remedy.then([mark_as_disposable(in_file, target)]));
        }
    }

    /// Whether the deploy has `--prune` is unknown, so this is a warning.
    fn report_shared(
        &self,
        old: &Service,
        mount: &Mount,
        new: &StackService,
        out: &mut Findings<'_>,
    ) {
        let Mount { source, .. } = mount;
        if old.replicas != Some(0)
            && holds_data(mount, disposable_label(new))
            && self.mounted.contains(source)
        {
            let name = &new.name.value;
            let summary = format!(
                "{name} and {} would both write to {source}, unless you deploy with --prune",
                old.name
            );
            self.report(new, new.name.line, summary, out)
                .severity(Severity::Warning)
                .of_object(source)
                .remedy(remedy!(
                    "stack/prune-renamed",
                    Target::AnyManager,
                    name,
                    old = old.name
                ));
        }
    }

    fn keep_or_copy(
        &self,
        running: &'a Service,
        old: &Mount,
        new: &StackResource,
        ctx: &CheckContext<'a>,
    ) -> Remedy {
        let holders = Vec::from_iter(
            data_holders(running, ctx)
                .into_iter()
                .map(|node| &node.name),
        );
        let nodes = match holders[..] {
            [] => "the node that has the volume".to_owned(),
            _ => join_names(&holders),
        };
        remedy!(
            "stack/keep-or-copy-volume",
            Target::AnyManager,
            service = running.name,
            key = new.key.value,
            old = old.source,
            new = new.full_name(self.name),
            target = old.target,
            nodes
        )
    }

    fn report_other_node(
        &self,
        old: &'a Service,
        mount: &Mount,
        new: &StackService,
        ctx: &CheckContext<'a>,
        out: &mut Findings<'_>,
    ) {
        let is_kept =
            holds_data(mount, disposable_label(new)) && self.mounted.contains(&mount.source);
        let constraints = constraints_of(new);
        let mut nodes = ctx.snapshot.nodes.items().iter();
        if let [holder] = data_holders(old, ctx)[..]
            && is_kept
            && mount.is_local_volume()
            && nodes.any(|it| {
                it.id != holder.id && accepts_tasks(it) && satisfies_constraints(&constraints, it)
            })
        {
            let (name, node) = (&new.name.value, &holder.name);
            let summary = format!(
                "{name} may start on another node than {node}, which has its volume {}",
                mount.source
            );
            let remedy = remedy!("stack/pin-to-data", Target::AnyManager, name, holder = node);
            self.report(new, new.name.line, summary, out)
                .remedy(remedy.then([mark_as_disposable(new, &mount.target)]));
        }
    }
}
