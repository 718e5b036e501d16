//! The assignor `sticky`. A member is a thread, and the threads of a process share their state directory.
//!
//! 1. The members get equal numbers of active tasks, give or take one. Within that quota a task stays with its member,
//!    or else goes to where its state is: to a member of the same process, or of one that has a standby of it.
//! 2. Each other task goes to the member with the fewest.
//! 3. Each stateful task gets its standbys in processes that do not have it yet, as far as there are any. A member that
//!    had the task is preferred while it has less than its share of all tasks.

use super::{Role, Task};
use klamm_types::Str;
use std::collections::{BTreeMap, BTreeSet};

pub(super) struct Thread<'a> {
    pub(super) process: &'a Str,
    /// Its previous target.
    pub(super) before: &'a BTreeSet<Task>,
}

/// The number of tasks of a member, its place among the members of its process, and its index. In this order idle
/// processes are filled in turn.
type Load = (usize, usize, usize);

struct Assignment<'a> {
    threads: &'a [Thread<'a>],
    /// The members that had each task.
    holders: BTreeMap<&'a Task, Vec<usize>>,
    /// The members of each process.
    siblings: BTreeMap<&'a Str, BTreeSet<Load>>,
    targets: Vec<BTreeSet<Task>>,
    /// The first member of each process. So a search skips a process in one step, however many members it has.
    by_load: BTreeSet<Load>,
    places: Vec<usize>,
}

