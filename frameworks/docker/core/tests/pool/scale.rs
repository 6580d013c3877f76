//! The cost of many containers.

use crate::{
    agent::Agent,
    world::{WITH_ENGINE, World, container},
};
use docker_front_core::{Answer, Command, Conditions, ContainerState, Placement, PortRequest};
use std::{
    alloc::{GlobalAlloc, Layout, System},
    cell::Cell,
};

thread_local!(static ALLOCATIONS: Cell<usize> = const { Cell::new(0) });

/// Counts allocations, which measure work without a clock.
struct Counting;

// SAFETY: it passes every call on to the system's allocator.
unsafe impl GlobalAlloc for Counting {
    unsafe fn alloc(&self, layout: Layout) -> *mut u8 {
        ALLOCATIONS.set(ALLOCATIONS.get() + 1);
        // SAFETY: the caller's promises are the same.
        unsafe { System.alloc(layout) }
    }

    unsafe fn dealloc(&self, pointer: *mut u8, layout: Layout) {
        // SAFETY: the memory is from `System.alloc`.
        unsafe { System.dealloc(pointer, layout) }
    }
}

#[global_allocator]
static ALLOCATOR: Counting = Counting;

/// All containers wait at once. Half of them fit, and each removal lets one more in. Returns the allocations, actions
/// and writes.
fn cost(count: usize) -> [usize; 3] {
    let resources = format!("cpus:{};mem:10000000;ports:[20000-60000]", count / 400);
    let mut world = World::idle((1..=2).map(|number| Agent::new(number, &resources, WITH_ENGINE)).collect(), |_| {});
    world.ask(Command::ConnectEngines).unwrap();
    let begun = ALLOCATIONS.get();
    let placement = |number| Placement {
        labels: [("project".to_owned(), "shop".to_owned())].into(),
        conditions: Conditions::parse(["affinity:project==~shop"]).unwrap(),
        ports: vec![PortRequest::default()],
        ..container(&format!("c{number}"), 10)
    };
    let requests: Vec<_> = (0..count).map(|number| world.send(Command::Place(Box::new(placement(number))))).collect();
    world.settle();
    assert_eq!(world.view().waiting, count / 2);
    for request in requests {
        let Ok(Answer::Placed(placed)) = world.answer(request) else { panic!("not placed") };
        let container = &placed.container;
        let key = placed.container.key.clone();
        let id = world.agent_of(container).create(&placed);
        world.ask(Command::Created { key, id }).unwrap();
        world.start(container).unwrap();
        world.set_state(container, ContainerState::Exited);
    }
    world.pass(10);
    world.restart_front();
    world.pass(10);
    assert_eq!(world.view().containers.len(), count);
    [ALLOCATIONS.get() - begun, world.actions, world.writes]
}

#[test]
fn the_cost_is_linear_up_to_ten_thousand_containers() {
    let few = cost(400);
    let many = cost(10_000);
    assert!(few.iter().zip(many).all(|(few, many)| many < few * 25 * 13 / 10), "{few:?} and {many:?}");
}
