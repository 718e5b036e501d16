//! Runs the program of a pattern by backtracking.
//!
//! 1. At a choice, the search takes one way and puts the other on a stack. A failure resumes the newest entry.
//! 2. Once the search has been slow, it notes the positions at which it has met each stateless choice. A second visit
//!    fails at once: the first has failed, or its other ways are still on the stack. That makes `^(a+)+$` linear.
//! 3. A nested search that succeeds has not tried all its ways, so its notes are erased.
//!
//! Counted groups and back references can still take exponential time. The budget ends those.

use std::ops::Range;

use super::class::{Class, cases};
use super::program::{Operation, Program, Purpose};
use super::syntax::{Anchor, Count, LINE_ENDS, UNBOUNDED};
use crate::limits::Budget;

/// So many instructions take about as long as one step of a validation.
const WORK_PER_STEP: usize = 4;
/// 48 MiB. A repeated group leaves two or three entries for each round.
const MAX_STACK: usize = 4 << 20;
/// 16 MiB. Further choices go without notes.
const MAX_NOTE_WORDS: usize = 2 << 20;
const UNSET: u32 = u32::MAX;

/// The steps or the memory are used up.
pub struct GaveUp;

pub fn is_match(program: &Program, text: &str, budget: &mut Budget) -> Result<bool, GaveUp> {
    if text.len() >= UNSET as usize || !budget.spend(1 + program.registers / 64) {
        return Err(GaveUp);
    }
    let mut search = Search {
        program,
        text,
        registers: vec![UNSET; program.registers],
        stack: Vec::new(),
        notes: Vec::new(),
        note_words: 0,
        work: 0,
        max_work: budget.left().saturating_mul(WORK_PER_STEP),
    };
    let is_found = search.find()?;
    budget.spend(search.work / WORK_PER_STEP);
    Ok(is_found)
}

/// An instruction, and a position in the text.
type State = (usize, usize);

/// A pattern has at most 1,000 bytes, so 16 bits number its instructions and registers.
enum Entry {
    Resume {
        pc: u16,
        at: u32,
    },
    /// The run at `pc` has reached `at`, and may shrink to `least`.
    Shrink {
        pc: u16,
        at: u32,
        least: u32,
    },
    Restore {
        register: u16,
        value: u32,
    },
}

/// One bit for each position.
#[derive(Default)]
struct Visits {
    words: Vec<u64>,
    /// All other words are zero.
    used: Option<Range<usize>>,
}

struct Search<'a> {
    program: &'a Program,
    text: &'a str,
    registers: Vec<u32>,
    stack: Vec<Entry>,
    /// By instruction.
    notes: Vec<Visits>,
    note_words: usize,
    work: usize,
    max_work: usize,
}