/// The target of each member. `tasks` are the active ones, each with its number of standbys.
pub(super) fn assign(threads: &[Thread<'_>], mut tasks: Vec<(Task, usize)>) -> Vec<BTreeSet<Task>> {
    if threads.is_empty() {
        return Vec::new();
    }
    let mut assignment = Assignment::new(threads);
    // by index, so that a member that must give up tasks keeps some of each subtopology
    tasks.sort_by_key(|(task, _)| task.index);
    let processes = assignment.assign_active(tasks.iter().map(|(task, _)| task).collect());
    let most = assignment.siblings.len() - 1;
    let share =
        tasks.iter().map(|(_, standbys)| 1 + most.min(*standbys)).sum::<usize>().div_ceil(threads.len());
    let wanted = tasks.iter().map(|(task, standbys)| (task, most.min(*standbys), processes[task]));
    assignment.assign_standbys(wanted.collect(), share);
    assignment.targets
}

impl<'a> Assignment<'a> {
    fn new(threads: &'a [Thread<'a>]) -> Self {
        let mut holders = BTreeMap::<_, Vec<_>>::new();
        let mut siblings = BTreeMap::<_, BTreeSet<Load>>::new();
        let mut places = Vec::new();
        for (member, thread) in threads.iter().enumerate() {
            thread.before.iter().for_each(|task| holders.entry(task).or_default().push(member));
            let of_process = siblings.entry(thread.process).or_default();
            places.push(of_process.len());
            of_process.insert((0, of_process.len(), member));
        }
        let by_load = siblings.values().filter_map(BTreeSet::first).copied().collect();
        Self { threads, holders, siblings, targets: vec![BTreeSet::new(); threads.len()], by_load, places }
    }

    fn give(&mut self, member: usize, task: Task) {
        let load = self.targets[member].len();
        let siblings = self.siblings.entry(self.threads[member].process).or_default();
        if let Some(first) = siblings.first() {
            self.by_load.remove(first);
        }

        siblings.remove(&(load, self.places[member], member));
        siblings.insert((load + 1, self.places[member], member));
        self.by_load.extend(siblings.first());
        self.targets[member].insert(task);
    }

    fn had(&self, task: &Task, role: Role) -> Vec<usize> {
        self.holders.get(&task.in_role(role)).cloned().unwrap_or_default()
    }

    /// The member with the fewest tasks in each process that has the state of a task.
    fn near(&self, task: &Task) -> Vec<usize> {
        let holders = Role::ALL.into_iter().flat_map(|role| self.had(task, role));
        holders.filter_map(|holder| Some(self.siblings[self.threads[holder].process].first()?.2)).collect()
    }

    /// Steps 1 and 2. Returns the process of each task.
    fn assign_active<'t>(&mut self, mut tasks: Vec<&'t Task>) -> BTreeMap<&'t Task, &'a Str> {
        let (quota, mut extra) = (tasks.len() / self.threads.len(), tasks.len() % self.threads.len());
        let mut processes = BTreeMap::new();
        let choices: [fn(&Self, &Task) -> Vec<usize>; 3] =
            [|all, task| all.had(task, Role::Active), |all, task| all.had(task, Role::Standby), Self::near];
        for choice in choices {
            tasks.retain(|task| {
                let lightest =
                    choice(self, task).into_iter().map(|member| (self.targets[member].len(), member)).min();
                let Some((load, member)) = lightest.filter(|(load, _)| *load < quota + extra.min(1)) else {
                    return true;
                };
                extra -= usize::from(load == quota);
                self.give(member, (*task).clone());
                processes.insert(*task, self.threads[member].process);
                false
            });
        }
        // by subtopology, so that the tasks of each are spread
        tasks.sort();
        for task in tasks {
            let Some(&(_, _, member)) = self.by_load.first() else { break };
            self.give(member, task.clone());
            processes.insert(task, self.threads[member].process);
        }
        processes
    }

    /// Step 3. Each task comes with its number of standbys and its process.
    fn assign_standbys(&mut self, tasks: Vec<(&Task, usize, &'a Str)>, share: usize) {
        let threads = self.threads;
        let mut tasks: Vec<_> =
            tasks.into_iter().map(|(task, standbys, process)| (task, standbys, vec![process])).collect();
        for (task, standbys, processes) in &mut tasks {
            for member in [Role::Standby, Role::Active]
                .into_iter()
                .flat_map(|role| self.had(task, role))
                .collect::<Vec<_>>()
            {
                let is_free =
                    !processes.contains(&threads[member].process) && self.targets[member].len() < share;
                if is_free && processes.len() <= *standbys {
                    processes.push(threads[member].process);
                    self.give(member, task.in_role(Role::Standby));
                }
            }
        }
        for (task, standbys, mut processes) in tasks {
            while processes.len() <= standbys {
                let mut members = self.by_load.iter().map(|(_, _, member)| *member);
                let Some(member) = members.find(|member| !processes.contains(&threads[*member].process))
                else {
                    break;
                };
                processes.push(threads[member].process);
                self.give(member, task.in_role(Role::Standby));
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::{collection::vec, test_runner::TestRunner};

    fn run(processes: &[u8], count: i32, standbys: usize, before: &[BTreeSet<Task>]) -> Vec<BTreeSet<Task>> {
        let (none, names) =
            (BTreeSet::new(), processes.iter().map(|one| Str::from(one.to_string())).collect::<Vec<_>>());
        let threads = names
            .iter()
            .enumerate()
            .map(|(at, process)| Thread { process, before: before.get(at).unwrap_or(&none) });
        let tasks: Vec<_> = Task::listed(Role::Active, &"0".into(), &Vec::from_iter(0..count)).collect();
        let targets =
            assign(&threads.collect::<Vec<_>>(), tasks.iter().map(|task| (task.clone(), standbys)).collect());
        for task in &tasks {
            let holders = |role| {
                (0..names.len()).filter(|at| targets[*at].contains(&task.in_role(role))).collect::<Vec<_>>()
            };
            let all: Vec<_> = [holders(Role::Active), holders(Role::Standby)]
                .concat()
                .iter()
                .map(|at| processes[*at])
                .collect();
            assert_eq!(holders(Role::Active).len(), 1);
            assert_eq!(all.len(), BTreeSet::from_iter(processes).len().min(1 + standbys));
            assert_eq!(all.len(), BTreeSet::from_iter(&all).len(), "a process has a task once");
        }
        targets
    }

    fn active(targets: &[BTreeSet<Task>]) -> Vec<Vec<i32>> {
        let indexes = |target: &BTreeSet<Task>| {
            target.iter().filter(|task| task.role == Role::Active).map(|task| task.index).collect()
        };
        targets.iter().map(indexes).collect()
    }

    #[test]
    fn active_tasks_are_balanced_and_stay() {
        let check = |(first, second, count, standbys): (Vec<u8>, Vec<u8>, i32, usize)| {
            let after = run(&second, count, standbys, &run(&first, count, standbys, &[]));
            let loads = active(&after).iter().map(Vec::len).collect::<BTreeSet<_>>();
            assert!(loads.last().unwrap() - loads.first().unwrap() <= 1, "{after:?}");
            assert_eq!(active(&run(&second, count, standbys, &after)), active(&after));
            Ok(())
        };
        TestRunner::deterministic()
            .run(&(vec(0..4u8, 1..7), vec(0..4u8, 1..7), 1..20, 0..3usize), check)
            .unwrap();
    }

    #[test]
    fn the_task_of_a_lost_process_goes_to_its_standby() {
        let before = run(&[0, 1, 2], 3, 1, &[]);
        let lost = before[2].first().unwrap();
        let standby = before.iter().position(|target| target.contains(&lost.in_role(Role::Standby))).unwrap();
        assert!(run(&[0, 1], 3, 1, &before)[standby].contains(lost));
    }

    #[test]
    fn the_time_for_a_process_with_many_threads_is_about_linear() {
        crate::tests::growth::assert_about_linear(3000, |size| {
            let [large, small] = ["large", "small"].map(Str::from);
            let indexes = Vec::from_iter(0..size as i32);
            let all: BTreeSet<_> = Task::listed(Role::Active, &"0".into(), &indexes).collect();
            let none = BTreeSet::new();
            let mut threads: Vec<_> = (0..size).map(|_| Thread { process: &large, before: &none }).collect();
            threads[0].before = &all;
            threads[1].process = &small;

            let targets = assign(&threads, all.iter().map(|task| (task.clone(), 1)).collect());
            assert_eq!(targets.iter().flatten().count(), 2 * size);
        });
    }
}
