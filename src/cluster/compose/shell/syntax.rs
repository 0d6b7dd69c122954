//! Parses a script into statements, with tree-sitter's grammar of Bash.
//!
//! Invariant: what the grammar refuses, and what has no variant here, becomes [`Kind::Unsupported`]
//! with its line.
//!
//! Not here: the inside of a word (`expansion`). The grammar splits some words in two, so they are
//! taken from the source.

use std::ops::{ControlFlow, Range};
use std::rc::Rc;
use tree_sitter::{Node, ParseOptions, ParseState, Parser, Tree};

/// The most nodes within each other.
const DEPTH_MAX: usize = 100;
/// The most reports of progress from the parser, which makes one for about 100 steps.
const PROGRESS_MAX: u32 = 20_000;

pub(super) struct Statement {
    /// From 1.
    pub line: usize,
    pub kind: Kind,
}

/// Words are as they are written, with their quotes.
pub(super) enum Kind {
    Command {
        assignments: Vec<Assignment>,
        words: Vec<String>,
    },
    /// `export`, `local`, `declare` or `readonly`, with its other words.
    Declaration {
        assignments: Vec<Assignment>,
        words: Vec<String>,
    },
    Arithmetic(String),
    Sequence(Vec<Statement>),
    /// Each part runs in a subshell, also a single one.
    Pipeline(Vec<Statement>),
    Not(Box<Statement>),
    /// Each statement with the result that the previous ones need for it: true after `&&`.
    AndOr(Box<Statement>, Vec<(bool, Statement)>),
    /// The condition, and the branches for true and for false.
    If(Box<[Statement; 3]>),
    For {
        name: String,
        words: Vec<String>,
        body: Box<Statement>,
    },
    /// The condition, the body, and the step after each round.
    While(Box<[Statement; 3]>),
    Case {
        word: String,
        items: Vec<(Vec<String>, Statement)>,
    },
    Function(String, Rc<Statement>),
    Redirected(Redirect, Box<Statement>),
    /// With the statements in it.
    Unsupported(Vec<Statement>),
}

pub(super) struct Assignment {
    /// With its subscript.
    pub name: String,
    pub appends: bool,
    pub is_array: bool,
    pub words: Vec<String>,
}

pub(super) enum Redirect {
    HereDocument { text: String, expands: bool },
    HereString(String),
    FromFile(String),
    ToFile(String),
}

pub(super) fn parse(script: &str) -> Statement {
    let mut source = script.replace("\r\n", "\n") + "\n";
    if source.contains("0<")
        && let Some(tree) = parse_tree(&source)
    {
        blank_stdin_descriptors(&mut source, &tree);
    }

    match parse_tree(&source) {
        Some(tree) => Converter { source: &source, depth: 0 }.statement(tree.root_node()),
        None => Statement { line: 1, kind: Kind::Unsupported(Vec::new()) },
    }
}

/// Returns `None` if the parser exceeds [`PROGRESS_MAX`].
fn parse_tree(source: &str) -> Option<Tree> {
    let mut parser = Parser::new();
    parser.set_language(&tree_sitter_bash::LANGUAGE.into()).expect("the grammar fits the library");

    let mut reports = 0..PROGRESS_MAX;
    let mut on_progress = |_: &ParseState| {
        if reports.next().is_some() { ControlFlow::Continue(()) } else { ControlFlow::Break(()) }
    };
    let options = ParseOptions::new().progress_callback(&mut on_progress);

    parser.parse_with_options(
        &mut |at, _| source.as_bytes().get(at..).unwrap_or_default(),
        None,
        Some(options),
    )
}

/// Turns `0< FILE` into `< FILE`, which means the same. The grammar takes the 0 for a word.
fn blank_stdin_descriptors(source: &mut String, tree: &Tree) {
    let mut stack = vec![tree.root_node()];
    while let Some(node) = stack.pop() {
        stack.extend(children(node));

        if node.kind().ends_with("_redirect")
            && let Some((before, redirect)) = source.split_at_checked(node.start_byte())
            && redirect.starts_with('<')
            && let Some(before) = before.strip_suffix('0')
            && before.chars().next_back().is_none_or(|letter| " \t\n;&|(".contains(letter))
        {
            source.replace_range(before.len()..node.start_byte(), " ");
        }
    }
}

