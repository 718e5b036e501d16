//! From the tree of a pattern to instructions. A repetition has a counter, so `.{1,10000}` is as small as `.+`.

use super::class::Class;
use super::syntax::{Anchor, Count, Expression, Tree, UNBOUNDED};

#[derive(Debug)]
pub struct Program {
    pub instructions: Vec<Instruction>,
    /// Two for each group (where it begins and ends), then two for each loop (its rounds, and where the last began).
    pub registers: usize,
}

#[derive(Debug)]
pub struct Instruction {
    pub operation: Operation,
    /// A lookbehind reads the text from right to left.
    pub is_backward: bool,
    /// Success from here on depends on the position alone, and on no counter or captured text.
    pub is_stateless: bool,
}

#[derive(Debug)]
pub enum Operation {
    /// Takes as many characters as it may, and gives them back one by one.
    Run {
        class: Class,
        min: u32,
        max: u32,
    },
    Anchor(Anchor),
    /// Goes on, and tries this instruction if that fails.
    Fork(usize),
    Jump(usize),
    /// Stores the position in a register.
    Mark(usize),
    ResetCounter(usize),
    /// Chooses between another round and `exit`.
    Loop {
        counter: usize,
        count: Count,
        exit: usize,
    },
    EndRound {
        counter: usize,
        count: Count,
        head: usize,
    },
    BackReference {
        groups: Vec<usize>,
        ignores_case: bool,
    },
    /// The instructions before `next` are a search of their own, of which only the first match counts.
    Nested {
        purpose: Purpose,
        next: usize,
    },
    Accept,
}

#[derive(Debug, Clone, Copy)]
pub enum Purpose {
    Require,
    Forbid,
    Consume,
}

#[derive(Clone, Copy)]
struct Scope {
    is_backward: bool,
    is_counted: bool,
}

pub fn compile(tree: Tree) -> Program {
    let registers = if tree.has_back_references { 2 * tree.groups.len() } else { 0 };
    let mut compiler = Compiler { instructions: Vec::new(), registers, captures: tree.has_back_references };
    let scope = Scope { is_backward: false, is_counted: false };
    compiler.expression(tree.root, scope);
    compiler.push(Operation::Accept, scope);

    compiler.instructions.shrink_to_fit();
    Program { instructions: compiler.instructions, registers: compiler.registers }
}

struct Compiler {
    instructions: Vec<Instruction>,
    registers: usize,
    /// Only back references need the text of groups.
    captures: bool,
}

impl Compiler {
    fn expression(&mut self, expression: Expression, scope: Scope) {
        match expression {
            Expression::Class(class) => self.push(Operation::Run { class, min: 1, max: 1 }, scope),
            Expression::Anchor(anchor) => self.push(Operation::Anchor(anchor), scope),
            Expression::Sequence(mut parts) => {
                if scope.is_backward {
                    parts.reverse();
                }
                for part in parts {
                    self.expression(part, scope);
                }
            }
            Expression::Alternatives(branches) => self.alternatives(branches, scope),
            Expression::Repeat(body, count) => self.repeat(*body, count, scope),
            Expression::Capture(body, group) if self.captures => {
                self.push(Operation::Mark(2 * group + usize::from(scope.is_backward)), scope);
                self.expression(*body, scope);
                self.push(Operation::Mark(2 * group + usize::from(!scope.is_backward)), scope);
            }
            Expression::Capture(body, _) => self.expression(*body, scope),
            Expression::BackReference { groups, ignores_case } => {
                self.push(Operation::BackReference { groups, ignores_case }, scope);
            }
            Expression::Look { body, is_behind, is_negated } => {
                self.nested(*body, if is_negated { Purpose::Forbid } else { Purpose::Require }, is_behind);
            }
            Expression::Atomic(body) => self.nested(*body, Purpose::Consume, scope.is_backward),
        }
    }

    fn alternatives(&mut self, mut branches: Vec<Expression>, scope: Scope) {
        let last = branches.pop().expect("the parser gives at least one branch");
        let mut jumps = Vec::new();
        for branch in branches {
            let fork = self.reserve(scope);
            self.expression(branch, scope);
            jumps.push(self.reserve(scope));
            self.instructions[fork].operation = Operation::Fork(self.instructions.len());
        }

        self.expression(last, scope);
        for jump in jumps {
            self.instructions[jump].operation = Operation::Jump(self.instructions.len());
        }
    }

    fn repeat(&mut self, body: Expression, count: Count, outer: Scope) {
        let body = match body {
            Expression::Class(class) if !count.is_lazy => {
                return self.push(Operation::Run { class, min: count.min, max: count.max }, outer);
            }
            other => other,
        };
        // After a round of ?, * or +, the same choices are left whichever round it was.
        let is_plain = count.min <= 1 && (count.max == 1 || count.max == UNBOUNDED);
        let scope = Scope { is_counted: outer.is_counted || !is_plain, ..outer };
        let counter = self.registers;
        self.registers += 2;

        self.push(Operation::ResetCounter(counter), scope);
        let head = self.reserve(scope);
        self.push(Operation::Mark(counter + 1), scope);
        self.expression(body, scope);
        self.push(Operation::EndRound { counter, count, head }, scope);
        self.instructions[head].operation = Operation::Loop { counter, count, exit: self.instructions.len() };
    }

    fn nested(&mut self, body: Expression, purpose: Purpose, is_backward: bool) {
        let scope = Scope { is_backward, is_counted: false };
        let head = self.reserve(scope);
        self.expression(body, scope);
        self.push(Operation::Accept, scope);
        self.instructions[head].operation = Operation::Nested { purpose, next: self.instructions.len() };
    }

    /// Returns the place for an instruction whose target is not known yet.
    fn reserve(&mut self, scope: Scope) -> usize {
        self.push(Operation::Accept, scope);
        self.instructions.len() - 1
    }

    fn push(&mut self, operation: Operation, scope: Scope) {
        let is_stateless = !scope.is_counted && !self.captures;
        self.instructions.push(Instruction { operation, is_backward: scope.is_backward, is_stateless });
    }
}
