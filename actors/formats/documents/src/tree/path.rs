//! A subset of XPath: `a/b`, `//b`, `a/@b`, `*`, and predicates such as `[@type=x]`, `[b!=x]` and `[.=x*]`. Case is ignored.

use serde::Deserialize;

use super::Node;

/// Returns whether `text` matches `pattern`, in which `*` is a wildcard. ASCII case is ignored.
pub fn glob_matches(pattern: &str, text: &str) -> bool {
    let Some((first, rest)) = pattern.split_once('*') else {
        return pattern.eq_ignore_ascii_case(text);
    };
    let (rest, text) = (rest.to_ascii_lowercase(), text.to_ascii_lowercase());
    let (middle, last) = rest.rsplit_once('*').unwrap_or(("", &rest));
    let inner = text
        .strip_prefix(&first.to_ascii_lowercase())
        .and_then(|text| text.strip_suffix(last));
    let text_after = |text, part| str::split_once(text, part).map(|(_, after)| after);
    inner.is_some_and(|inner| middle.split('*').try_fold(inner, text_after).is_some())
}

/// A parsed path that selects descendants of a node.
#[derive(Debug, Clone, Deserialize)]
#[serde(try_from = "String")]
pub struct Path {
    /// The path's source text.
    pub text: String,
    steps: Vec<Step>,
}

#[derive(Debug, Clone)]
struct Step {
    at_any_depth: bool,
    name: String,
    has_wildcard: bool,
    predicates: Vec<Predicate>,
}

/// A condition on a child's text. A missing child is treated as empty.
#[derive(Debug, Clone)]
struct Predicate {
    child: String,
    must_match: bool,
    /// None if the child only has to exist.
    value: Option<String>,
}

impl TryFrom<String> for Path {
    type Error = String;

    fn try_from(text: String) -> Result<Self, String> {
        let syntax_error =
            || format!("{text:?} is not a path such as a/b, //b/@c or //b[@type=x]; it starts below the root");
        let (mut rest, mut steps) = (text.trim(), Vec::new());
        while !rest.is_empty() || steps.is_empty() {
            let at_any_depth = rest.starts_with("//");
            rest = match (at_any_depth, steps.is_empty()) {
                (true, _) => &rest[2..],
                (false, true) => rest,
                (false, false) => rest.strip_prefix('/').ok_or_else(syntax_error)?,
            };
            let name;
            (name, rest) = rest.split_at(rest.find(['/', '[']).unwrap_or(rest.len()));
            let mut predicates = Vec::new();
            while let Some(inside) = rest.strip_prefix('[') {
                let predicate;
                (predicate, rest) = inside.split_once(']').ok_or_else(syntax_error)?;
                let (child, value) = predicate.split_once('=').ok_or_else(syntax_error)?;
                predicates.push(Predicate {
                    child: child.trim_end_matches('!').trim().to_owned(),
                    must_match: !child.ends_with('!'),
                    value: Some(value.trim().trim_matches(['\'', '"']).to_owned()),
                });
            }
            // A column may be named "Gross (kg)", but XPath's functions are not supported.
            if name.is_empty() || name.contains(']') || name.contains("()") || name.starts_with('.') {
                return Err(syntax_error());
            }
            steps.push(Step {
                at_any_depth,
                name: name.to_owned(),
                has_wildcard: name.contains('*'),
                predicates,
            });
        }
        Ok(Self { text, steps })
    }
}

impl Step {
    fn matches_node(&self, node: &Node) -> bool {
        let is_satisfied = |predicate: &Predicate| {
            let mut children = node.children.iter();
            let child = children.find(|child| glob_matches(&predicate.child, &child.name));
            let text = match predicate.child.as_str() {
                "." => &node.text,
                _ => child.map_or("", |child| &child.text),
            };
            match &predicate.value {
                Some(value) => glob_matches(value, text) == predicate.must_match,
                None => predicate.child == "." || child.is_some(),
            }
        };
        let name_matches = match self.has_wildcard {
            true => node.name.starts_with('@') == self.name.starts_with('@') && glob_matches(&self.name, &node.name),
            false => self.name.eq_ignore_ascii_case(&node.name),
        };
        name_matches && self.predicates.iter().all(is_satisfied)
    }
}

impl Path {
    /// Returns the matching nodes with non-empty text, in document order.
    pub fn select<'a>(&self, root: &'a Node) -> Vec<&'a Node> {
        let mut found = self.nodes(root);
        found.retain(|node| !node.text.is_empty());
        found
    }

    /// Returns whether the path matches a value, even an empty one. An element with only child elements is not a value.
    pub fn exists(&self, root: &Node) -> bool {
        let is_value =
            |node: &Node| !node.text.is_empty() || node.children.iter().all(|child| child.name.starts_with('@'));
        self.nodes(root).into_iter().any(is_value)
    }

    /// Returns a copy whose predicates only require the tested child to exist, whatever its value.
    pub fn without_value_predicates(&self) -> Self {
        let mut path = self.clone();
        for predicate in path.steps.iter_mut().flat_map(|step| &mut step.predicates) {
            predicate.value = None;
        }
        path
    }

    /// Returns all matching nodes, including those without text.
    pub fn nodes<'a>(&self, root: &'a Node) -> Vec<&'a Node> {
        // Paths start below the root, but users often write the root's name as the first step. In that case, also try
        // matching from the second step.
        let starts_with_root = matches!(&self.steps[..], [first, _, ..] if first.name.eq_ignore_ascii_case(&root.name) && first.matches_node(root));
        let mut found = Vec::new();
        self.walk(root, if starts_with_root { &[0, 1] } else { &[0] }, &mut found);
        found
    }

    /// Returns the first non-empty text among the matching nodes.
    pub fn first_text<'a>(&self, root: &'a Node) -> Option<&'a str> {
        self.select(root).first().map(|node| node.text.as_str())
    }

    /// Collects matches, visiting each node once. `active_steps` holds the indices of the steps that a child of `node`
    /// may match, in ascending order.
    fn walk<'a>(&self, node: &'a Node, active_steps: &[usize], found: &mut Vec<&'a Node>) {
        let mut next_steps = Vec::new();
        for child in &node.children {
            next_steps.clear();
            for &step in active_steps {
                if self.steps[step].at_any_depth {
                    next_steps.push(step);
                }
                if self.steps[step].matches_node(child) {
                    next_steps.push(step + 1);
                }
            }
            next_steps.dedup();
            if next_steps.pop_if(|step| *step == self.steps.len()).is_some() {
                found.push(child);
            }
            if !next_steps.is_empty() {
                self.walk(child, &next_steps, found);
            }
        }
    }
}