fn children(node: Node<'_>) -> Vec<Node<'_>> {
    node.children(&mut node.walk()).filter(|child| child.kind() != "comment").collect()
}

fn fields<'a>(node: Node<'a>, name: &str) -> Vec<Node<'a>> {
    node.children_by_field_name(name, &mut node.walk()).collect()
}

fn at(node: Node<'_>, kind: Kind) -> Statement {
    Statement { line: node.start_position().row + 1, kind }
}

#[derive(Clone, Copy)]
struct Converter<'a> {
    source: &'a str,
    depth: usize,
}

impl Converter<'_> {
    fn text(self, range: Range<usize>) -> String {
        self.source.get(range).unwrap_or_default().to_owned()
    }

    fn field_text(self, node: Node<'_>, name: &str) -> String {
        self.words(&fields(node, name)).join(" ")
    }

    /// Nodes without a blank between them are one word.
    fn words(self, nodes: &[Node<'_>]) -> Vec<String> {
        let words = nodes.chunk_by(|one, next| {
            matches!(&*self.text(one.end_byte()..next.start_byte()), "" | "\\\n")
        });
        words
            .map(|parts| self.text(parts[0].start_byte()..parts[parts.len() - 1].end_byte()))
            .collect()
    }

    fn statements(self, nodes: &[Node<'_>]) -> Vec<Statement> {
        let named = nodes.iter().enumerate().filter(|(_, node)| node.is_named());
        let convert = |(index, node): (usize, &Node<'_>)| match nodes.get(index + 1).map(Node::kind)
        {
            Some("&") => at(*node, Kind::Pipeline(vec![self.statement(*node)])),
            _ => self.statement(*node),
        };
        named.map(convert).collect()
    }

    fn sequence(self, parent: Node<'_>, nodes: &[Node<'_>]) -> Statement {
        at(parent, Kind::Sequence(self.statements(nodes)))
    }

    fn statement(self, node: Node<'_>) -> Statement {
        if self.depth >= DEPTH_MAX {
            return at(node, Kind::Unsupported(Vec::new()));
        }

        let inner = Converter { depth: self.depth + 1, ..self };
        let parts = children(node);
        let mut statement = at(node, inner.kind(node, &parts));
        let mut redirects = fields(node, "redirect");
        if node.kind() == "redirected_statement" && redirects.is_empty() {
            // The grammar has no field for a here-string after `done` or `fi`.
            redirects.extend(parts.iter().filter(|part| part.kind() == "herestring_redirect"));
        }
        for redirect in redirects {
            statement = inner.redirect(statement, redirect);
        }

        let is_damaged = node.kind() != "program"
            && parts.iter().any(|part| part.is_error() || part.is_missing());
        if is_damaged { at(node, Kind::Unsupported(vec![statement])) } else { statement }
    }

    /// Converts a node of the grammar, without its redirections. `parts` are its children.
    fn kind(self, node: Node<'_>, parts: &[Node<'_>]) -> Kind {
        let part = |name| self.sequence(node, &fields(node, name));
        let keyword = parts.first().map_or("", Node::kind);

        match node.kind() {
            "compound_statement" | "test_command" if keyword == "((" => {
                Kind::Arithmetic(self.text(node.byte_range()))
            }
            "program" | "compound_statement" | "do_group" | "else_clause" => {
                Kind::Sequence(self.statements(parts))
            }
            "command" | "variable_assignments" | "unset_command" | "declaration_command" => {
                self.command(node, parts)
            }
            "variable_assignment" => self.command(node, &[node]),
            "test_command" => {
                Kind::Command { assignments: Vec::new(), words: self.words(&operands(node)) }
            }
            "redirected_statement" => match node.child_by_field_name("body") {
                Some(body) => self.statement(body).kind,
                None => Kind::Sequence(Vec::new()),
            },

            "subshell" => Kind::Pipeline(vec![self.sequence(node, parts)]),
            "pipeline" => match self.statements(parts).into_iter().reduce(pipe) {
                Some(joined) => joined.kind,
                None => Kind::Sequence(Vec::new()),
            },
            "negated_command" => Kind::Not(Box::new(self.sequence(node, parts))),
            "list" => self.list(node),
            "if_statement" => self.branches(node, parts).kind,

            "for_statement" if keyword == "for" => {
                let has_list = parts.iter().any(|part| part.kind() == "in");
                let words = if has_list {
                    self.words(&fields(node, "value"))
                } else {
                    vec!["\"$@\"".to_owned()]
                };
                Kind::For {
                    name: self.field_text(node, "variable"),
                    words,
                    body: Box::new(part("body")),
                }
            }
            "c_style_for_statement" => {
                let [start, condition, step] = ["initializer", "condition", "update"]
                    .map(|name| at(node, Kind::Arithmetic(self.field_text(node, name))));
                Kind::Sequence(vec![
                    start,
                    at(node, Kind::While(Box::new([condition, part("body"), step]))),
                ])
            }
            "while_statement" => {
                let condition = if keyword == "until" {
                    at(node, Kind::Not(Box::new(part("condition"))))
                } else {
                    part("condition")
                };
                Kind::While(Box::new([condition, part("body"), self.sequence(node, &[])]))
            }

            "case_statement"
                if parts.iter().all(|item| item.child_by_field_name("fallthrough").is_none()) =>
            {
                let items = parts.iter().filter(|item| item.kind() == "case_item").map(|item| {
                    let body = Vec::from_iter(
                        children(*item).into_iter().skip_while(|part| part.kind() != ")"),
                    );
                    (self.words(&fields(*item, "value")), self.sequence(*item, &body))
                });
                Kind::Case { word: self.field_text(node, "value"), items: items.collect() }
            }
            "function_definition" => {
                Kind::Function(self.field_text(node, "name"), Rc::new(part("body")))
            }
            _ => Kind::Unsupported(self.statements(parts)),
        }
    }

    /// Converts a list with `&&` and `||`. It does not recurse, because a list can create hundreds
    /// of topics.
    fn list(self, mut node: Node<'_>) -> Kind {
        let mut rest = Vec::new();
        while node.kind() == "list" {
            let [left, operator, right] = children(node)[..] else {
                return Kind::Unsupported(self.statements(&children(node)));
            };
            rest.push((operator.kind() == "&&", self.statement(right)));
            node = left;
        }

        let mut list = self.statement(node);
        for (needs_success, next) in rest.into_iter().rev() {
            list = and_or(list, needs_success, next);
        }
        list.kind
    }

    /// Divides the parts of a command or a declaration into its assignments and its other words.
    fn command(self, node: Node<'_>, parts: &[Node<'_>]) -> Kind {
        let mut assignments = Vec::new();
        let mut words = Vec::new();
        let parts = Vec::from_iter(
            parts.iter().copied().filter(|part| !part.kind().ends_with("_redirect")),
        );

        for word in parts.chunk_by(|one, next| one.end_byte() == next.start_byte()) {
            if word[0].kind() != "variable_assignment" {
                words.extend(word);
                continue;
            }

            let text = self.words(word).concat();
            let (name, value) = text.split_once('=').unwrap_or((&text, ""));
            let array =
                word[0].child_by_field_name("value").filter(|value| value.kind() == "array");
            let values = match array {
                Some(array) => {
                    let mut elements = children(array);
                    elements.retain(|part| !matches!(part.kind(), "(" | ")"));
                    self.words(&elements)
                }
                None => vec![value.to_owned()],
            };
            assignments.push(Assignment {
                name: name.trim_end_matches('+').to_owned(),
                appends: name.ends_with('+'),
                is_array: array.is_some(),
                words: values,
            });
        }

        let words = self.words(&words);
        if node.kind() == "declaration_command" {
            Kind::Declaration { assignments, words }
        } else {
            Kind::Command { assignments, words }
        }
    }

    /// Converts an `if` or a clause. `parts` are a condition, `then`, its statements, and the
    /// further clauses.
    fn branches(self, node: Node<'_>, parts: &[Node<'_>]) -> Statement {
        let (own, clauses) = parts.split_at(
            parts.iter().position(|part| part.kind().ends_with("_clause")).unwrap_or(parts.len()),
        );
        let (condition, body) =
            own.split_at(own.iter().position(|part| part.kind() == "then").unwrap_or(0));

        let otherwise = match clauses {
            [first, rest @ ..] if first.kind() == "elif_clause" && self.depth < DEPTH_MAX => {
                Converter { depth: self.depth + 1, ..self }
                    .branches(*first, &[&children(*first), rest].concat())
            }
            _ => self.sequence(node, clauses),
        };

        let condition = self.sequence(node, condition);
        let then = self.sequence(node, body);
        at(node, Kind::If(Box::new([condition, then, otherwise])))
    }

    /// Applies the redirection `node` to the last command of `body`. One that names a descriptor
    /// other than 1 is dropped.
    fn redirect(self, mut body: Statement, node: Node<'_>) -> Statement {
        let parts = children(node);
        let text_of = |kind| {
            parts.iter().find(|part| part.kind() == kind).map(|part| self.text(part.byte_range()))
        };
        let mut destinations = self.words(&fields(node, "destination")).into_iter();
        let target = destinations.next().unwrap_or_default();

        let redirect = match node.kind() {
            "heredoc_redirect" => Some(Redirect::HereDocument {
                text: text_of("heredoc_body").unwrap_or_default(),
                expands: !text_of("heredoc_start").unwrap_or_default().contains(['\'', '"', '\\']),
            }),
            "herestring_redirect" => {
                Some(Redirect::HereString(self.words(parts.get(1..).unwrap_or_default()).concat()))
            }
            _ if !matches!(&*self.field_text(node, "descriptor"), "" | "1") => None,
            _ if text_of("<").is_some() => Some(Redirect::FromFile(target)),
            _ => Some(Redirect::ToFile(target)),
        };

        // The grammar gives a redirection to the whole list, and takes the words after it for its
        // own.
        let last = last_command(&mut body);
        match &mut last.kind {
            Kind::Command { words, .. } => words.extend(destinations),
            _ if destinations.len() > 0 => return at(node, Kind::Unsupported(vec![body])),
            _ => {}
        }
        if let Some(redirect) = redirect {
            let inner = std::mem::replace(last, self.sequence(node, &[]));
            last.kind = Kind::Redirected(redirect, Box::new(inner));
        }

        // The rest of the line stands inside the node of a here-document.
        for redirect in fields(node, "redirect") {
            body = self.redirect(body, redirect);
        }
        if let Some(next) = parts.iter().find(|part| part.kind() == "pipeline") {
            pipe(body, self.statement(*next))
        } else if let Some(next) = node.child_by_field_name("right") {
            and_or(body, text_of("&&").is_some(), self.statement(next))
        } else {
            body
        }
    }
}