impl Search<'_> {
    fn find(&mut self) -> Result<bool, GaveUp> {
        let is_anchored = matches!(self.program.instructions[0].operation, Operation::Anchor(Anchor::Start));
        for start in 0..=if is_anchored { 0 } else { self.text.len() } {
            if self.text.is_char_boundary(start) && self.first_match((0, start))?.is_some() {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Returns where the match ends.
    fn first_match(&mut self, start: State) -> Result<Option<usize>, GaveUp> {
        let floor = self.stack.len();
        let mut state = Some(start);
        while let Some((pc, at)) = state {
            self.work += 1;
            if self.work > self.max_work || self.stack.len() >= MAX_STACK {
                return Err(GaveUp);
            }

            let next = match &self.program.instructions[pc].operation {
                Operation::Accept => return Ok(Some(at)),
                Operation::Nested { purpose, next } => self.nested((pc, at), *purpose, *next)?,
                Operation::Run { class, min, max } => self.run((pc, at), class, *min, *max),
                Operation::Anchor(anchor) => holds(*anchor, self.text, at).then_some((pc + 1, at)),
                Operation::Fork(other) => self.choose((pc, at), pc + 1, *other),
                Operation::Jump(target) => Some((*target, at)),
                Operation::Mark(register) => {
                    self.set(*register, at as u32);
                    Some((pc + 1, at))
                }
                Operation::ResetCounter(counter) => {
                    self.set(*counter, 0);
                    Some((pc + 1, at))
                }
                Operation::Loop { counter, count, exit } => match self.registers[*counter] {
                    rounds if rounds < count.min => Some((pc + 1, at)),
                    rounds if rounds == count.max => Some((*exit, at)),
                    _ if count.is_lazy => self.choose((pc, at), *exit, pc + 1),
                    _ => self.choose((pc, at), pc + 1, *exit),
                },
                Operation::EndRound { counter, count, head } => self.end_round((*head, at), *counter, *count),
                Operation::BackReference { groups, ignores_case } => {
                    self.repeat_capture((pc, at), groups, *ignores_case)
                }
            };
            state = next.or_else(|| self.backtrack(floor));
        }
        Ok(None)
    }

    fn backtrack(&mut self, floor: usize) -> Option<State> {
        while self.stack.len() > floor {
            match self.stack.pop()? {
                Entry::Restore { register, value } => self.registers[usize::from(register)] = value,
                Entry::Resume { pc, at } => return Some((pc.into(), at as usize)),
                Entry::Shrink { pc, at, least } => {
                    let (_, at) =
                        read(self.text, at as usize, at > least).expect("the run has read this character");
                    return Some(self.leave_run((pc.into(), at), least as usize));
                }
            }
        }
        None
    }

    fn run(&mut self, (pc, mut at): State, class: &Class, min: u32, max: u32) -> Option<State> {
        for _ in 0..min {
            at = self.take((pc, at), class)?;
        }
        let least = at;
        if min < max && !self.is_first_visit((pc, at)) {
            return None;
        }

        for _ in min..max {
            // Without a maximum, a run that passes a position has the choices of one that begins there.
            match self.take((pc, at), class) {
                Some(next) if max != UNBOUNDED || self.is_first_visit((pc, next)) => at = next,
                _ => break,
            }
        }
        Some(self.leave_run((pc, at), least))
    }

    fn take(&mut self, (pc, at): State, class: &Class) -> Option<usize> {
        self.work += class.cost();
        let (c, next) = read(self.text, at, self.program.instructions[pc].is_backward)?;
        class.contains(c).then_some(next)
    }

    fn leave_run(&mut self, (pc, at): State, least: usize) -> State {
        if at != least {
            self.stack.push(Entry::Shrink { pc: pc as u16, at: at as u32, least: least as u32 });
        }
        (pc + 1, at)
    }

    fn choose(&mut self, (pc, at): State, first: usize, second: usize) -> Option<State> {
        if !self.is_first_visit((pc, at)) {
            return None;
        }
        self.stack.push(Entry::Resume { pc: second as u16, at: at as u32 });
        Some((first, at))
    }

    /// An optional round must take a character, or `(a*)*` would never end.
    fn end_round(&mut self, (head, at): State, counter: usize, count: Count) -> Option<State> {
        let rounds = self.registers[counter];
        if rounds >= count.min && self.registers[counter + 1] as usize == at {
            return None;
        }
        if rounds < count.min || count.max != UNBOUNDED {
            self.set(counter, rounds + 1);
        }
        Some((head, at))
    }

    /// A group that has captured nothing stands for the empty text.
    fn repeat_capture(&mut self, (pc, mut at): State, groups: &[usize], ignores_case: bool) -> Option<State> {
        let mut spans = groups
            .iter()
            .map(|group| self.registers[2 * group] as usize..self.registers[2 * group + 1] as usize);
        let mut captured = spans.find_map(|span| self.text.get(span)).unwrap_or_default().chars();
        self.work += groups.len();

        let is_backward = self.program.instructions[pc].is_backward;
        while let Some(wanted) = if is_backward { captured.next_back() } else { captured.next() } {
            self.work += 1;
            let found = read(self.text, at, is_backward);
            (_, at) =
                found.filter(|(c, _)| *c == wanted || (ignores_case && cases(*c).any(|c| c == wanted)))?;
        }
        Some((pc + 1, at))
    }

    fn nested(&mut self, (pc, at): State, purpose: Purpose, next: usize) -> Result<Option<State>, GaveUp> {
        let floor = self.stack.len();
        let end = self.first_match((pc + 1, at))?;
        if end.is_some() {
            self.work += self.stack.len() - floor;
            self.stack.extract_if(floor.., |entry| !matches!(entry, Entry::Restore { .. })).for_each(drop);
            self.erase_notes(pc..next);
        }

        Ok(match purpose {
            Purpose::Require => end.map(|_| (next, at)),
            Purpose::Forbid => end.is_none().then_some((next, at)),
            Purpose::Consume => end.map(|end| (next, end)),
        })
    }

    fn set(&mut self, register: usize, value: u32) {
        let old = std::mem::replace(&mut self.registers[register], value);
        self.stack.push(Entry::Restore { register: register as u16, value: old });
    }

    fn is_first_visit(&mut self, (pc, at): State) -> bool {
        let instructions = &self.program.instructions;
        let has_been_slow = self.work > 4 * self.text.len() + instructions.len();
        if !has_been_slow || !instructions[pc].is_stateless {
            return true;
        }
        if self.notes.is_empty() {
            self.notes.resize_with(instructions.len(), Visits::default);
        }

        let visits = &mut self.notes[pc];
        if visits.words.is_empty() {
            let words = self.text.len() / 64 + 1;
            if self.note_words + words > MAX_NOTE_WORDS {
                return true;
            }
            visits.words = vec![0; words];
            self.note_words += words;
        }

        let word = at / 64;
        let used = visits.used.get_or_insert(word..word);
        *used = used.start.min(word)..used.end.max(word + 1);
        let before = visits.words[word];
        visits.words[word] |= 1 << (at % 64);
        visits.words[word] != before
    }

    fn erase_notes(&mut self, instructions: Range<usize>) {
        self.work += instructions.len() / 8;
        for visits in self.notes.get_mut(instructions).unwrap_or_default() {
            if let Some(used) = visits.used.take() {
                self.work += used.len() / 8;
                visits.words[used].fill(0);
            }
        }
    }
}

/// Returns the next character, and the position beyond it.
fn read(text: &str, at: usize, is_backward: bool) -> Option<(char, usize)> {
    if is_backward {
        text[..at].chars().next_back().map(|c| (c, at - c.len_utf8()))
    } else {
        text[at..].chars().next().map(|c| (c, at + c.len_utf8()))
    }
}

fn holds(anchor: Anchor, text: &str, at: usize) -> bool {
    let (before, after) = text.split_at(at);
    match anchor {
        Anchor::Start => before.is_empty(),
        Anchor::End => after.is_empty(),
        Anchor::EndOfLastLine => after == "\r\n" || after.strip_prefix(LINE_ENDS).unwrap_or(after).is_empty(),
        Anchor::LineStart => before.is_empty() || before.ends_with(LINE_ENDS),
        Anchor::LineEnd => after.is_empty() || after.starts_with(LINE_ENDS),
        Anchor::WordBoundary => before.ends_with(is_in_word) != after.starts_with(is_in_word),
        Anchor::NoWordBoundary => before.ends_with(is_in_word) == after.starts_with(is_in_word),
    }
}

fn is_in_word(c: char) -> bool {
    c.is_ascii_alphanumeric() || c == '_'
}
