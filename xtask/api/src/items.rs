//! The public items of the library, as its sources declare them.

use crate::sources::Sources;
use anyhow::{Context, Result};
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use syn::visit::Visit;
use syn::{Attribute, Fields, ImplItem, Item, Meta, Signature, UseTree, Visibility};

/// A type, or something that belongs to it. A free function has no owner.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Member {
    pub(crate) owner: String,
    /// Empty for the type itself.
    pub(crate) name: String,
    /// With `self`. `None` unless it is a function.
    pub(crate) arguments: Option<usize>,
}

impl fmt::Display for Member {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let parts = [&*self.owner, &*self.name]
            .into_iter()
            .filter(|part| !part.is_empty());
        f.write_str(&Vec::from_iter(parts).join("::"))?;
        self.arguments
            .map_or(Ok(()), |count| write!(f, " with {count} arguments"))
    }
}

pub(crate) struct Declaration {
    pub(crate) member: Member,
    pub(crate) file: String,
    pub(crate) is_hidden: bool,
    /// The types that it takes, returns or holds.
    pub(crate) mentions: BTreeSet<String>,
}

/// One name in a `use`.
pub(crate) struct Import {
    pub(crate) file: String,
    /// All its segments, such as `swarm_facts`, `host` and `Listener`.
    pub(crate) path: Vec<String>,
    /// The name that it has in the file.
    pub(crate) name: String,
    pub(crate) is_public: bool,
    pub(crate) is_hidden: bool,
}

#[derive(Default)]
pub(crate) struct Library {
    pub(crate) declarations: Vec<Declaration>,
    pub(crate) imports: Vec<Import>,
    members: BTreeSet<Member>,
    /// For each public alias, the names that it stands for.
    aliases: BTreeMap<String, BTreeSet<String>>,
}

impl Library {
    pub(crate) fn parse(sources: &Sources) -> Result<Self> {
        let mut library = Self::default();
        for (file, text) in sources {
            let parsed = syn::parse_file(text).with_context(|| format!("cannot parse {file}"))?;
            parsed
                .items
                .iter()
                .for_each(|item| library.add_item(item, file));
        }
        library.members = library
            .declarations
            .iter()
            .map(|it| it.member.clone())
            .collect();
        Ok(library)
    }

    /// Whether a program can still name this member, perhaps through an alias.
    pub(crate) fn offers(&self, member: &Member) -> bool {
        let mut meant = self.aliases.get(member.subject()).into_iter().flatten();
        self.members.contains(member)
            || meant.any(|name| self.members.contains(&member.with_subject(name)))
    }

    /// Whether an earlier library has this member under a name that is now an alias.
    pub(crate) fn has_older_name_in(&self, member: &Member, earlier: &Self) -> bool {
        let mut aliases = self.aliases.iter();
        aliases.any(|(old, meant)| {
            meant.contains(member.subject()) && earlier.offers(&member.with_subject(old))
        })
    }