fn last_command(statement: &mut Statement) -> &mut Statement {
    if !matches!(statement.kind, Kind::AndOr(..) | Kind::Pipeline(_) | Kind::Not(_)) {
        return statement;
    }
    last_command(match &mut statement.kind {
        Kind::AndOr(first, rest) => rest.last_mut().map_or(first, |(_, last)| last),
        Kind::Pipeline(parts) => parts.last_mut().expect("a pipeline has a command"),
        Kind::Not(inner) => inner,
        _ => unreachable!("the kind was checked"),
    })
}

fn and_or(left: Statement, needs_success: bool, right: Statement) -> Statement {
    let split = |statement: Statement| match statement.kind {
        Kind::AndOr(first, rest) => (first, rest),
        _ => (Box::new(statement), Vec::new()),
    };
    let (first, mut rest) = split(left);
    let (next, later) = split(right);
    rest.extend([(needs_success, *next)].into_iter().chain(later));
    Statement { line: first.line, kind: Kind::AndOr(first, rest) }
}

/// A pipe binds more tightly than `!`, `&&` and `||`, which the grammar does not always show.
fn pipe(left: Statement, right: Statement) -> Statement {
    let line = left.line;
    let kind = match left.kind {
        Kind::Not(inner) => Kind::Not(Box::new(pipe(*inner, right))),
        Kind::AndOr(first, mut rest) => {
            let (needs_success, last) = rest.pop().expect("a list has two commands");
            rest.push((needs_success, pipe(last, right)));
            Kind::AndOr(first, rest)
        }
        Kind::Pipeline(mut parts) => {
            parts.push(right);
            Kind::Pipeline(parts)
        }
        _ => Kind::Pipeline(vec![left, right]),
    };
    Statement { line, kind }
}

/// The brackets, operands and operators of a test, from left to right.
fn operands(test: Node<'_>) -> Vec<Node<'_>> {
    let mut found = Vec::new();
    let mut stack = vec![test];
    while let Some(node) = stack.pop() {
        match node.kind() {
            "test_command"
            | "binary_expression"
            | "unary_expression"
            | "parenthesized_expression" => stack.extend(children(node).into_iter().rev()),
            _ => found.push(node),
        }
    }
    found
}
