//! The element tree of a parsed document, searched by local name.

use std::borrow::Cow;

use portcullis_domain::finding::Finding;

/// A parsed document.
#[derive(Debug)]
pub struct Document<'a> {
    /// The root element.
    pub root: Element<'a>,
    /// The roots of documents that follow in the same file; see [`Source::parse_joined`](super::Source::parse_joined).
    pub further: Vec<Element<'a>>,
    /// The namespace of the root, if it has a declared one.
    pub namespace: Option<String>,
    /// Deviations from well-formed XML.
    pub findings: Vec<Finding>,
}

/// One element. Names are local names: prefixes are reported once and then ignored.
#[derive(Debug)]
pub struct Element<'a> {
    /// The local name.
    pub name: &'a str,
    /// Attributes in document order, by local name; namespace declarations are left out.
    pub attributes: Vec<(&'a str, Cow<'a, str>)>,
    /// All text directly in it, references resolved, untrimmed.
    pub text: Cow<'a, str>,
    /// The elements in it, in document order.
    pub children: Vec<Element<'a>>,
    /// Where it starts, in bytes.
    pub offset: usize,
}

impl<'a> Element<'a> {
    /// The first child of this name.
    pub fn child(&self, name: &str) -> Option<&Element<'a>> {
        self.children.iter().find(|child| child.name == name)
    }

    /// The children of this name.
    pub fn children<'s>(&'s self, name: &'s str) -> impl Iterator<Item = &'s Element<'a>> {
        self.children.iter().filter(move |child| child.name == name)
    }

    /// Follows a path of child names, first match at each step.
    pub fn at(&self, path: &[&str]) -> Option<&Element<'a>> {
        path.iter().try_fold(self, |element, name| element.child(name))
    }

    /// The trimmed text at a path, if the element is there and not empty.
    pub fn text_at(&self, path: &[&str]) -> Option<&str> {
        self.at(path).map(Element::trimmed).filter(|text| !text.is_empty())
    }

    /// The text without white space around it.
    pub fn trimmed(&self) -> &str {
        self.text.trim()
    }

    /// The trimmed value of an attribute, if it is there; in another letter case if not in this one.
    pub fn attribute(&self, name: &str) -> Option<&str> {
        let exact = self.attributes.iter().find(|(key, _)| *key == name);
        let (_, value) = exact.or_else(|| self.attributes.iter().find(|(key, _)| key.eq_ignore_ascii_case(name)))?;
        Some(value.trim())
    }

    /// This element and all below it, in document order.
    pub fn all(&self) -> impl Iterator<Item = &Element<'a>> {
        let mut open = vec![self];
        std::iter::from_fn(move || {
            let next = open.pop()?;
            open.extend(next.children.iter().rev());
            Some(next)
        })
    }
}