    fn add_item(&mut self, item: &Item, file: &str) {
        let mut declare = |owner: &dyn ToString,
                           name: &dyn ToString,
                           arguments,
                           attrs: &[&[Attribute]],
                           mentions| {
            self.declarations.push(Declaration {
                member: Member {
                    owner: owner.to_string(),
                    name: name.to_string(),
                    arguments,
                },
                file: file.to_owned(),
                is_hidden: attrs.iter().any(|attrs| is_hidden(attrs)),
                mentions,
            });
        };
        match item {
            Item::Struct(it) if is_public(&it.vis) => {
                declare(&it.ident, &"", None, &[&it.attrs], BTreeSet::new());
                for (index, field) in it
                    .fields
                    .iter()
                    .enumerate()
                    .filter(|(_, field)| is_public(&field.vis))
                {
                    let name = field
                        .ident
                        .as_ref()
                        .map_or(index.to_string(), ToString::to_string);
                    declare(
                        &it.ident,
                        &name,
                        None,
                        &[&field.attrs],
                        types_in(|it| it.visit_field(field)),
                    );
                }
            }
            Item::Enum(it) if is_public(&it.vis) => {
                declare(&it.ident, &"", None, &[&it.attrs], BTreeSet::new());
                for variant in &it.variants {
                    let mentions = types_in(|it| it.visit_fields(&variant.fields));
                    declare(&it.ident, &variant.ident, None, &[&variant.attrs], mentions);
                    let Fields::Named(fields) = &variant.fields else {
                        continue;
                    };
                    for field in &fields.named {
                        let name = field
                            .ident
                            .iter()
                            .map(|name| format!("{}.{name}", variant.ident));
                        declare(
                            &it.ident,
                            &String::from_iter(name),
                            None,
                            &[&variant.attrs, &field.attrs],
                            BTreeSet::new(),
                        );
                    }
                }
            }
            Item::Trait(it) if is_public(&it.vis) => {
                declare(&it.ident, &"", None, &[&it.attrs], BTreeSet::new());
                for item in &it.items {
                    let syn::TraitItem::Fn(method) = item else {
                        continue;
                    };
                    let sig = &method.sig;
                    declare(
                        &it.ident,
                        &sig.ident,
                        Some(sig.inputs.len()),
                        &[&method.attrs],
                        types_of(sig),
                    );
                }
            }
            Item::Impl(it) if it.trait_.is_none() => {
                let syn::Type::Path(owner) = &*it.self_ty else {
                    return;
                };
                let Some(owner) = owner.path.segments.last() else {
                    return;
                };
                for item in &it.items {
                    match item {
                        ImplItem::Fn(method) if is_public(&method.vis) => {
                            let sig = &method.sig;
                            let attrs = [&it.attrs[..], &method.attrs];
                            declare(
                                &owner.ident,
                                &sig.ident,
                                Some(sig.inputs.len()),
                                &attrs,
                                types_of(sig),
                            );
                        }
                        // `words!` makes a method that takes only `self`.
                        ImplItem::Macro(call)
                            if call.mac.path.segments.iter().any(|it| it.ident == "words") =>
                        {
                            let tokens = call.mac.tokens.to_string();
                            let after = tokens.split_once("pub fn ").map(|(_, after)| after);
                            if let Some(name) =
                                after.and_then(|after| after.split([' ', ',', ';']).next())
                            {
                                declare(
                                    &owner.ident,
                                    &name,
                                    Some(1),
                                    &[&it.attrs],
                                    BTreeSet::new(),
                                );
                            }
                        }
                        ImplItem::Const(value) if is_public(&value.vis) => {
                            let mentions = types_in(|it| it.visit_type(&value.ty));
                            declare(
                                &owner.ident,
                                &value.ident,
                                None,
                                &[&it.attrs, &value.attrs],
                                mentions,
                            );
                        }
                        _ => {}
                    }
                }
            }
            Item::Fn(it) if is_public(&it.vis) => {
                declare(
                    &"",
                    &it.sig.ident,
                    Some(it.sig.inputs.len()),
                    &[&it.attrs],
                    types_of(&it.sig),
                );
            }
            Item::Type(it) if is_public(&it.vis) => {
                let mentions = types_in(|types| types.visit_type(&it.ty));
                declare(&it.ident, &"", None, &[&it.attrs], mentions.clone());
                self.aliases
                    .entry(it.ident.to_string())
                    .or_default()
                    .extend(mentions);
            }
            Item::Use(it) => self.add_imports(&it.tree, Vec::new(), it, file),
            _ => {}
        }
    }

    fn add_imports(
        &mut self,
        tree: &UseTree,
        mut path: Vec<String>,
        item: &syn::ItemUse,
        file: &str,
    ) {
        let (original, name) = match tree {
            UseTree::Path(it) => {
                path.push(it.ident.to_string());
                return self.add_imports(&it.tree, path, item, file);
            }
            UseTree::Group(it) => {
                return it
                    .items
                    .iter()
                    .for_each(|tree| self.add_imports(tree, path.clone(), item, file));
            }
            UseTree::Glob(_) => return,
            UseTree::Name(it) => (it.ident.to_string(), it.ident.to_string()),
            UseTree::Rename(it) => (it.ident.to_string(), it.rename.to_string()),
        };
        if is_public(&item.vis) && original != name {
            self.aliases
                .entry(name.clone())
                .or_default()
                .insert(original.clone());
        }
        path.push(original);
        self.imports.push(Import {
            file: file.to_owned(),
            path,
            name,
            is_public: is_public(&item.vis),
            is_hidden: is_hidden(&item.attrs),
        });
    }
}

impl Member {
    /// The name by which a program imports it.
    fn subject(&self) -> &str {
        if self.owner.is_empty() {
            &self.name
        } else {
            &self.owner
        }
    }

    fn with_subject(&self, name: &str) -> Self {
        let mut renamed = self.clone();
        let subject = if self.owner.is_empty() {
            &mut renamed.name
        } else {
            &mut renamed.owner
        };
        name.clone_into(subject);
        renamed
    }
}

fn is_public(visibility: &Visibility) -> bool {
    matches!(visibility, Visibility::Public(_))
}

fn is_hidden(attributes: &[Attribute]) -> bool {
    attributes.iter().any(|attribute| {
        matches!(&attribute.meta, Meta::List(list) if list.path.is_ident("doc") && list.tokens.to_string() == "hidden")
    })
}

/// Collects paths of types, such as `Host` and `swarm_facts::Host`.
struct TypePaths(BTreeSet<String>);

impl Visit<'_> for TypePaths {
    fn visit_path(&mut self, path: &syn::Path) {
        let segments = path
            .segments
            .iter()
            .map(|segment| segment.ident.to_string());
        self.0.insert(Vec::from_iter(segments).join("::"));
        syn::visit::visit_path(self, path);
    }

    fn visit_attribute(&mut self, _: &Attribute) {}
}

fn types_in(visit: impl FnOnce(&mut TypePaths)) -> BTreeSet<String> {
    let mut types = TypePaths(BTreeSet::new());
    visit(&mut types);
    types.0
}

fn types_of(signature: &Signature) -> BTreeSet<String> {
    types_in(|types| types.visit_signature(signature))
}
